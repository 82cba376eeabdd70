"""Clusters of lockstepd processes on the loopback. A test chooses the programs of each node.

A directory of programs has bin/ and lib/. It is the build directory, or what tests/compat/released
prints.
"""

import contextlib
import json
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
RELEASES = os.path.join(HERE, "releases")
FIRST = "12c9a3f"
CURRENT = os.environ.get("LOCKSTEP_BINARY_DIR") or os.path.join(HERE, "../../build/release")
# Below the range that the kernel hands out for connections, so that a free port stays free.
PORTS = range(20000, 32000)
SKIPPED = 77
# A client asks a node under the address that is in its data. So the fixtures have addresses that no
# other program uses.
FIXTURE_HOST = "127.77.1.1"
FIXTURE_PORT = 20770


class Failed(Exception):
    """A promise that was broken. The text says which one."""


def check(condition, text):
    """Fail with `text` unless the condition holds."""
    if not condition:
        raise Failed(text)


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


def print_logs(directory):
    """The ends of the logs in a directory, for whoever looks for the reason of a failure."""
    for name in sorted(os.listdir(directory)):
        if name.endswith(".log"):
            with open(f"{directory}/{name}", encoding="utf-8", errors="replace") as file:
                print(f"--- {name}", *file.read().splitlines()[-15:], sep="\n", file=sys.stderr)


def run(test):
    """Run a test function with a temporary directory. A broken promise gives exit code 1."""
    # Without this, SIGTERM would end Python without the "finally" parts that end the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    with tempfile.TemporaryDirectory(prefix="lockstep-compat-") as directory:
        try:
            test(directory)
        except Failed as failure:
            print(f"FAILED: {failure}", file=sys.stderr)
            print_logs(directory)
            return 1
    return 0


def compile_client(sources, program, header, library):
    """Compile a client of liblockstep. Header and library may come from different programs."""
    command = [os.environ.get("CC", "cc"), "-std=c17", "-D_GNU_SOURCE", "-Wall", "-Wextra",
               f"-I{header}/include", *sources, "-o", program, f"-L{library}/lib",
               f"-Wl,-rpath,{library}/lib", "-llockstep", "-luv", "-pthread"]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            check=False)
    check(result.returncode == 0, f"{' '.join(command)}: {result.stdout}")


def wait_until(what, condition, seconds=30):
    """Ask again and again until the condition returns something true, and return that."""
    end = time.monotonic() + seconds
    while True:
        result = condition()
        if result:
            return result
        check(time.monotonic() < end, f"{what} did not happen within {seconds} s")
        time.sleep(0.02)  # tidy: sleep because it only spaces the questions


def free_ports(count, host="127.0.0.1"):
    """Ports on which nobody listens."""
    found = []
    for port in random.sample(PORTS, 1000):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind((host, port))
            found.append(port)
        if len(found) == count:
            return found
    raise Failed(f"there are no {count} free ports")


def free_addresses(count):
    """Two addresses for each node."""
    ports = free_ports(2 * count)
    return [(f"127.0.0.1:{peer}", f"127.0.0.1:{client}")
            for peer, client in zip(ports[:count], ports[count:])]


def spawn(command, **options):
    """Start a process that the kernel kills if this one ends."""
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], **options)


class Cluster:
    """Nodes 1..count. Use it in a with statement: its end kills the nodes."""

    def __init__(self, directory, count=1, name="local", addresses=None):
        self.directory = directory
        self.name = name
        # Of each node: one for the other nodes, one for clients.
        self.addresses = addresses or free_addresses(count)
        self.endpoints = ",".join(client for _, client in self.addresses)
        self.processes = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for number in list(self.processes):
            self.stop(number, signal.SIGKILL)

    def data(self, number):
        """The data directory of a node."""
        return os.path.join(self.directory, f"node-{number}")

    def log(self, number):
        """What a node has written to its log since the cluster was made."""
        with open(f"{self.data(number)}.log", encoding="utf-8", errors="replace") as file:
            return file.read()

    def start(self, number, programs, wrapper=(), **settings):
        """Start a node with the programs in a directory. Returns before it takes part."""
        peer, client = self.addresses[number - 1]
        peers = [f"{i}={'/'.join(both)}" for i, both in enumerate(self.addresses, start=1)]
        every = {"node-id": number, "cluster": self.name, "data-dir": self.data(number),
                 "listen": client, "peer-listen": peer, "peers": ",".join(peers),
                 "check-invariants": "always",
                 **{key.replace("_", "-"): value for key, value in settings.items()}}
        flags = [f"--{key}={value}" for key, value in every.items()]
        with open(f"{self.data(number)}.log", "ab") as log:
            self.processes[number] = spawn([*wrapper, f"{programs}/bin/lockstepd", *flags],
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start_all(self, programs, **settings):
        """Start all nodes and wait until one leads."""
        for number in range(1, len(self.addresses) + 1):
            self.start(number, programs, **settings)
        wait_until("the start", lambda: self.status(programs))

    def stop(self, number, how=signal.SIGTERM):
        """End a node and return its exit code."""
        process = self.processes.pop(number)
        process.send_signal(how)
        try:
            return process.wait(30)
        except subprocess.TimeoutExpired as error:
            process.kill()
            process.wait()
            raise Failed(f"node {number} does not end") from error

    def check_running(self):
        """Fail if a node has ended by itself."""
        for number, process in self.processes.items():
            check(process.poll() is None,
                  f"node {number} has ended with exit code {process.returncode}")

    def command(self, programs, *words, codes=(0,), endpoints=None):
        """Run `lockstep WORDS` and return what it prints, from JSON if it is that."""
        environment = {**os.environ, "LOCKSTEP_ENDPOINTS": endpoints or self.endpoints}
        words = [str(word) for word in words]
        result = subprocess.run([f"{programs}/bin/lockstep", "-o", "json", *words], env=environment,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                check=False)
        check(result.returncode in codes,
              f"lockstep {' '.join(words)}: exit code {result.returncode}: {result.stderr}")
        return json.loads(result.stdout) if result.stdout.startswith("{") else result.stdout

    def status(self, programs):
        """The nodes by their number, if all are level and one leads. Otherwise None."""
        self.check_running()
        shown = self.command(programs, "cluster", "status", codes=(0, 122))
        if not shown:
            return None  # no node answers yet
        nodes = {node["node_id"]: node for node in shown["nodes"] if node["reachable"]}
        level = len({node["applied_index"] for node in nodes.values()}) == 1
        whole = len(nodes) == len(self.addresses) and shown["leader_id"] in nodes
        return nodes if whole and level else None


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
