#!/usr/bin/env python3
"""Three nodes are upgraded one by one under load, downgraded, and upgraded again.

usage: upgrade.py

The load is tests/system/load_check.c, once with the released library and once with the current one.
It rejects errors, lost locks and fences that do not increase.
"""

import os
import re
import signal
import subprocess
import sys

import cluster
import release

# Snapshots are small and frequent, so each version reads those of the other.
SETTINGS = {"digest_every": 64, "snapshot_after": "64KiB", "log_trailing": "0B",
            "log_segment": "1MiB"}
# Far more than the test takes. SIGTERM ends the load before.
SECONDS_MAX = 600
GRANTS_AFTER_UPGRADE = 500


class Load:
    """Clients that acquire and release locks all the time."""

    def __init__(self, name, program, nodes):
        self.name = name
        self.process = cluster.spawn(
            [program, "--endpoints", nodes.endpoints, "--clients", "30", "--keys", "10",
             "--seconds", str(SECONDS_MAX)],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def check_running(self):
        """Fail if it has ended."""
        code = self.process.poll()
        cluster.check(code is None, f"the {self.name} clients have ended with exit code {code}")

    def finish(self):
        """End it, print what it did, and fail if it saw an error."""
        self.process.send_signal(signal.SIGTERM)
        out, error = self.process.communicate(timeout=120)
        found = re.search(r"(\d+) grants .* (\d+) locks lost, (\d+) rejected, "
                          r"longest pause (\d+) ms", out)
        cluster.check(found, f"the {self.name} clients: {out}{error}")
        grants, lost, rejected, pause_ms = map(int, found.groups())
        print(f"{self.name} clients: {2 * grants} operations, {rejected} errors, "
              f"{lost} locks lost, longest pause {pause_ms} ms")
        cluster.check(self.process.returncode == 0 and lost == 0,
                      f"the {self.name} clients saw errors: {out}{error}")


class Upgrade:
    """A cluster whose nodes get other programs."""

    def __init__(self, nodes, released):
        self.nodes = nodes
        self.released = released
        self.filler = f"{nodes.directory}/fill"
        source = f"{release.RELEASES}/{release.FIRST}/fill.c"
        release.compile_client([source], self.filler, released, released)
        load = f"{nodes.directory}/load_check"
        source = os.path.join(release.HERE, "../system/load_check.c")
        release.compile_client([source], load, released, released)
        nodes.start_all(released, **SETTINGS)
        self.loads = [Load("released", load, nodes),
                      Load("current", f"{cluster.CURRENT}/bin/load_check", nodes)]
        self.fence = 0
        self.acquire(released)

    def rows(self):
        """What the nodes say that answer. Their states must be equal."""
        status = self.nodes.command(self.released, "cluster", "status")
        rows = {row["node_id"]: row for row in status["nodes"] if row["reachable"]}
        digests = {row["digest_index"]: row["digest"] for row in rows.values()}
        for row in rows.values():
            cluster.check(digests[row["digest_index"]] == row["digest"],
                          f"the states differ at entry {row['digest_index']}: {status}")
        return rows

    def acquire(self, programs):
        """Acquire a lock. Its fence must be greater than all before."""
        held = self.nodes.command(programs, "acquire", "upgrade", "--ttl", "10s")
        self.nodes.command(programs, "release", held["handle"])
        cluster.check(held["fence"] > self.fence, f"fence {held['fence']} after {self.fence}")
        self.fence = held["fence"]
        return self.fence

    def write_past(self, index):
        """Write log entries until the running nodes no longer have the entry."""
        def gone():
            subprocess.run([self.filler, self.nodes.endpoints, "100"], check=True,
                           stdout=subprocess.DEVNULL)
            return all(row["log_first_index"] > index for row in self.rows().values())
        cluster.wait_until(f"a log without entry {index}", gone, 60)

    def has_joined(self, number):
        """Whether the node has applied what was committed. Clients go on meanwhile."""
        self.nodes.check_running()
        rows = self.rows()
        leaders = [row for row in rows.values() if row["is_leader"]]
        return (len(rows) == 3 and leaders
                and rows[number]["applied_index"] + 100 > leaders[0]["commit_index"])

    def replace(self, number, programs, by_snapshot):
        """Restart a node with other programs."""
        index = self.rows()[number]["applied_index"]
        cluster.check(self.nodes.stop(number) == 0, f"node {number} does not end in order")
        if by_snapshot:
            self.write_past(index + 100)
        self.nodes.start(number, programs, **SETTINGS)
        cluster.wait_until(f"the return of node {number}", lambda: self.has_joined(number))
        cluster.check(not by_snapshot or self.rows()[number]["log_first_index"] > index,
                      f"node {number} did not get a snapshot")
        for load in self.loads:
            load.check_running()

    def replace_all(self, programs):
        """As an administrator does it. The first node gets a snapshot from the other version."""
        for number in (1, 2, 3):
            self.replace(number, programs, by_snapshot=number == 1)
        self.acquire(programs)

    def raise_level(self, programs):
        """Use the new feature level. The load goes on, and fences increase."""
        before = self.nodes.command(programs, "cluster", "status")
        cluster.check(before["feature_level"] == 1 and before["upgrade_pending"], f"{before}")
        follower = next(row["node_id"] for row in before["nodes"] if not row["is_leader"])
        self.nodes.stop(follower)
        self.nodes.start(follower, programs, **SETTINGS)  # it is connected a moment later
        self.nodes.command(programs, "cluster", "upgrade")
        after = self.nodes.command(programs, "cluster", "status")
        cluster.check(after["feature_level"] > 1 and not after["upgrade_pending"], f"{after}")
        print("- the cluster has the new feature level")
        enough = self.acquire(programs) + GRANTS_AFTER_UPGRADE
        cluster.wait_until("more grants", lambda: self.acquire(programs) > enough)


def test(directory):
    """Upgrade, downgrade, upgrade."""
    released, current = release.released(), cluster.CURRENT
    with cluster.Cluster(directory, 3) as nodes:
        upgrade = Upgrade(nodes, released)
        for name, programs in (("upgraded", current), ("downgraded", released),
                               ("upgraded again", current)):
            upgrade.replace_all(programs)
            print(f"- {name}: fence {upgrade.fence}")
        upgrade.raise_level(current)
        for load in upgrade.loads:
            load.finish()
        cluster.wait_until("equal states", lambda: upgrade.rows() and nodes.status(current))


if __name__ == "__main__":
    sys.exit(cluster.run(test))
