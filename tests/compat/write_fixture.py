#!/usr/bin/env python3
"""Write the fixture of a release: a data directory, its log entries, and its state.

usage: write_fixture.py COMMIT

Starts one node of the release, which tests/compat/released builds, and runs the fill.c of this
release and of those before it. Writes to releases/COMMIT:

  data.tar.gz  the data directory of the node: a snapshot, and log entries after it
  entries      the first log entries, one a line: index, state digest after it (or -), bytes
  state.json   last index, digest, locks and sessions, as the release shows them
  backup       of three members, before the last entries; from 0.2 on
"""

import json
import os
import pathlib
import shutil
import signal
import struct
import sys
import tarfile

import cluster
import release

RECORD = struct.Struct("<IIQQQQIB")
RECORD_COMMAND = 1


def log_commands(data):
    """Index and bytes of each command in the log (format 1, node/storage/log_format.c)."""
    commands = {}
    for name in sorted(os.listdir(f"{data}/log")):
        if not name.endswith(".seg"):
            continue
        with open(f"{data}/log/{name}", "rb") as file:
            content = file.read()
        start = 64
        while start + 48 <= len(content):
            _, size, sequence, _, index, _, _, kind = RECORD.unpack_from(content, start)
            if sequence == 0:
                break
            if kind == RECORD_COMMAND:
                commands[index] = content[start + 48:start + 48 + size]
            start += (48 + size + 7) // 8 * 8
    return commands


def change_members(nodes, programs, target):
    """Every kind of change. Node 1 is alone again afterwards, and knows of former members."""
    def change(*words):
        nodes.command(programs, "cluster", *words, endpoints=nodes.nodes[0].address)

    for number in 2, 3:
        node = nodes.add(release.fixture_addresses(number))
        node.start(programs)
        change("add", node.member)
    node.stop()
    shutil.rmtree(node.data)
    node.start(programs)
    change("replace", 3)
    change("backup", f"{target}/backup")  # a follower takes the snapshot for it
    node.stop()
    node.peer_address, node.address = release.fixture_addresses(4)
    node.start(programs)
    change("move", node.member)
    for number in 3, 2:
        change("remove", number)
        nodes.stop(number, signal.SIGKILL)
        nodes.nodes.pop()


def record_access(nodes, programs):
    """What feature level 2 added to a state."""
    shown = nodes.command(programs, "cluster", "status")
    files = {"ended": "ended", "old": "old", "newest": "tls/client-ci/password"}
    return {"formation_id": shown["formation_id"], "feature_level": shown["feature_level"],
            "rules": nodes.command(programs, "access", "show", "--rules"),
            "identities": nodes.command(programs, "access", "show")["identities"],
            "passwords": {name: pathlib.Path(nodes.directory, path).read_text("ascii")
                          for name, path in files.items()}}


def change_restored_state(nodes, programs):
    """Write entries after the snapshot, some about objects in it. Returns a lock's handle."""
    handle = nodes.command(programs, "acquire", "tail", "--ttl", "24h", "--value", "late")["handle"]
    nodes.command(programs, "extend", handle, "--ttl", "23h")
    nodes.command(programs, "force-release", "jobs/nightly", "--reason", "the first waiter gets it")
    other = nodes.command(programs, "acquire", "other", "--ttl", "24h")["handle"]
    nodes.command(programs, "release", other)
    return handle


def write(commit, target, directory):
    """Fill a node in a temporary directory, and write the files."""
    programs = release.released(commit)
    with release.fixture_node(directory) as nodes:
        nodes.settings |= {"digest_every": 1, "snapshot_after": "64KiB", "log_trailing": "0B",
                           "log_segment": "1MiB"}
        digests = release.fill(nodes, commit)
        cluster.wait_until("a snapshot", lambda: nodes.status(programs)[1]["snapshot_index"] > 0)
        nodes.stop(1, signal.SIGKILL)
        nodes.start_all(programs)
        if commit != release.FIRST:
            change_members(nodes, programs, target)
        handle = change_restored_state(nodes, programs)
        keys = [row["key"] for row in nodes.command(programs, "list")["locks"]]
        state = {"handle": handle,
                 "locks": {key: nodes.command(programs, "status", key) for key in keys},
                 "sessions": nodes.command(programs, "sessions")["sessions"]}
        if commit != release.FIRST:
            state |= record_access(nodes, programs)
        node = nodes.status(programs)[1]
        nodes.stop(1, signal.SIGKILL)
        commands = log_commands(nodes.data(1))
        cluster.check(max(commands) <= node["applied_index"] == node["digest_index"],
                      "the node wrote entries after it was asked for its state")
        cluster.check(node["snapshot_index"] < max(commands), "no entries follow the snapshot")
        state = {"index": node["digest_index"], "digest": node["digest"], **state}
        with open(f"{target}/state.json", "w", encoding="utf-8") as file:
            json.dump(state, file, indent=1)
            file.write("\n")
        with open(f"{target}/entries", "w", encoding="ascii") as file:
            for index in sorted(commands):
                if index <= max(digests):
                    file.write(f"{index} {digests.get(index, '-')} {commands[index].hex()}\n")
        with tarfile.open(f"{target}/data.tar.gz", "w:gz") as archive:
            archive.add(nodes.data(1), "data")


def main():
    """Take the command line apart."""
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__)
        return 0 if sys.argv[1:] == ["--help"] else 2
    commit = sys.argv[1]
    return cluster.run(lambda to: write(commit, f"{release.RELEASES}/{commit}", to))


if __name__ == "__main__":
    sys.exit(main())
