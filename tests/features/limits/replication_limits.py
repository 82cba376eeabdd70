#!/usr/bin/python3 -B
"""The limits that a leader reaches while its followers do not answer, and the size of a cluster."""

import contextlib
import os
import signal

from limit_stories import SETTINGS, cluster, main, refused, watched
from raw_client import OVERLOADED, PING, SET_VALUE, Session


@contextlib.contextmanager
def three_nodes(directory, **settings):
    """Node 1 leads, also while the others are stopped: only node 3 ever begins an election."""
    every = {**SETTINGS, "peer_tcp_timeout": "1m", **settings}

    def node_1_leads():
        if (nodes.status(cluster.CURRENT) or {}).get(1, {}).get("is_leader"):
            return True
        nodes.command(cluster.CURRENT, "cluster", "transfer", 1, codes=range(128))
        return False

    with cluster.Cluster(directory, 3) as nodes:
        for number, timeout in ((1, "1m"), (2, "1m"), (3, "500ms")):
            nodes.start(number, cluster.CURRENT, election_timeout=timeout, **every)
        cluster.wait_until("the start", lambda: nodes.status(cluster.CURRENT), 150)
        cluster.wait_until("the transfer", node_1_leads, 150)
        nodes.command(cluster.CURRENT, "status", "k")  # waits until it serves
        with watched(nodes) as bystander:
            yield nodes, bystander


@contextlib.contextmanager
def stopped(nodes, *numbers):
    for number in numbers:
        nodes.processes[number].send_signal(signal.SIGSTOP)
        os.waitpid(nodes.processes[number].pid, os.WUNTRACED)
    yield
    for number in numbers:
        nodes.processes[number].send_signal(signal.SIGCONT)


def unanswered_requests(directory):
    """The first request takes the only entry that may be under way. The others wait."""
    with three_nodes(directory, requests_max=9000, proposals_in_flight=1) as (nodes, bystander):
        *large, small, last = (Session(nodes.addresses[0][1]) for _ in range(18))
        token = bystander.done(bystander.acquire("returned"))[0]
        with stopped(nodes, 2, 3):
            small.send(small.acquire("first"))
            small.done(small.request(PING))
            for client in large:
                client.send(*(client.acquire(f"{client.session_id}/{n}", value=bytes(224))
                              for n in range(512)))
                client.done(client.request(PING))
            refused(last.call(last.acquire("k", value=bytes(224))), OVERLOADED,
                    "requests above 224 bytes, which is 8192: send fewer")

            requests = [small.acquire(f"small/{n}") for n in range(9000 - 8192)]
            small.send(*requests)
            reply = small.reply()
            assert reply.id == requests[-1][1], reply
            refused(reply, OVERLOADED, "node has reached requests-max, which is 9000: send fewer")

            # This limit concerns all clients, but they can keep and return what they have.
            bystander.send(bystander.renew(), bystander.release("returned", token))
            refused(bystander.call(bystander.acquire("k")), OVERLOADED, "requests-max")
        bystander.granted(2)
        small.granted(len(requests))
        for client in large:
            client.granted(512)
        last.done(last.acquire("k", value=bytes(224)))


def follower_catches_up(directory, values, **settings):
    with three_nodes(directory, **settings) as (nodes, bystander):
        client = Session(nodes.addresses[0][1])
        token = client.done(client.acquire("k"))[0]
        with stopped(nodes, 2):
            client.repeat(values, lambda _: client.command(SET_VALUE, "k", token, os.urandom(4096)))
            bystander.notices_nothing()
        cluster.wait_until("that node 2 catches up", lambda: nodes.status(cluster.CURRENT))
        with stopped(nodes, 3):
            bystander.notices_nothing()


def peer_queue(directory):
    """16 MiB are more than the queue and the sockets take."""
    follower_catches_up(directory, 4096, peer_queue_max="2MiB", entries_in_flight=65536)


def entries_in_flight(directory):
    follower_catches_up(directory, 100, entries_in_flight=1)


def members(directory):
    with cluster.Cluster(directory, 16) as nodes:
        nodes.start(1, cluster.CURRENT)
        assert nodes.processes[1].wait(60) != 0
        assert "more than 15" in nodes.log(1)


main([unanswered_requests, peer_queue, entries_in_flight, members])
