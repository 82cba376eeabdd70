#!/usr/bin/env python3
"""One identity floods the cluster with acquires, reads or renewals. How long do the acquires of
another identity take, compared with the same clients alone just before?"""

import argparse
import json
import os
import pathlib
import statistics
import subprocess
import sys

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.bystander import Neighbour
from measure.generator import measure
from tls_cost import Nodes

FLOODS = {"acquires": "others", "reads": "w7", "renewals": "renew"}


def compare(nodes, arguments, workload):
    """p99 alone, p99 beside the flood, the flood's rate, and lost sessions."""
    alone = measure(nodes, arguments, "w1", arguments.clients)
    os.environ["LOCKSTEP_IDENTITY"] = f"{nodes.directory}/tls/client-loud"
    with Neighbour(nodes, arguments, workload, 2000, connections=4, warmup=0,
                   seconds=arguments.seconds + 1) as neighbour:
        nodes.choose()
        beside = measure(nodes, arguments, "w1", arguments.clients)
        flood = json.loads(next(line for line in neighbour.process.stdout if line[0] == "{"))
    return (alone["acquire_us"]["p99"], beside["acquire_us"]["p99"],
            (flood["cycles"] + flood.get("reads", 0)) / flood["elapsed_s"],
            beside["sessions_lost"] + flood["sessions_lost"])


def report(name, rounds):
    alone, beside, rates, lost = zip(*rounds)
    ratios = [b / a for a, b in zip(alone, beside)]
    print(f"{name}: p99 {statistics.median(alone):.0f} us alone, "
          f"{statistics.median(beside):.0f} us beside it, ratio {statistics.median(ratios):.2f} "
          f"({min(ratios):.2f} to {max(ratios):.2f}); the flood got "
          f"{statistics.median(rates):.0f}/s; {sum(lost)} sessions lost", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=pathlib.Path(__file__).parents[2] / "build/release/bin")
    parser.add_argument("--data-root", default="/var/tmp", help="on a real disk")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1.5, help="of each measurement")
    parser.add_argument("--clients", type=int, default=1, help="of the quiet identity")
    parser.add_argument("--quota", default="", help="of the flood, such as 'rate-max = 1000'")
    parser.set_defaults(warmup=0.6, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    nodes = Nodes(arguments, True)
    nodes.settings["administrators"] = "dns:bench"
    with nodes:
        lockstep = [f"{nodes.bin}/lockstep", "-e", nodes.endpoints]
        subprocess.run([*lockstep, "certificates", f"{nodes.directory}/tls", "--clients=loud"],
                       check=True, stdout=subprocess.DEVNULL)
        subprocess.run([*lockstep, "access", "apply", "-"], check=True, text=True,
                       input=f"[loud]\nidentity = dns:loud\nlock = *\n{arguments.quota}",
                       stdout=subprocess.DEVNULL)
        for name, workload in FLOODS.items():
            report(name, [compare(nodes, arguments, workload) for _ in range(arguments.rounds)])


if __name__ == "__main__":
    main()
