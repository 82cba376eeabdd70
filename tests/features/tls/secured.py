"""What the tests of TLS with real processes share. They run in their temporary directory."""

import base64
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import sys

import cluster

check = cluster.check
wait_until = cluster.wait_until
PROGRAMS = cluster.CURRENT
CLUSTER_ID = 7
PRINTED = []  # by all commands


def run(test):
    def within(directory):
        os.chdir(directory)
        os.environ["XDG_CONFIG_HOME"] = directory
        os.environ.pop("LOCKSTEP_IDENTITY", None)
        test(directory)
    sys.exit(cluster.run(within))


def command(*words, program=f"{PROGRAMS}/bin/lockstep", fails=None):
    """What the command prints. It must succeed, or fail with the text `fails`."""
    result = subprocess.run([program, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, check=False, timeout=60)
    PRINTED.append(result.stdout)
    right = result.returncode > 0 and fails in result.stdout if fails else result.returncode == 0
    check(right and "Sanitizer" not in result.stdout,
          f"{words}: expected {fails or 'success'}, got {result.returncode}: {result.stdout}")
    return result.stdout


def issue(directory, *words):
    command("certificates", directory, f"--cluster={CLUSTER_ID}", *words)


def files(directory):
    """The settings of a node whose files are in this directory."""
    directory = os.path.abspath(directory)
    return {"tls-certificate": f"{directory}/node.crt", "tls-key": f"{directory}/node.key",
            "tls-ca": f"{directory}/ca.crt"}


def connect(address, pair=None, newest=ssl.TLSVersion.TLSv1_3):
    """A TLS connection by another implementation. `pair` is a path without .crt and .key."""
    context = ssl.create_default_context(cafile="tls/ca.crt")
    context.check_hostname = False
    context.maximum_version = newest
    if pair:
        context.load_cert_chain(f"{pair}.crt", f"{pair}.key")
    return context.wrap_socket(connect_plain(address))


def connect_plain(address):
    return socket.create_connection(tuple(address.split(":")), timeout=30)


class Nodes(cluster.Cluster):
    """A cluster with its certificates in tls/. No node runs yet."""

    def __init__(self, directory, count):
        super().__init__(directory, count, name=CLUSTER_ID)
        self.numbers = range(1, count + 1)
        issue("tls", "--nodes=1,2,3", "--clients=web")

    def launch(self, number, tls, **settings):
        """Start or restart a node, and wait until it listens."""
        if number in self.processes:
            check(self.stop(number) == 0, f"node {number} did not stop cleanly")
        pathlib.Path(f"{self.data(number)}.log").touch()
        before = len(self.log(number))
        self.start(number, PROGRAMS, tls=tls, log_segment="1MiB", **settings,
                   administrators="dns:web", **files(f"tls/node-{number}"))
        self.logs(number, "event=started", before)

    def logs(self, number, text, after=0, seconds=30):
        def found():
            self.check_running()
            return text in self.log(number)[after:]
        wait_until(f"'{text}' in the log of node {number}", found, seconds)

    def reload(self, number, text="event=certificate_loaded changed=true"):
        before = len(self.log(number))
        self.processes[number].send_signal(signal.SIGHUP)
        self.logs(number, text, before)

    def rows(self):
        """The status of the nodes that answer, by their number."""
        shown = self.command(PROGRAMS, "cluster", "status", codes=(0, 122)) or {"nodes": []}
        return {row["node_id"]: row for row in shown["nodes"] if row["reachable"]}

    def all_advance(self):
        """Under load: wait until every node has applied new entries."""
        index = max(row["applied_index"] for row in wait_until("a status", self.rows).values())
        wait_until("progress on all nodes", lambda: len(self.numbers) == sum(
            row["applied_index"] > index + 5 for row in self.rows().values()))

    def finish(self, *secrets):
        """Stop the nodes. No key or other secret may be in anything that was written."""
        written = ["".join(PRINTED).encode()]
        for number, process in list(self.processes.items()):
            written.append(pathlib.Path(f"/proc/{process.pid}/cmdline").read_bytes())
            check(self.stop(number) == 0, f"node {number} did not stop cleanly")
            written.append(self.log(number).encode())
            written += [path.read_bytes().rstrip(b"\0")
                        for path in pathlib.Path(self.data(number)).rglob("*") if path.is_file()]
        for path in pathlib.Path("tls").rglob("*.key"):
            lines = path.read_bytes().splitlines()[1:-1]
            scalar = base64.b64decode(b"".join(lines))[36:68]  # of a P-256 key in PKCS #8
            secrets += (lines[1][:24], scalar, scalar.hex().encode(), scalar.hex().upper().encode())
        check(not any(secret in text for secret in secrets for text in written), "a secret leaked")


class Load:
    """Clients that take and release locks, with the identity of the environment."""
    CLIENTS = 8

    def __init__(self, nodes):
        self.process = cluster.spawn(
            [f"{PROGRAMS}/bin/load_check", "--endpoints", nodes.endpoints, "--keys", "4",
             "--clients", str(self.CLIENTS), "--seconds", "240", "--ttl-ms", "120000"],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self):
        """Fail if a client saw an error or lost a lock."""
        self.process.terminate()
        said = self.process.communicate(timeout=60)[0]
        print(said, end="")
        check(self.process.returncode == 0 and " 0 locks lost" in said,
              f"the clients saw errors (exit code {self.process.returncode})")
