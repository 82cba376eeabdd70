#!/usr/bin/env python3
"""Nothing that was started under a lock runs when somebody else gets this lock.

usage: cli_processes.py [PROGRAM [STORY...]]

PROGRAM is a `lockstep` to test. The default is that of the build directory. Each story starts jobs
under a lock, queues for the same lock, and ends or interrupts the first command. The jobs must have
ended when the second command runs.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys

import cluster

# A process that writes its pid and runs until this test ends. The stories use it as "$JOB".
JOB = "read pid rest </proc/self/stat; echo $pid; exec tail $WATCH -f /dev/null"
# Each process starts the next one and ends, 20,000 times.
CHAIN = f'mark={os.getpid()}; [ "$1" = 0 ] || sh -c "$CHAIN" chain $(($1 - 1)) &'
# Prints those of its arguments that are pids of running processes.
ALIVE = r'for pid; do grep -qs "^State:.[^ZX]" "/proc/$pid/status" && echo "$pid"; done; true'
NOBODY = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]


def alive(pids):
    """Those of the processes that run."""
    shown = subprocess.run(["sh", "-c", ALIVE, "alive", *map(str, pids)], check=True,
                           stdout=subprocess.PIPE, text=True)
    return [int(pid) for pid in shown.stdout.split()]


class Stories:
    """What the stories share: one node, and the program to test."""

    def __init__(self, nodes, program):
        self.nodes = nodes
        self.program = program
        self.environment = {**os.environ, "LOCKSTEP_ENDPOINTS": nodes.endpoints,
                            "LOCKSTEP": program, "JOB": JOB, "CHAIN": CHAIN,
                            "WATCH": f"--pid={os.getpid()}"}
        self.started = []

    def spawn(self, *words, **options):
        """Start a program with pipes. What still runs at the end of the story is killed."""
        process = cluster.spawn(words, env=self.environment, stdin=subprocess.DEVNULL, text=True,
                                stdout=subprocess.PIPE, **options)
        self.started.append(process.pid)
        return process

    def status(self, key):
        return self.nodes.command(cluster.CURRENT, "status", key)

    def start(self, jobs, *words, **options):
        """Start a program, and wait until so many jobs have written their pids."""
        process = self.spawn(*words, **options)
        pids = [int(process.stdout.readline() or 0) for _ in range(jobs)]
        self.started += filter(None, pids)
        cluster.check(all(pids), f"the jobs do not start: {words}")
        return process, pids

    def lock(self, jobs, key, script, **options):
        """The same, with a shell script under a lock."""
        return self.start(jobs, self.program, "lock", key, "--ttl", "2s", "--", "sh", "-c", script,
                          **options)

    def queue(self, key, pids):
        """Start a second client. When it gets the lock, it writes which of the jobs run."""
        waiting = self.spawn(self.program, "lock", key, "--", "sh", "-c", ALIVE, "alive",
                             *map(str, pids))
        cluster.wait_until("the second client", lambda: self.status(key)["waiters_count"] == 1)
        return waiting

    def expect_ended(self, waiting):
        """The second client gets the lock, and finds no job of the first."""
        said, _ = waiting.communicate(timeout=60)
        cluster.check(waiting.returncode == 0, f"the second client failed: {waiting.returncode}")
        cluster.check(not said, f"processes run on without their lock: {said.split()}")

    def expect_renewed(self, key):
        """The lock has the same holder for longer than its TTL."""
        first = self.status(key)

        def outlived():
            now = self.status(key)
            cluster.check(now["fence"] == first["fence"], f"the lock was lost: {now}")
            return now["time_ms"] > first["time_ms"] + 2 * 2000

        cluster.wait_until("that the lock outlives its TTL", outlived)

    def clean_up(self):
        for pid in alive(self.started):
            os.kill(pid, signal.SIGKILL)
        self.started = []


def expect_code(process, code):
    ended = process.wait(60)
    cluster.check(ended == code, f"exit code {ended} instead of {code}")


def child_of(pid, which="--newest"):
    """A child. The newest one of `lockstep lock` has the lock and runs the command."""
    child = subprocess.run(["pgrep", which, "--parent", str(pid)], stdout=subprocess.PIPE,
                           text=True, check=True)
    return int(child.stdout)


# ---- the stories ----

def sigterm_while_timeout_runs(stories):
    """timeout(1) puts its command into a process group of its own."""
    lock, jobs = stories.lock(1, "term", 'timeout 1h sh -c "$JOB"; echo went on')
    waiting = stories.queue("term", jobs)
    lock.terminate()
    expect_code(lock, 143)
    stories.expect_ended(waiting)


def outage(stories):
    """The lock cannot be renewed."""
    lock, jobs = stories.lock(2, "outage", 'setsid sh -c "$JOB" & timeout 1h sh -c "$JOB"')
    waiting = stories.queue("outage", jobs)
    node = stories.nodes.processes[1]
    node.send_signal(signal.SIGSTOP)
    try:
        expect_code(lock, 121)
        cluster.check(not alive(jobs), "a job outlives its lock")
    finally:
        node.send_signal(signal.SIGCONT)
    stories.expect_ended(waiting)


def unread_messages(stories):
    """Standard error is a pipe that is full, or a terminal that was stopped with Ctrl-S."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, bytes(4096))
    os.set_blocking(writer, True)
    lock, jobs = stories.lock(1, "unread", 'exec 2>&-; sh -c "$JOB"', stderr=writer)
    os.close(writer)
    stories.nodes.command(cluster.CURRENT, "force-release", "unread", "--reason", "a test")
    cluster.wait_until("the end of the job", lambda: not alive(jobs), 10)
    with open(reader, "rb") as messages:
        said = messages.read()
    expect_code(lock, 121)
    cluster.check(b"LOST" in said, "the message is missing")


def kill_guard(stories):
    """The user, or `timeout -k`, kills the process that was started, with its process group."""
    lock, jobs = stories.lock(2, "guard", 'setsid sh -c "$JOB" & sh -c "$JOB"',
                              start_new_session=True)
    waiting = stories.queue("guard", jobs)
    os.killpg(lock.pid, signal.SIGKILL)
    expect_code(lock, -signal.SIGKILL)
    stories.expect_ended(waiting)


def kill_holder(stories):
    """The kernel kills the other process, as it may do when memory is short."""
    lock, jobs = stories.lock(2, "holder", 'setsid sh -c "$JOB" & sh -c "$JOB"')
    waiting = stories.queue("holder", jobs)
    os.kill(child_of(lock.pid), signal.SIGKILL)
    lock.wait(60)
    stories.expect_ended(waiting)


def nested_locks(stories):
    """An administrator releases the outer of two locks. This is the one case in which the next
    client can be faster: it gets the lock at once."""
    lock, jobs = stories.lock(1, "outer", '"$LOCKSTEP" lock inner -- timeout 1h sh -c "$JOB"')
    stories.nodes.command(cluster.CURRENT, "force-release", "outer", "--reason", "a test")
    expect_code(lock, 121)
    cluster.check(not alive(jobs), "the command of the inner lock runs on")


def daemons(stories):
    """The command ends and leaves daemons behind. One of them ignores SIGTERM."""
    lock, jobs = stories.lock(3, "daemons", """
        trap 'exit 7' USR1
        (setsid sh -c "$JOB" &)
        (setsid sh -c "trap '' TERM; $JOB" &)
        sh -c "trap '' USR1; $JOB" &
        while :; do sleep 0.05; done""")
    waiting = stories.queue("daemons", jobs)
    lock.send_signal(signal.SIGUSR1)
    expect_code(lock, 7)
    stories.expect_ended(waiting)


def chain_of_forks(stories):
    """A process that the command has left behind is never the one that was seen last."""
    lock, _ = stories.lock(1, "forks", 'setsid sh -c "$CHAIN" chain 20000 & sh -c "$JOB"')
    lock.terminate()
    expect_code(lock, 143)
    for _ in range(50):  # one look may come between two of them
        left = subprocess.run(["pgrep", "-f", CHAIN.split(";")[0]], stdout=subprocess.DEVNULL,
                              check=False)
        cluster.check(left.returncode == 1, "the chain goes on")


def spared_children(stories):
    """A script has a child and becomes lockstep by `exec`. This child is not the command's."""
    lock, jobs = stories.start(2, "sh", "-c", """
        sh -c "$JOB" &
        exec "$LOCKSTEP" lock exec --ttl 2s -- sh -c 'setsid sh -c "$JOB"'""")
    spared = child_of(lock.pid, "--oldest")
    jobs.remove(spared)
    waiting = stories.queue("exec", jobs)
    os.kill(child_of(lock.pid), signal.SIGKILL)
    lock.wait(60)
    stories.expect_ended(waiting)
    cluster.check(alive([spared]), "a process was killed that the command had not started")


def stopped_holder(stories):
    """Somebody stops the process that renews the lock, and not the command."""
    lock, jobs = stories.lock(1, "stopped", 'sh -c "$JOB"')
    os.kill(child_of(lock.pid), signal.SIGSTOP)
    stories.expect_renewed("stopped")
    cluster.check(alive(jobs), "the command has ended")
    lock.terminate()
    expect_code(lock, 143)


def first_process(stories):
    """As the first process of a container, lockstep adopts all orphans. `ps` must not show them as
    zombies. With the /proc of another PID namespace, it ends the right processes."""
    # In the namespace, tail cannot see this test, but the namespace ends with it.
    unshare = ["env", "WATCH=", "unshare", "--pid", "--fork", "--kill-child"]
    lock = [stories.program, "lock", "first", "--ttl", "2s", "--", "sh", "-c"]
    script = """(true &)
        while grep -qs "^State:.Z" /proc/[0-9]*/status; do sleep 0.05; done"""
    expect_code(stories.spawn(*unshare, "--mount-proc", *lock, script), 0)
    for options in (["--mount-proc"], []):
        process, jobs = stories.start(1, *unshare, *options, *lock, """
            setsid sh -c "$JOB" &
            trap "exit 7" TERM
            while :; do sleep 0.05; done""")
        waiting = stories.queue("first", [] if options else jobs)
        os.kill(child_of(process.pid), signal.SIGTERM)
        expect_code(process, 7)
        stories.expect_ended(waiting)


def is_removed(directory):
    """Remove a directory that must be empty."""
    with contextlib.suppress(OSError):
        os.rmdir(directory)
    return not os.path.exists(directory)


def start_job_of_another_user(stories, *words):
    """A capability is enough to become another user, and not enough to send signals to him."""
    return stories.start(
        1, *words, *NOBODY, "--inh-caps=+setuid", "--ambient-caps=+setuid", stories.program, "lock",
        "user", "--ttl", "2s", "--", "setpriv", "--reuid=daemon", "--inh-caps=-all",
        "--ambient-caps=-all", "sh", "-c", JOB)


def job_of_another_user(stories):
    """As with `lockstep lock … -- sudo job`, lockstep may not stop the job. So it keeps the lock,
    even if one of its two processes is killed."""
    for kill_holder_first in (False, True):
        lock, jobs = start_job_of_another_user(stories)
        waiting = stories.queue("user", jobs)
        if kill_holder_first:
            os.kill(child_of(lock.pid), signal.SIGKILL)
        else:
            lock.terminate()
        stories.expect_renewed("user")
        cluster.check(alive(jobs), "the job has ended")
        os.kill(jobs[0], signal.SIGKILL)
        expect_code(lock, 137)
        stories.expect_ended(waiting)


def job_in_a_delegated_cgroup(stories):
    """Where lockstep may write to its cgroup, it can kill the job of another user."""
    with open("/proc/self/mounts", encoding="utf-8") as mounts:
        mount = next((line.split()[1] for line in mounts if line.split()[2] == "cgroup2"), "")
    with open("/proc/self/cgroup", encoding="utf-8") as cgroups:
        own = next((line[3:].strip() for line in cgroups if line.startswith("0::")), "")
    directory = f"{mount}{own}/lockstep-test-{os.getpid()}"
    try:
        os.mkdir(directory)
    except OSError as error:
        print(f"skipped, because there can be no cgroup: {error}")
        return
    try:
        for path in ("", "/cgroup.procs"):
            shutil.chown(directory + path, "nobody")
        enter = ["sh", "-c", f'echo 0 >{directory}/cgroup.procs; exec "$@"', "enter"]
        for killed in ("guard", "holder"):
            lock, jobs = start_job_of_another_user(stories, *enter)
            waiting = stories.queue("user", jobs)
            os.kill(lock.pid if killed == "guard" else child_of(lock.pid), signal.SIGKILL)
            lock.wait(60)
            stories.expect_ended(waiting)
    finally:
        stories.clean_up()
        cluster.wait_until("the end of the cgroup", lambda: is_removed(directory))


def main():
    program = sys.argv[1] if len(sys.argv) > 1 else f"{cluster.CURRENT}/bin/lockstep"
    tests = [sigterm_while_timeout_runs, outage, unread_messages, kill_guard, kill_holder,
             nested_locks, daemons, chain_of_forks, spared_children, stopped_holder]
    if os.geteuid() == 0:
        tests += [first_process, job_of_another_user, job_in_a_delegated_cgroup]
    else:
        print("Only root can test PID namespaces and other users.")
    tests = [story for story in tests if not sys.argv[2:] or story.__name__ in sys.argv[2:]]
    failed = []

    def test(directory):
        with cluster.Cluster(directory) as nodes:
            nodes.start_all(cluster.CURRENT)
            stories = Stories(nodes, program)
            for story in tests:
                print("-", story.__name__, flush=True)
                try:
                    story(stories)
                except (cluster.Failed, subprocess.TimeoutExpired) as failure:
                    print(f"FAILED: {failure}", flush=True)
                    failed.append(story.__name__)
                finally:
                    stories.clean_up()
        cluster.check(not failed, f"{len(failed)} of {len(tests)} stories: {' '.join(failed)}")

    return cluster.run(test)


if __name__ == "__main__":
    sys.exit(main())
