#!/usr/bin/env python3
"""A program that was written for the released lockstep.h works with the current library.

usage: library.py [PROGRAMS]

Compiles api.c with the released header, and runs it with the library and the nodes of PROGRAMS.
The default is the build directory.
"""

import os
import socket
import subprocess
import sys

import cluster
import release

SOURCES = [os.path.join(release.HERE, name) for name in ("api.c", "api_async.c")]


def functions(programs):
    """The functions that the shared library exports."""
    command = ["nm", "-D", "--defined-only", f"{programs}/lib/liblockstep.so"]
    listed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    return {line.split()[-1] for line in listed.splitlines()}


def check_functions(released, programs):
    """The library exports every released function, and api.c uses each of them."""
    expected = functions(released)
    missing = sorted(expected - functions(programs))
    cluster.check(not missing, f"liblockstep.so no longer exports {', '.join(missing)}")
    used = ""
    for source in SOURCES:
        with open(source, encoding="utf-8") as file:
            used += file.read()
    # The header has a macro for each function that takes the size of its structure.
    unused = [name for name in sorted(expected) if name.removesuffix("_sized") + "(" not in used]
    cluster.check(not unused, f"api.c does not use {', '.join(unused)}")


def run_program(released, programs, directory):
    """Run api.c against three nodes."""
    program = f"{directory}/api"
    release.compile_client(SOURCES, program, header=released, library=programs)
    with cluster.Cluster(directory, 3) as nodes, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # and nobody listens on it
        nodes.start_all(programs)
        command = [program, nodes.endpoints, f"127.0.0.1:{unused.getsockname()[1]}"]
        result = subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False)
        cluster.check(result.returncode == 0,
                      f"api.c: exit code {result.returncode}: {result.stderr}")
        nodes.check_running()


def test(directory):
    """Check the exported functions, then use them."""
    released = release.released()
    programs = sys.argv[1] if len(sys.argv) > 1 else cluster.CURRENT
    check_functions(released, programs)
    run_program(released, programs, directory)


if __name__ == "__main__":
    sys.exit(cluster.run(test))
