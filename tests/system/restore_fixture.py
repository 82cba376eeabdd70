"""What the tests of `lockstepd restore`, `recover` and of wrong targets share."""

import signal
import subprocess

from cluster import BIN, PATIENCE_S, Cluster, wait_until
from cluster_test import ClusterTest


class RestoreTest(ClusterTest):
    """`self.cluster` is the production cluster. Other machines are further Cluster objects."""

    def start_production(self, count=3, tls=False):
        self.plan(count, http=False)
        if tls:
            self.cluster.use_tls()
        self.cluster.start_all()
        self.lockstep("lock", "config", "--value=blue", "--", "true")
        self.lockstep("acquire", "held", "--ttl=1h")
        return self.nodes

    def backup(self, name="backup"):
        self.lockstep("cluster", "backup", self.directory / name)
        return self.directory / name

    def spare(self, folder, name="test", count=1):
        """The nodes of a machine with its own addresses and directories."""
        (self.directory / folder).mkdir()
        machine = self.enterContext(Cluster(self.directory / folder, count, name))
        machine.settings = {"log-segment": "1MiB"}
        machine.environment = {key: value for key, value in self.environment.items()
                               if not key.startswith("LOCKSTEP")}
        return machine.nodes

    @staticmethod
    def flags(node, **changes):
        """The settings with which the node starts."""
        every = {"node-id": node.number, "cluster": node.cluster.name, "data-dir": node.data,
                 "listen": node.address, "peer-listen": node.peer_address,
                 "peers": ",".join(other.member for other in node.cluster.nodes),
                 **node.cluster.settings}
        every |= {key.replace("_", "-"): value for key, value in changes.items()}
        return [f"--{key}={value}".replace("{node}", str(node.number))
                for key, value in every.items() if value is not None]

    def lockstepd(self, *words, code=0, says="", **options):
        """Run it to its end, and return all that it prints."""
        result = subprocess.run([BIN / "lockstepd", *map(str, words)], env=self.environment,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                                timeout=PATIENCE_S, **options)
        said = result.stdout.decode()
        self.assertEqual(result.returncode, code, said)
        self.assertRegex(said, says or ".")
        return said

    def restore(self, backup, node, *words, **expected):
        return self.lockstepd("restore", backup, "--quiet-for=0s", *words, *self.flags(node),
                              **expected)

    def crash_all(self, wipe=False):
        for node in self.nodes:
            node.end(signal.SIGKILL)
            if wipe:
                node.data.rename(f"{node.data}-lost")

    def assert_ends(self, node, code, says):
        self.assertEqual(node.process.wait(PATIENCE_S), code, node.log())
        node.cluster.processes.pop(node.number, None)
        self.assertRegex(node.log().splitlines()[-1], says)

    def assert_has_value(self, node):
        """The node grants locks, and has the value of the production cluster."""
        node.cluster.lockstep("-e", node.address, "lock", "probe", "--", "true")
        self.assertIn("blue", node.cluster.lockstep("-e", node.address, "status", "config").stdout)

    def assert_unharmed(self):
        """All nodes take part, and the lock from the beginning is still held."""
        self.lockstep("lock", "probe", "--", "true")
        wait_until("a healthy cluster", self.cluster.status)
        self.lockstep("lock", "held", "--try", "--", "true", code=120)
        wait_until("the check",
                   lambda: self.lockstep("cluster", "status", "--check", code=None).returncode == 0)

    @staticmethod
    def wait_for_log(node, text):
        wait_until(f"'{text}' in the log", lambda: text in node.log())
