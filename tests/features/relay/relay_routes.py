#!/usr/bin/python3 -B
"""Clients that cannot reach the leader."""

import unittest

from gated_cluster import TRANSFER, GatedTest, ask, status, until
from gates import Gate


class Routes(GatedTest):
    def move_leadership(self, target):
        def has_moved():
            leaders = {status(node).leader_id for node in self.nodes}
            for number in leaders - {0, target.number}:
                ask(self.nodes[number - 1], TRANSFER, target.number)
            return leaders == {target.number}
        until(has_moved, f"node {target.number} to lead")

    def test_a_holder_that_reaches_one_node_keeps_its_lock_through_20_leaders(self):
        _, reachable = self.start(steady=False)
        self.use(reachable.gate, self.nodes[0].gate, self.nodes[1].gate)
        self.leave_open(reachable)
        holder = self.holder("k", "--ttl=3s")
        expiry_ms = status(reachable).time_ms + 3000
        for change in range(20):
            leader = self.nodes[(change + 2) % 3]
            self.move_leadership(leader)
            relayed = int(leader is not reachable)
            self.while_held(holder, lambda count=relayed: status(reachable).relayed_count == count,
                            f"the client to follow change {change}")
        self.while_held(holder, lambda: status(leader).time_ms > expiry_ms, "the first TTL to end")
        self.finish(holder)

    def test_a_client_is_relayed_until_it_reaches_the_leader_again(self):
        leader, follower = self.start("--client-heartbeat=200ms")
        self.use(leader.gate, follower.gate)
        self.leave_open(follower)
        holder = self.holder("k", "--ttl=60s")
        self.lockstep("lock", "k", "--try", "--", "true", code=120)
        until(lambda: "node 3 relays 1 client to the leader" in self.lockstep(
            "cluster", "status", "--request-timeout=500ms", code=None).stdout, "the status line")
        self.leave_open(*self.nodes)
        self.while_held(holder, lambda: status(follower).relayed_count == 0, "a direct connection")
        self.assertNotIn("relays", self.lockstep("cluster", "status").stdout)

        # Now an established connection falls silent, and swallows the release.
        leader.gate.open = False
        self.finish(holder)
        self.lockstep("lock", "k", "--try", "--", "true")

    def test_silent_endpoints_do_not_keep_a_new_client_from_the_leader(self):
        leader, _ = self.start()
        self.leave_open(leader)
        for _ in range(8):  # each begins with a random endpoint, and would wait 2 s for it
            self.lockstep("lock", "k", "--try", "--request-timeout=1900ms", "--", "true")

    def test_a_load_balancer_is_enough(self):
        self.start()
        self.leave_open()
        self.use(self.enterContext(Gate(*(node.port for node in self.nodes))))
        holders = [self.holder(f"k{node.number}", "--ttl=60s") for node in self.nodes]
        self.assertTrue(any(status(node).relayed_count for node in self.nodes))
        self.move_leadership(self.nodes[2])
        for _ in self.nodes:
            self.assertIn("k1", self.lockstep("list").stdout)
        for holder in holders:
            self.finish(holder)
        self.lockstep("lock", "k1", "--try", "--", "true")

    def test_a_command_under_a_lock_needs_two_log_entries(self):
        leader, follower = self.start()

        def entries():
            before = status(leader).commit_index
            self.lockstep("lock", "k", "--", "true")
            return status(leader).commit_index - before

        for node in leader, follower:
            self.use(node.gate)
            # On a slow machine, a renewal can come in between.
            self.assertIn(2, (entries() for _ in range(10)), f"through node {node.number}")


if __name__ == "__main__":
    unittest.main()
