"""What the stories share: nodes, a bystander, and the check of a refusal.

No story measures time. A refusal is prompt if it is the next reply while the limit is still
reached: nothing in a story makes room before that.
"""

import contextlib
import os
import re
import sys

import cluster
from raw_client import FENCE_CHECK, LIMIT_REACHED, OVERLOADED, WINDOW_FULL, Session

# Only limits may close a connection, also on a slow machine.
SETTINGS = {"check_invariants": "sampled", "idle_timeout": "1h", "frame_timeout": "10m",
            "client_tcp_timeout": "10m", "shutdown_timeout": "0ms"}


class Bystander(Session):
    """Holds a lock from the beginning of a story to its end, on one connection."""

    def __init__(self, address):
        super().__init__(address)
        self.fence = self.done(self.acquire("bystander"))[1]
        self.events.clear()

    def notices_nothing(self):
        self.acknowledge_all()
        self.done(self.renew())
        self.done(self.query(FENCE_CHECK, "bystander", self.fence))
        # The value keeps the key in use, so this also works when the cluster has all its locks.
        token = self.done(self.acquire("bystander/cycle", value=b"kept"))[0]
        self.done(self.release("bystander/cycle", token))
        assert not self.events, self.events


@contextlib.contextmanager
def watched(nodes):
    """A bystander at node 1. The nodes must end cleanly, so that sanitizers can report leaks."""
    bystander = Bystander(nodes.addresses[0][1])
    bystander.notices_nothing()
    yield bystander
    bystander.notices_nothing()
    Session.close_all()
    for number in sorted(nodes.processes, reverse=True):
        assert nodes.stop(number) == 0, f"node {number} has failed"


@contextlib.contextmanager
def one_node(directory, **settings):
    with cluster.Cluster(directory) as nodes:
        nodes.start_all(cluster.CURRENT, election_timeout="60ms", heartbeat="20ms", **SETTINGS,
                        **settings)
        wait_for_level(nodes)
        with watched(nodes) as bystander:
            yield nodes, bystander


def wait_for_level(nodes):
    cluster.wait_until("the formation", lambda: "event=formed formation=" in nodes.log(1))


def refused(reply, status, pattern):
    print(f"  {reply.fields[:1]}")
    assert reply.status == status and re.search(pattern, reply.fields[0]), (reply, status, pattern)
    assert len(reply.fields[0].encode()) <= 256, reply
    assert (reply.fields[1] > 0) == (status in (OVERLOADED, LIMIT_REACHED, WINDOW_FULL)), reply


def main(stories, long_stories=()):
    """Run the stories that the arguments name, or all short ones."""
    known = {story.__name__: story for story in (*stories, *long_stories)}

    def test(directory):
        for story in [known[name] for name in sys.argv[1:]] or stories:
            print(f"- {story.__name__}", flush=True)
            home = f"{directory}/{story.__name__}"
            os.mkdir(home)
            try:
                story(home)
            except Exception:
                cluster.print_logs(home)
                raise

    sys.exit(cluster.run(test))
