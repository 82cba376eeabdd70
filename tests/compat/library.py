#!/usr/bin/env python3
"""A program that was written for a released lockstep.h works with the current library and nodes.

usage: library.py [PROGRAMS]

Compiles api.c and api_added.c with the header of each release. Runs them against the nodes of
PROGRAMS, with the library of PROGRAMS and with the released one. The default is the build
directory.
"""

import os
import pathlib
import re
import socket
import subprocess
import sys

import cluster
import release

API = [f"{release.HERE}/{name}" for name in ("api.c", "api_async.c", "api_expect.c")]
ADDED = [f"{release.HERE}/{name}" for name in ("api_added.c", "api_expect.c")]
# Callers pass their size, or only get a pointer to one of them. All others keep their size.
GROWING = re.compile(r"lockstep_(\w*options|\w+_list|(lock|cluster)_status|node_details|access"
                     r"|backup)")


def functions(programs):
    """The functions that the shared library exports."""
    command = ["nm", "-D", "--defined-only", f"{programs}/lib/liblockstep.so"]
    listed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    return {line.split()[-1] for line in listed.splitlines()}


def check_functions(released, programs):
    """The library exports every released function, and the programs use each of them."""
    expected = functions(released)
    missing = sorted(expected - functions(programs))
    cluster.check(not missing, f"liblockstep.so no longer exports {', '.join(missing)}")
    used = "".join(pathlib.Path(source).read_text("utf-8") for source in API + ADDED)
    # The header has a macro for each function that takes the size of its structure.
    unused = [name for name in sorted(expected) if name.removesuffix("_sized") + "(" not in used]
    cluster.check(not unused, f"no program of tests/compat uses {', '.join(unused)}")


def check_layout(released, directory):
    """The current header has the released constants, places of fields, and sizes."""
    header = pathlib.Path(released, "include/lockstep.h").read_text("utf-8")
    header = re.sub(r"/\*.*?\*/", "", header, flags=re.DOTALL)
    terms = re.findall(r"(LOCKSTEP_\w+) *= *\d", header)
    for name, fields in re.findall(r"struct (\w+) \{(.*?)\};", header, re.DOTALL):
        terms += [] if GROWING.fullmatch(name) else [f"sizeof(struct {name})"]
        terms += [f"offsetof(struct {name}, {field})"
                  for field in re.findall(r"(\w+)(?:\[.*\])?;", fields)]
    lines = "".join(f'printf("{term} is %zu\\n", (size_t){term});\n' for term in terms)
    source = pathlib.Path(directory, "layout.c")
    source.write_text(f"#include <lockstep.h>\n#include <stdio.h>\nint main(void) {{{lines}}}\n",
                      "ascii")
    printed = []
    for home in released, cluster.ROOT / "client/c":
        release.compile_client([str(source)], f"{directory}/layout", header=home, library=released)
        printed.append(set(subprocess.check_output(f"{directory}/layout", text=True).splitlines()))
    changed = sorted(printed[0] - printed[1])
    cluster.check(len(printed[0]) > 100 and not changed, f"only in the release: {changed}")


def run_to_end(nodes, library, *command):
    # It is searched before the directory that the program names.
    environment = {**nodes.environment, "LD_LIBRARY_PATH": f"{library}/lib"}
    result = subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False,
                            env=environment, cwd=nodes.directory)
    cluster.check(result.returncode == 0,
                  f"{command[0]} with {library}: exit code {result.returncode}: {result.stderr}")


def run_api(program, library, programs, directory):
    with cluster.Cluster(directory, 3) as nodes, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # and nobody listens on it
        nodes.start_all(programs, **release.QUICK)
        run_to_end(nodes, library, program, nodes.endpoints, f"127.0.0.1:{unused.getsockname()[1]}")
        nodes.check_running()


def run_added(program, library, programs, directory):
    with cluster.Cluster(directory) as nodes:
        nodes.use_tls("web", programs=programs)
        nodes.identity("ci", password="")
        nodes.start_all(programs, **release.QUICK)
        release.wait_for_level(nodes, programs)
        endpoints, new = nodes.endpoints, nodes.add()
        new.start(programs, **release.QUICK)
        cluster.wait_until("the start of node 2", lambda: "event=started" in new.log())
        run_to_end(nodes, library, program, endpoints, new.peer_address, new.address)
        subprocess.run([f"{programs}/bin/lockstepd", "restore", "--check", f"{directory}/backup"],
                       stdout=subprocess.DEVNULL, check=True)
        nodes.nodes[0].stop()


def test(commit, directory):
    """Check the exported functions, then use them."""
    released = release.released(commit)
    programs = sys.argv[1] if len(sys.argv) > 1 else cluster.CURRENT
    check_functions(released, programs)
    check_layout(released, directory)
    # The first header has only what api.c uses.
    for sources, run in [(API, run_api), (ADDED, run_added)][:release.ALL.index(commit) + 1]:
        program = f"{directory}/{run.__name__}"
        release.compile_client(sources, program, header=released, library=programs)
        for library in programs, released:
            home = f"{program}-{'released' if library is released else 'current'}"
            os.mkdir(home)
            with release.logs_on_failure(home):
                run(program, library, programs, home)


if __name__ == "__main__":
    sys.exit(release.for_each(test))
