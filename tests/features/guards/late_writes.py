#!/usr/bin/env python3
"""The guard of a storage rejects every write of a former holder.

usage: late_writes.py STORAGE LATE_WRITES

Starts one node and the storage. Then the same stories run with mutants of the guard, and have to
notice them.
"""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import textwrap

import storages
from storage import ROOT, cluster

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


def open_transaction(storage, label):
    """A writer is stopped between its guard and its write. The next holder waits for it, and reads
    what it has written."""
    key = f"{label}/open"
    storage.create([key])
    storage.claim(key, 33)
    with storage.session() as old, storage.session() as new:
        old.stdin.write(f"{storage.guard_call.format(key=key, fence=33)} SELECT 'guarded';\n")
        old.stdin.flush()
        while old.stdout.readline() != "guarded\n":
            pass
        new.stdin.write(f"""{storage.guard_call.format(key=key, fence=34)}
            SELECT value FROM items; COMMIT;\n""")
        new.stdin.close()
        cluster.wait_until("that the next holder waits or reads",
                           lambda: storage.waiting() or new.poll() is not None)
        cluster.check(new.poll() is None, "the next holder does not wait")
        old.stdin.write("UPDATE items SET value = 'changed'; COMMIT;\n")
        old.stdin.close()
        cluster.check("changed\n" in new.stdout.read(), "the next holder reads old data")


def page_blocks(heading):
    """The indented code blocks below a heading of docs/guards.md."""
    with open(f"{ROOT}/docs/guards.md", encoding="utf-8") as file:
        section = file.read().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    blocks = re.findall(r"(?:^ {4}.*\n)+", section, re.MULTILINE)
    return [textwrap.dedent(block) for block in blocks]


def guide(storage, _label):
    """The commands of docs/guards.md guard a table."""
    environment = {**os.environ, **storage.environment()}
    environment["PATH"] = f"{cluster.CURRENT}/bin:{environment['PATH']}"

    def shell(text, fails=False, **variables):
        text = re.sub(r"(?<=[ <])guards/", f"{os.path.abspath(ROOT)}/guards/", text)
        done = subprocess.run(["sh", "-c", text], env={**environment, **variables},
                              cwd=storage.directory, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        cluster.check(fails == (done.returncode != 0),
                      f"exit code {done.returncode}: {text}\n{done.stdout}")
        return done.stdout

    blocks = page_blocks(storage.heading)
    script = next(block for block in blocks if "$LOCKSTEP_FENCE" in block)
    run = next(block for block in blocks if block.startswith("lockstep lock"))
    storage.create_report()
    if blocks[0] != script:
        said = shell(blocks[0])  # the second installation
        cluster.check("error" not in said.lower(), f"the guard cannot be installed: {said}")
    said = shell(run.replace("sh report.sh", f"sh -c {shlex.quote(script)}"))
    cluster.check(storage.report().strip() == "10", f"the script of the page fails: {said}")
    said = shell(script, fails=True, LOCKSTEP_KEY="jobs/report", LOCKSTEP_FENCE="1")
    cluster.check("stale fence 1: a later holder of" in said, f"wrong error: {said}")
    cluster.check(storage.report().strip() == "10", "the page's script has written too late")


def answers(storage, _label):
    """What users write, right and wrong, and what the storage answers."""
    for script, expected in storage.answers:
        answer = storage.run_script(script)
        cluster.check(expected in answer if expected else not answer,
                      f'{script}\nshould give "{expected}", and gives:\n{answer}')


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
    for number, (what, (old, new, story)) in enumerate(storage.mutants.items()):
        print(f"- mutant: {what}", flush=True)
        cluster.check(guard.count(old) == 1, f"the mutant does not fit {storage.guard_file}")
        storage.install(guard.replace(old, new))
        arguments = [2] if story == "late_writes" else []
        cluster.check(notices(storage, globals()[story], f"mutant-{number}", *arguments),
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
                storage.install(guard)
                for first in range(0, count, LOCKS_MAX):
                    locks = min(LOCKS_MAX, count - first)
                    late_writes(storage, f"late-{first}", locks, f"{1000 + 50 * locks}ms")
                    print(f"- {first + locks} of {count} late writes were rejected", flush=True)
                for story in map(globals().get, storage.stories):
                    print(f"- {story.__name__}", flush=True)
                    story(storage, "guard")
                try_mutants(storage, guard)
            finally:
                storage.stop()

    return cluster.run(test)


if __name__ == "__main__":
    sys.exit(main())
