"""Real nodes with http-listen, for the tests of lockstep-http and of monitoring."""

import contextlib
import http.client
import os
import re
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BIN = Path(os.environ.get("LOCKSTEP_BINARY_DIR", ROOT / "build/release")).resolve() / "bin"
PATIENCE_S = 60


def until(condition, what):
    """The first true result of the condition. Servers that are not up yet count as false."""
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionError):
            if result := condition():
                return result
        time.sleep(0.02)  # tidy: sleep because other processes can only be polled
    raise AssertionError(f"timed out waiting for {what}")


def get(port, path):
    """Status and body."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    with contextlib.closing(connection):
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


class Node:
    def __init__(self, test, number):
        self.test = test
        self.number = number
        self.port, self.peer_port, self.http_port = (test.free_port() for _ in range(3))
        self.settings = []
        self.process = None

    @property
    def data(self):
        return self.test.directory / f"data-{self.number}"

    def start(self, environment=None):
        peers = ",".join(f"{node.number}=127.0.0.1:{node.peer_port}/127.0.0.1:{node.port}"
                         for node in self.test.nodes)
        self.process = self.test.spawn(
            f"node-{self.number}", BIN / "lockstepd", "--cluster=test", f"--peers={peers}",
            f"--node-id={self.number}", f"--data-dir={self.data}", "--log-segment=1MiB",
            f"--listen=127.0.0.1:{self.port}", f"--peer-listen=127.0.0.1:{self.peer_port}",
            f"--http-listen=127.0.0.1:{self.http_port}", *self.settings, environment=environment)

    def stop(self):
        self.process.terminate()
        self.test.assertEqual(self.process.wait(PATIENCE_S), 0, self.log())

    def log(self):
        return self.test.log(f"node-{self.number}")

    def children(self):
        """The process ids of lockstep-http so far."""
        return [int(pid) for pid in re.findall(r"http_started .*pid=(\d+)", self.log())]

    def get(self, path):
        if self.process.poll() is not None:
            self.test.fail(f"node {self.number} has ended:\n{self.log()}")
        return get(self.http_port, path)

    def becomes(self, path, status, text=""):
        until(lambda: (answer := self.get(path))[0] == status and text in answer[1],
              f"{status} {text} from {path} of node {self.number}")

    def metric(self, series):
        text = until(lambda: (answer := self.get("/metrics"))[0] == 200 and answer[1], "metrics")
        return float(re.search(rf"^lockstep_{re.escape(series)} (.*)", text, re.MULTILINE)[1])


class ClusterTest(unittest.TestCase):
    """Ends the processes that it started, and removes their files."""

    parent = None  # of the temporary directory

    def setUp(self):
        # pylint: disable-next=consider-using-with
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.parent)))
        self.nodes = []
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("LOCKSTEP")}

    def free_port(self):
        """It stays bound, so that the kernel gives it to nobody else."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def spawn(self, name, *command, environment=None):
        with open(self.directory / f"{name}.log", "ab") as log:
            process = self.enterContext(subprocess.Popen(  # pylint: disable=consider-using-with
                command, stdin=subprocess.PIPE, stdout=log, stderr=log,
                env=self.environment | (environment or {})))
        self.addCleanup(process.kill)
        return process

    def log(self, name):
        return (self.directory / f"{name}.log").read_text()

    def plan(self, count, *settings):
        self.nodes = [Node(self, number + 1) for number in range(count)]
        self.environment["LOCKSTEP_ENDPOINTS"] = ",".join(f"127.0.0.1:{node.port}"
                                                          for node in self.nodes)
        for node in self.nodes:
            node.settings += settings
        return self.nodes

    def start_single(self, *settings):
        node = self.plan(1, *settings)[0]
        node.start()
        node.becomes("/leader", 200)
        return node

    def leader(self):
        return until(lambda: [node for node in self.nodes if node.get("/leader")[0] == 200],
                     "a leader")[0]

    def lockstep(self, *arguments, code=0, environment=None):
        result = subprocess.run([BIN / "lockstep", *arguments], capture_output=True, text=True,
                                env=self.environment | (environment or {}), timeout=PATIENCE_S,
                                check=False)
        if code is not None:
            self.assertEqual(result.returncode, code, result.stderr)
        return result

    def hold(self, key, *options):
        """A client that holds the lock, or waits for it, until its standard input is closed."""
        return self.spawn("holder", BIN / "lockstep", "lock", key, *options, "--", "cat")
