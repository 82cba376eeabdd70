#!/usr/bin/env python3
"""Errors and latency of W1 while the members change, as a ratio to the normal latency.

Each round measures the normal p99, and then one change: from the kill or start of a node to the end
of the last command. Calm time after the change must not improve the result. So if the change takes
half of the measured time, the p99.5 of that time counts as its p99. The table shows the medians of
the rounds, and the worst ratio. The exit code is 1 if a client saw an error.
"""

import argparse
import copy
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.cluster import Cluster, Node, free_ports
from measure.generator import measure
from measure.machine import Failed, end_all

Record = dict[str, Any]
ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
CLIENTS = 64
COMMAND_S = 120


def command(cluster: Cluster, *words: str) -> None:
    program = [os.path.join(cluster.bin, "lockstep"), "-e", cluster.endpoints, "cluster", *words]
    done = subprocess.run(program, capture_output=True, text=True, check=False, timeout=COMMAND_S)
    if done.returncode != 0:
        raise Failed(done.stderr.strip())


def destroy(cluster: Cluster, node: Node) -> None:
    cluster.kill(node)
    shutil.rmtree(os.path.join(cluster.directory, f"n{node.number}"))


def replace(cluster: Cluster, leads: bool) -> None:
    leader = cluster.leader()
    if leader is None:
        raise Failed("no node leads")
    node = leader if leads else cluster.nodes[leader.number % len(cluster.nodes)]
    destroy(cluster, node)
    cluster.boot(node)
    command(cluster, "replace", str(node.number))


def resize(cluster: Cluster, *sizes: int) -> None:
    for size in sizes:
        while len(cluster.nodes) < size:
            ports = free_ports(2)
            node = Node(len(cluster.nodes) + 1, ports[0], ports[1])
            cluster.nodes = [*cluster.nodes, node]  # a measurement keeps the old list
            cluster.boot(node)
            command(cluster, "add", f"{node.number}={node.peer_address}/{node.address}")
        while len(cluster.nodes) > size:
            command(cluster, "remove", str(len(cluster.nodes)))
            destroy(cluster, cluster.nodes.pop())


# The number of nodes at the beginning, and the change.
CASES: dict[str, tuple[int, Callable[[Cluster], None]]] = {
    "follower": (3, lambda cluster: replace(cluster, False)),
    "leader": (3, lambda cluster: replace(cluster, True)),
    "3-5-3": (3, lambda cluster: resize(cluster, 5, 3)),
    "1-3-1": (1, lambda cluster: resize(cluster, 3, 1)),
}


def percentile_ms(record: Record, share_above: float) -> float:
    left = share_above * record["acquire_us"]["n"]
    for microseconds, count in reversed(record["acquire_histogram"]):
        left -= count
        if left < 0:
            return float(microseconds) / 1000
    raise Failed("no lock was granted")


def during(cluster: Cluster, arguments: argparse.Namespace, change: Callable[[Cluster], None],
           seconds: float) -> Record:
    begun = threading.Event()

    def timed() -> float:
        begun.wait()
        begin = time.monotonic()
        change(cluster)
        return time.monotonic() - begin

    with ThreadPoolExecutor(1) as pool:
        took = pool.submit(timed)
        try:
            record = measure(copy.copy(cluster), arguments, "w1", CLIENTS, begun.set,
                             seconds=seconds)
        finally:
            begun.set()
        return {**record, "change_s": took.result()}


def run_case(arguments: argparse.Namespace, name: str) -> int:
    """Prints a row. Returns the number of errors."""
    size, change = CASES[name]
    seconds, errors = arguments.seconds, 0
    rounds: list[tuple[float, ...]] = []
    with Cluster(arguments) as cluster:
        resize(cluster, size)
        while len(rounds) < arguments.rounds:
            normal = measure(cluster, arguments, "w1", CLIENTS)
            changing = during(cluster, arguments, change, seconds)
            errors += sum(one["errors"] + one["sessions_lost"] for one in (normal, changing))
            took = changing["change_s"]
            if took > seconds:  # its end was not measured
                seconds = 1.5 * took
                continue
            before = percentile_ms(normal, 0.01)
            after = percentile_ms(changing, 0.01 * took / seconds)
            longest = changing["acquire_us"]["max"] / 1000
            rounds.append((took, before, after, longest, after / before))
    medians = " | ".join(f"{statistics.median(column):.1f}" for column in zip(*rounds))
    print(f"| {name} | {errors} | {medians} | {max(one[-1] for one in rounds):.1f} |", flush=True)
    return errors


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--case", choices=CASES, action="append", help="a replaced node, or sizes; default: all")
    add("--bin", default=os.path.join(ROOT, "build", "release", "bin"), help="of a release build")
    add("--seconds", type=float, default=2, help="of a measurement, at least; default: 2")
    add("--rounds", type=int, default=5, help="default: 5")
    add("--data-root", default="/var/tmp", help="a directory on a real disk; default: /var/tmp")
    parser.set_defaults(warmup=0.5, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    if arguments.rounds < 1 or arguments.seconds <= 0:
        parser.error("--rounds and --seconds must be greater than 0")
    print("| case | errors | takes, s | normal p99, ms | p99, ms | max, ms | ratio | worst |")
    print("| --- " * 8 + "|")
    try:
        return int(sum(run_case(arguments, name) for name in arguments.case or CASES) > 0)
    except (Failed, OSError, subprocess.TimeoutExpired) as error:
        print(f"member_changes.py: {error}", file=sys.stderr)
        return 1
    finally:
        end_all()


if __name__ == "__main__":
    sys.exit(main())
