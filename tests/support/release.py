"""The releases: their programs, and the node that writes or opens their fixtures."""

import contextlib
import os
import socket
import subprocess
import sys

from cluster import CURRENT, ROOT, SKIPPED, Cluster, check, wait_until

HERE = str(ROOT / "tests/compat")
RELEASES = os.path.join(HERE, "releases")
FIRST = "12c9a3f"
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


def compile_client(sources, program, header, library):
    """Compile a client of liblockstep. Header and library may come from different programs."""
    command = [os.environ.get("CC", "cc"), "-std=c17", "-D_GNU_SOURCE", "-Wall", "-Wextra",
               f"-I{header}/include", *sources, "-o", program, f"-L{library}/lib",
               f"-Wl,-rpath,{library}/lib", "-llockstep", "-luv", "-pthread"]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            check=False)
    check(result.returncode == 0, f"{' '.join(command)}: {result.stdout}")


@contextlib.contextmanager
def fixture_node(directory):
    """The node that writes or opens a fixture. Waits while another test uses its address."""
    def bound():
        with contextlib.suppress(OSError):
            guard.bind((FIXTURE_HOST, FIXTURE_PORT))
            return True
        return False

    addresses = [(f"{FIXTURE_HOST}:{FIXTURE_PORT + 1}", f"{FIXTURE_HOST}:{FIXTURE_PORT + 2}")]
    with socket.socket() as guard:
        wait_until("the end of another test with the same address", bound, 120)
        with Cluster(directory, name="fixture", addresses=addresses) as nodes:
            yield nodes
