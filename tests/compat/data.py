#!/usr/bin/env python3
"""A node opens the data directory of each release completely, and goes on from there.

usage: data.py [--fresh] [PROGRAMS]

PROGRAMS has bin/lockstepd and bin/lockstep. The default is the build directory.
The directories are in releases/; write_fixture.py has written them. With --fresh, the released
programs write a new one.
"""

import json
import os
import sys
import tarfile

import cluster
import release
import write_fixture

# What is left of a lease falls with cluster time, which goes on only while a node serves.
FALLING = ("remaining_ms", "delay_remaining_ms")
SERVED_MS_MAX = 60000
# The release showed its leader's estimate, which was later than the last entry of the log.
UNLOGGED_MS_MAX = 1000
RISING = {"applied_index": 0, "time_ms": UNLOGGED_MS_MAX}


def check_same(path, recorded, shown):
    """Everything that the release showed is there and is the same. New fields are fine."""
    if isinstance(recorded, dict):
        for name, value in recorded.items():
            cluster.check(name in shown, f"{path} has no {name} any more")
            check_same(f"{path}.{name}", value, shown[name])
    elif isinstance(recorded, list):
        cluster.check(len(recorded) == len(shown),
                      f"{path} has {len(shown)} rows instead of {len(recorded)}")
        for i, (old, new) in enumerate(zip(recorded, shown)):
            check_same(f"{path}[{i}]", old, new)
    else:
        name = path.rsplit(".", 1)[-1]
        same = recorded == shown
        if name in FALLING and recorded is not None:
            same = shown is not None and -UNLOGGED_MS_MAX <= recorded - shown < SERVED_MS_MAX
        elif name in RISING:
            same = recorded <= shown + RISING[name]
        cluster.check(same, f"{path} is {shown!r} instead of {recorded!r}")


def check_state(nodes, programs, state):
    """The digest, the locks and the sessions are those that the release showed."""
    node = nodes.status(programs)[1]
    cluster.check(node["digest_index"] == state["index"],
                  f"the node shows no digest of entry {state['index']}: {node}")
    cluster.check(node["digest"] == state["digest"],
                  f"the digest after entry {state['index']} is {node['digest']}; "
                  f"it was {state['digest']}")
    keys = [row["key"] for row in nodes.command(programs, "list")["locks"]]
    cluster.check(keys == list(state["locks"]), f"the locks are {keys}")
    for key, recorded in state["locks"].items():
        check_same(key, recorded, nodes.command(programs, "status", key))
    check_same("sessions", state["sessions"], nodes.command(programs, "sessions")["sessions"])


def check_goes_on(nodes, programs, state):
    """Handles still fit, waiters get their turn, and fences increase."""
    fences = [lock["fence"] for lock in state["locks"].values()]
    nodes.command(programs, "extend", state["handle"], "--ttl", "24h")
    nodes.command(programs, "release", state["handle"])
    new = nodes.command(programs, "acquire", "tail", "--ttl", "1m", "--try")
    cluster.check(new["fence"] > max(fences),
                  f"fence {new['fence']} is not greater than {max(fences)}")
    waiter = state["locks"]["jobs/nightly"]["waiters"][0]
    nodes.command(programs, "force-release", "jobs/nightly", "--reason", "the waiter gets it")
    lock = nodes.command(programs, "status", "jobs/nightly")
    cluster.check(lock["holders"][0]["session_id"] == waiter["session_id"],
                  f"the waiter does not hold the lock: {lock}")
    cluster.check(lock["fence"] > new["fence"],
                  f"fence {lock['fence']} is not greater than {new['fence']}")


def open_release(fixture, programs, directory):
    """Start a node on a copy of the release's directory."""
    with open(f"{fixture}/state.json", encoding="utf-8") as file:
        state = json.load(file)
    with release.fixture_node(directory) as nodes:
        with tarfile.open(f"{fixture}/data.tar.gz") as archive:
            archive.extractall(directory)
        os.rename(f"{directory}/data", nodes.data(1))
        # The node takes the digest at multiples of this index: first at the last recorded entry.
        nodes.start_all(programs, digest_every=state["index"])
        check_state(nodes, programs, state)
        check_goes_on(nodes, programs, state)
        cluster.check(nodes.stop(1) == 0, "the node does not end in order")


def open_fresh(programs, directory):
    """Write a fixture and open it. So the script that writes them keeps working, too."""
    for name in ("fixture", "written", "opened"):
        os.mkdir(f"{directory}/{name}")
    write_fixture.write(release.FIRST, f"{directory}/fixture", f"{directory}/written")
    open_release(f"{directory}/fixture", programs, f"{directory}/opened")


def main():
    """Open all releases, or a fresh directory."""
    words = sys.argv[1:]
    fresh = words[:1] == ["--fresh"]
    programs = (words[fresh:] or [cluster.CURRENT])[0]
    if fresh:
        return cluster.run(lambda to: open_fresh(programs, to))
    code = 0
    for name in sorted(os.listdir(release.RELEASES)):
        print(f"- {name}")
        fixture = os.path.join(release.RELEASES, name)
        code |= cluster.run(lambda to, fixture=fixture: open_release(fixture, programs, to))
    return code


if __name__ == "__main__":
    sys.exit(main())
