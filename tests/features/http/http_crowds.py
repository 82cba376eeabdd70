"""Other callers keep no probe and no scrape out of lockstep-http, and few may fill its memory."""

import contextlib
import http.client
import os
import resource
import select
import signal
import socket
import unittest

from cluster import BIN, PATIENCE_S, get, until, wait_until
from cluster_test import ClusterTest

CONNECTIONS_MAX = 512
PROBE = b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"
SCRAPE = b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n"


def has_news(caller):
    waiter = select.poll()
    waiter.register(caller, select.POLLIN)
    return bool(waiter.poll(0))


def status_of(caller):
    with contextlib.closing(http.client.HTTPResponse(caller)) as response:
        response.begin()
        response.read()
        return response.status


class Crowds(ClusterTest):
    def setUp(self):
        super().setUp()
        node = self.start_single()
        self.port = self.free_port()
        self.server = self.spawn("http", BIN / "lockstep-http", f"--listen=127.0.0.1:{self.port}",
                                 f"--node={node.address}", "--client-timeout=10m")
        until(lambda: get(self.port, "/livez")[0] == 200, "lockstep-http")

    def tearDown(self):
        self.server.terminate()
        self.assertEqual(self.server.wait(PATIENCE_S), 0, self.log("http"))

    def call(self, data, source="127.0.0.1"):
        caller = self.enterContext(socket.socket())
        caller.settimeout(PATIENCE_S)
        caller.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        caller.bind((source, 0))
        caller.connect(("127.0.0.1", self.port))
        caller.sendall(data)
        return caller

    def test_a_probe_is_answered_before_a_backlog_displaces_it(self):
        self.server.send_signal(signal.SIGSTOP)
        try:
            probe = self.call(PROBE)
            for _ in range(CONNECTIONS_MAX + 200):
                self.call(b"")
        finally:
            self.server.send_signal(signal.SIGCONT)
        self.assertEqual(status_of(probe), 200)

    def test_a_probe_does_not_wait_for_the_answers_of_another_address(self):
        self.server.send_signal(signal.SIGSTOP)
        try:
            crowd = [self.call(SCRAPE, "127.0.0.2") for _ in range(CONNECTIONS_MAX + 400)]
            probe = self.call(PROBE)
        finally:
            self.server.send_signal(signal.SIGCONT)
        self.assertEqual(status_of(probe), 200)
        statuses = [caller.recv(12)[-3:] for caller in crowd]
        self.assertGreater(statuses.count(b"503"), 200)  # the server did not work through them

    def test_silent_callers_do_not_displace_a_scraper(self):
        scraper = self.call(SCRAPE)
        self.assertEqual(status_of(scraper), 200)
        silent = [self.call(b"") for _ in range(CONNECTIONS_MAX + 200)]
        self.assertEqual(status_of(silent[100]), 503)
        scraper.sendall(SCRAPE)
        self.assertEqual(status_of(scraper), 200)

    def test_few_callers_that_do_not_read_may_stay(self):
        deaf = [self.call(SCRAPE * 50) for _ in range(CONNECTIONS_MAX - 1)]
        wait_until("the first answers", lambda: all(map(has_news, deaf)))
        descriptors = f"/proc/{self.server.pid}/fd"  # three for each connection
        wait_until("the end of most", lambda: len(os.listdir(descriptors)) < 300, 20)
        self.assertEqual(status_of(self.call(PROBE)), 200)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
