#!/usr/bin/env python3
"""What a guard adds to a transaction that changes one row, or one key of Redis.

usage: guard_cost.py [TRANSACTIONS]

Runs transactions with and without the guard in turns, each kind TRANSACTIONS times (1000), and
prints their times and the ratios. The servers write to the disk below TMPDIR before they answer.
The clients are those of the command line. Their time is part of the figures.
"""

import hashlib
import os
import random
import statistics
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, folder) for folder in ("../support", "../features/guards")]
import storages  # pylint: disable=import-error,wrong-import-position
from storage import ROOT, cluster  # pylint: disable=import-error,wrong-import-position

# In Redis, the guard runs the command that follows it.
GUARDS = {
    "postgresql": "SELECT lockstep_guard('{key}', {fence})",
    "mariadb": "CALL lockstep_guard('{key}', {fence})",
    "sqlite": "INSERT INTO lockstep_guard (key, fence) VALUES ('{key}', {fence})",
    "redis": "EVALSHA {sha1} 2 fence:{key} value {fence}",
}
# The client sends a message at each "//". This is replaced for all clients but that of MariaDB.
SQL = "BEGIN{guard}// UPDATE items SET value = '{number}'// COMMIT// SELECT 'OK'//"
REDIS = "{guard} SET value {number}"

PLAIN = "no guard"
SEED = 1  # of the order within a turn
WARM_UP = 20  # transactions of each kind that do not count


def seconds(session, text):
    """How long the statements take. The last one prints "OK"."""
    begin = time.perf_counter()
    session.stdin.write(f"{text}\n")
    session.stdin.flush()
    while (line := session.stdout.readline()) != "OK\n":
        cluster.check(line == "\n", f"{text}: {line}")
    return time.perf_counter() - begin


def transactions(name, sha1, turn):
    """The text of each kind of transaction."""
    same = GUARDS[name].format(key="a", fence=34, sha1=sha1)
    new = GUARDS[name].format(key="b", fence=turn + 1, sha1=sha1)
    text, send = (REDIS, "") if name == "redis" else (SQL, "// ")
    guards = {PLAIN: "", "guard": send + same, "guard, new fence": send + new}
    if name in ("postgresql", "mariadb"):
        guards["guard, sent with BEGIN"] = f"; {same}"
        guards["empty statement"] = "// SELECT ''"
    # Another value each time, because some databases write nothing if nothing changes.
    texts = {kind: text.format(guard=guard, number=turn * len(guards) + index)
             for index, (kind, guard) in enumerate(guards.items())}
    if name == "mariadb":
        return texts
    return {kind: text.replace(";", r"\;").replace("//", ";") for kind, text in texts.items()}


def measure(storage, sha1, count):
    """The times of each kind of transaction, in milliseconds."""
    times = {kind: [] for kind in transactions(storage.name, sha1, 0)}
    order = random.Random(SEED)
    with storage.session() as session:
        if storage.name == "mariadb":
            session.stdin.write("DELIMITER //\n")
        for turn in range(count + WARM_UP):
            texts = transactions(storage.name, sha1, turn)
            for kind in order.sample(list(texts), len(texts)):
                times[kind].append(1000 * seconds(session, texts[kind]))
        session.stdin.close()
    return {kind: found[WARM_UP:] for kind, found in times.items()}


def report(storage, count):
    storage.durable = True
    try:
        storage.start()
        with open(f"{ROOT}/guards/{storage.guard_file}", encoding="utf-8") as file:
            script = file.read()
        storage.install(script)
        storage.create(["a"])
        storage.claim("a", 34)  # Redis keeps the script from now on
        times = measure(storage, hashlib.sha1(script.encode()).hexdigest(), count)
    finally:
        storage.stop()
    plain = statistics.quantiles(times[PLAIN], n=100)
    for kind, found in times.items():
        cuts = statistics.quantiles(found, n=100)
        cells = [f"{cuts[at - 1]:.2f} ms ({cuts[at - 1] / plain[at - 1]:.2f})"
                 for at in (50, 90, 99)]
        print(f"| {storage.name} | {kind} | {' | '.join(cells)} |", flush=True)


def main():
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
    print("| database | transaction | 50 % (ratio) | 90 % | 99 % |")
    print("| --- | --- | --- | --- | --- |")

    def test(directory):
        for name in GUARDS:
            report(storages.STORAGES[name](directory), count)

    return cluster.run(test)


if __name__ == "__main__":
    sys.exit(main())
