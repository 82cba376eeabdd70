"""Three nodes on this machine's loopback, with their data on a real disk and with default settings."""

import contextlib
import fcntl
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time

import cluster
from measure.machine import Failed, log, pause, spawn

PREFIX = "lockstep-bench-"
NODES = 3
READY_S = 60
POLL_S = 0.03


def sweep(data_root):
    """Directories of runs that were killed: whoever still runs holds a lock on a file in his."""
    for name in os.listdir(data_root):
        owner = os.path.join(data_root, name, "owner")
        if name.startswith(PREFIX) and os.path.exists(owner):
            with open(owner, "a", encoding="ascii") as file, contextlib.suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                log(f"removing {os.path.dirname(owner)}, which an earlier run left")
                shutil.rmtree(os.path.dirname(owner), ignore_errors=True)


class Cluster(cluster.Cluster):
    """Use it in a with statement: it starts the nodes, and its end removes their data."""

    popen = staticmethod(spawn)

    def __init__(self, arguments, settings=None):
        super().__init__(None, NODES, "bench")
        self.bin = arguments.bin
        self.data_root = arguments.data_root
        self.settings = settings or {}

    def __enter__(self):
        sweep(self.data_root)
        self.directory = tempfile.mkdtemp(prefix=PREFIX, dir=os.path.abspath(self.data_root))
        owner = self.resources.enter_context(open(os.path.join(self.directory, "owner"), "w", encoding="ascii"))
        fcntl.flock(owner, fcntl.LOCK_EX)
        self.resources.callback(shutil.rmtree, self.directory, ignore_errors=True)
        try:
            for node in self.nodes:
                self.boot(node)
            self.wait_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def program(self, _, name):
        return os.path.join(self.bin, name)

    def boot(self, node):
        node.started_ns = time.monotonic_ns()
        node.start()

    def kill(self, node):
        node.end(signal.SIGKILL)

    # ---- what it says of itself ----

    def status(self):
        """The answer of `lockstep cluster status`, its nodes by number; None if no node answers."""
        command = [os.path.join(self.bin, "lockstep"), "-e", self.endpoints, "-o", "json", "--timeout=2s", "cluster", "status"]
        result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=30)
        if result.returncode != 0:
            return None
        status = json.loads(result.stdout)
        by_address = {node.address: node.number for node in self.nodes}
        status["nodes"] = {by_address[node["address"]]: node for node in status["nodes"] if node["address"] in by_address}
        return status

    def leader(self):
        status = self.status() or {"nodes": {}}
        leaders = [(node["term"], number) for number, node in status["nodes"].items() if node.get("is_leader")]
        return self.nodes[max(leaders)[1] - 1] if leaders else None

    def wait_for(self, condition, what, patience_s=READY_S):
        """Poll the status until condition(status) holds; that status."""
        limit = time.monotonic() + patience_s
        while time.monotonic() < limit:
            self.check_running()
            status = self.status()
            if status and condition(status):
                return status
            pause(POLL_S)
        raise Failed(f"{what}: not within {patience_s} s")

    def wait_ready(self):
        """All nodes answer, one leads, and none lags behind what was committed when we asked."""
        def ready(status):
            nodes = status["nodes"].values()
            return (len(nodes) == NODES and all(node["reachable"] for node in nodes) and
                    any(node["is_leader"] for node in nodes) and len({node["term"] for node in nodes}) == 1)
        self.wait_for(ready, "the cluster is not ready")

    def version(self):
        result = subprocess.run([os.path.join(self.bin, "lockstepd"), "--version"], capture_output=True, text=True, check=False)
        return result.stdout.strip().split("\n")[0]
