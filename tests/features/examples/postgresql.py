#!/usr/bin/env python3
"""The programs of client/c/examples that write to PostgreSQL."""

import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "../guards"))
import storages  # pylint: disable=import-error,wrong-import-position
from guide import KEYS  # pylint: disable=import-error,wrong-import-position
from storage import ROOT, cluster, find_program  # pylint: disable=import-error,wrong-import-position

CRON_JOB = f"{ROOT}/client/c/examples/cron_job.sh"
# A psql whose machine is suspended before it writes, until there is a line on descriptor 3.
SUSPENDED_PSQL = """#!/bin/sh
statements=$(cat)
case "$statements" in
*UPDATE*) echo suspended; read -r line <&3 ;;
esac
printf '%s\\n' "$statements" | PROGRAM "$@"
"""


def spawn(command, **options):
    """Start a program. What it says on both outputs can be read as text."""
    return cluster.spawn(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                         **options)


def worker_pool(database):
    """Three of worker.c share a table of jobs. Each job is done once."""
    jobs = [str(number) for number in range(1, 21)]
    rows = ", ".join(f"({job}, 'four')" for job in jobs)
    early = spawn([f"{cluster.CURRENT}/bin/lockstep_example_worker"])
    early.communicate(timeout=60)
    cluster.check(early.returncode == 1, "a worker succeeds without its table")
    database.run_script(f"""CREATE TABLE jobs (id int PRIMARY KEY, input text, result text);
        INSERT INTO jobs VALUES {rows}""")
    workers = [spawn([f"{cluster.CURRENT}/bin/lockstep_example_worker"]) for _ in range(3)]
    said = "".join(worker.communicate(timeout=60)[0] for worker in workers)
    cluster.check(sorted(said.splitlines()) == sorted(f"job {job}: 4" for job in jobs),
                  f"the workers say: {said}")
    done = database.run_script("SELECT count(*) FROM jobs WHERE result = '4'")
    cluster.check(done == "20\n", f"{done} jobs are done")


def suspended_job(directory):
    """Start cron_job.sh under a lock that ends, and return when it is about to write."""
    program = f"{directory}/suspended/psql"
    os.mkdir(os.path.dirname(program))
    with open(program, "w", encoding="utf-8") as file:
        file.write(SUSPENDED_PSQL.replace("PROGRAM", find_program("psql")))
        os.fchmod(file.fileno(), 0o755)
    environment = {**os.environ, "PATH": f"{os.path.dirname(program)}:{os.environ['PATH']}",
                   "LOCKSTEP_KEY": "jobs/nightly",
                   "LOCKSTEP_FENCE": str(storages.acquire("jobs/nightly", "2s"))}
    job = spawn(["sh", "-c", f"exec sh {CRON_JOB} 3<&0"], stdin=subprocess.PIPE, env=environment)
    said = job.stdout.readline()
    cluster.check(said == "suspended\n", f"the job says: {said}")
    return job


def run_machines(count, line):
    """Run a line of a crontab on several machines at the same time."""
    for machine in [spawn(["sh", "-c", line]) for _ in range(count)]:
        said = machine.communicate(timeout=60)[0]
        cluster.check(machine.returncode == 0 and not said, f"cron would send a mail: {said}")


def cron_job(database, directory):
    """Three machines run the line of cron_job.sh. One more has begun before, was suspended, and
    goes on when it has lost the lock."""
    with open(CRON_JOB, encoding="utf-8") as file:
        comment = re.findall("^# *(.*)", file.read(), re.MULTILINE)
    tables = "".join(line for line in comment if line.startswith(("CREATE", "INSERT")))
    line = next(line for line in comment if line.startswith("0 2 * * *"))
    line = line.removeprefix("0 2 * * *").replace("/usr/local/bin", os.path.dirname(CRON_JOB))
    database.run_script(f"{tables} INSERT INTO orders VALUES (10);")
    late = suspended_job(directory)
    database.run_script("INSERT INTO orders VALUES (20)")

    run_machines(2, line)
    database.run_script("INSERT INTO orders VALUES (40)")
    run_machines(1, line)  # its clock is late
    said = late.communicate("go on\n", timeout=60)[0]
    cluster.check(late.returncode != 0 and "stale fence" in said, f"wrong error: {said}")
    report = database.run_script("SELECT total FROM reports WHERE day = current_date")
    cluster.check(report == "30\n", f"the total is {report}")


def unusual_keys(database):
    """cron_job.sh gives each key to the guard unchanged."""
    for key in KEYS:
        job = spawn(["sh", CRON_JOB], cwd=database.directory,
                    env={**os.environ, "LOCKSTEP_KEY": key, "LOCKSTEP_FENCE": "34"})
        said = job.communicate(timeout=60)[0]
        cluster.check(job.returncode == 0 and not said, f"with the key {key}: {said}")
    missing = set(KEYS) - database.recorded_keys()
    cluster.check(not missing, f"these keys have no fence: {missing}")


def test(directory):
    """All programs, with one server."""
    database = storages.PostgreSQL(directory)
    with cluster.Cluster(directory, count=3) as nodes:
        nodes.start_all(cluster.CURRENT)
        try:
            database.start()
            with open(f"{ROOT}/guards/{database.guard_file}", encoding="utf-8") as file:
                database.install(file.read())
            os.environ.update(database.environment(), LOCKSTEP_ENDPOINTS=nodes.endpoints,
                              PATH=f"{cluster.CURRENT}/bin:{os.environ['PATH']}")
            worker_pool(database)
            cron_job(database, directory)
            unusual_keys(database)
        finally:
            database.stop()


if __name__ == "__main__":
    sys.exit(cluster.run(test))
