"""Clusters of lockstepd processes on the loopback, for tests and benchmarks.

A script uses run() and Cluster. A unittest module uses cluster_test.ClusterTest.
ctest puts this folder into PYTHONPATH, and so does `tests/python SCRIPT`.

`programs` is a directory with bin/ and lib/: the build directory, or a release of tests/compat.
"""

import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
CURRENT = os.path.abspath(os.environ.get("LOCKSTEP_BINARY_DIR") or ROOT / "build/release")
BIN = pathlib.Path(CURRENT).resolve() / "bin"
PATIENCE_S = 60
# Below the range that the kernel hands out for connections, so that a free port stays free.
PORTS = range(20000, 32000)
SKIPPED = 77


class Failed(AssertionError):
    """A promise that was broken. The text says which one."""


def check(condition, text):
    """Fail with `text` unless the condition holds."""
    if not condition:
        raise Failed(text)


def wait_until(what, condition, seconds=PATIENCE_S):
    """Ask again and again until the condition returns something true, and return that."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        check(time.monotonic() < end, f"{what} did not happen within {seconds} s")
        time.sleep(0.02)  # tidy: sleep because it only spaces the questions
    return result


def until(condition, what):
    """The same for questions to a server. One that is not up yet counts as false."""
    def answered():
        with contextlib.suppress(ConnectionError):
            return condition()
        return None
    return wait_until(what, answered)


def get(port, path):
    """Status and body of an HTTP request."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    with contextlib.closing(connection):
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def print_logs(directory):
    """The ends of the logs in a directory, for whoever looks for the reason of a failure."""
    for path in sorted(pathlib.Path(directory).glob("*.log")):
        lines = path.read_text("utf-8", "replace").splitlines()
        print(f"--- {path.name}", *lines[-15:], sep="\n", file=sys.stderr)


def run(test):
    """Run a test function with a temporary directory. A broken promise gives exit code 1."""
    # Without this, SIGTERM would end Python without the "finally" parts that end the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    with tempfile.TemporaryDirectory(prefix="lockstep-test-") as directory:
        try:
            test(directory)
        except Failed as failure:
            print(f"FAILED: {failure}", file=sys.stderr)
            print_logs(directory)
            return 1
    return 0


def free_ports(count, host="127.0.0.1"):
    """Ports on which nobody listens now. Cluster.free_port() also keeps them free."""
    found = []
    for port in random.SystemRandom().sample(PORTS, 1000):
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
    """Start a process that the kernel kills when the calling thread ends."""
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], **options)


class Node:
    """One lockstepd. It keeps its data and its log over restarts."""

    def __init__(self, cluster, number, peer_address, address):
        self.cluster = cluster
        self.number = number
        self.peer_address = peer_address
        self.address = address
        self.http_port = None
        self.settings = []  # flags of each start
        self.process = None

    @property
    def port(self):
        return int(self.address.rpartition(":")[2])

    @property
    def peer_port(self):
        return int(self.peer_address.rpartition(":")[2])

    @property
    def member(self):
        """The node as `peers` and `lockstep cluster add` name it."""
        return f"{self.number}={self.peer_address}/{self.address}"

    @property
    def data(self):
        return pathlib.Path(self.cluster.directory, f"node-{self.number}")

    def log(self):
        return self.cluster.log_of(self.data.name)

    def command(self, programs, *words, **settings):
        """`lockstepd WORDS` with the node's flags. A setting of None leaves its flag out."""
        every = {"node-id": self.number, "cluster": self.cluster.name, "data-dir": self.data,
                 "listen": self.address, "peer-listen": self.peer_address,
                 "peers": ",".join(node.member for node in self.cluster.nodes),
                 "http-listen": self.http_port and f"127.0.0.1:{self.http_port}"}
        for key, value in (*self.cluster.settings.items(), *settings.items()):
            every[key.replace("_", "-")] = value
        flags = [f"--{key}={value}".replace("{node}", str(self.number))
                 for key, value in every.items() if value is not None]
        return [self.cluster.program(programs, "lockstepd"), *words, *flags, *self.settings]

    def start(self, programs=CURRENT, wrapper=(), environment=None, **settings):
        """Returns before the node takes part."""
        command = [*wrapper, *self.command(programs, **settings)]
        self.process = self.cluster.spawn(self.data.name, command, environment)
        self.cluster.processes[self.number] = self.process

    def end(self, how=signal.SIGTERM):
        """End the node and return its exit code."""
        self.cluster.processes.pop(self.number, None)
        self.process.send_signal(how)
        try:
            return self.process.wait(PATIENCE_S)
        except subprocess.TimeoutExpired as error:
            raise Failed(f"node {self.number} does not end") from error

    def stop(self):
        """End the node in order, so that sanitizers can report leaks."""
        code = self.end()
        check(code == 0, f"node {self.number} has ended with exit code {code}:\n{self.log()}")

    # ---- with an http_port ----

    def children(self):
        """The process ids of lockstep-http so far."""
        return [int(pid) for pid in re.findall(r"http_started .*pid=(\d+)", self.log())]

    def get(self, path):
        if self.process.poll() is not None:
            raise Failed(f"node {self.number} has ended:\n{self.log()}")
        return get(self.http_port, path)

    def becomes(self, path, status, text=""):
        until(lambda: (answer := self.get(path))[0] == status and text in answer[1],
              f"{status} {text} from {path} of node {self.number}")

    def metric(self, series):
        text = until(lambda: (answer := self.get("/metrics"))[0] == 200 and answer[1], "metrics")
        return float(re.search(rf"^lockstep_{re.escape(series)} (.*)", text, re.MULTILINE)[1])


class Cluster:
    """Nodes 1..count, and programs beside them. The end of its with statement kills them all."""

    def __init__(self, directory, count=1, name="local", addresses=None):
        """`addresses` has a pair for each node: for the other nodes, and for clients."""
        self.directory = directory
        self.name = name
        self.settings = {"check-invariants": "always"}  # of all nodes; {node} is the number
        self.environment = os.environ  # of all programs
        self.nodes = []
        self.processes = {}  # by number: the nodes that should be running
        self.resources = contextlib.ExitStack()
        for pair in addresses or [None] * count:
            self.add(pair)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.processes.clear()
        self.resources.close()

    @property
    def addresses(self):
        return [(node.peer_address, node.address) for node in self.nodes]

    @property
    def endpoints(self):
        return ",".join(node.address for node in self.nodes)

    def free_port(self):
        """It stays bound, so that the kernel gives it to nobody else. A server can listen on it."""
        holder = self.resources.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def add(self, addresses=None):
        """Plan a node with the next number."""
        pair = addresses or [f"127.0.0.1:{self.free_port()}" for _ in range(2)]
        self.nodes = [*self.nodes, Node(self, len(self.nodes) + 1, *pair)]
        return self.nodes[-1]

    def use_tls(self, *clients, programs=CURRENT):
        """The nodes require TLS from their next start on, also those that are added later.

        Programs run as the administrator dns:admin. identity(NAME) has the files of the clients.
        """
        tls = f"{self.directory}/tls"
        self.lockstep("certificates", tls, f"--cluster={self.name}", "--nodes=1,2,3,4,5",
                      f"--clients={','.join(('admin', *clients))}", programs=programs)
        self.settings |= {"tls": "require", "administrators": "dns:admin",
                          "tls-certificate": f"{tls}/node-{{node}}/node.crt",
                          "tls-key": f"{tls}/node-{{node}}/node.key", "tls-ca": f"{tls}/ca.crt"}
        if self.environment is os.environ:
            self.environment = dict(os.environ)
        self.environment["LOCKSTEP_IDENTITY"] = self.identity("admin")

    def identity(self, name, password=None):
        """The directory of a client. With a password, this writes it."""
        directory = pathlib.Path(self.directory, f"tls/client-{name}")
        if password is not None:
            directory.mkdir(exist_ok=True)
            (directory / "ca.crt").write_bytes((directory.parent / "ca.crt").read_bytes())
            (directory / "password").write_text(password, "utf-8")
        return str(directory)

    # ---- any program ----

    def popen(self, command, **options):
        return spawn(command, **options)

    def program(self, programs, name):
        return f"{programs}/bin/{name}"

    def spawn(self, name, command, environment=None):
        """Start a program. Its output goes to NAME.log, and its input is a pipe."""
        with open(f"{self.directory}/{name}.log", "ab") as log:
            process = self.popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log,
                                 env={**self.environment, **(environment or {})})
        self.resources.enter_context(process)
        self.resources.callback(process.kill)
        return process

    def log_of(self, name):
        return pathlib.Path(self.directory, f"{name}.log").read_text("utf-8", "replace")

    def lockstep(self, *words, codes=(0,), programs=CURRENT, environment=None):
        """Run `lockstep WORDS` and return the finished process. codes=None accepts any end."""
        words = [str(word) for word in words]
        every = {**self.environment, "LOCKSTEP_ENDPOINTS": self.endpoints, **(environment or {})}
        result = subprocess.run([self.program(programs, "lockstep"), *words], env=every, text=True,
                                capture_output=True, check=False, timeout=2 * PATIENCE_S)
        check(codes is None or result.returncode in codes,
              f"lockstep {' '.join(words)}: exit code {result.returncode}: {result.stderr}")
        return result

    def command(self, programs, *words, codes=(0,), endpoints=None):
        """Run `lockstep -o json WORDS` and return what it prints, from JSON if it is that."""
        said = self.lockstep("-o", "json", *words, codes=codes, programs=programs,
                             environment={"LOCKSTEP_ENDPOINTS": endpoints or self.endpoints}).stdout
        return json.loads(said) if said.startswith("{") else said

    # ---- the nodes, by number ----

    def data(self, number):
        return str(self.nodes[number - 1].data)

    def log(self, number):
        return self.nodes[number - 1].log()

    def start(self, number, programs=CURRENT, **options):
        self.nodes[number - 1].start(programs, **options)

    def stop(self, number, how=signal.SIGTERM):
        """End a node and return its exit code."""
        return self.nodes[number - 1].end(how)

    def start_all(self, programs=CURRENT, **settings):
        """Start all nodes and wait until one leads."""
        for node in self.nodes:
            node.start(programs, **settings)
        wait_until("the start", lambda: self.status(programs))

    def check_running(self):
        """Fail if a node has ended by itself."""
        for number, process in self.processes.items():
            if process.poll() is not None:
                last_words = "".join(self.log(number).splitlines()[-1:])
                raise Failed(f"node {number} has ended with exit code {process.returncode}: "
                             f"{last_words}")

    def status(self, programs=CURRENT):
        """The nodes by their number, if all are level and one leads. Otherwise None."""
        self.check_running()
        shown = self.command(programs, "cluster", "status", codes=(0, 122))
        if not shown:
            return None  # no node answers yet
        nodes = {node["node_id"]: node for node in shown["nodes"] if node["reachable"]}
        level = len({node["applied_index"] for node in nodes.values()}) == 1
        whole = len(nodes) == len(self.nodes) and shown["leader_id"] in nodes
        return nodes if whole and level else None
