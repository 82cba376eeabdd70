#!/usr/bin/env python3
"""Every command, option, exit code and JSON field of the first `lockstep` still works.

outputs.py has what later releases added.

usage: cli.py [PROGRAMS]

PROGRAMS has bin/lockstepd and bin/lockstep. The default is the build directory.
"""

import json
import os
import signal
import subprocess
import sys

import cluster

# The members of each JSON object, in the order of the released output.
ACQUIRED = "handle key token fence session_id ttl_ms"
STATUS = ("key mode fence holders_count waiters_count limit permits_used delay_remaining_ms "
          "holders waiters applied_index time_ms")
HOLDER = "session_id owner token fence mode holds remaining_ms"
WAITER = "session_id owner request_id mode remaining_ms"
LOCK_ROW = ("key mode holders_count waiters_count fence session_id owner remaining_ms "
            "delay_remaining_ms")
SESSION_ROW = "session_id owner ttl_ms remaining_ms lock_delay_ms grants_count waits_count"
CHECKED = "key fence current current_fence"
CLUSTER = "cluster_id leader_id term answered_count nodes"
NODE = ("node_id address peer_address reachable is_leader term commit_index applied_index "
        "digest_index digest snapshot_index log_first_index time_ms sessions_count locks_count "
        "uptime_ms round_trip_ms version")
DOWN = "node_id address peer_address reachable error"
FAILURE = "error exit_code subject message"


def has(thing, members):
    """Fail unless the object has all of the members. New ones are fine."""
    missing = [name for name in members.split() if name not in thing]
    cluster.check(not missing, f"{' '.join(missing)} is missing in {json.dumps(thing)}")
    return thing


class Shell:
    """Runs `lockstep` as a script does."""

    def __init__(self, programs, nodes):
        self.program = f"{programs}/bin/lockstep"
        self.nodes = nodes

    def start(self, *words, **environment):
        """Run it in the background."""
        every = {**os.environ, "LOCKSTEP_ENDPOINTS": self.nodes.endpoints, **environment}
        return cluster.spawn([self.program, *map(str, words)], env=every, text=True,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE)

    def ends(self, code, process):
        """Wait for its end. Returns what it printed, or else what it said on standard error."""
        out, error = process.communicate(timeout=60)
        cluster.check(process.returncode == code, f"exit code {process.returncode} instead of "
                      f"{code} of {' '.join(process.args[3:])}: {out}{error}")
        return out or error

    def __call__(self, code, *words, **environment):
        return self.ends(code, self.start(*words, **environment))

    def json(self, members, *words):
        """Run it with JSON output, which must have the members."""
        return has(json.loads(self(0, "-o", "json", *words)), members)

    def failure(self, code, name, *words):
        """It fails, and its JSON on standard error has the code and the name."""
        said = has(json.loads(self(code, "-o", "json", *words)), FAILURE)
        cluster.check(said["exit_code"] == code and said["error"] == name, f"{words}: {said}")

    def until(self, key, member, count):
        """Wait until a lock has so many holders or waiters. Returns its status."""
        def reached():
            shown = self.json(STATUS, "status", key)
            return shown if shown[member] == count else None
        return cluster.wait_until(f"{member} {count} of {key}", reached)


def test_help(shell):
    """Each command explains itself, and the exit code of a mistake is 64."""
    commands = ("lock", "acquire", "extend", "release", "status", "list", "sessions", "check",
                "cluster", "force-release", "kill-session")
    for words in ((), *((command,) for command in commands)):
        for option in ("--help", "-?", "--usage"):
            cluster.check("Usage:" in shell(0, *words, option), f"{words} {option} shows no usage")
    for option in ("--version", "-V"):
        cluster.check(shell(0, option).startswith("lockstep "), f"{option} shows no version")
    for words in ((), ("no-such-command",), ("status",), ("--no-such-option", "list"),
                  ("acquire", "k"), ("lock", "k", "--ttl", "10s"), ("extend", "h"),
                  ("lock", "k", "--try", "--wait", "1s", "--", "true"), ("status", "not\ta key"),
                  ("--timeout", "1 second", "list"), ("cluster", "transfer", "--check")):
        shell(64, *words)


def test_lock(shell):
    """`lock` runs a command with the released environment and returns its exit code."""
    show = 'echo "$LOCKSTEP_KEY $LOCKSTEP_TOKEN $LOCKSTEP_FENCE $LOCKSTEP_ENDPOINTS"'
    key, token, fence, endpoints = shell(0, "lock", "demo", "--", "sh", "-c", show).split()
    cluster.check(key == "demo" and token == fence and endpoints == shell.nodes.endpoints,
                  "the environment of the command")
    every = ("--ttl", "20s", "--wait", "5s", "--lock-delay", "1s", "--value", "v", "--grace", "2s")
    later = shell(0, "lock", "demo", *every, "--", "sh", "-c", "echo $LOCKSTEP_FENCE")
    cluster.check(int(later) > int(fence), f"fence {later} after {fence}")
    shell(7, "lock", "demo", "--", "sh", "-c", "exit 7")
    shell(143, "lock", "demo", "--", "sh", "-c", "kill -TERM $$")
    shell(126, "lock", "demo", "--", "/")
    shell(127, "lock", "demo", "--", "/nowhere/to/be/found")
    for mode in (["--shared"], ["--permits", "1", "--limit", "2"]):
        lock = ["lock", "demo", *mode, "--try", "--"]
        shell(0, *lock, shell.program, *lock, "true")

    # A command that runs for as long as its lock.
    running = shell.start("lock", "demo", "--ttl", "10s", "--", "tail", "-f", "/dev/null")
    shell.until("demo", "holders_count", 1)
    shell.json("count", "force-release", "demo", "--reason", "for a test")
    cluster.check("LOST" in shell.ends(121, running), "the message of a lost lock")


def test_handles(shell):
    """`acquire`, `extend` and `release`."""
    handle = shell(0, "acquire", "h", "--ttl", "30s", "--value", "text").strip()
    cluster.check(handle.startswith("ls1-") and "\n" not in handle, f"the handle {handle}")
    shell(120, "lock", "h", "--try", "--", "true")
    shell(120, "acquire", "h", "--ttl", "1s", "--wait", "50ms")
    shell.failure(120, "HELD", "acquire", "h", "--ttl", "1s", "--try")
    extended = shell.json("extended remaining_ms", "extend", handle, "--ttl", "1m")
    cluster.check(30000 < extended["remaining_ms"] <= 60000, f"after an extension: {extended}")
    shell(0, "extend", handle, "-t", "1m")
    cluster.check(shell.json("released", "release", handle)["released"] is True, "released")
    shell.failure(123, "SESSION_LOST", "release", handle)
    shell.failure(64, "INVALID", "release", "no-handle")

    first = shell.json(ACQUIRED, "acquire", "h", "--ttl", "30s", "--permits", "2", "--limit", "3")
    cluster.check(first["key"] == "h" and first["ttl_ms"] == 30000, f"{first}")
    shell.failure(119, "LIMIT_MISMATCH", "acquire", "h", "--ttl", "1s", "--permits", "1",
                  "--limit", "4")
    shell(0, "release", first["handle"])

    # All nodes stop while an acquire waits, so nobody can tell whether it will be granted.
    shell(0, "acquire", "h", "--ttl", "1m")
    waiting = shell.start("--timeout", "500ms", "acquire", "h", "--ttl", "1s")
    shell.until("h", "waiters_count", 1)
    for node in shell.nodes.processes.values():
        node.send_signal(signal.SIGSTOP)
    said = shell.ends(118, waiting)
    for node in shell.nodes.processes.values():
        node.send_signal(signal.SIGCONT)
    cluster.check("UNKNOWN" in said, said)


def test_queries(shell):
    """`status`, `list`, `sessions` and `check`."""
    shared = ("--ttl", "1m", "--shared", "--lock-delay", "5s")
    held = shell.json(ACQUIRED, "acquire", "q/1", *shared, "--value", "text")
    waiting = shell.start("acquire", "q/1", "--ttl", "1m", "--wait", "1m")
    status = shell.until("q/1", "waiters_count", 1)
    cluster.check(status["mode"] == "shared" and status["value"] == "text", f"{status}")
    cluster.check(status["fence"] == held["fence"], f"{status}")
    has(status["holders"][0], HOLDER)
    has(status["waiters"][0], WAITER)
    waiting.terminate()
    shell.ends(143, waiting)
    shell(0, "acquire", "q/2", "--ttl", "1m", "--permits", "2", "--limit", "3", "--value", "\udcff")
    status = shell.json(f"{STATUS} value_hex", "status", "q/2")
    cluster.check(status["value_hex"] == "ff" and status["permits_used"] == 2, f"{status}")
    has(status["holders"][0], f"{HOLDER} permits")
    cluster.check(shell.json(STATUS, "status", "q/none")["mode"] == "free", "a free lock")

    for stale in ([], ["-s"], ["--stale"]):
        shell.json(STATUS, "status", "q/1", *stale)
        locks = shell.json("locks", "list", "q/", *stale)["locks"]
        cluster.check([lock["key"] for lock in locks] == ["q/1", "q/2"], f"{locks}")
        has(locks[0], LOCK_ROW)
        has(shell.json("sessions", "sessions", *stale)["sessions"][0], SESSION_ROW)
        shell.json(CHECKED, "check", "q/1", held["fence"], *stale)
        shell(0, "list", *stale)
    old = has(json.loads(shell(123, "-o", "json", "check", "q/1", 1)), CHECKED)
    cluster.check(old["current"] is False and old["current_fence"] == held["fence"], f"{old}")


def test_administration(shell):
    """`force-release`, `kill-session` and `cluster`."""
    held = shell.json(ACQUIRED, "acquire", "a", "--ttl", "1m")
    shell.failure(117, "NOT_FOUND", "force-release", "a", "--token", held["token"] + 1000,
                  "--reason", "another grant")
    ended = shell.json("count", "force-release", "a", "--token", held["token"], "--reason", "this")
    cluster.check(ended["count"] == 1, f"{ended}")
    shell.json("count", "kill-session", held["session_id"], "--reason", "for a test")
    shell.failure(117, "NOT_FOUND", "kill-session", held["session_id"], "--reason", "again")

    status = shell.json(CLUSTER, "cluster", "status", "--check")
    cluster.check(isinstance(status["cluster_id"], str), f"{status}")
    has(status["nodes"][0], NODE)
    for node in (status["leader_id"], status["leader_id"] % 3 + 1):
        begun = shell.json("begun", "cluster", "transfer", node)
        cluster.check(begun["begun"] is True, f"{begun}")
    shell.failure(117, "NOT_FOUND", "cluster", "transfer", "9")
    shell(0, "cluster", "status")


def test_endpoints(shell, directory):
    """The endpoints come from an option, the environment, or the file of a local cluster."""
    endpoints = shell.nodes.endpoints
    for option in (["-e", endpoints], ["--endpoints", endpoints], [f"--endpoints={endpoints}"]):
        shell(0, *option, "--output", "text", "--timeout", "5s", "list", LOCKSTEP_ENDPOINTS="")
    user = subprocess.run(["id", "-un"], stdout=subprocess.PIPE, text=True, check=True).stdout
    local = f"{directory}/lockstep-cluster-{user.strip()}"
    os.mkdir(local)
    with open(f"{local}/endpoints", "w", encoding="ascii") as file:
        file.write(endpoints + "\n")
    shell(0, "list", LOCKSTEP_ENDPOINTS="", TMPDIR=directory)


def test_unreachable(shell):
    """One missing node is an error for --check only. Without a node, the exit code is 122."""
    shell.nodes.stop(3)
    has(shell.json(CLUSTER, "cluster", "status")["nodes"][2], DOWN)
    shell(119, "cluster", "status", "--check")
    shell.nodes.stop(2)
    shell.nodes.stop(1)
    shell.failure(122, "UNREACHABLE", "--timeout", "300ms", "status", "k")
    shell(122, "--timeout", "300ms", "lock", "k", "--wait", "300ms", "--", "true")
    shell(122, "--timeout", "300ms", "cluster", "status", "--check")


def test(directory):
    """All of it, on three nodes."""
    programs = sys.argv[1] if len(sys.argv) > 1 else cluster.CURRENT
    with cluster.Cluster(directory, 3) as nodes:
        shell = Shell(programs, nodes)
        nodes.start_all(programs)
        test_help(shell)
        test_lock(shell)
        test_queries(shell)
        test_handles(shell)
        test_administration(shell)
        test_endpoints(shell, directory)
        test_unreachable(shell)


if __name__ == "__main__":
    sys.exit(cluster.run(test))
