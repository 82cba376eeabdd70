"""A base class for unittest modules that need real nodes. See cluster.py."""

import os
import tempfile
import unittest
from pathlib import Path

from cluster import BIN, Cluster, until


class ClusterTest(unittest.TestCase):
    """Ends the processes that it started, and removes their files."""

    parent = None  # of the temporary directory

    def setUp(self):
        # pylint: disable-next=consider-using-with
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.parent)))
        self.cluster = self.enterContext(Cluster(self.directory, 0, "test"))
        self.cluster.settings = {"log-segment": "1MiB"}
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("LOCKSTEP")}
        self.cluster.environment = self.environment

    @property
    def nodes(self):
        return self.cluster.nodes

    def free_port(self):
        return self.cluster.free_port()

    def spawn(self, name, *command, environment=None):
        return self.cluster.spawn(name, command, environment)

    def log(self, name):
        return self.cluster.log_of(name)

    def plan(self, count, *settings, http=True):
        """Nodes with these flags. None of them runs yet."""
        self.cluster.nodes = []
        for _ in range(count):
            node = self.cluster.add()
            node.settings += settings
            node.http_port = self.free_port() if http else None
        self.environment["LOCKSTEP_ENDPOINTS"] = self.cluster.endpoints
        return self.nodes

    def start_single(self, *settings):
        node = self.plan(1, *settings)[0]
        node.start()
        node.becomes("/leader", 200)
        return node

    def leader(self):
        return until(lambda: [node for node in self.nodes if node.get("/leader")[0] == 200],
                     "a leader")[0]

    def lockstep(self, *words, code=0, environment=None):
        """The finished process. code=None accepts any end."""
        return self.cluster.lockstep(*words, codes=None if code is None else (code,),
                                     environment=self.environment | (environment or {}))

    def hold(self, key, *options):
        """A client that holds the lock, or waits for it, until its standard input is closed."""
        return self.spawn("holder", BIN / "lockstep", "lock", key, *options, "--", "cat")
