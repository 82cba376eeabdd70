#!/usr/bin/python3 -B
"""Callers without an identity keep nobody out of a node with tls = require, and use little memory.

The nodes' timeouts are longer than the test's patience. So only eviction can make room.
"""

import collections
import contextlib
import pathlib
import re
import resource
import select
import socket
import ssl
import struct
import threading
import unittest

from cluster import CURRENT, PATIENCE_S, wait_until
from cluster_test import ClusterTest
from raw_client import OK, PING, Connection

MIB = 1024 * 1024
WITHIN_S = 25  # less than any timeout of the nodes
IP_BIND_ADDRESS_NO_PORT = 24
ELSEWHERE = "127.0.0.2"
THREE_BYTES = b"\x16\x03\x01"
HUGE_HELLO = bytes.fromhex("16 03 01 00 04 01 01 ff ff")  # announces 128 KiB
UNFINISHED_HELLO = bytes.fromhex("16 03 01 3f 04 01 00 3f 00") + bytes(16000)


def anonymous():
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    made.check_hostname = False
    made.verify_mode = ssl.CERT_NONE
    return made


def client_hello(key):
    """For X25519. Without a key, the node answers with a HelloRetryRequest."""
    share = struct.pack(">HH", 29, len(key)) + key if key else b""
    extensions = bytes.fromhex("002b 0003 02 0304  000a 0004 0002 001d  000d 0004 0002 0403  0033")
    extensions += struct.pack(">HH", len(share) + 2, len(share)) + share
    body = b"\x03\x03" + bytes(33) + bytes.fromhex("0002 1301 01 00")
    body += struct.pack(">H", len(extensions)) + extensions
    return THREE_BYTES + struct.pack(">HI", len(body) + 4, 1 << 24 | len(body)) + body


CLIENT_HELLO = client_hello(bytes(range(32)))


def memory(pid, field):
    status = pathlib.Path(f"/proc/{pid}/status").read_text("ascii")
    return int(re.search(rf"{field}:\s+(\d+) kB", status)[1]) * 1024


def has_news(caller):
    """Whether the node has answered, or has closed the connection."""
    waiter = select.poll()
    waiter.register(caller, select.POLLIN)
    return bool(waiter.poll(0))


def call(port, data, source="127.0.0.1"):
    caller = socket.socket()
    caller.settimeout(PATIENCE_S)
    caller.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
    caller.bind((source, 0))
    with contextlib.suppress(ConnectionError):
        caller.connect(("127.0.0.1", port))
        caller.sendall(data)
    return caller


class Strangers(ClusterTest):
    def tearDown(self):
        for node in self.nodes:
            node.stop()

    def setUp(self):
        super().setUp()
        self.addCleanup(Connection.close_all)
        self.cluster.use_tls("web")
        self.cluster.settings |= {"hello-timeout": "1m", "peer-connect-timeout": "1m",
                                  "frame-timeout": "1m"}
        # The sanitizer would keep freed memory.
        options = self.environment.get("ASAN_OPTIONS", "")
        self.environment["ASAN_OPTIONS"] = f"{options}:quarantine_size_mb=1"

    def start(self, count, **settings):
        self.plan(count)
        self.cluster.start_all(**settings)
        return self.nodes[0]

    def crowd(self, port, data, count):
        return [self.enterContext(call(port, data)) for _ in range(count)]

    @contextlib.contextmanager
    def flood(self, port, inputs, count):
        """Keeps `count` connections open, and replaces the oldest up to 200 times a second.

        A flood that needs all of the node's handshakes comes from another address. The node could
        not tell its connections from a client's.
        """
        def next_call(i):
            data = inputs[i % len(inputs)]
            return call(port, data, ELSEWHERE if data == CLIENT_HELLO else "127.0.0.1")

        callers = collections.deque(map(next_call, range(count)))
        ended = threading.Event()

        def replace():
            for i in range(200 * WITHIN_S):
                if ended.wait(0.005):
                    break
                callers.append(next_call(i))
                callers.popleft().close()

        thread = threading.Thread(target=replace)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
            for caller in callers:
                caller.close()

    def lock(self, identity="web", node=None):
        self.cluster.lockstep(f"--identity={self.cluster.identity(identity)}",
                              *([f"--endpoints={node.address}"] if node else []),
                              "lock", "a", f"--wait={WITHIN_S}s", "--", "true")

    def test_a_restarted_follower_gets_in(self):
        self.start(3)
        leader = self.cluster.command(CURRENT, "cluster", "status")["leader_id"]
        follower = self.nodes[leader % 3]
        others = [node for node in self.nodes if node is not follower]
        follower.stop()
        self.lock()
        for node in others:
            self.crowd(node.peer_port, THREE_BYTES, 400)
        with self.flood(others[0].peer_port, [CLIENT_HELLO], 300), \
                self.flood(others[1].peer_port, [CLIENT_HELLO], 300):
            follower.start()
            wait_until("the follower's return", self.cluster.status, WITHIN_S)
            next(node for node in others if node.number != leader).stop()
            self.lock()  # a majority needs the follower now

    def test_a_hello_that_announces_too_much_ends_its_connection(self):
        node = self.start(1)
        for port in node.port, node.peer_port:
            first, second = self.crowd(port, b"", 2)
            second.sendall(client_hello(b""))
            self.assertEqual(second.recv(1000)[0], 22)  # not an alert
            for caller in first, second:
                caller.sendall(b"\x16\x03\x03" + HUGE_HELLO[3:])
                caller.settimeout(WITHIN_S)
                self.assertEqual(caller.recv(1000), b"")
        self.assertIn("its ClientHello is larger than 16 KiB", node.log())

    def test_handshakes_use_little_memory(self):
        node = self.start(1)
        for data in HUGE_HELLO, UNFINISHED_HELLO, CLIENT_HELLO:
            node.stop()
            self.cluster.start_all()
            before = memory(node.process.pid, "VmRSS")
            with self.subTest(data[:9].hex()), contextlib.ExitStack() as stack:
                callers = [stack.enter_context(call(port, data))
                           for port in [node.port] * 2000 + [node.peer_port] * 500]
                if data == CLIENT_HELLO:
                    wait_until("all answers", lambda all_of=callers: all(map(has_news, all_of)))
                self.lock()
                grown = memory(node.process.pid, "VmHWM") - before
                print(f"{data[:9].hex()}: {grown // MIB} MiB more")
                self.assertLess(grown, 96 * MIB)  # 48, and what a sanitizer adds

    def test_strangers_take_no_place(self):
        self.start(3, connections_max=8)
        rules = pathlib.Path(self.directory, "rules")
        rules.write_text("[ci]\nidentity = password\nlock = *\n"
                         "[web]\nidentity = dns:web\nlock = *\n", "ascii")
        self.cluster.lockstep("access", "apply", rules)
        password = self.cluster.lockstep("access", "password", "ci").stdout.strip()
        self.cluster.identity("ci", password)
        wrong = password[:-1] + ("0" if password[-1] != "0" else "1")
        tls = anonymous()
        wait_until("the password on all nodes", self.cluster.status)
        known = Connection(self.nodes[0].address, password=password, tls=tls)
        for node in self.nodes:
            for i in range(450 if node.number == 1 else 20):
                stranger = Connection(node.address, password=wrong * (i % 2), tls=tls)
                self.assertEqual(stranger.hello[1], OK)
        for node in self.nodes:
            for identity in "admin", "web", "ci":
                self.lock(identity, node)
        self.assertEqual(known.call(known.request(PING)).status, OK)  # it was the oldest
        self.assertIn("too many connections have shown no identity", self.cluster.log(1))

    def test_a_stranger_hears_why_and_cannot_fill_a_queue(self):
        node = self.start(1)
        stranger = Connection(node.address, tls=anonymous())
        self.assertIn("no identity", str(stranger.call(stranger.open()).fields))
        stranger.send(*(stranger.request(PING) for _ in range(1000)))
        with self.assertRaises(ConnectionError):
            stranger.granted(1000)

    def test_clients_get_in_during_floods_at_all_ports(self):
        node = self.start(1, connections_max=8)
        inputs = [b"", THREE_BYTES, CLIENT_HELLO]
        requests = [b"", b"GET /livez HT", b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n" * 20]
        with self.flood(node.port, inputs, 1500), self.flood(node.peer_port, inputs, 400), \
                self.flood(node.http_port, requests, 600):
            self.lock()
            self.lock("admin")
            node.becomes("/readyz", 200)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
