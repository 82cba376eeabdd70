"""Three real nodes. Each names a gate as its client address; the test can bypass the gates."""

import collections
import itertools
import json

import raw_client as raw
from cluster import PATIENCE_S, until
from cluster_test import ClusterTest
from gates import Gate

STATUS, TRANSFER = 40, 41
Status = collections.namedtuple("Status", "leader_id commit_index time_ms relayed_count")


class RelaySession(raw.Session):
    """Its hello has a connection number, so a follower relays it."""

    clients = itertools.count(1)

    def send(self, *messages):
        if messages[0][0] == "LOCKSTEP":
            messages = [messages[0] + [0, "", next(self.clients) << 32 | 1]]
        super().send(*messages)


def ask(node, kind, *fields):
    connection = raw.Connection(node.address)
    with connection.socket, connection.input:
        return connection.call(connection.request(kind, *fields))


def status(node):
    fields = ask(node, STATUS).fields
    return Status(fields[2], fields[4], fields[10], fields[20])


def hand_over(test, number):
    """Whether this node leads, and all can relay. If not, it asks for a transfer."""
    shown = json.loads(test.lockstep("-o", "json", "cluster", "status", code=None).stdout or "{}")
    states = {(row.get("feature_level", 0) >= 2, row.get("term")) for row in shown.get("nodes", [])}
    if shown.get("leader_id") == number:
        return states == {(True, shown["term"])}
    test.lockstep("cluster", "transfer", str(number), code=None)
    return False


class GatedTest(ClusterTest):
    def start(self, *settings, steady=True):
        """Returns the leader and a follower. If `steady`, a slow machine changes neither role."""
        self.addCleanup(raw.Connection.close_all)
        for node in self.plan(3, http=False):
            node.gate = self.enterContext(Gate(node.port))
        peers = ",".join(f"{node.number}=127.0.0.1:{node.peer_port}/{node.gate.address}"
                         for node in self.nodes)
        for node in self.nodes:
            timeout = "20s" if steady and node.number != 1 else "500ms"
            node.settings += (setting.replace("NODE", str(node.number)) for setting in settings)
            node.start(peers=peers, election_timeout=timeout, shutdown_timeout="0ms")
        self.use(*(node.gate for node in self.nodes))
        until(lambda: any("event=formed formation=" in node.log() for node in self.nodes),
              "the formation")
        until(lambda: hand_over(self, 2), "node 2 to lead")
        return self.nodes[1:]

    def tearDown(self):  # pylint: disable=invalid-name
        """The nodes must end cleanly, so that sanitizers can report leaks."""
        for node in self.nodes:
            node.stop()

    def use(self, *gates):
        self.environment["LOCKSTEP_ENDPOINTS"] = ",".join(gate.address for gate in gates)

    def leave_open(self, *nodes):
        for node in self.nodes:
            node.gate.open = node in nodes

    def holder(self, key, *options):
        process = self.hold(key, *options)
        process.stdin.write(f"holds {key}\n".encode())
        process.stdin.flush()
        self.while_held(process, lambda: f"holds {key}\n" in self.log("holder"), "the lock")
        return process

    def while_held(self, holder, condition, what):
        until(lambda: holder.poll() is not None or condition(), what)
        self.assertIsNone(holder.poll(), self.log("holder"))

    def finish(self, holder):
        holder.stdin.close()
        self.assertEqual(holder.wait(PATIENCE_S), 0, self.log("holder"))
