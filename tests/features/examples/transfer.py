#!/usr/bin/env python3
"""client/c/examples/transfer.c loses no money, and opposite transfers do not deadlock."""

import itertools
import os
import subprocess
import sys
from pathlib import Path

import cluster

PROGRAM = f"{cluster.CURRENT}/bin/lockstep_example_transfer"
ACCOUNTS = ("ann+news@example.org", "Jörg Müller", "{tenant-7}:$(cash)")


def test(directory):
    """Each account pays each other one, all at the same time."""
    with cluster.Cluster(directory) as nodes:
        nodes.start_all(cluster.CURRENT)

        def transfer(*words):
            return cluster.spawn([PROGRAM, *words], cwd=directory, text=True,
                                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                 env={**os.environ, "LOCKSTEP_ENDPOINTS": nodes.endpoints})

        balances = dict.fromkeys(ACCOUNTS, 1000)
        for account, cents in balances.items():
            Path(directory, account).write_text(f"{cents}\n", encoding="utf-8")
        processes = []
        for cents, (payer, payee) in enumerate(3 * list(itertools.permutations(ACCOUNTS, 2)), 1):
            processes.append(transfer(payer, payee, str(cents)))
            balances[payer] -= cents
            balances[payee] += cents
        fences = set()
        for process in processes:
            said = process.communicate(timeout=90)[0]
            cluster.check(process.returncode == 0, f"a transfer has failed: {said}")
            fences |= {said.split()[-3], said.split()[-1]}
        cluster.check(len(fences) == 2 * len(processes), f"fences repeat: {fences}")
        for account, cents in balances.items():
            found = int(Path(directory, account).read_text(encoding="utf-8"))
            cluster.check(found == cents, f"{account} has {found}, not {cents}")

        said = transfer(ACCOUNTS[0], ACCOUNTS[0], "1").communicate(timeout=90)[0]
        cluster.check("a key is named twice" in said, f"a transfer to the same account: {said}")


if __name__ == "__main__":
    sys.exit(cluster.run(test))
