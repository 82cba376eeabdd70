#!/usr/bin/env python3
"""`lockstepd` with a wrong directory, node-id or list of peers harms no healthy cluster."""

import shutil
import unittest

from cluster import wait_until
from restore_fixture import RestoreTest


class WrongTargets(RestoreTest):
    """Each test ends with a look at the production cluster."""

    def test_the_directory_of_another_node(self):
        running, stopped, _ = self.start_production()
        backup = self.backup()
        stopped.stop()
        spare, = self.spare("spare")
        dev = ("--dev", "--listen=127.0.0.1:0")
        for node, refusal, no_room in ((running, 5, 5), (stopped, 6, 7)):
            flags = self.flags(spare, data_dir=node.data)
            copy = self.flags(spare, data_dir=node.data, cluster="drill")
            self.lockstepd(*flags, code=refusal)
            self.lockstepd(*copy, code=refusal)
            self.lockstepd(*dev, f"--data-dir={node.data}", code=refusal)
            self.lockstepd("--check-config", *flags)
            self.lockstepd("restore", backup, "--quiet-for=0s", "--end-old-cluster", *flags,
                           code=no_room)
            self.lockstepd("restore", backup, "--copy=drill", *copy, code=no_room)
            self.lockstepd("recover", "--show", *flags, code=5 if node is running else 0)
            for words in ((*flags,), (*copy,), (*flags, "--successor-is-gone")):
                self.lockstepd("recover", "--quiet-for=0s", *words,
                               code=5 if node is running else 2)
        self.lockstepd("--dev", *self.flags(stopped), code=2)
        self.lockstepd(*self.flags(running, data_dir=spare.data), code=3)
        self.lockstepd("recover", "--show", *self.flags(spare, data_dir=self.directory / "typo"),
                       code=7)
        self.assertFalse((self.directory / "typo").exists())
        stopped.start()
        self.assert_unharmed()

    def test_the_node_id_of_a_running_node(self):
        nodes = self.start_production()
        twin = self.spare("twin", count=2)[1]
        twin.start(peers=f"{nodes[0].member},{twin.member},{nodes[2].member}")
        self.wait_for_log(twin, "another node has the same node-id")
        self.lockstep("cluster", "replace", "2", code=119)
        self.assert_unharmed()

    def test_a_copy_of_a_directory_runs_on_a_spare_machine(self):
        node = self.start_production()[1]
        copy = self.spare("copy", count=2)[1]
        node.stop()
        shutil.copytree(node.data, copy.data)
        node.start()
        self.assert_unharmed()
        copy.start()
        wait_until("one to end", lambda: copy.process.poll() or node.process.poll())
        self.assert_unharmed()
        self.assert_ends(copy, 6, "old copy")

    def test_an_empty_directory_and_only_the_node_itself_in_peers(self):
        node = self.start_production()[1]
        node.stop()
        node.start(data_dir=self.directory / "empty", peers=node.member)
        wait_until("its decision", lambda: "begins no second cluster" in node.log()
                   or "all 0 other members" in node.log())
        self.assertNotIn("all 0 other members", node.log())
        node.stop()
        node.start()
        self.assert_unharmed()

    def test_a_directory_with_the_files_of_other_programs(self):
        node, _ = self.plan(2, http=False)
        foreign = node.data / "log/syslog"
        foreign.parent.mkdir(parents=True)
        foreign.write_text("kept", "utf-8")
        for starts, name in enumerate(("typo", "corrected"), 1):
            node.start(cluster=name)
            wait_until("the start", lambda n=starts: node.log().count("event=started") == n)
            node.stop()
        self.assertTrue(foreign.exists())


if __name__ == "__main__":
    unittest.main()
