"""Measures scrapes of a node with a million locks, and what HTTP clients do to its leases.

usage: tests/python tests/features/http/scrape_cost.py
"""

import contextlib
import os
import re
import signal
import socket
import statistics
import time
import unittest

from cluster import BIN, PATIENCE_S, until
from cluster_test import ClusterTest

LOCKS = 1000000
ROUNDS = 3
PIPELINE = (b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n" * 9) + b"GET /metrics HTTP/1.0\r\n\r\n"


def scrape(node):
    time.sleep(0.11)  # tidy: sleep because the cached answer must expire
    began = time.perf_counter()
    assert node.get("/metrics")[0] == 200
    return (time.perf_counter() - began) * 1000


def print_scrapes(node):
    times = [scrape(node) for _ in range(50)]
    print(f"{node.metric('locks_held'):.0f} locks: a scrape of {len(node.get('/metrics')[1])} bytes"
          f" takes {statistics.median(times):.2f} ms (median), {max(times):.2f} ms (slowest of 50)")


def rest(_):
    time.sleep(0.1)  # tidy: sleep because this phase does nothing


def flood(node):
    """More connections than the server allows, with ten requests each."""
    clients = [socket.create_connection(("127.0.0.1", node.http_port), PATIENCE_S)
               for _ in range(600)]
    for client in clients:
        with contextlib.suppress(ConnectionError):
            client.sendall(PIPELINE)
    for client in clients:
        with client, contextlib.suppress(ConnectionError):
            while client.recv(1 << 20):
                pass


def kill(node):
    children = node.children()
    os.kill(children[-1], signal.SIGKILL)
    until(lambda: node.children() != children, "the restart")


class ScrapeCost(ClusterTest):
    def load(self, name, options):
        return self.spawn(name, BIN / "bench_load", "--endpoints",
                          self.environment["LOCKSTEP_ENDPOINTS"], *options.split())

    def test_a_million_locks(self):
        node = self.start_single("--log-segment=16MiB")
        print_scrapes(node)
        self.load("locks", f"--workload w4 --locks {LOCKS} --clients 16 --window 256")
        until(lambda: node.metric("locks_held") == LOCKS, "the locks")
        print_scrapes(node)
        holder = self.hold("short", "--ttl=500ms")
        for number, action in enumerate([rest, scrape, flood] * ROUNDS + [kill]):
            client = self.load(f"cycles-{number}", "--clients 1 --seconds 2 --warmup 0")
            client.stdin.close()
            while client.poll() is None:
                action(node)
            self.assertEqual(client.returncode, 0)
            print(action.__name__, *re.findall(r'"\w+_us": {.*?}', self.log(f"cycles-{number}")))
        holder.stdin.close()
        self.assertEqual(holder.wait(PATIENCE_S), 0)
        self.assertEqual(node.metric('sessions_ended_total{reason="expired"}'), 0)
        late = node.metric('renewal_margin_ratio_bucket{le="0.5"}')
        print(f"{late:.0f} of {node.metric('renewal_margin_ratio_count'):.0f} renewals came with"
              " half of the TTL left or less")


if __name__ == "__main__":
    unittest.main()
