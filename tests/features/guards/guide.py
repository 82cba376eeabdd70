"""Stories that run the commands of docs/guards.md."""

import os
import re
import shlex
import subprocess
import textwrap

from storage import ROOT, check_answer, cluster

# Each is another lock.
KEYS = ["ann+news@example.org", "{tenant-7}:orders", "Nightly Build", "nightly build",
        "Nightly Build ", " Nightly Build", "größe", "gro\u0308ße", "grösse", "gr??e", "🔒", "🔑",
        "it's", "it''s", '"quoted"; --', "$(echo text) `echo text` $HOME", "100%", "%s %d _",
        "back\\slash", "back\\\\slash", "end\\", "gr\\303\\266\\303\\237e", ":fence", "-n", ",",
        "007", "7", 128 * "é", 64 * "🔒"]


def section(heading):
    """The text below a heading of the page."""
    with open(f"{ROOT}/docs/guards.md", encoding="utf-8") as file:
        return file.read().split(f"\n## {heading}\n")[1].split("\n## ")[0]


def blocks_of(heading):
    """The indented code blocks below a heading."""
    blocks = re.findall(r"(?:^ {4}.*\n)+", section(heading), re.MULTILINE)
    return [textwrap.dedent(block) for block in blocks]


def script_of(storage):
    """The page's report.sh."""
    return next(block for block in blocks_of(storage.heading) if "$LOCKSTEP_FENCE" in block)


def shell(storage, text, fails=False, **variables):
    """Run a command of the page, and return what it prints."""
    environment = {**os.environ, **storage.environment(), **variables}
    environment["PATH"] = f"{cluster.CURRENT}/bin:{environment['PATH']}"
    text = re.sub(r"(?<=[ <])guards/", f"{os.path.abspath(ROOT)}/guards/", text)
    done = subprocess.run(["sh", "-c", text], env=environment, cwd=storage.directory,
                          stdin=subprocess.DEVNULL, encoding="utf-8", errors="replace", timeout=60,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    cluster.check(fails == (done.returncode != 0),
                  f"exit code {done.returncode} with {variables}: {text}\n{done.stdout}")
    return done.stdout


def commands(storage, _label):
    """The commands guard a table."""
    blocks, script = blocks_of(storage.heading), script_of(storage)
    run = next(block for block in blocks if block.startswith("lockstep lock"))
    storage.create_report()
    if blocks[0] != script:
        said = shell(storage, blocks[0])  # the second installation
        cluster.check("error" not in said.lower(), f"the guard cannot be installed: {said}")
    said = shell(storage, run.replace("sh report.sh", f"sh -c {shlex.quote(script)}"))
    cluster.check(storage.report() == 10, f"the script of the page fails: {said}")
    said = shell(storage, script, fails=True, LOCKSTEP_KEY="jobs/report", LOCKSTEP_FENCE="1")
    check_answer(script, said, "stale fence 1: a later holder of")
    cluster.check(storage.report() == 10, "the page's script has written too late")


def unusual_keys(storage, _label):
    """The script keeps each key as it is. The fences fall, so two keys that count as one fail."""
    script = script_of(storage)
    storage.create_report()
    for number, key in enumerate(KEYS):
        fence = 1000 - number
        shell(storage, script, LOCKSTEP_KEY=key, LOCKSTEP_FENCE=str(fence), LC_ALL="C.UTF-8")
        said = shell(storage, script, fails=True, LOCKSTEP_KEY=key, LOCKSTEP_FENCE="1", LC_ALL="C")
        check_answer(key, said, f"has fence {fence}")
    cluster.check(storage.report() == 10 * len(KEYS), f"the total is {storage.report()}")
    missing = set(KEYS) - storage.recorded_keys()
    cluster.check(not missing, f"these keys have no fence: {missing}")
