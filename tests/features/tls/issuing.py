"""`lockstep certificates` and `deploy/local-cluster --tls`."""

import json
import os
import socket
from pathlib import Path
from unittest import mock

from secured import PROGRAMS, check, command, connect, run

LOCAL_CLUSTER = Path(__file__).resolve().parents[3] / "deploy/local-cluster"


def contents():
    return {str(path): path.read_bytes() for path in Path("made").rglob("*") if path.is_file()}


def issued(*words):
    rows = json.loads(command("certificates", "made", "-o", "json", *words))["certificates"]
    return {row["directory"]: row["identity"] for row in rows}


def creates_adds_and_renews():
    names = issued("--cluster=example", "--nodes=1", "--clients=Web, uri:spiffe://example.org/ci,")
    check(names == {"node-1": "uri:lockstep://example/node/1", "client-web": "dns:web",
                    "client-ci": "uri:spiffe://example.org/ci"}, f"wrong names: {names}")
    modes = [path.stat().st_mode & 0o777 for path in Path("made").rglob("*.key")]
    check(modes == [0o600] * 4, f"the keys have the modes {modes}")
    before = contents()
    check(issued("--nodes=1,2")["node-2"] == "uri:lockstep://example/node/2", "wrong cluster")
    changed = [path for path, data in contents().items() if before.get(path, data) != data]
    check(changed == ["made/node-1/node.crt"], f"a renewal has changed {changed}")


def only_tls_needs_openssl():
    Path("damaged").mkdir()
    for name in "libssl.so.3", "libcrypto.so.3":
        Path("damaged", name).write_text("no library", encoding="ascii")
    with mock.patch.dict(os.environ, LD_LIBRARY_PATH=os.path.abspath("damaged")):
        command("--version")
        command("certificates", "made", "--nodes=1", fails="cannot load OpenSSL")
        with socket.create_server(("127.0.0.1", 0)) as node:
            command(f"--endpoints=127.0.0.1:{node.getsockname()[1]}", "--identity=made/client-web",
                    "list", fails="install libssl.so.3")


def mistakes_change_nothing():
    before = contents()
    for words, why in [("", "--nodes or --clients is missing"),
                       ("--nodes=3,0", "a node id in --nodes"),
                       ("--nodes 3 4", "separate nodes and clients by commas"),
                       ("--nodes=3=a:7400", "without a port"),
                       ("--clients=../a", "allowed are names"),
                       ("--clients=lockstep://example/node/1", "is for nodes only"),
                       ("--clients=a,uri:x:a", "both need the directory client-a"),
                       ("--clients=ci", "it belongs to another name"),
                       ("--nodes=3 --cluster=other", "this is the CA of cluster example")]:
        command("certificates", "made", *words.split(), fails=why)
    check(contents() == before, "a rejected command has written files")
    os.remove("made/ca.key")
    command("certificates", "made", "--nodes=1", fails="the key of ca.crt is missing")


def local_cluster_needs_no_settings(directory):
    os.environ["TMPDIR"] = directory
    try:
        said = command("start", "--nodes", "1", "--tls", "--bin", f"{PROGRAMS}/bin",
                       program=LOCAL_CLUSTER)
        endpoint = said.split()[-1]
        os.symlink(next(Path().glob("lockstep-cluster-*/tls")), "tls")
        with connect(endpoint) as connection:
            names = connection.getpeercert()["subjectAltName"]
        check(("IP Address", "127.0.0.1") in names, f"the node has the names {names}")
        os.environ["LOCKSTEP_ENDPOINTS"] = endpoint
        command("list", fails="requires TLS")
        command("--identity=tls/client-admin", "cluster", "transfer", "1")
        if not os.path.exists("/etc/lockstep/client.conf"):  # it would name another cluster
            del os.environ["LOCKSTEP_ENDPOINTS"]
            command("list")
    finally:
        command("remove", program=LOCAL_CLUSTER)


def test(directory):
    creates_adds_and_renews()
    only_tls_needs_openssl()
    mistakes_change_nothing()
    local_cluster_needs_no_settings(directory)


run(test)
