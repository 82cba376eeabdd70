#!/usr/bin/env python3
"""Errors and latency of W1 while the members change, as a ratio to the normal latency.

Each round measures the p99 before, during and after one change. A change lasts from the kill or
start of a node to the end of the last command. The table shows the medians of the rounds, and the
worst ratio of "during" to "before". The exit code is 1 if a client saw an error.
"""

import argparse
import copy
import os
import shutil
import statistics
import subprocess
import sys
from collections.abc import Callable

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.cluster import Cluster
from measure.generator import measure
from measure.machine import Failed, end_all
from cluster import Node  # pylint: disable=wrong-import-order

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
    shutil.rmtree(node.data)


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
            node = cluster.add()  # a measurement keeps the old list
            cluster.boot(node)
            command(cluster, "add", node.member)
        while len(cluster.nodes) > size:
            command(cluster, "remove", str(len(cluster.nodes)))
            destroy(cluster, cluster.nodes.pop())


# The number of nodes at the beginning, and the change.
CASES: dict[str, tuple[int, Callable[[Cluster], None]]] = {
    "follower": (3, lambda cluster: replace(cluster, False)),
    "leader": (3, lambda cluster: replace(cluster, True)),
    "3-5-3": (3, lambda cluster: resize(cluster, 5, 3)),
    "1-3": (1, lambda cluster: resize(cluster, 3)),
}


def run_case(arguments: argparse.Namespace, name: str) -> int:
    """Prints a row. Returns the number of errors."""
    size, change = CASES[name]
    errors = 0
    rounds: list[tuple[float, ...]] = []
    with Cluster(arguments) as cluster:
        for _ in range(arguments.rounds):
            resize(cluster, size)
            runs = [measure(cluster, arguments, "w1", CLIENTS),
                    measure(copy.copy(cluster), arguments, "w1", CLIENTS,
                            during=lambda: change(cluster), seconds=4 * COMMAND_S),
                    measure(cluster, arguments, "w1", CLIENTS)]
            errors += sum(run["errors"] + run["sessions_lost"] for run in runs)
            before, during, after = (run["acquire_us"]["p99"] / 1000 for run in runs)
            longest = runs[1]["acquire_us"]["max"] / 1000
            rounds.append((runs[1]["elapsed_s"], before, during, after, longest, during / before))
    medians = " | ".join(f"{statistics.median(column):.1f}" for column in zip(*rounds))
    print(f"| {name} | {errors} | {medians} | {max(one[-1] for one in rounds):.1f} |", flush=True)
    return errors


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--case", choices=CASES, action="append", help="a replaced node, or sizes; default: all")
    add("--bin", default=os.path.join(ROOT, "build", "release", "bin"), help="of a release build")
    add("--seconds", type=float, default=2, help="before and after a change; default: 2")
    add("--rounds", type=int, default=5, help="default: 5")
    add("--data-root", default="/var/tmp", help="a directory on a real disk; default: /var/tmp")
    parser.set_defaults(warmup=0.5, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    if arguments.rounds < 1 or arguments.seconds <= 0:
        parser.error("--rounds and --seconds must be greater than 0")
    print("| case | errors | takes, s | p99 before, ms | during | after | max | ratio | worst |")
    print("| --- " * 9 + "|")
    try:
        return int(sum(run_case(arguments, name) for name in arguments.case or CASES) > 0)
    except (Failed, OSError, subprocess.TimeoutExpired) as error:
        print(f"member_changes.py: {error}", file=sys.stderr)
        return 1
    finally:
        end_all()


if __name__ == "__main__":
    sys.exit(main())
