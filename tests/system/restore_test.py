#!/usr/bin/env python3
"""`lockstepd restore` and `recover` end no cluster by mistake, and never leave two of them."""

import os
import pty
import re
import signal
import subprocess
import textwrap
import time
import unittest

from cluster import BIN, PATIENCE_S, ROOT, wait_until
from restore_fixture import RestoreTest

REFUSAL = r"Nothing was changed.*--copy NAME.*--end-old-cluster"
RIVAL = "another cluster of this name runs at the old addresses"


class BesideAHealthyCluster(RestoreTest):
    """The old cluster still serves."""

    def test_restore_and_recover_change_nothing(self):
        nodes = self.start_production()
        backup = self.backup()
        spare, = self.spare("spare")
        self.restore(backup, spare, code=2, says=f"a leader serves. {REFUSAL}")
        self.assertFalse(spare.data.exists())
        nodes[0].stop()
        files = sorted(nodes[0].data.rglob("*.s*"))
        self.lockstepd("recover", "--quiet-for=0s", *self.flags(nodes[0]), code=2, says=REFUSAL)
        self.assertEqual(sorted(nodes[0].data.rglob("*.s*")), files)
        nodes[0].start()
        self.assert_unharmed()

    def test_a_node_that_cannot_be_asked_counts_like_a_leader(self):
        self.start_production(1, tls=True)
        backup = self.backup()
        spare, = self.spare("spare")
        self.restore(backup, spare, code=2, says=f"may serve: this node requires TLS.*{REFUSAL}")
        spare.cluster.use_tls()
        self.restore(backup, spare, code=2, says=f"may serve: .*certificate.*{REFUSAL}")
        spare.cluster.settings = self.cluster.settings
        self.restore(backup, spare, code=2, says=f"a leader serves. {REFUSAL}")
        self.assert_unharmed()

    def test_a_firewall_hides_only_the_port_for_clients(self):
        node, = self.start_production(1)
        backup = self.backup()
        node.stop()
        node.start(listen=f"127.0.0.1:{self.free_port()}")
        wait_until("the second start", lambda: node.log().count("event=started") == 2)
        spare, = self.spare("spare")
        self.restore(backup, spare, code=2, says=f"only at its peer address. {REFUSAL}")

    def test_members_that_joined_after_the_backup_are_not_overlooked(self):
        first, = self.start_production(1)
        backup = self.backup()
        second = self.cluster.add()
        second.start()
        self.lockstep("cluster", "add", second.member)
        spare, = self.spare("spare")
        self.restore(backup, spare, "--end-old-cluster", code=2,
                     says=f"a member at {second.address}, which is neither")
        # A node without a leader is no obstacle, and it is told because it is in peers.
        first.stop()
        first.data.rename(self.directory / "lost")
        wait_until("the second to have no leader",
                   lambda: "leader=0" in second.log().rpartition("role_changed")[2])
        self.restore(backup, first, says="node 2 at .* runs without a leader")
        first.start()
        self.assert_ends(second, 6, "restored or recovered elsewhere")

    def test_a_copy_is_independent(self):
        nodes = self.start_production()
        backup = self.backup()
        copy, = self.spare("copy", "drill")
        for name, changes, says in (
                ("test", {"cluster": "test"}, "a copy needs another one"),
                ("drill", {"cluster": "test"}, "a copy needs its own settings"),
                ("drill", {"listen": nodes[1].address}, "a copy needs its own addresses"),
                ("a b", {}, "--copy: the name has")):
            self.lockstepd("restore", backup, "--copy", name, *self.flags(copy, **changes),
                           code=2, says=says)
        self.lockstepd("recover", "--copy=drill", *self.flags(copy), code=2, says="restore FILE")
        self.restore(backup, copy, code=2, says="--copy drill")
        self.lockstepd("restore", backup, "--copy=drill", *self.flags(copy, cluster=None))
        copy.start()
        self.assert_has_value(copy)
        copy.cluster.lockstep("lock", "held", "--try", "--", "true")
        self.assertNotRegex(copy.log(), "old addresses|former")
        self.assert_unharmed()

    def test_the_old_cluster_is_ended_on_request_and_loses_nothing(self):
        nodes = self.start_production()
        backup = self.backup()
        self.lockstep("lock", "config", "--value=blue and later", "--", "true")
        wait_until("all nodes to have it", self.cluster.status)
        spare, = self.spare("spare")
        self.restore(backup, spare, "--end-old-cluster", says="exits with code 6")
        spare.start()
        for node in nodes:
            self.assert_ends(node, 6, "restored or recovered elsewhere")
        shown = self.lockstepd("recover", "--show", "--successor-is-gone", *self.flags(nodes[0]))
        successor = spare.cluster.status()[1]["formation_id"]
        self.assertIn(f"successor    {successor}\n", shown)
        spare.stop()
        recover = ("recover", "--quiet-for=0s", *self.flags(nodes[0]))
        self.lockstepd(*recover, code=7, says=f"formation {successor}.*--successor-is-gone")
        self.lockstepd(*recover, "--successor-is-gone", says=f"successor +{successor}")
        nodes[0].start()
        self.assert_has_value(nodes[0])
        self.assertIn("blue and later", self.lockstep("status", "config").stdout)
        spare.start()  # it was not gone after all
        self.assert_ends(spare, 6, "restored or recovered elsewhere")
        self.assert_has_value(nodes[0])

    def test_a_backup_from_before_the_last_restore_ends_the_present_cluster(self):
        node, = self.start_production(1)
        backup = self.backup()
        self.crash_all(wipe=True)
        self.restore(backup, node)
        node.start()
        self.assert_has_value(node)
        spare, = self.spare("spare")
        self.restore(backup, spare, code=2, says=REFUSAL)
        self.restore(backup, spare, "--end-old-cluster")
        spare.start()
        self.assert_ends(node, 6, "restored or recovered elsewhere")
        self.assert_has_value(spare)


class OnEveryNode(RestoreTest):
    """As one does with etcd."""

    def restore_everywhere(self):
        self.start_production()
        backup = self.backup()
        self.crash_all(wipe=True)
        for node in self.nodes:
            self.restore(backup, node)

    def test_the_nodes_start_together(self):
        self.restore_everywhere()
        for node in self.nodes:
            node.start()

        def ended():
            return [node for node in self.nodes if node.process.poll() is not None]
        wait_until("two nodes to end", lambda: len(ended()) >= 2)
        winner, = set(self.nodes) - set(ended())
        for node in ended():
            self.assert_ends(node, 6, RIVAL)
            self.assertNotIn("role=leader", node.log().rpartition("event=started")[2])
        self.assert_has_value(winner)

    def test_the_nodes_start_one_after_the_other(self):
        self.restore_everywhere()
        first, second, third = self.nodes
        first.start()
        self.assert_has_value(first)
        second.start()
        self.assert_ends(second, 6, RIVAL)
        self.assertNotIn("role=leader", second.log().rpartition("event=started")[2])
        self.assert_has_value(first)
        # Two that could not reach each other at the start.
        first.process.send_signal(signal.SIGSTOP)
        third.start()
        self.assert_has_value(third)
        first.process.send_signal(signal.SIGCONT)
        wait_until("one to end", lambda: first.process.poll() or third.process.poll())
        loser, winner = (first, third) if first.process.poll() else (third, first)
        self.assert_ends(loser, 6, RIVAL)
        self.assert_has_value(winner)


class Backups(RestoreTest):
    """What a backup has, and where it comes from."""

    def session_of(self, key):
        self.lockstep("acquire", key, "--ttl=1h")
        status = self.cluster.command(BIN.parent, "status", key)
        return int(status["holders"][0]["session_id"])

    def test_session_ids_do_not_repeat(self):
        node, = self.start_production(1)
        backup = self.backup()
        before = self.session_of("before")
        self.crash_all(wipe=True)
        self.restore(backup, node)
        node.start()
        self.assertGreater(self.session_of("after"), before)

    def test_a_backup_can_come_through_a_pipe(self):
        node, = self.start_production(1)
        data = self.backup().read_bytes()
        self.crash_all(wipe=True)
        for wrong in (b"", data[:300], data[:-1], data + b"\n"):
            self.restore("-", node, input=wrong, code=7, says="cannot read standard input")
        main, terminal = pty.openpty()
        self.addCleanup(os.close, main)
        self.addCleanup(os.close, terminal)
        self.restore("-", node, stdin=terminal, code=2, says="standard input is a terminal")
        self.assertFalse(node.data.exists())
        self.restore("-", node, input=data)
        node.start()
        self.assert_has_value(node)

    def test_long_grants_are_listed(self):
        node, = self.start_production(1)
        self.lockstep("acquire", "long", "--ttl=24h", "--lock-delay=1h")
        node.stop()
        said = self.lockstepd("recover", *self.flags(node), code=2, says="this state is 25h")
        self.assertEqual(re.findall("\nlong grant +(.*)", said), ["25h: long"])
        self.lockstepd("recover", "--quiet-for=1m", *self.flags(node), says="warning: .* for 25h")

    def backup_with_rules(self):
        self.start_production(1, tls=True)
        rules = self.directory / "rules"
        rules.write_text("[ci]\nidentity = password\nlock = ci/\n"
                         "[web]\nidentity = dns:web\nread = *\n", "utf-8")
        self.lockstep("access", "apply", rules)
        return self.backup("lockstep.snap")

    def test_the_check_shows_date_name_and_rules(self):
        before = time.strftime("%F %T", time.gmtime())
        backup = self.backup_with_rules()
        os.utime(backup, (86400, 86400))
        said = self.lockstepd("restore", "--check", backup, says=r"\ncluster +test \(id \d+\)")
        self.assertRegex(said, r"\nrules +version \d+, sections \[ci\] \[web\]\n")
        date = re.search(r"\ndate +(.*) UTC\n", said)[1]
        self.assertTrue(before <= date <= time.strftime("%F %T", time.gmtime()), date)
        # Without the label, it is a file as version 0.2 wrote them.
        os.truncate(backup, backup.stat().st_size - len("test") - 32)
        os.utime(backup, (86400, 86400))
        self.lockstepd("restore", "--check", backup,
                       says=r"name not recorded.*\ndate +1970-01-02 00:00:00 UTC \(of the file")

    def test_the_manual(self):
        self.backup_with_rules()
        page = (ROOT / "docs/operations.md").read_text("utf-8")
        section = re.search(r"^#+ Test a backup\n(.*?)^#", page, re.MULTILINE | re.DOTALL)[1]
        for port in ("7410", "7510"):
            section = section.replace(port, str(self.free_port()))
        section = section.replace("/var/tmp/lockstep-drill", f"{self.directory}/drill-data")
        blocks = re.findall(r"\n\n(    .*\n(?:\n?    .*\n)*)", section)
        settings, commands = map(textwrap.dedent, blocks)
        (self.directory / "drill.conf").write_text(settings, "utf-8")
        environment = {key: value for key, value in self.environment.items()
                       if not key.startswith("LOCKSTEP")}
        environment |= {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.directory)}
        script = "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n" + commands
        result = subprocess.run(["bash", "-ec", script], cwd=self.directory, env=environment,
                                text=True, capture_output=True, check=False, timeout=PATIENCE_S)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertRegex(result.stdout, r"(?m)^config\s")
        self.assertFalse((self.directory / "drill-data").exists())
        self.assert_unharmed()


if __name__ == "__main__":
    unittest.main()
