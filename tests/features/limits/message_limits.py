#!/usr/bin/python3 -B
"""The limits of one request or message. The library checks most of them, too."""

import os
import struct

import msgpack

from limit_stories import cluster, main, one_node, refused
from raw_client import (ACCESS_APPLY, ACQUIRE, BACKUP, CHANGE, DAY_MS, FORCE_RELEASE, GET,
                        IDENTITY_LIST, INVALID, LIST, MALFORMED, NOT_FOUND, OK, PING, SESSION_LIST,
                        Connection, Session, frame)


def fields(directory):
    with one_node(directory) as (nodes, _):
        client = Session(nodes.endpoints)
        # The field, its last valid number, the step beyond it, and the request.
        for name, limit, step, make in (
            ("key", 256, 1, lambda n: client.acquire("k" * n)),
            ("key", 1, -1, lambda n: client.acquire("k" * n)),
            ("value", 4096, 1, lambda n: client.acquire("value", value=bytes(n))),
            ("owner", 128, 1, lambda n: client.open(owner="o" * n)),
            ("reason", 256, 1, lambda n: client.request(FORCE_RELEASE, "k", 0, "r" * n)),
            ("reason", 1, -1, lambda n: client.request(FORCE_RELEASE, "value", 0, "r" * n)),
            ("ttl", 100, -1, lambda n: client.open(ttl_ms=n)),
            ("ttl", DAY_MS, 1, lambda n: client.open(ttl_ms=n)),
            ("delay", 3_600_000, 1, lambda n: client.open(lock_delay_ms=n)),
            ("wait", 365 * DAY_MS, 1, lambda n: client.acquire("wait", wait_ms=n)),
            ("limit", 65535, 1, lambda n: client.command(ACQUIRE, "p", 2, 1, n, 0, False, 0, None)),
            ("max", 256, 1, lambda n: client.query(LIST, "", "", n)),
            ("max", 256, 1, lambda n: client.query(SESSION_LIST, 0, n)),
            ("after", 255, 1, lambda n: client.query(IDENTITY_LIST, "i" * n, 1)),
        ):
            refused(client.call(make(limit + step)), INVALID, rf"{name}.*\b{limit}\b")
            client.done(make(limit))

        ranges = sorted([*range(2, 20, 2)] * 2)
        refused(client.call(client.renew(ranges)), MALFORMED, "at most 8 ack_ranges")
        client.done(client.renew(ranges[2:]))

        def move(size):
            return client.call(client.request(CHANGE, 9, 0, 3, "127.0.0.1:1",
                                              "a" * (size - 10) + ".invalid:1"))
        refused(move(256), INVALID, "address.*255")
        assert move(255).status == NOT_FOUND

        assert Connection(nodes.endpoints, "a" * 128).hello[1] == OK
        hello = Connection(nodes.endpoints, "a" * 129).hello
        assert hello[1] == MALFORMED and "128" in hello[8], hello
        assert Connection(nodes.endpoints, password="p" * 128).hello[1] != MALFORMED
        hello = Connection(nodes.endpoints, password="p" * 129).hello
        assert hello[1] == MALFORMED and "128" in hello[8], hello

        def rules(size):
            text = b"[long]\nidentity = dns:" + b"i" * (size - 4)
            return client.request(ACCESS_APPLY, 0, True, text)
        refused(client.call(rules(256)), INVALID, "identity.*255")
        client.done(rules(255))


def padded_ping(size):
    return msgpack.packb([PING, 1, bytes(size - 6)])


def frames(directory):
    with one_node(directory) as (nodes, _):
        for compressed in (False, True):
            client = Connection(nodes.endpoints)
            client.socket.sendall(frame(padded_ping(8192), compressed))
            client.granted()
        # The node does not wait for the body of the last one.
        for data in (frame(padded_ping(8193)), frame(padded_ping(8193), True),
                     struct.pack("<IB", 2**20 + 2, 0)):
            client = Connection(nodes.endpoints)
            client.socket.sendall(data)
            refused(client.reply(), MALFORMED, "8192")
            assert client.read_message() is None

        client = Connection(nodes.endpoints)
        nested = 0
        for _level in range(15):
            nested = [nested]
        client.done(client.request(PING, nested))
        refused(client.call(client.request(PING, [nested])), MALFORMED, "15")


def replies(directory):
    with one_node(directory) as (nodes, _):
        client = Session(nodes.endpoints)
        sizes = {}
        for size in range(930, 1000):
            client.done(client.acquire(f"z/{size}", value=bytes(size)))
            client.send(client.query(GET, f"z/{size}"))
            length = len(msgpack.packb(client.read_message()))
            sizes[length] = client.was_compressed
        assert min(sizes) <= 1024 < max(sizes), sizes
        assert all(compressed == (length > 1024) for length, compressed in sizes.items()), sizes

        client.repeat(257, lambda n: client.acquire(f"row/{n}", value=os.urandom(1024)))
        more, rows = client.done(client.query(LIST, "row/", "", 256))
        assert more and len(rows) == 256

        piece = cluster.wait_until("the backup",
                                   lambda: client.done(client.request(BACKUP, 1, 0))[2])
        assert len(piece) == 131072, len(piece)


main([fields, frames, replies])
