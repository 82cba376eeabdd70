#!/usr/bin/env python3
"""What TLS costs. Each part measures a plain cluster and one with TLS in the same run.

  speed      W1 and W6 (W1 with TLS) in turns, with 256 clients and with one
  idle       memory of idle clients; then the leader is killed, and they all reconnect
  busy       the same failover while all clients take locks
"""

import argparse
import datetime
import os
import pathlib
import re
import statistics
import subprocess
import sys
import time

sys.dont_write_bytecode = True
# pylint: disable=wrong-import-position
from measure.cluster import Cluster
from measure.generator import TTL_MS, measure, memories
from measure.machine import Failed, pause

QUIET_S = 3  # a node returns the memory of handshakes after a quiet second


class Nodes(Cluster):
    def __init__(self, arguments, tls):
        super().__init__(arguments)
        self.tls = tls
        self.title = "TLS" if tls else "plain"

    def boot(self, node):
        if self.tls:
            subprocess.run([f"{self.bin}/lockstep", "certificates", f"{self.directory}/tls",
                            "--cluster=bench", f"--nodes={node.number}", "--clients=bench"],
                           check=True, stdout=subprocess.DEVNULL)
            files = f"{self.directory}/tls/node-{node.number}"
            self.settings.update({"tls": "require", "tls-certificate": f"{files}/node.crt",
                                  "tls-key": f"{files}/node.key", "tls-ca": f"{files}/ca.crt"})
        self.choose()
        super().boot(node)

    def choose(self):
        """Programs that start from now on use this cluster's identity."""
        os.environ["LOCKSTEP_IDENTITY"] = f"{self.directory}/tls/client-bench" if self.tls else ""

    def leaders_since(self, moment):
        """After how many milliseconds a leader began to serve, each time."""
        logs = "".join(node.log() for node in self.nodes)
        times = [datetime.datetime.fromisoformat(text).timestamp()
                 for text in re.findall(r"ts=(\S+) level=info event=serving", logs)]
        return sorted(round(1000 * (at - moment)) for at in times if at > moment)


FIGURES = {
    "cycles/s": lambda run: run["cycles"] / run["elapsed_s"],
    "p50 us": lambda run: run["acquire_us"]["p50"],
    "p99 us": lambda run: run["acquire_us"]["p99"],
    "CPU us/cycle": lambda run: 1e6 * (run["server_cpu_s"] + run["load_cpu_s"]) / run["cycles"],
}


def speed(arguments):
    with Nodes(arguments, False) as plain, Nodes(arguments, True) as tls:
        for clients in 256, 1:
            runs = {plain: [], tls: []}
            for turn in range(arguments.rounds):
                for nodes in (plain, tls) if turn % 2 else (tls, plain):
                    nodes.choose()
                    # Clients that began at a follower would make handshakes in the measured time.
                    runs[nodes].append(measure(nodes, arguments, "w1", clients, warmup=0.2,
                                               endpoints=nodes.leader().address))
            for name, figure in FIGURES.items():
                without, secured = ([figure(run) for run in runs[nodes]] for nodes in (plain, tls))
                ratios = [b / a for a, b in zip(without, secured)]
                print(f"{clients} clients, {name}: plain {statistics.median(without):.0f}, TLS "
                      f"{statistics.median(secured):.0f}, ratio {statistics.median(ratios):.2f} "
                      f"({min(ratios):.2f} to {max(ratios):.2f})")
            others = statistics.mean(run["other_cpu_s"] / run["window_s"] for run in runs[tls])
            print(f"other processes used {others:.2f} processors")


def failover(arguments, tls, workload):
    with Nodes(arguments, tls) as nodes:
        empty = memories(nodes)
        seen = {}

        def kilobytes():
            return max(now.get("RssAnon", 0) - then["RssAnon"]
                       for then, now in zip(empty, memories(nodes))) / arguments.clients / 1000

        def kill():
            pause(QUIET_S)
            leader = nodes.leader()
            seen.update(before=kilobytes(), moment=time.time())
            nodes.kill(leader)
            pause(TTL_MS / 1000 + 1)
            seen.update(after=kilobytes(), status=nodes.status())

        run = measure(nodes, arguments, workload, arguments.clients, after_start=kill,
                      seconds=QUIET_S + TTL_MS / 1000 + 4)
        if not seen.get("status"):
            raise Failed("the cluster did not answer after the failover")
        left = max(node.get("sessions_count", 0) for node in seen["status"]["nodes"].values())
        print(f"{nodes.title}, {arguments.clients} clients: new leaders after "
              f"{nodes.leaders_since(seen['moment'])} ms, {run['sessions_lost']} sessions lost, "
              f"{left} left, {run['errors']} errors")
        if workload == "w5":
            print(f"  leader's kB per client, with its session: {seen['before']:.1f} before, "
                  f"{seen['after']:.1f} after")
        else:
            print(f"  pause of a client: p50 {run['client_gap_p50_ms']:.0f} ms, "
                  f"longest {run['client_gap_max_ms']:.0f} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=("speed", "idle", "busy"))
    parser.add_argument("--bin", default=pathlib.Path(__file__).parents[2] / "build/release/bin")
    parser.add_argument("--data-root", default="/var/tmp", help="on a real disk")
    parser.add_argument("--rounds", type=int, default=24, help="of speed")
    parser.add_argument("--seconds", type=float, default=0.5, help="of each round")
    parser.add_argument("--clients", type=int, default=2000, help="of idle and busy")
    parser.add_argument("--processes", type=int, default=1, help="of the load generator")
    # During the warm-up, clients move from their relays to the leader.
    parser.set_defaults(warmup=1.5, locks=1, window=1, connections=0, seed=1)
    arguments = parser.parse_args()
    try:
        if arguments.part == "speed":
            speed(arguments)
        else:
            for tls in False, True:
                failover(arguments, tls, "w5" if arguments.part == "idle" else "w3")
    except Failed as failure:
        sys.exit(f"tls_cost.py: {failure}")


if __name__ == "__main__":
    main()
