#!/usr/bin/env python3
"""Errors and latency of W1 while the members change, as a ratio to the normal latency.

A change is repeated without a pause for all of the measured time, so calm periods do not improve
the percentiles. The normal value is measured on the same cluster just before. The table shows the
medians of the rounds, and the worst ratio. The exit code is 1 if a client saw an error.
"""

import argparse
import copy
import os
import shutil
import statistics
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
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
            node = Node(len(cluster.nodes) + 1, *free_ports(2))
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


def during(cluster: Cluster, arguments: argparse.Namespace,
           change: Callable[[Cluster], None]) -> Record:
    begun, over = threading.Event(), threading.Event()

    def repeat() -> int:
        """Returns how many changes were complete in the measured time."""
        count = 0
        begun.wait()
        while not over.is_set():
            change(cluster)
            count += not over.is_set()
        return count

    with ThreadPoolExecutor(1) as pool:
        changes: Future[int] = pool.submit(repeat)
        try:
            record: Record = measure(copy.copy(cluster), arguments, "w1", CLIENTS, begun.set)
        finally:
            over.set()
            begun.set()
        if changes.result() == 0:
            raise Failed("no change was complete in the measured time: raise --seconds")
        return {**record, "changes": changes.result()}


def run_case(arguments: argparse.Namespace, name: str) -> int:
    """Prints a row. Returns the number of errors."""
    size, change = CASES[name]
    normal, changing = [], []
    with Cluster(arguments) as cluster:
        resize(cluster, size)
        for _ in range(arguments.rounds):
            normal.append(measure(cluster, arguments, "w1", CLIENTS))
            changing.append(during(cluster, arguments, change))
    before, after = ([one["acquire_us"]["p99"] / 1000 for one in run] for run in (normal, changing))
    ratios = [b / a for a, b in zip(before, after)]
    errors: int = sum(one["errors"] + one["sessions_lost"] for one in normal + changing)
    print(f"| {name} | {sum(one['changes'] for one in changing)} | {errors} "
          f"| {statistics.median(before):.1f} | {statistics.median(after):.1f} "
          f"| {statistics.median(ratios):.2f} | {max(ratios):.2f} "
          f"| {max(one['acquire_us']['max'] for one in changing) / 1000:.0f} |", flush=True)
    return errors


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--case", choices=CASES, action="append", help="who is replaced, or the sizes; default: all")
    add("--bin", default=os.path.join(ROOT, "build", "release", "bin"), help="of a release build")
    add("--seconds", type=float, default=6, help="of each measurement; default: 6")
    add("--rounds", type=int, default=3, help="default: 3")
    add("--data-root", default="/var/tmp", help="a directory on a real disk; default: /var/tmp")
    parser.set_defaults(warmup=0.5, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    if arguments.rounds < 1 or arguments.seconds <= 0:
        parser.error("--rounds and --seconds must be greater than 0")
    print("| case | changes | errors | normal p99, ms | p99, ms | ratio | worst ratio | max, ms |")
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
