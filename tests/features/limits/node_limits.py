#!/usr/bin/python3 -B
"""The limits of a node for its clients' requests and for the replies that they do not read."""

import contextlib
import os
import re
import socket

from limit_stories import cluster, main, one_node, refused
from raw_client import (FORCE_RELEASE, FOREVER, GET, KILL, NOT_FOUND, OVERLOADED, SHARED,
                        Connection, Session)


def connection_requests(directory):
    with one_node(directory, connection_requests_max=8) as (nodes, bystander):
        client = Session(nodes.endpoints)
        client.send(*(client.acquire(f"k/{n}") for n in range(9)))
        refused(client.reply(), OVERLOADED, "connection-requests-max, which is 8: send fewer")
        token = client.granted(8)[0][0]

        client.send(*(client.acquire("k/0", wait_ms=FOREVER) for _ in range(8)))
        client.done(client.renew())
        refused(client.call(client.acquire("k/0", wait_ms=FOREVER)), OVERLOADED,
                "acquires that wait .* connection-requests-max, which is 8: use more clients")
        bystander.notices_nothing()
        client.send(client.release("k/0", token))
        client.granted(2)
        client.done(*(client.renew() for _ in range(100)))  # they are never refused


def administrators(directory):
    with one_node(directory) as (nodes, _):
        client = Connection(nodes.endpoints)
        client.send(*(client.request(KILL, 999_999, "test") for _ in range(101)))
        refused(client.reply(), OVERLOADED, "operations per second, which is 100: send fewer")
        assert all(client.reply().status == NOT_FOUND for _ in range(100))


def slow_reader(nodes, count):
    """A session that has asked for `count` times 4 KiB, and has read nothing."""
    client = Session(nodes.endpoints)
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 * 1024)
    key = f"large/{client.session_id}"
    client.done(client.acquire(key, value=os.urandom(4096)))
    with contextlib.suppress(ConnectionError):
        client.send(*(client.query(GET, key) for _ in range(count)))
    return client


def kernel_buffer_bytes():
    """What the sockets take before the node has to queue anything."""
    with open("/proc/sys/net/ipv4/tcp_wmem", encoding="ascii") as file:
        return int(file.read().split()[2]) + 512 * 1024


def closed_for(nodes, pattern):
    cluster.wait_until(f"a message with {pattern}", lambda: re.search(pattern, nodes.log(1)))


def read_to_the_end(client):
    with contextlib.suppress(ConnectionError):
        client.input.read()


def connection_queue(directory):
    with one_node(directory, connection_queue_max="256KiB",
                  connection_requests_max=65536) as (nodes, bystander):
        # Queries wait when half of the queue is full, and none is lost.
        count = (kernel_buffer_bytes() + 256 * 1024) // 4096
        client = slow_reader(nodes, count)
        bystander.notices_nothing()
        client.granted(count)

        # Events cannot wait. Each lost grant causes one of more than 512 bytes.
        key = "k" * 256
        client.repeat(8 * count, lambda _: client.acquire(key, SHARED))
        administrator = Connection(nodes.endpoints)
        administrator.done(administrator.request(FORCE_RELEASE, key, 0, "r" * 256))
        closed_for(nodes, "does not read its replies.*connection-queue-max")
        read_to_the_end(client)
        assert administrator.done(administrator.query(GET, f"large/{client.session_id}"))[4] == 1


def all_queues(directory):
    with one_node(directory, queue_total_max="1MiB", connection_queue_max="1MiB",
                  connection_requests_max=65536) as (nodes, bystander):
        # Each of them fills half of its own queue.
        readers = [slow_reader(nodes, (kernel_buffer_bytes() + 2**20) // 4096) for _ in range(8)]
        # The node checks the total when it has more for a client. Its queries may all wait by then.
        administrator = Connection(nodes.endpoints)
        for reader in readers:
            bystander.notices_nothing()
            administrator.call(
                administrator.request(FORCE_RELEASE, f"large/{reader.session_id}", 0, "an event"))
        closed_for(nodes, "does not read its replies.*queue-total-max")
        bystander.notices_nothing()


main([connection_requests, administrators, connection_queue, all_queues])
