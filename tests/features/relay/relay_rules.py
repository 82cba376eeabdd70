#!/usr/bin/python3 -B
"""A relayed client has the identity and the limits of a direct one."""

import os
import shutil
import unittest

from gated_cluster import GatedTest, RelaySession, raw, status, until

DENIED = 116
RULES = "[web]\nidentity = dns:web\nlock = web/\n[ci]\nidentity = password\nlock = ci/\n"


class Rules(GatedTest):
    def test_certificates_passwords_and_access_rules(self):
        tls = self.directory / "tls"
        self.lockstep("certificates", tls, "--cluster=test", "--nodes=1,2,3",
                      "--clients=admin,web,stranger")
        self.environment["LOCKSTEP_IDENTITY"] = f"{tls}/client-admin"
        leader, follower = self.start(
            "--tls=require", f"--tls-ca={tls}/ca.crt", f"--tls-key={tls}/node-NODE/node.key",
            f"--tls-certificate={tls}/node-NODE/node.crt", "--administrators=dns:admin",
            "--audit=all")
        self.leave_open(follower)
        self.use(follower.gate)
        (tls / "rules").write_text(RULES)
        self.lockstep("access", "apply", tls / "rules")
        password = self.lockstep("access", "password", "ci").stdout.strip()
        for name, text in ("ci", password), ("wrong", password[:-8] + "0" * 8):
            (tls / f"client-{name}").mkdir()
            shutil.copy(tls / "ca.crt", tls / f"client-{name}")
            (tls / f"client-{name}/password").write_text(text)

        def expect(name, command, denial=""):
            result = self.lockstep(f"--identity={tls}/client-{name}", *command.split(),
                                   code=DENIED if denial else 0)
            self.assertIn(denial, result.stderr)

        expect("web", "lock web/1 -- true")
        expect("web", "lock ci/1 -- true", "[web] in the access rules may not lock ci/1")
        expect("web", "cluster transfer", "for administrators")
        expect("stranger", "lock web/1 -- true", "do not list dns:stranger")
        expect("ci", "lock ci/1 -- true")
        expect("ci", "lock web/1 -- true", "may not lock web/1")
        expect("wrong", "lock ci/1 -- true", "of ci is wrong")
        self.lockstep("access", "password", "ci")
        expect("ci", "lock ci/1 -- true", "password")
        until(lambda: any("granted" in line and "password:ci" in line
                          for line in leader.log().splitlines()), "the identity in the audit log")

    def test_a_full_leader_admits_administrators_and_sessions_that_resume(self):
        leader, follower = self.start("--connections-max=16")
        handle = self.lockstep("acquire", "k", "--ttl=10m").stdout.strip()
        crowd = []

        def is_full():
            try:
                crowd.append(RelaySession((leader, follower)[len(crowd) % 2].address))
            except AssertionError as error:  # the leader may still count an earlier command
                self.assertIn("connections-max", str(error))
            return len(crowd) == 16

        def new_client():
            result = self.lockstep("lock", "new", "--try", "--request-timeout=700ms", "--", "true",
                                   code=None)
            self.assertNotEqual(result.returncode, 0)
            return result.stderr

        until(is_full, "16 sessions")
        for node in leader, follower:
            self.use(node.gate)
            self.leave_open(node)
            until(lambda: "node 2, the leader, is full" in new_client(),
                  "a message that names the leader")
            self.lockstep("extend", handle, "--ttl=10m")
            crowd[0].done(crowd[0].acquire("stuck"))
            self.lockstep("force-release", "stuck", "--reason=test")
        for session in crowd:
            session.done(session.renew())

    def test_a_client_that_does_not_read_harms_no_other(self):
        leader, follower = self.start("--client-tcp-timeout=10m", "--frame-timeout=10m")
        deaf, *others = (RelaySession(node.address) for node in (follower, follower, leader))
        # Random bytes, so that the answers are not compressed. They exceed all buffers on the way.
        deaf.done(deaf.acquire("large", value=os.urandom(4096)))
        reads = [deaf.query(raw.GET, "large") for _ in range(4000)]
        last = deaf.acquire("last")
        deaf.send(*reads, last)
        for _ in range(50):
            for session in others:
                token = session.done(session.acquire("k"))[0]
                session.done(session.release("k", token))
        self.assertEqual(status(follower).relayed_count, 2)
        self.assertNotIn("last", self.lockstep("list").stdout, "its requests must wait")
        self.assertCountEqual([deaf.reply().id for _ in range(len(reads) + 1)],
                              [request[1] for request in (*reads, last)])


if __name__ == "__main__":
    unittest.main()
