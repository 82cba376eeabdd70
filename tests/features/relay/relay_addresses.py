#!/usr/bin/python3 -B
"""Names and IP versions, with the real resolver. The test has its own network and /etc/hosts.

tests/unit/client/names_test.c has the addresses that stay silent."""

import os
import subprocess
import sys
import unittest

from cluster import BIN, SKIPPED, until
from cluster_test import ClusterTest
from gated_cluster import hand_over

# Besides loopback, the machine has only an IPv6 address.
PREPARE = ("ip link set lo up && ip address add fd00::1/64 dev lo nodad && "
           "mount --bind /dev/null /etc/hosts")
HOSTS = """127.0.0.1 localhost
fd00::1 all.test
127.0.0.9 all.test
127.0.0.3 all.test
::1 four.test
127.0.0.3 four.test
127.0.0.9 six.test
fd00::1 six.test
"""


class Addresses(ClusterTest):
    def test_every_name_and_ip_version_leads_to_every_leader(self):
        for name, text in ("hosts", HOSTS), ("host.conf", "multi on\n"):
            (self.directory / name).write_text(text)
            subprocess.run(["mount", "--bind", self.directory / name, f"/etc/{name}"], check=True)
        hosts = {1: "localhost", 2: "[fd00::1]", 3: "127.0.0.3"}
        peers = ",".join(f"{number}={host}:7500/{host}:7400" for number, host in hosts.items())
        for number, host in hosts.items():
            self.spawn(f"node-{number}", BIN / "lockstepd", "--cluster=test", f"--peers={peers}",
                       f"--node-id={number}", f"--data-dir={self.directory}/{number}",
                       f"--listen={host}:7400", f"--peer-listen={host}:7500", "--log-segment=1MiB")
        until(lambda: any("event=formed formation=" in self.log(f"node-{number}")
                          for number in hosts), "the formation")
        self.environment["LOCKSTEP_ENDPOINTS"] = "localhost:7400"
        for leader in hosts:
            until(lambda number=leader: hand_over(self, number), "the transfer")
            for host in *hosts.values(), "all.test", "four.test", "six.test":
                with self.subTest(leader=leader, host=host):
                    self.lockstep("-e", f"{host}:7400", "lock", "k", "--", "true")


def main():
    if sys.argv[1:] == ["inside"]:
        unittest.main(argv=sys.argv[:1])
    for user in [], ["--map-root-user"]:
        shell = ["unshare", "--net", "--mount", *user, "sh", "-c"]
        if subprocess.run([*shell, PREPARE], check=False).returncode == 0:
            os.execvp("unshare", [*shell, f'{PREPARE} && exec "$@"', "sh", sys.executable, "-B",
                                  __file__, "inside"])
    print("skipped: this needs network namespaces and IPv6")
    sys.exit(SKIPPED)


if __name__ == "__main__":
    main()
