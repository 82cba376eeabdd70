"""Certificates, keys and the CA change under load, and no connection ends.

With --timer, one node must find a new certificate without a signal, which takes a minute.
"""

import os
import shutil
import ssl
import sys
from pathlib import Path

from secured import PROGRAMS, Load, Nodes, check, connect, issue, run, wait_until

# A slow machine must not look like a dropped connection.
PATIENT = {"election_timeout": "2s", "client_heartbeat": "10s", "peer_tcp_timeout": "30s"}


def connections(addresses):
    """The established connections to these addresses, as the kernel lists them."""
    targets = {f"0100007F:{int(address.split(':')[1]):04X}" for address in addresses}
    rows = [line.split() for line in Path("/proc/net/tcp").read_text("ascii").splitlines()]
    return {(row[1], row[2]) for row in rows if row[2] in targets and row[3] == "01"}


def check_shows(nodes, number, path):
    wanted = ssl.PEM_cert_to_DER_cert(Path(path).read_text("ascii"))
    with connect(nodes.addresses[number - 1][1]) as connection:
        check(connection.getpeercert(True) == wanted, f"node {number} does not use {path}")


def bad_files_change_nothing(nodes):
    shutil.copytree("tls/node-1", "good")
    for source, target, why in [("tls/node-2/node.key", "node.key", "is not the key of"),
                                ("tls/node-2/node.crt", "node.crt", "does not name this node"),
                                ("good/node.key", "node.crt", "has no certificate")]:
        shutil.copy(source, f"tls/node-1/{target}")
        nodes.reload(1, why)
        check_shows(nodes, 1, "good/node.crt")
    shutil.copytree("good", "tls/node-1", dirs_exist_ok=True)
    nodes.reload(1, "event=certificate_loaded changed=false")


def warns_14_days_ahead(nodes):
    issue("tls", "--nodes=1", "--valid=14d1h")
    nodes.reload(1)
    check_shows(nodes, 1, "tls/node-1/node.crt")
    check("certificate_expiring" not in nodes.log(1), "the warning came too early")
    issue("tls", "--nodes=1", "--valid=13d23h")
    nodes.reload(1, "level=warning event=certificate_expiring days_left=13")


def replace_ca(nodes):
    """Trust both CAs, use the new certificates, trust only the new CA."""
    issue("new", "--nodes=1,2,3", "--clients=web")
    old, new = Path("tls/ca.crt").read_bytes(), Path("new/ca.crt").read_bytes()
    for trusted, renews in (old + new, False), (old + new, True), (new, False):
        if renews:
            shutil.copytree("new", "tls", dirs_exist_ok=True)
        for path in Path("tls").rglob("ca.crt"):
            path.write_bytes(trusted)
        for number in nodes.numbers:
            nodes.reload(number)
            check_shows(nodes, number, f"tls/node-{number}/node.crt")
        nodes.all_advance()


def test(directory):
    with Nodes(directory, 3) as nodes:
        os.environ["LOCKSTEP_IDENTITY"] = "tls/client-web"
        for number in nodes.numbers:
            nodes.launch(number, "require", **PATIENT)
        rows = wait_until("a leader", lambda: nodes.status(PROGRAMS))
        leader = next(number for number, row in rows.items() if row["is_leader"])
        load = Load(nodes)
        watched = [peer for peer, _ in nodes.addresses] + [nodes.addresses[leader - 1][1]]
        followers = [client for _, client in nodes.addresses if client not in watched]
        # Six Raft streams, two relay streams, and the clients, once they have left their relays.
        before = wait_until("all connections", lambda: not connections(followers) and len(
            found := connections(watched)) == 8 + Load.CLIENTS and found)

        bad_files_change_nothing(nodes)
        warns_14_days_ahead(nodes)
        replace_ca(nodes)
        # The kernel's list can skip a row while other sockets come and go.
        wait_until("finding the same connections", lambda: before <= connections(watched), 5)

        # Clients and peers reconnect. This works only if they have taken the new files.
        nodes.launch(leader, "require", **PATIENT)
        nodes.all_advance()
        load.finish()
        nodes.finish()


def test_timer(directory):
    with Nodes(directory, 1) as nodes:
        nodes.launch(1, "require")
        before = len(nodes.log(1))
        issue("tls", "--nodes=1")
        nodes.logs(1, "event=certificate_loaded changed=true", before, seconds=90)
        check_shows(nodes, 1, "tls/node-1/node.crt")
        nodes.finish()


run(test_timer if "--timer" in sys.argv else test)
