#!/usr/bin/env python3
"""Three nodes are upgraded one by one under load, downgraded, and upgraded again.

usage: upgrade.py

The load is tests/system/load_check.c, once with the released library and once with the current one.
It rejects errors, lost locks and fences that do not increase. Beside it, the holders and waiters of
the release's fill.c stay in the state, and a released `lockstep lock` holds a lock for which
another one waits. At the end, the cluster goes to the newest feature level.
"""

import collections
import re
import signal
import subprocess
import sys

import cluster
import release

# Snapshots are small and frequent, so each version reads those of the other.
SETTINGS = {"digest_every": 16, "log_trailing": "0B", "log_segment": "1MiB"}
# Each node takes them at other entries. So a restarted node shows what a snapshot loses.
SNAPSHOT_AFTER = ("64KiB", "90KiB", "125KiB")
LASTING = ("token", "fence", "session_id", "owner", "mode", "holds", "permits", "request_id")
# Far more than the test takes. SIGTERM ends the load before.
SECONDS_MAX = 600
GRANTS_AFTER_UPGRADE = 200


class Load:
    """Clients that acquire and release locks all the time."""

    def __init__(self, name, program, nodes):
        self.name = name
        self.process = cluster.spawn(
            [program, "--endpoints", nodes.endpoints, "--clients", "12", "--keys", "4",
             "--seconds", str(SECONDS_MAX)],
            env=nodes.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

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
        print(f"  {self.name} clients: {2 * grants} operations, {rejected} errors, "
              f"{lost} locks lost, longest pause {pause_ms} ms")
        cluster.check(self.process.returncode == 0 and lost == 0,
                      f"the {self.name} clients saw errors: {out}{error}")


class Upgrade:
    """A cluster whose nodes get other programs."""

    def __init__(self, nodes, commit):
        self.nodes = nodes
        self.released = released = release.released(commit)
        self.digests = {}  # by index: the first node that showed one, and the digest
        self.fence = 0
        nodes.settings |= SETTINGS
        for node, size in zip(nodes.nodes, SNAPSHOT_AFTER):
            node.settings.append(f"--snapshot-after={size}")
        release.fill(nodes, commit)
        nodes.command(released, "force-release", "filler", "--reason", "write_past() needs it")
        self.jobs = [self.start_job(*counts) for counts in ((1, 0), (1, 1))]
        self.locks = self.lasting_locks([row["key"] for row in
                                         nodes.command(released, "list")["locks"]])
        load = f"{nodes.directory}/load_check"
        release.compile_client([f"{cluster.ROOT}/tests/system/load_check.c"], load, released,
                               released)
        self.loads = [Load("released", load, nodes),
                      Load("current", f"{cluster.CURRENT}/bin/load_check", nodes)]
        self.acquire(released)

    def start_job(self, *counts):
        """It holds a lock, or waits for it, until its input is closed."""
        def there():
            shown = self.nodes.command(self.released, "status", "job")
            return (shown["holders_count"], shown["waiters_count"]) == counts
        job = self.nodes.spawn("job", [f"{self.released}/bin/lockstep", "-e", self.nodes.endpoints,
                                       "lock", "job", "--ttl=30s", "--", "cat"])
        cluster.wait_until("the job", there)
        return job

    def lasting_locks(self, keys):
        """Holders, waiters and values, without what changes with time."""
        locks = {key: self.nodes.command(self.released, "status", key) for key in keys}
        return {key: [lock.get("value"), lock.get("value_hex"),
                      *([row.get(name) for name in LASTING]
                        for row in lock["holders"] + lock["waiters"])]
                for key, lock in locks.items() if key != "filler"}

    def rows(self):
        """What the nodes say that answer. Each digest must equal all earlier ones of its entry."""
        status = self.nodes.command(self.released, "cluster", "status")
        rows = {row["node_id"]: row for row in status["nodes"] if row["reachable"]}
        for number, row in rows.items():
            first, digest = self.digests.setdefault(row["digest_index"], (number, row["digest"]))
            cluster.check(digest == row["digest"], f"the states of nodes {first} and {number} "
                          f"differ at entry {row['digest_index']}: {status}")
        return rows

    def compare_states(self):
        """Wait until all three nodes have shown a digest of one new entry."""
        index = max(row["applied_index"] for row in self.rows().values())
        seen = collections.defaultdict(set)

        def compared():
            for number, row in self.rows().items():
                seen[row["digest_index"]].add(number)
            return any(at >= index and len(numbers) == 3 for at, numbers in seen.items())
        cluster.wait_until("digests of the same entry", compared)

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
            subprocess.run([f"{self.nodes.directory}/fill-{release.FIRST}", self.nodes.endpoints,
                            "100"], check=True, stdout=subprocess.DEVNULL,
                           env=self.nodes.environment)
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
        self.nodes.start(number, programs)
        cluster.wait_until(f"the return of node {number}", lambda: self.has_joined(number))
        cluster.check(not by_snapshot or self.rows()[number]["log_first_index"] > index,
                      f"node {number} did not get a snapshot")
        for load in self.loads:
            load.check_running()

    def replace_all(self, programs):
        """As an administrator does it. The first node gets a snapshot from the other version."""
        for number in (1, 2, 3):
            self.replace(number, programs, by_snapshot=number == 1)
            self.compare_states()
        self.acquire(programs)

    def raise_level(self, programs, level):
        """Go from the release's level to the newest. The load goes on, and fences increase."""
        before = self.nodes.command(programs, "cluster", "status")
        newest = min(row["feature_level_max"] for row in before["nodes"])
        cluster.check(before["feature_level"] == level
                      and before["upgrade_pending"] == (level < newest), f"{before}")
        cluster.wait_until("snapshots of different entries", lambda: len(
            {row["snapshot_index"] for row in self.rows().values()} - {0}) == 3)
        follower = next(row["node_id"] for row in before["nodes"] if not row["is_leader"])
        self.nodes.stop(follower)
        self.nodes.start(follower, programs)  # it is connected a moment later
        refused = self.nodes.lockstep("lock", "jobs/a b", "--", "true",
                                      programs=programs, codes=None)
        cluster.check("UNSUPPORTED" in refused.stderr, f"before the upgrade: {refused}")
        self.nodes.command(programs, "cluster", "upgrade")
        after = self.nodes.command(programs, "cluster", "status")
        cluster.check(after["feature_level"] == newest and not after["upgrade_pending"], f"{after}")
        self.use_level_3(programs)
        enough = self.acquire(programs) + GRANTS_AFTER_UPGRADE
        cluster.wait_until("more grants", lambda: self.acquire(programs) > enough)
        self.compare_states()
        self.replace(follower, programs, by_snapshot=True)  # one that has the newest format
        self.compare_states()
        print(f"  feature level {level} to {newest}")

    def use_level_3(self, programs):
        """New keys, a note and a min-hold stay in the state. A released list omits those keys."""
        self.nodes.command(programs, "acquire", "jobs/größe", "--ttl=10m", "--note=a note")
        self.nodes.lockstep("lock", "jobs/a b", "--also=jobs/b",
                            "--min-hold=10m", "--", "true", programs=programs)
        old, new = ({row["key"]: row for row in self.nodes.command(of, "list", "jobs/")["locks"]}
                    for of in (self.released, programs))
        cluster.check("jobs/b" in old and set(new) - set(old) == {"jobs/größe", "jobs/a b"},
                      f"the lists are {old} and {new}")
        cluster.check(new["jobs/nightly"]["held_ms"] is None
                      and new["jobs/größe"]["held_ms"] is not None, f"wrong ages: {new}")
        self.nodes.lockstep("lock", "jobs/b", "--try", "--", "true",
                            programs=self.released, codes=(120,))

    def finish(self):
        """Nobody has lost a lock or a place in a queue, and the old waiters get their turn."""
        now = self.lasting_locks(self.locks)
        cluster.check(now == self.locks, f"the locks were {self.locks}, and are {now}")
        for job in self.jobs:
            job.stdin.close()
            cluster.check(job.wait(cluster.PATIENCE_S) == 0, "a job has failed")
        queue = self.nodes.command(self.released, "status", "jobs/nightly")["waiters"]
        self.nodes.command(self.released, "force-release", "jobs/nightly", "--reason", "a test")
        holder = self.nodes.command(self.released, "status", "jobs/nightly")["holders"][0]
        cluster.check(holder["session_id"] == queue[0]["session_id"]
                      and holder["fence"] > self.fence, f"{holder} holds it after {queue}")
        for load in self.loads:
            load.finish()
        self.compare_states()


def test(commit, directory):
    """Upgrade, downgrade, upgrade."""
    current = cluster.CURRENT
    with cluster.Cluster(directory, 3) as nodes:
        upgrade = Upgrade(nodes, commit)
        level = upgrade.rows()[1].get("feature_level", 1)
        for name, programs in (("upgraded", current), ("downgraded", upgrade.released),
                               ("upgraded again", current)):
            upgrade.replace_all(programs)
            print(f"  {name}: fence {upgrade.fence}")
        upgrade.raise_level(current, level)
        upgrade.finish()


if __name__ == "__main__":
    sys.exit(release.for_each(test))
