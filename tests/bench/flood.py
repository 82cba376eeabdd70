#!/usr/bin/python3
"""One identity floods the cluster with acquires, reads or renewals. How long do the acquires of
another identity take, compared with the same clients alone just before?"""

import argparse
import json
import os
import pathlib
import ssl
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.bystander import Neighbour
from measure.generator import measure
from tls_cost import Nodes
import raw_client as raw  # pylint: disable=wrong-import-order

CALLS, CONNECTIONS = 2000, 4
RENEWALS_TTL_MS = 1000


def beside_library(nodes, arguments, workload):
    """The record of the quiet identity, the flood's rate, and the flood's lost sessions."""
    os.environ["LOCKSTEP_IDENTITY"] = f"{nodes.directory}/tls/client-loud"
    with Neighbour(nodes, arguments, workload, CALLS, connections=CONNECTIONS, warmup=0,
                   seconds=arguments.seconds + 1) as neighbour:
        nodes.choose()
        beside = measure(nodes, arguments, "w1", arguments.clients)
        flood = json.loads(next(line for line in neighbour.process.stdout if line[0] == "{"))
    rate = (flood["cycles"] + flood.get("reads", 0)) / flood["elapsed_s"]
    return beside, rate, flood["sessions_lost"]


def beside_renewals(nodes, arguments):
    """The same without the library, which would wait after a rejected renewal."""
    files = f"{nodes.directory}/tls/client-loud"
    tls = ssl.create_default_context(cafile=f"{files}/ca.crt")
    tls.check_hostname = False  # the certificate of a node names no host
    tls.load_cert_chain(f"{files}/client.crt", f"{files}/client.key")
    address = nodes.leader().address
    sessions = [raw.Session(address, tls, RENEWALS_TTL_MS) for _ in range(CONNECTIONS)]
    each = range(CALLS // CONNECTIONS)
    count, lost, begun = 0, set(), time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        quiet = pool.submit(measure, nodes, arguments, "w1", arguments.clients)
        while not quiet.done():
            for session in sessions:
                session.acknowledge_all()
                session.send(*(session.renew() for _ in each))
            lost.update(session for _ in each for session in sessions
                        if session.reply().status not in (raw.OK, raw.OVERLOADED))
            count += CALLS
    raw.Connection.close_all()
    return quiet.result(), count / (time.monotonic() - begun), len(lost)


FLOODS = {"acquires": lambda nodes, arguments: beside_library(nodes, arguments, "others"),
          "reads": lambda nodes, arguments: beside_library(nodes, arguments, "w7"),
          "renewals": beside_renewals}


def compare(nodes, arguments, flood):
    """p99 alone, p99 beside the flood, the flood's rate, and lost sessions."""
    alone = measure(nodes, arguments, "w1", arguments.clients)
    beside, rate, lost = flood(nodes, arguments)
    return (alone["acquire_us"]["p99"], beside["acquire_us"]["p99"], rate,
            beside["sessions_lost"] + lost)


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
    parser.add_argument("--flood-rate-max", help="the nodes' setting")
    parser.set_defaults(warmup=0.6, locks=1, window=1, connections=0, processes=1, seed=1)
    arguments = parser.parse_args()
    nodes = Nodes(arguments, True)
    nodes.settings["administrators"] = "dns:bench"
    if arguments.flood_rate_max:
        nodes.settings["flood-rate-max"] = arguments.flood_rate_max
    with nodes:
        lockstep = [f"{nodes.bin}/lockstep", "-e", nodes.endpoints]
        subprocess.run([*lockstep, "certificates", f"{nodes.directory}/tls", "--clients=loud"],
                       check=True, stdout=subprocess.DEVNULL)
        subprocess.run([*lockstep, "access", "apply", "-"], check=True, text=True,
                       input=f"[loud]\nidentity = dns:loud\nlock = *\n{arguments.quota}",
                       stdout=subprocess.DEVNULL)
        for name, flood in FLOODS.items():
            report(name, [compare(nodes, arguments, flood) for _ in range(arguments.rounds)])


if __name__ == "__main__":
    main()
