#!/usr/bin/env python3
"""A node opens the data directory of each release completely, and goes on from there.

The backup of a release can be restored.

usage: data.py [--fresh] [PROGRAMS]

PROGRAMS has bin/lockstepd and bin/lockstep. The default is the build directory.
The directories are in releases/; write_fixture.py has written them. With --fresh, the released
programs write a new one.
"""

import json
import os
import subprocess
import sys
import tarfile

import cluster
import release
import write_fixture

# What is left of a lease falls with cluster time, which goes on only while a node serves.
FALLING = ("remaining_ms", "delay_remaining_ms", "old_password_remaining_ms")
SERVED_MS_MAX = 60000
# The release showed its leader's estimate, which was later than the last entry of the log.
UNLOGGED_MS_MAX = 1000
DENIED = 116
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


def check_digest(nodes, programs, state):
    """The node shows the digest of the last recorded entry for as long as it is busy."""
    def shown():
        node = nodes.status(programs)[1]
        if node["digest_index"] == state["index"]:
            return node["digest"]
        cluster.check(node["applied_index"] < 2 * state["index"],
                      f"the node shows no digest of entry {state['index']}: {node}")
        nodes.command(programs, "lock", "busy", "--", "true")
        return None
    digest = cluster.wait_until("a digest", shown)
    cluster.check(digest == state["digest"],
                  f"the digest after entry {state['index']} is {digest}; it was {state['digest']}")


def check_state(nodes, programs, state):
    """The locks and the sessions are those that the release showed."""
    keys = [row["key"] for row in nodes.command(programs, "list")["locks"]]
    cluster.check(keys == list(state["locks"]), f"the locks are {keys}")
    for key, recorded in state["locks"].items():
        check_same(key, recorded, nodes.command(programs, "status", key))
    check_same("sessions", state["sessions"], nodes.command(programs, "sessions")["sessions"])


def check_access(nodes, programs, state):
    """The rules are there, and they and the passwords are in force."""
    def acquire(identity, key, code):
        nodes.command(programs, f"--identity={identity}", "lock", key, "--shared", "--try", "--",
                      "true", codes=(code,))

    check_same("rules", state["rules"], nodes.command(programs, "access", "show", "--rules"))
    for name, code in ("ended", DENIED), ("old", 0), ("newest", 0):
        identity = nodes.identity(name, state["passwords"][name])
        acquire(identity, "ci/2", code)
    acquire(identity, "other", DENIED)


def check_identities(nodes, programs, state):
    """The cluster is the same one, and each identity has its use and its quotas."""
    shown = nodes.command(programs, "cluster", "status")
    for name in "formation_id", "feature_level":
        check_same(name, state[name], shown[name])
    check_same("identities", state["identities"],
               nodes.command(programs, "access", "show")["identities"])
    check_access(nodes, programs, state)
    cluster.wait_until("a rejection by the quota", lambda: "sessions-max" in nodes.lockstep(
        f"--identity={nodes.identity('web')}", "--timeout=300ms", "acquire", "web/2", "--ttl=1m",
        codes=range(117, 123), programs=programs).stderr)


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


def open_directory(fixture, state, nodes, programs):
    """Start a node on a copy of the release's directory. It keeps the state at the newest level."""
    with tarfile.open(f"{fixture}/data.tar.gz") as archive:
        archive.extractall(nodes.directory)
    os.rename(f"{nodes.directory}/data", nodes.data(1))
    # The node takes the digest at multiples of this index: first at the last recorded entry.
    nodes.start_all(programs, digest_every=state["index"])
    check_digest(nodes, programs, state)
    check_state(nodes, programs, state)
    if "identities" in state:
        check_identities(nodes, programs, state)
    nodes.command(programs, "cluster", "upgrade")
    nodes.nodes[0].stop()
    nodes.start_all(programs)
    release.wait_for_level(nodes, programs)
    check_state(nodes, programs, state)
    check_goes_on(nodes, programs, state)
    nodes.nodes[0].stop()


def restore_backup(fixture, state, nodes, programs):
    """The new cluster has the values, rules and passwords, no holders, and greater fences."""
    node = nodes.nodes[0]
    node.data.rename(f"{nodes.directory}/opened")
    command = node.command(programs, "restore", f"{fixture}/backup", "--quiet-for=0s")
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    cluster.check(result.returncode == 0, f"restore: {result.stdout}{result.stderr}")
    nodes.start_all(programs)
    for key in state["locks"].keys() - {"tail"}:  # which came after the backup
        recorded = state["locks"][key]
        shown = nodes.command(programs, "status", key)
        cluster.check(shown["holders_count"] == 0 and all(
            shown.get(name) == recorded.get(name) for name in ("value", "value_hex")), f"{shown}")
    fence = nodes.command(programs, "acquire", "tail", "--ttl=1m", "--wait=30s")["fence"]
    cluster.check(all(fence > lock["fence"] for lock in state["locks"].values()), f"fence {fence}")
    check_access(nodes, programs, state)
    node.stop()


def open_fixture(fixture, programs, directory):
    with open(f"{fixture}/state.json", encoding="utf-8") as file:
        state = json.load(file)
    with release.fixture_node(directory) as nodes:
        nodes.settings |= release.QUICK
        if "identities" in state:
            nodes.use_tls("web", programs=programs)
        open_directory(fixture, state, nodes, programs)
        if "identities" in state:
            restore_backup(fixture, state, nodes, programs)


def test(commit, directory):
    """With --fresh, the script that writes fixtures is tested, too."""
    words = sys.argv[1:]
    fresh = words[:1] == ["--fresh"]
    fixture = f"{release.RELEASES}/{commit}"
    if fresh:
        fixture = f"{directory}/written"
        os.mkdir(fixture)
        with release.logs_on_failure(fixture):
            write_fixture.write(commit, fixture, fixture)
    open_fixture(fixture, (words[fresh:] or [cluster.CURRENT])[0], directory)


if __name__ == "__main__":
    sys.exit(release.for_each(test))
