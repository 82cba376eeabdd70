"""lockstepd with http-listen: health checks, and a lockstep-http that dies, hangs or is flooded."""

import os
import select
import shutil
import signal
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import BIN, PATIENCE_S, until
from cluster_test import ClusterTest


class Supervision(ClusterTest):
    def test_health_follows_the_cluster(self):
        first, *others = self.plan(3)
        first.start()
        first.becomes("/livez", 200)
        first.becomes("/readyz", 503, "not joined")
        for node in others:
            node.start()
        for node in self.nodes:
            node.becomes("/readyz", 200)
        until(lambda: sorted(node.get("/leader")[0] for node in self.nodes) == [200, 503, 503],
              "one leader")
        leader = self.leader()
        leader.becomes("/metrics", 200, "\nlockstep_spare_nodes 1\n")
        for node in self.nodes:
            if node is not leader:
                node.process.send_signal(signal.SIGSTOP)
        leader.becomes("/readyz", 503, "no leader")
        leader.becomes("/leader", 503)
        leader.becomes("/livez", 200)
        stopped = next(node for node in self.nodes if node is not leader)
        stopped.becomes("/livez", 503, "did not answer")
        stopped.process.send_signal(signal.SIGCONT)
        stopped.becomes("/readyz", 200)
        self.assertEqual(len(stopped.children()), 1)

    def test_killing_and_flooding_do_not_reach_the_node(self):
        node = self.start_single()
        holder = self.hold("k")
        node.becomes("/metrics", 200, "\nlockstep_locks_held 1\n")
        for count, number in enumerate((signal.SIGKILL, signal.SIGTERM), start=2):
            os.kill(node.children()[-1], number)
            until(lambda count=count: len(node.children()) == count, "the restart")
            node.becomes("/livez", 200)
        self.assertIn('http_ended why="signal 9"', node.log())
        self.assertEqual(node.metric("http_restarts_total"), 2)

        asked = 'request_duration_seconds_count{operation="other"}'
        began, before = time.monotonic(), node.metric(asked)
        with ThreadPoolExecutor(4) as pool:
            self.assertIn(200, list(pool.map(lambda _: node.get("/metrics")[0], range(1000))))
        # upstream U1: ten questions a second, and a ping
        self.assertLess(node.metric(asked) - before, 12 * (time.monotonic() - began) + 5)
        holder.stdin.close()
        self.assertEqual(holder.wait(PATIENCE_S), 0)
        node.stop()
        self.assertEqual(len(node.children()), 3, node.log())
        self.assertFalse(Path(f"/proc/{node.children()[-1]}").exists())

    def test_a_child_that_hangs_is_replaced(self):
        node = self.start_single("--idle-timeout=1s", "--client-heartbeat=100ms")
        children = node.children()
        os.kill(children[-1], signal.SIGSTOP)
        until(lambda: node.children() != children, "the restart")
        node.becomes("/livez", 200)

    def test_the_child_has_no_files_of_the_node_and_dies_with_it(self):
        node = self.start_single()
        child = node.children()[-1]
        for descriptor in Path(f"/proc/{child}/fd").iterdir():
            self.assertNotIn(str(self.directory), os.path.realpath(descriptor))
        self.assertEqual(os.getpriority(os.PRIO_PROCESS, child), min(os.nice(0) + 10, 19))
        ended = os.pidfd_open(child)
        self.addCleanup(os.close, ended)
        node.process.kill()
        self.assertTrue(select.select([ended], [], [], PATIENCE_S)[0])

    def test_a_start_names_a_taken_port_and_a_missing_or_broken_program(self):
        node = self.start_single()
        options = ("--dev", "--listen=127.0.0.1:0", f"--data-dir={self.directory}/dev")
        taken = self.spawn("x", BIN / "lockstepd", *options, f"--http-listen=127.0.0.1:{node.port}")
        self.assertEqual(taken.wait(PATIENCE_S), 3)
        self.assertIn("another address with --http-listen", self.log("x"))
        alone = (shutil.copy(BIN / "lockstepd", self.directory), "--http-listen=127.0.0.1:0")
        self.assertEqual(self.spawn("x", *alone, *options).wait(PATIENCE_S), 2)
        self.assertIn("lockstep-http: No such file", self.log("x"))
        broken = self.directory / "lockstep-http"
        broken.write_text("#!/bin/sh\necho no library >&2\nexit 127\n")
        broken.chmod(0o755)
        self.spawn("x", *alone, *options)
        until(lambda: 'why="exit code 127" output="no library\\n" restart_ms=400' in self.log("x"),
              "growing pauses")


if __name__ == "__main__":
    unittest.main()
