"""lockstep-http answers good, malformed, slow, oversized and excessive requests."""

import json
import re
import select
import signal
import socket
import unittest

from cluster import BIN, PATIENCE_S, get, until
from cluster_test import ClusterTest


def request(target="/livez", headers="", method="GET"):
    return f"{method} {target} HTTP/1.1\r\nHost: a\r\n{headers}\r\n".encode("latin-1")


def read_all(client):
    with client, client.makefile("rb") as stream:
        return stream.read().decode()


def statuses(text):
    return [int(status) for status in re.findall(r"^HTTP/1\.[01] (\d+)", text, re.MULTILINE)]


CHUNKED = "Transfer-Encoding: chunked\r\n"
# The text is "" where libmicrohttpd writes the body, in some of its versions.
ANSWERS = [
    (request(), 200, "\r\n\r\nok\n"),
    (request("/readyz?verbose"), 200, "ok\n"),
    (request("/%6ceader"), 200, "ok\n"),
    (request("http://localhost/livez"), 200, "ok\n"),
    (request("/metrics"), 200, "version=0.0.4"),
    (request(method="HEAD"), 200, "Content-Length: 3"),
    (b"GET /livez HTTP/1.0\n\n", 200, "ok\n"),
    (request(headers="Content-Length: 16384\r\n") + bytes(16384), 200, "ok\n"),
    (request(headers=f"A: {'a' * (8192 - 37)}\r\n"), 200, "ok\n"),
    (request("/"), 404, "/metrics, /livez, /readyz, /leader"),
    (request("/livez%00x"), 404, "unknown path"),
    (request("/%ff%0d%0a"), 404, "unknown path"),
    (request(method="DELETE"), 405, "Allow: GET, HEAD"),
    (b"hello\r\n\r\n", 400, ""),
    (b"\x16\x03\x01\x02\x00\x01", 400, "not plain HTTP"),
    (b"GET /livez HTTP/1.1\r\nHo", 400, "incomplete"),
    (b"GET /livez HTTP/1.1\r\n\r\n", 400, "Host"),
    (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505, ""),
    (request(headers="no colon\r\n"), 400, ""),
    (request(headers="Host: b\r\n"), 400, "Host"),
    (request(headers="Content-Length : 1\r\n"), 400, ""),
    (request(headers="Content-Length: -1\r\n"), 400, ""),
    (request(headers="Content-Length: 0\r\nContent-Length: 32\r\n") + request(), 400, ""),
    (request(headers="Content-Length: 5\r\n" + CHUNKED) + b"0\r\n\r\n" + request(), 400, ""),
    (request(headers="Transfer-Encoding: gzip\r\n"), 400, ""),
    (request(headers=CHUNKED) + b"zz\r\n", 400, ""),
    (request(headers="Content-Length: 16385\r\nExpect: 100-continue\r\n"), 413, "16384 bytes"),
    (request(headers="Content-Length: 500000\r\n") + bytes(500000), 413, "16384 bytes"),
    (request(headers=CHUNKED) + b"ffffff\r\n" + bytes(20000), 413, "16384 bytes"),
    (request("/" + "a" * 9000), 414, "8192 bytes"),
    (request("/" + "a" * 100000), 414, ""),
    (request(headers=f"A: {'a' * (8193 - 37)}\r\n"), 431, "8192 bytes"),
    (request(headers="A: b\r\n" * 20000), 431, ""),
]


class Requests(ClusterTest):
    def setUp(self):
        super().setUp()
        self.node = self.start_single()
        self.port = self.free_port()

    def serve(self, *options):
        server = self.spawn("http", BIN / "lockstep-http", f"--listen=127.0.0.1:{self.port}",
                            f"--node=localhost:{self.node.port}", *options)
        self.addCleanup(lambda: self.assertEqual(server.wait(PATIENCE_S), 0, self.log("http")))
        self.addCleanup(server.terminate)
        until(lambda: get(self.port, "/livez")[0] == 200, "lockstep-http")

    def send(self, data):
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.port), PATIENCE_S))
        client.sendall(data)
        return client

    def test_each_request_gets_its_answer_without_a_timeout(self):
        self.serve("--client-timeout=10m")
        clients = [self.send(data) for data, _, _ in ANSWERS]
        for client in clients:
            client.shutdown(socket.SHUT_WR)
        for client, (data, status, text) in zip(clients, ANSWERS):
            with self.subTest(data[:90]):
                answer = read_all(client)
                # libmicrohttpd 0.9.75 sends its headers twice if Content-Length is no number.
                self.assertEqual(set(statuses(answer)), {status}, answer)
                self.assertIn(text, answer)
                if "problem+json" in answer:
                    self.assertEqual(json.loads(answer.split("\r\n\r\n")[1])["status"], status)

    def test_pipelined_requests_are_answered_in_order(self):
        self.serve("--client-timeout=10m")
        client = self.send((request("/metrics") + request("/x")) * 200)
        client.shutdown(socket.SHUT_WR)
        self.assertEqual(statuses(read_all(client)), [200, 404] * 200)

    def test_slow_clients_time_out(self):
        self.serve("--client-timeout=300ms")
        silent = self.send(b"")
        bodiless = self.send(request(headers="Content-Length: 5\r\n"))
        deaf = self.send(request("/metrics") * 1000)
        dripping = self.send(b"GET /livez HTTP/1.1\r\nA: ")
        until(lambda: select.select([dripping], [], [], 0)[0] or not dripping.send(b"a"), "a 408")
        for client in (dripping, silent, bodiless):
            self.assertRegex(read_all(client), r"(?s)^HTTP/1.1 408 .*within 300 ms")
        with self.assertRaises(ConnectionError):
            for _ in range(100000):
                deaf.sendall(request("/metrics") * 100)

    def test_idle_connections_do_not_lock_out_a_probe(self):
        self.serve("--connections-max=4", "--client-timeout=10m")
        idle = [self.send(b"") for _ in range(100)]
        self.assertEqual(get(self.port, "/livez")[0], 200)
        for client in idle[:97]:
            self.assertRegex(read_all(client), r"(?s)^HTTP/1.1 503 .*Retry-After.*limit of 4 conn")

    def test_it_reports_a_node_that_hangs_or_is_gone_and_reconnects(self):
        self.serve()
        self.node.process.send_signal(signal.SIGSTOP)
        until(lambda: "did not answer within 2 s" in get(self.port, "/livez")[1], "the timeout")
        self.node.process.kill()
        self.node.process.wait()
        until(lambda: "connection refused" in get(self.port, "/metrics")[1], "the refusal")
        self.node.start()
        until(lambda: get(self.port, "/readyz")[0] == 200, "the new connection")

    def test_mistakes_on_the_command_line_are_named(self):
        for option, code, text in (("--listen=a b", 2, "blank"), ("--node=a:0", 2, "1 to 65535"),
                                   ("--connections-max=-1", 2, "1 to 100000"),
                                   ("--client-timeout=5", 2, "100ms to 10m"),
                                   ("--supervised", 2, "is for lockstepd"),
                                   (f"--listen=127.0.0.1:{self.node.port}", 3, "in use")):
            self.assertEqual(self.spawn("x", BIN / "lockstep-http", option).wait(PATIENCE_S), code)
            self.assertIn(text, self.log("x"))


if __name__ == "__main__":
    unittest.main()
