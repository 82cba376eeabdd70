#!/usr/bin/env python3
"""The guard of a storage rejects every write of a former holder.

usage: late_writes.py STORAGE LATE_WRITES

Starts one node and the storage. Then the same stories run with mutants of the guard, and have to
notice them.
"""

import json
import os
import signal
import subprocess
import sys

import guide
import storages
from storage import ROOT, check_answer, cluster, released_guard

HERE = os.path.dirname(os.path.abspath(__file__))
LOCKS_MAX = 100  # of one writer


def stopped_writer(storage, ttl, keys):
    """Start a writer, and return when it has written and is stopped."""
    writer = cluster.spawn([sys.executable, "-B", f"{HERE}/writer.py", storage.name,
                            os.path.dirname(storage.directory), ttl, *keys],
                           stdout=subprocess.PIPE, text=True)
    _, status = os.waitpid(writer.pid, os.WUNTRACED)
    cluster.check(os.WIFSTOPPED(status), "the writer has failed")
    return writer


def late_writes(storage, label, count, ttl="500ms"):
    """A writer is stopped beyond its leases. The next holders write, or have only read so far."""
    keys = [f"{label}/{number}" for number in range(count)]
    storage.create(keys)
    writer = stopped_writer(storage, ttl, keys)
    before = storage.values()
    cluster.check(all(before[key] == "first" for key in keys), f"the first write failed: {before}")

    fences = {key: storages.acquire(key, "10m") for key in keys}
    readers = keys[::2]
    for key, fence in fences.items():
        if key in readers:
            storage.claim(key, fence)
        else:
            storage.write(key, fence, "next")
    writer.send_signal(signal.SIGCONT)
    said = json.loads(writer.communicate(timeout=600)[0])

    values = storage.values()
    accepted = [key for key in keys if values[key] != ("first" if key in readers else "next")]
    cluster.check(not accepted, f"{len(accepted)} of {count} late writes were accepted")
    for key, (fence, answer) in said.items():
        cluster.check(f"stale fence {fence}" in answer and f"has fence {fences[key]}" in answer,
                      f"the error does not name the fences {fence} and {fences[key]}: {answer}")
    for key in readers:
        storage.write(key, fences[key], "next")
    values = storage.values()
    cluster.check(all(values[key] == "next" for key in keys), "a holder cannot write")


def answers(storage, _label):
    """What users write, right and wrong, and what the storage answers."""
    for script, expected in storage.answers:
        check_answer(script, storage.run_script(script), expected)


def upgrade(storage, label):
    """The guard replaces that of the last release, and keeps its fences."""
    guard, key = storage.guard, f"{label}/upgrade"
    if released := released_guard(storage):
        storage.install(released)
    storage.create([key])
    storage.write(key, 34, "before")
    storage.install(guard)
    check_answer("a late write", storage.write(key, 33, "late"), "has fence 34")
    for fence in (34, 35):
        storage.write(key, fence, f"after-{fence}")
        cluster.check(storage.values()[key] == f"after-{fence}", "a holder cannot write")


def notices(storage, story, label, *arguments):
    """Whether a story fails."""
    try:
        story(storage, label, *arguments)
    except cluster.Failed as failure:
        print(f"  noticed: {failure}")
        return True
    return False


def try_mutants(storage, guard):
    """Install each mutant of the guard, and see that its story fails."""
    stories = {story.__name__: story for story in [late_writes, answers, *storage.stories]}
    for number, (what, (old, new, story)) in enumerate(storage.mutants.items()):
        print(f"- mutant: {what}", flush=True)
        cluster.check(guard.count(old) == 1, f"the mutant does not fit {storage.guard_file}")
        storage.install(guard.replace(old, new))
        arguments = [2] if story == "late_writes" else []
        cluster.check(notices(storage, stories[story], f"mutant-{number}", *arguments),
                      f"{story} does not notice a guard that {what}")


def main():
    name, count = sys.argv[1], int(sys.argv[2])
    with open(f"{ROOT}/guards/{storages.STORAGES[name].guard_file}", encoding="utf-8") as file:
        guard = file.read()

    def test(directory):
        storage = storages.STORAGES[name](directory)
        with cluster.Cluster(directory) as nodes:
            nodes.start_all(cluster.CURRENT)
            os.environ["LOCKSTEP_ENDPOINTS"] = nodes.endpoints
            try:
                storage.start()
                storage.guard = guard
                upgrade(storage, "guard")
                for first in range(0, count, LOCKS_MAX):
                    locks = min(LOCKS_MAX, count - first)
                    late_writes(storage, f"late-{first}", locks, f"{1000 + 50 * locks}ms")
                    print(f"- {first + locks} of {count} late writes were rejected", flush=True)
                for story in [guide.commands, guide.unusual_keys, answers, *storage.stories]:
                    print(f"- {story.__name__}", flush=True)
                    story(storage, "guard")
                try_mutants(storage, guard)
            finally:
                storage.stop()

    return cluster.run(test)


if __name__ == "__main__":
    sys.exit(main())
