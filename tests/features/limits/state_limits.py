#!/usr/bin/python3 -B
"""The limits of the replicated state, at their real sizes."""

import subprocess

from limit_stories import cluster, main, one_node, refused
from raw_client import (FOREVER, GET, KILL, LIMIT_REACHED, OK, SHARED,
                        STALE_REQUEST, TOO_MANY_HOLDS, WINDOW_FULL, Session)

LARGE = {"state_max": "16GiB", "snapshot_after": "16GiB"}


def holders(directory):
    with one_node(directory) as (nodes, bystander):
        client = Session(nodes.endpoints)
        token = client.repeat(65536, lambda _: client.acquire("k", SHARED))[0]
        refused(client.call(client.acquire("k", SHARED)), LIMIT_REACHED,
                "limit of 65536 holders: release")
        client.send(client.acquire("k", SHARED, FOREVER))
        client.done(client.renew())
        bystander.notices_nothing()
        shown = client.done(client.query(GET, "k"))
        assert (shown[4], shown[5], len(shown[8])) == (65536, 1, 64), shown
        client.send(client.release("k", token))
        client.granted(2)


def waiting_values(directory):
    with one_node(directory) as (nodes, bystander):
        holder, first, second = (Session(nodes.endpoints) for _ in range(3))
        token = holder.done(holder.acquire("k"))[0]
        for client in (first, second):
            client.send(*(client.acquire("k", 0, FOREVER, bytes(4096)) for _ in range(512)))
            client.done(client.renew())
        beyond = second.acquire("k", 0, FOREVER, b"1")
        refused(second.call(beyond), LIMIT_REACHED, "limit of 4194304 bytes: use smaller values")
        bystander.notices_nothing()
        second.send(second.acquire("k", 0, FOREVER))  # without a value, it may wait
        second.done(second.renew())
        holder.done(holder.release("k", token))
        first.granted()
        second.send(beyond)
        second.done(second.renew())
        shown = holder.done(holder.query(GET, "k"))
        assert (shown[5], len(shown[9])) == (1025, 64), shown


def window(directory):
    with one_node(directory) as (nodes, bystander):
        client = Session(nodes.endpoints)
        client.done(*(client.acquire(f"k/{n}") for n in range(1024)))
        refused(client.call(client.acquire("k")), WINDOW_FULL,
                "limit of 1024 unacknowledged requests: raise ack_floor")
        bystander.notices_nothing()
        client.acknowledge_all()
        client.done(client.acquire("k"))


def acknowledged_ranges(directory):
    """Each request acknowledges the one before it. Unused ids keep the ranges apart."""
    with one_node(directory) as (nodes, _):
        client = Session(nodes.endpoints)
        sent = [client.renew()]
        for _number in range(1025):
            next(client.ids)
            sent.append(client.renew([sent[-1][1]] * 2))
        client.done(*sent[:512])
        client.done(*sent[512:])
        assert client.call(sent[1023]).status == STALE_REQUEST
        assert client.call(sent[1024]).status == OK


def library_window(directory):
    with one_node(directory) as (nodes, _):
        subprocess.run([f"{cluster.CURRENT}/bin/limits_window", nodes.endpoints], check=True,
                       timeout=120)


def all_sessions(directory):
    with one_node(directory, **LARGE) as (nodes, bystander):
        client = Session(nodes.endpoints)
        last = client.repeat(2**20 - 2, lambda _: client.open())[0]
        refused(client.call(client.open()), LIMIT_REACHED, "limit of 1048576 sessions: end clients")
        bystander.notices_nothing()
        client.done(client.request(KILL, last, "to make room"))
        client.done(client.open())


def all_locks(directory):
    with one_node(directory, **LARGE) as (nodes, bystander):
        client = Session(nodes.endpoints)
        count = 2**24 - 2  # the bystander has two
        token = client.repeat(count, lambda n: client.acquire(str(n)))[0]
        beyond = client.acquire("k")
        refused(client.call(beyond), LIMIT_REACHED, "limit of 16777216 locks: release locks")
        bystander.notices_nothing()
        client.done(client.release(str(count - 1), token), beyond)


def holds(directory):
    with one_node(directory) as (nodes, bystander):
        client = Session(nodes.endpoints)
        token = client.repeat(2**20, lambda _: client.enter("k"))[0]
        refused(client.call(client.enter("k")), TOO_MANY_HOLDS, "limit of 1048576 holds: release")
        bystander.notices_nothing()
        client.done(client.release("k", token), client.enter("k"))


main([holders, waiting_values, window, acknowledged_ranges, library_window],
     [all_sessions, all_locks, holds])
