"""A client of docs/protocol.md that checks no limit and repeats no request."""

import collections
import itertools
import os
import socket
import struct

import lz4.block
import msgpack

OPEN, RENEW, ACQUIRE, RELEASE, SET_VALUE = 1, 2, 10, 12, 14
GET, LIST, SESSION_LIST, FENCE_CHECK, FORCE_RELEASE, KILL = 20, 21, 23, 24, 30, 31
PING, CHANGE, BACKUP, ACCESS_APPLY, IDENTITY_LIST = 42, 44, 45, 50, 53
FIRST_EVENT = 100

OK, STALE_REQUEST, WINDOW_FULL, LIMIT_REACHED, NOT_FOUND = 0, 9, 11, 12, 13
INVALID, MALFORMED, OVERLOADED, TOO_MANY_HOLDS = 14, 15, 19, 24

SHARED = 1
FOREVER = 2**64 - 1
DAY_MS = 86_400_000
SILENCE_S = 60

Reply = collections.namedtuple("Reply", "id status fields")


def frame(body, compressed=False):
    if compressed:
        body = lz4.block.compress(body)
    return struct.pack("<IB", len(body) + 1, compressed) + body


class Connection:
    """Each function that is named after a request only returns the message."""

    opened = []

    def __init__(self, address, agent="limits", password="", tls=None):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), SILENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket)
        self.input = self.socket.makefile("rb")
        self.opened.append(self)
        self.ids = itertools.count(1)
        self.events = []
        self.was_compressed = False
        self.send(["LOCKSTEP", 2, 2, 0, agent, *((0, password) if password else ())])
        self.hello = self.read_message()

    @classmethod
    def close_all(cls):
        for connection in cls.opened:
            connection.input.close()
            connection.socket.close()
        cls.opened.clear()

    def send(self, *messages):
        """In one write, so that the node reads a few small messages in one turn."""
        pack = msgpack.Packer().pack
        self.socket.sendall(b"".join(frame(pack(message)) for message in messages))

    def read_message(self):
        """None if the node has closed the connection."""
        header = self.input.read(5)
        if not header:
            return None
        length, self.was_compressed = struct.unpack("<IB", header)
        body = self.input.read(length - 1)
        return msgpack.unpackb(lz4.block.decompress(body) if self.was_compressed else body)

    def reply(self):
        while message := self.read_message():
            if message[0] < FIRST_EVENT:
                is_query = GET <= message[0] < FORCE_RELEASE or message[0] == IDENTITY_LIST
                return Reply(message[1], message[2], message[5 if is_query else 4:])
            self.events.append(message)
        raise ConnectionError("the node has closed the connection")

    def call(self, message):
        self.send(message)
        return self.reply()

    def granted(self, count=1):
        """The fields of the next replies, which must be OK."""
        replies = [self.reply() for _ in range(count)]
        for reply in replies:
            assert reply.status == OK, reply
        return [reply.fields for reply in replies]

    def done(self, *messages):
        """All requests must succeed. Returns the fields of the last reply."""
        self.send(*messages)
        return self.granted(len(messages))[-1]

    def request(self, kind, *fields):
        return [kind, next(self.ids), *fields]

    def query(self, kind, *fields):
        return self.request(kind, False, *fields)

    def open(self, owner="", ttl_ms=DAY_MS, lock_delay_ms=0):
        return self.request(OPEN, os.urandom(16), owner, ttl_ms, lock_delay_ms, 0)


class Session(Connection):
    def __init__(self, address, tls=None, ttl_ms=DAY_MS):
        super().__init__(address, tls=tls)
        opening = self.open(ttl_ms=ttl_ms)
        self.secret = opening[2]
        self.session_id = self.done(opening)[0]
        self.floor = 0

    def acknowledge_all(self):
        self.floor = next(self.ids)

    def command(self, kind, *fields, ranges=()):
        return self.request(kind, self.session_id, self.secret, self.floor, *fields, ranges)

    def renew(self, ranges=()):
        return self.command(RENEW, 0, ranges=ranges)

    def acquire(self, key, mode=0, wait_ms=0, value=None):
        return self.command(ACQUIRE, key, mode, 0, 0, wait_ms, False, 0, value)

    def enter(self, key):
        return self.command(ACQUIRE, key, 0, 0, 0, 0, True, 0, None)

    def release(self, key, token):
        return self.command(RELEASE, key, token, False)

    def repeat(self, count, make):
        """The requests make(0) to make(count - 1) must succeed. Returns the last fields."""
        fields = None
        for first in range(0, count, 1000):
            self.acknowledge_all()
            fields = self.done(*map(make, range(first, min(first + 1000, count))))
        self.acknowledge_all()
        return fields
