"""The releases: their programs, and the node that writes or opens their fixtures."""

import contextlib
import functools
import os
import socket
import subprocess
import sys

from cluster import CURRENT, ROOT, SKIPPED, Cluster, Failed, check, print_logs, run, wait_until

HERE = str(ROOT / "tests/compat")
RELEASES = os.path.join(HERE, "releases")
ALL = ("12c9a3f", "3a7d6c9")  # versions 0.1 and 0.2
FIRST = ALL[0]
QUICK = {"log_segment": "1MiB"}  # a node reserves a whole segment at its start
# A client asks a node under the address that is in its data. So the fixtures have addresses that no
# other program uses.
FIXTURE_HOST = "127.77.1.1"
FIXTURE_PORT = 20770


def released(commit=FIRST):
    """The programs of a released commit.

    Ends the test as skipped if the commit is not in the history.
    """
    command = [os.path.join(HERE, "released"), CURRENT, commit]
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode == SKIPPED:
        sys.exit(SKIPPED)
    check(result.returncode == 0, "the released programs cannot be built")
    return result.stdout.strip()


def for_each(test):
    """Run test(commit, directory) for each release. Returns the exit code."""
    code = 0
    for commit in ALL:
        print(f"- release {commit}", flush=True)
        code |= run(functools.partial(test, commit))
    return code


@contextlib.contextmanager
def logs_on_failure(directory):
    """For a cluster in a directory below that of the test."""
    try:
        yield
    except Failed:
        print_logs(directory)
        raise


def wait_for_level(nodes, programs):
    """A new cluster begins at level 1, and raises it in one of its first entries."""
    def raised():
        rows = (nodes.status(programs) or {}).values()
        return rows and all(row["feature_level"] == row["feature_level_max"] for row in rows)
    wait_until("the first upgrade", raised)


def fill(nodes, commit):
    """Start the nodes with a release, and run its fill.c and those of the releases before it.

    Returns the digests that they saw, by index.
    """
    programs = released(commit)
    if commit != FIRST:
        nodes.use_tls("web", programs=programs)
        nodes.identity("ci", password="")
    nodes.start_all(programs)
    if commit != FIRST:
        wait_for_level(nodes, programs)
    said = ""
    for one in reversed(ALL[:ALL.index(commit) + 1]):  # the first one ends with a snapshot
        program = f"{nodes.directory}/fill-{one}"
        compile_client([f"{RELEASES}/{one}/fill.c"], program, programs, programs)
        said += subprocess.check_output([program, nodes.endpoints], text=True,
                                        cwd=nodes.directory, env=nodes.environment)
    return {int(index): digest for index, digest in map(str.split, said.splitlines())}


def compile_client(sources, program, header, library):
    """Compile a client of liblockstep. Header and library may come from different programs."""
    command = [os.environ.get("CC", "cc"), "-std=c17", "-D_GNU_SOURCE", "-Wall", "-Wextra",
               f"-I{header}/include", *sources, "-o", program, f"-L{library}/lib",
               f"-Wl,-rpath,{library}/lib", "-llockstep", "-luv", "-pthread"]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            check=False)
    check(result.returncode == 0, f"{' '.join(command)}: {result.stdout}")


def fixture_addresses(number):
    port = FIXTURE_PORT + 2 * number
    return f"{FIXTURE_HOST}:{port - 1}", f"{FIXTURE_HOST}:{port}"


@contextlib.contextmanager
def fixture_node(directory):
    """The node that writes or opens a fixture. Waits while another test uses its address."""
    def bound():
        with contextlib.suppress(OSError):
            guard.bind((FIXTURE_HOST, FIXTURE_PORT))
            return True
        return False

    with socket.socket() as guard:
        wait_until("the end of another test with the same address", bound, 120)
        with Cluster(directory, name="fixture", addresses=[fixture_addresses(1)]) as nodes:
            yield nodes
