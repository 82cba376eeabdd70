#!/usr/bin/env python3
"""What it costs to reach the leader through a follower. See docs/performance.md.

The script runs in a network namespace of its own, and needs unshare, ip and nft."""

import argparse
import contextlib
import copy
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from statistics import median

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.bystander import Neighbour
from measure.cluster import Cluster
from measure.generator import measure
from measure.machine import Failed, pause
from gates import Gate  # pylint: disable=wrong-import-order

ROUND_TRIP_S = 0.09
BACK_DOOR = "127.0.0.2"


def port(address):
    return int(address.split(":")[1])


def spread(values):
    return f"{median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


@contextlib.contextmanager
def blocked(*addresses):
    """A firewall drops all packets to these addresses."""
    rules = "".join(f"ip daddr 127.0.0.1 tcp dport {port(one)} drop; " for one in addresses)
    hook = "type filter hook input priority 0;"
    subprocess.run(["nft", f"table ip bench {{ chain cut {{ {hook} {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table ip bench"], check=True)


class Nodes(Cluster):
    """They also listen on BACK_DOOR, which is never blocked. With an ExitStack as `distance`,
    they name gates as their addresses."""

    def __init__(self, arguments, distance=None):
        super().__init__(arguments)
        self.distance = distance
        self.gates = {}

    def gate(self, address):
        return self.distance.enter_context(Gate(port(address), round_trip_s=ROUND_TRIP_S)).address

    def boot(self, node):
        self.settings["listen"] = f"0.0.0.0:{port(node.address)}"
        if self.distance and not self.gates:
            self.gates = {one: self.gate(one.address) for one in self.nodes}
            self.settings["peers"] = ",".join(
                f"{one.number}={self.gate(one.peer_address)}/{self.gates[one]}"
                for one in self.nodes)
        super().boot(node)

    def status(self):
        shown = subprocess.run([f"{self.bin}/lockstep", "-e", self.endpoints, "-o", "json",
                                "cluster", "status"], capture_output=True, check=False)
        if shown.returncode != 0:
            return None
        status = json.loads(shown.stdout)
        return status | {"nodes": {row["node_id"]: row for row in status["nodes"]}}

    def roles(self):
        """The leader, then the followers."""
        leader = self.leader()
        return sorted(self.nodes, key=lambda node: node is not leader)

    def seen_through(self, leader, *addresses):
        """The cluster, for a load generator with these endpoints."""
        return argparse.Namespace(**vars(self), leader=lambda: leader,
                                  endpoints=",".join(addresses))


def relayed(status):
    return sum(row["relayed_count"] for row in status["nodes"].values())


def rate(record):
    return record["cycles"] / record["elapsed_s"]


def result_of(neighbour):
    return json.loads(next(line for line in neighbour.process.stdout if line[0] == "{"))


def throughput(arguments):
    """W1 with and without a way to the leader; then a cut and its repair under load."""
    with Nodes(arguments) as nodes:
        leader = nodes.leader()
        view = nodes.seen_through(leader, nodes.endpoints)
        for clients in 1, 64:
            pairs = []
            for _ in range(arguments.rounds):
                direct = measure(view, arguments, "w1", clients)
                with blocked(leader.address):
                    pairs.append((direct, measure(view, arguments, "w1", clients)))
            print(f"W1, {clients} clients: {median(rate(a) for a, _ in pairs):.0f}/s direct; "
                  f"relayed/direct {spread([rate(b) / rate(a) for a, b in pairs])}; "
                  f"{sum(b['sessions_lost'] for _, b in pairs)} sessions lost")
        with Neighbour(view, arguments, "w1", 64, warmup=0, seconds=14) as load:
            pause(1)
            with blocked(leader.address):
                pause(6)
            repaired = time.monotonic()
            count = relayed(nodes.status())
            nodes.wait_for(lambda status: relayed(status) == 0, "clients are still relayed")
            print(f"cut under load: {count} of 64 clients relayed, all direct "
                  f"{time.monotonic() - repaired:.1f} s after the repair; "
                  f"{result_of(load)['sessions_lost']} sessions lost")


def lock_once(nodes, address, command):
    """Seconds until the command has printed a line, and from then until the wrapper has ended."""
    begun = time.monotonic()
    with subprocess.Popen([f"{nodes.bin}/lockstep", "-e", address, "lock", "k", "--", command],
                          stdout=subprocess.PIPE) as wrapper:
        wrapper.stdout.readline()
        started = time.monotonic()
    if wrapper.returncode != 0:
        raise Failed(f"lockstep lock ended with {wrapper.returncode}")
    return started - begun, time.monotonic() - started


def round_trips(arguments):
    """They include the handshake of TCP, and the time that processes and disks take."""
    with contextlib.ExitStack() as stack, Nodes(arguments, stack) as nodes:
        def report(name, address):
            runs = [lock_once(nodes, address, "echo") for _ in range(2 * arguments.rounds + 1)]
            start, end = ([one / ROUND_TRIP_S for one in times] for times in zip(*runs))
            print(f"{name}: {spread(start)} round trips to the start, {spread(end)} to the end")

        nodes.wait_for(lambda status: all(row.get("feature_level", 0) >= 2
                                          for row in status["nodes"].values()), "no formation")
        report("all nodes are endpoints", ",".join(nodes.gates.values()))
        for name, node in zip(("leader", "follower"), nodes.roles()):
            report(f"the only endpoint is a {name}", nodes.gates[node])
            with blocked(*nodes.gates.values()):
                report(f"load balancer picks a {name}", nodes.gate(node.address))


def one_machine(arguments):
    """`lockstep lock k -- true`, in turn with the build that --old-bin names."""
    if not arguments.old_bin:
        print("one-machine: skipped without --old-bin")
        return
    earlier = copy.copy(arguments)
    earlier.bin = arguments.old_bin
    with Nodes(earlier) as old, Nodes(arguments) as new:
        for name, *contacts in zip(("leader", "follower"), old.roles(), new.roles()):
            runs = [[1000 * sum(lock_once(nodes, node.address, "true"))
                     for nodes, node in zip((old, new), contacts)]
                    for _ in range(30 * arguments.rounds)]
            before, after = map(median, zip(*runs))
            print(f"first contact is a {name}: median {before:.2f} ms old, {after:.2f} ms new, "
                  f"ratio {after / before:.2f}")


def beside_crowd(nodes, arguments, is_relayed):
    """One direct client beside 1,000 others. In both cases, a follower stops for a second."""
    leader, *followers = nodes.roles()

    def stop_follower():
        followers[0].process.send_signal(signal.SIGSTOP)
        pause(1)
        followers[0].process.send_signal(signal.SIGCONT)

    seconds = arguments.seconds + 2
    direct = nodes.seen_through(leader, f"{BACK_DOOR}:{port(leader.address)}")
    contacts = [node.address for node in (followers if is_relayed else [leader])]
    with (blocked(leader.address) if is_relayed else contextlib.nullcontext(),
          Neighbour(nodes.seen_through(leader, *contacts), arguments, "others", 1000,
                    seconds=seconds + 0.5) as neighbour):
        record = measure(direct, arguments, "w1", 1, after_start=stop_follower, seconds=seconds)
        others = result_of(neighbour)
    print(f"  {'relayed' if is_relayed else 'direct'} crowd: {rate(others):.0f}/s, "
          f"{record['sessions_lost'] + others['sessions_lost']} sessions lost; "
          f"bystander p50 {record['acquire_us']['p50']} us, p99 {record['acquire_us']['p99']} us")
    return record["acquire_us"]["p99"]


def crowd(arguments):
    with Nodes(arguments) as nodes:
        term = nodes.status()["term"]
        ratios = [beside_crowd(nodes, arguments, True) / beside_crowd(nodes, arguments, False)
                  for _ in range(arguments.rounds)]
        print(f"p99 beside a relayed/direct crowd: {spread(ratios)}; "
              f"{nodes.status()['term'] - term} elections")


def main():
    parts = {"throughput": throughput, "round-trips": round_trips, "one-machine": one_machine,
             "crowd": crowd}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=parts, action="append")
    parser.add_argument("--bin", default=pathlib.Path(__file__).parents[2] / "build/release/bin")
    parser.add_argument("--old-bin", help="the programs that one-machine compares with")
    parser.add_argument("--data-root", default="/var/tmp", help="on a real disk")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1.5, help="of each measurement")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    parser.set_defaults(warmup=0.6, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    if not arguments.inside:
        os.execvp("unshare", ["unshare", "--net", "--map-root-user", sys.executable, "-u",
                              *sys.argv, "--inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name in arguments.only or parts:
        parts[name](arguments)


if __name__ == "__main__":
    main()
