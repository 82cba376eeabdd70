"""Real nodes and clients with io_uring, and with each reason to work without it."""

import contextlib
import ctypes
import json
import os
import pathlib
import re
import resource
import subprocess
import sys

import cluster

check = cluster.check
BIN = f"{cluster.CURRENT}/bin"
DENY = f"{BIN}/deny_io_uring"
SYS_IO_URING_SETUP = 425
EXIT_REPLICA = 8
ADDRESSES = cluster.free_addresses(1)


def is_allowed():
    parameters = ctypes.create_string_buffer(120)
    parameters[9] = 1  # IORING_SETUP_COOP_TASKRUN, of Linux 5.19
    return ctypes.CDLL(None).syscall(SYS_IO_URING_SETUP, 1, parameters) >= 0


def rings(pid):
    """Of each ring of a process, oldest first: whether it has completed anything."""
    found = []
    for path in sorted(pathlib.Path(f"/proc/{pid}/fd").iterdir(), key=lambda fd: int(fd.name)):
        with contextlib.suppress(FileNotFoundError):
            if "io_uring" in os.readlink(path):
                facts = pathlib.Path(f"/proc/{pid}/fdinfo/{path.name}").read_text("ascii")
                found.append(bool(re.search(r"CqTail:\s*[1-9]", facts)))
    return found


def load(nodes, *wrapper, clients=16):
    """Clients on one loop take locks without an error. Returns their rings()."""
    command = [*wrapper, f"{BIN}/bench_load", "--endpoints", nodes.endpoints, "--workload", "w4",
               "--clients", str(clients), "--locks", "600", "--window", "1", "--warmup", "0"]
    with cluster.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        result = next((json.loads(line) for line in run.stdout if line[0] == "{"), None)
        check(result and result["errors"] == 0 and result["held"] == 600, f"{wrapper}: {result}")
        found = rings(int(subprocess.check_output(["pgrep", "-P", str(run.pid)])))
    check(run.returncode == 0, f"{wrapper}: exit code {run.returncode}")
    return found


@contextlib.contextmanager
def node(directory, **settings):
    with cluster.Cluster(directory, addresses=ADDRESSES) as nodes:
        pathlib.Path(f"{nodes.data(1)}.log").write_bytes(b"")
        nodes.start_all(cluster.CURRENT, check_invariants="sampled", **settings)
        yield nodes


def clients_choose(directory, of_libuv, deadly):
    is_filtered = "Seccomp:\t0" not in pathlib.Path("/proc/self/status").read_text("ascii")
    pathlib.Path(f"{directory}/liburing.so.2").write_text("no library\n", "ascii")
    ring_on = ("env", "LOCKSTEP_IO_URING=On")
    with node(directory) as nodes:
        def ours(*wrapper, **options):
            return load(nodes, *wrapper, **options)[of_libuv:]

        check(ours(*ring_on) == [True], "the clients do not use their ring")
        check(ours() == ([] if is_filtered else [True]), "auto has chosen wrongly")
        check(not ours(*ring_on, clients=7), "few clients have a ring")
        for wrapper in (("env", "LOCKSTEP_IO_URING=off"), (DENY, deadly), (*ring_on, DENY, "error"),
                        (*ring_on, f"LD_LIBRARY_PATH={directory}")):
            check(not ours(*wrapper), f"{wrapper}: the clients have a ring")
        wrong = subprocess.run(["env", "LOCKSTEP_IO_URING=1", f"{BIN}/lockstep", "-e",
                                nodes.endpoints, "lock", "k", "--", "true"],
                               capture_output=True, text=True, check=False, timeout=60)
        check(wrong.returncode > 0 and "auto, on or off" in wrong.stderr, wrong.stderr)
        cluster.wait_until("the use of both rings of the node",
                           lambda: rings(nodes.processes[1].pid)[of_libuv:] == [True, True])
        check(nodes.stop(1) == 0 and "io_uring" not in nodes.log(1), "the node has a complaint")


def nodes_fall_back(directory, deadly):
    for action, setting, lines in (("error", "on", 1), (deadly, "on", 1), (deadly, "off", 0)):
        with node(directory, wrapper=(DENY, action), io_uring=setting) as nodes:
            load(nodes)
            check(not rings(nodes.processes[1].pid) and nodes.stop(1) == 0, "the node has failed")
            said = re.findall("event=io_uring_unavailable.*forbids io_uring", nodes.log(1))
            check(len(said) == lines, f"{action}, {setting}: {said}")


def a_disk_error_ends_the_node(directory):
    """The log has grown beyond the limit by now. Its watermark and the messages have not."""
    for setting in ("on", "off"):
        with node(directory, io_uring=setting) as nodes:
            nodes.command(cluster.CURRENT, "lock", "before", "--", "true")
            resource.prlimit(nodes.processes[1].pid, resource.RLIMIT_FSIZE, (65536, 65536))
            nodes.command(cluster.CURRENT, "--timeout=500ms", "lock", "after", "--wait=1s", "--",
                          "true", codes=(118, 122))
            check(nodes.processes[1].wait(30) == EXIT_REPLICA, f"{setting}: another exit code")
            check(re.search(r"event=exit.*write to.*log/\d.*File too large", nodes.log(1)),
                  f"{setting}: the last line does not name the cause")


def test(directory):
    os.environ.pop("LOCKSTEP_IO_URING", None)
    # Since 1.45, each loop of libuv has a ring, so no such program survives a filter that kills.
    with node(directory, io_uring="off") as nodes:
        of_libuv = len(rings(nodes.processes[1].pid))
    deadly = "error" if of_libuv else "kill"
    clients_choose(directory, of_libuv, deadly)
    nodes_fall_back(directory, deadly)
    a_disk_error_ends_the_node(directory)


sys.exit(cluster.run(test) if is_allowed() else cluster.SKIPPED)
