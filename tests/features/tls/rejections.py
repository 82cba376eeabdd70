"""Wrong certificates and files: each is rejected with a message that names it, and no secret."""

import concurrent.futures
import contextlib
import os
import shutil
import socket
import ssl
import struct
import time
from pathlib import Path

from secured import (CLUSTER_ID, PROGRAMS, Nodes, check, cluster, command, connect, connect_plain,
                     files, issue, run, wait_until)

PASSWORD = "planted-4f9c1b7e2a6d8035"
HELLO = struct.Struct("<6sHQQQB")  # of peers


def lock(identity, *words, fails=None):
    """This command retries forever, unless it knows that retries cannot help."""
    command(f"--identity={identity}", *words, "lock", "a", "--", "true", fails=fails)


def clients(nodes):
    lock("", fails="this node requires TLS")
    lock("tls/client-old", fails="our certificate, which has expired: dns:old (serial")
    nodes.logs(1, "its certificate has expired: dns:old (serial")
    lock("other/client-web", fails="is not from a trusted CA: uri:lockstep://7/node/1 (serial")
    shutil.copy("tls/ca.crt", "other/client-web")
    lock("other/client-web", fails="our certificate, which is not from a trusted CA: dns:web")
    nodes.logs(1, "its certificate is not from a trusted CA: dns:web (serial")
    with contextlib.suppress(ssl.SSLError):
        connect(nodes.endpoints, newest=ssl.TLSVersion.TLSv1_2).close()
    nodes.logs(1, "TLS 1.3 failed: unsupported protocol")


def identity_files():
    lock("nowhere", fails="nowhere/ca.crt cannot be read")
    shutil.copytree("tls/client-web", "lockstep/my files")
    for path in Path("lockstep/my files").iterdir():
        path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n") + b"\r\n")
    Path("lockstep/client.conf").write_text('Identity = "my files"\r\n', "utf-16")
    command("list")
    os.remove("lockstep/my files/client.key")
    command("list", fails="my files/client.key cannot be read")
    # The command inherits the identity, also in another directory.
    command("--identity=tls/client-web", "lock", "a", "--", "env", "--chdir=/",
            f"{PROGRAMS}/bin/lockstep", "list")
    os.remove("lockstep/client.conf")


def answer_once(listener, pair):
    """Play a node with this certificate, or without TLS. Returns the first bytes that arrive."""
    listener.settimeout(30)
    with listener.accept()[0] as plain, contextlib.suppress(ssl.SSLError, ConnectionError):
        plain.settimeout(30)
        if not pair:
            heard = plain.recv(65536)
            plain.sendall(b"no TLS")
            return heard + plain.recv(65536)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{pair}.crt", f"{pair}.key")
        with context.wrap_socket(plain, server_side=True) as secure:
            return secure.recv(65536)
    return b""


def only_nodes_get_the_password():
    os.mkdir("ci")
    command("certificates", "zero", "--cluster=0", "--nodes=1")  # a server, but of no cluster
    Path("ci/ca.crt").write_bytes(b"".join(Path(ca, "ca.crt").read_bytes()
                                           for ca in ("tls", "zero")))
    Path("ci/password").write_text(f"{PASSWORD} {PASSWORD}\n", "ascii")
    lock("ci", fails="ci/password must have one line with only the password")
    Path("ci/password").write_text(f"{PASSWORD}\r\n\r\n", "utf-8-sig")
    for pair, why in [(None, "it does not use TLS"), ("other/node-1/node", "not from a trusted CA"),
                      ("tls/client-web/client", "wrong key usage"),
                      ("zero/node-1/node", "names no node of this cluster")]:
        with socket.create_server(("127.0.0.1", 0)) as listener, \
                concurrent.futures.ThreadPoolExecutor() as pool:
            heard = pool.submit(answer_once, listener, pair)
            lock("ci", f"--endpoints=127.0.0.1:{listener.getsockname()[1]}", fails=why)
            check(PASSWORD.encode() not in heard.result(), f"{pair} got the password")


def a_new_password_counts_after_a_reconnect():
    with socket.create_server(("127.0.0.1", 0)) as listener, cluster.spawn(
            [f"{PROGRAMS}/bin/lockstep", f"--endpoints=127.0.0.1:{listener.getsockname()[1]}",
             "--identity=ci", "lock", "a", "--", "true"]) as client:
        def hears(password):
            packed = bytes([0xa0 + len(password)]) + password.encode()  # a msgpack string
            wait_until("the password", lambda: packed in answer_once(listener, "tls/node-1/node"))
        try:
            hears(PASSWORD)
            Path("ci/password").write_text("another", "utf-16")
            hears("another")
        finally:
            client.kill()


def settings():
    def start(chosen, *words, fails=None):
        command("--dev", "--listen=127.0.0.1:0", f"--cluster={CLUSTER_ID}", "--tls=require", *words,
                *(f"--{name}={path}" for name, path in chosen.items()),
                program=f"{PROGRAMS}/bin/lockstepd", fails=fails)

    start(files("tls/node-1"), "--check-config")
    start({}, "--check-config", fails="tls-key is not set")
    start(files("tls/node-2"), "--check-config", fails="needs the URI lockstep://7/node/1,")
    start(files("tls/node-9"), "--node-id=9", fails="has expired: uri:lockstep://7/node/9")
    key = Path("tls/node-1/node.key").read_text("ascii")
    start({**files("tls/node-1"), "tls-key": key}, "--check-config", fails="tls-key")
    lock(key, fails="identity")


def is_welcome(connection, node_id):
    """Whether node 1 accepts a peer's hello. The id 0 announces a notice."""
    with connection:
        connection.sendall(HELLO.pack(b"LSPEER", 1, CLUSTER_ID, node_id, min(node_id, 1), 2))
        return HELLO.unpack(connection.recv(HELLO.size))[-1] == 0


def peers(nodes):
    """peer_internal P5, P6. The test plays node 2."""
    address = nodes.addresses[0][0]
    nodes.launch(1, "require", peer_connect_timeout="20s")
    for node_id in 2, 0:
        check(is_welcome(connect(address, "tls/node-2/node"), node_id), "node 2 was rejected")
        check(not is_welcome(connect(address, "tls/client-web/client"), node_id), "a client got in")
        check(not is_welcome(connect(address), node_id), "a peer without a certificate got in")
        check(not is_welcome(connect_plain(address), node_id), "a plain peer got in")
    check(not is_welcome(connect(address, "tls/node-3/node"), 2), "node 3 got in as node 2")
    nodes.logs(1, 'the certificate has the names \\"dns:web\\"')
    with connect(address, "tls/node-9/node"):
        nodes.logs(1, "its certificate has expired: uri:lockstep://7/node/9")
    with socket.create_server(("127.0.0.1", int(nodes.addresses[1][0].split(":")[1]))) as listener:
        for pair in None, None, "tls/node-3/node":
            check(b"LSPEER" not in answer_once(listener, pair), f"node 1 talks to {pair}")
        nodes.logs(1, "does not name this cluster and its node id: uri:lockstep://7/node/3")
        check(b"LSPEER" in answer_once(listener, "tls/node-2/node"), "node 1 does not greet node 2")


def limits(nodes):
    nodes.launch(1, "accept", connections_max=1, hello_timeout="1m")
    with connect(nodes.endpoints), connect(nodes.endpoints) as second:
        check(b"connections-max" in second.recv(1000), "a full node did not tell a TLS client")
    nodes.launch(1, "require", hello_timeout="100ms")
    with connect_plain(nodes.endpoints) as stalled, contextlib.suppress(ConnectionError):
        stalled.sendall(b"\x16\x03\x01\x01")
        check(stalled.recv(1) == b"", "an unfinished handshake got an answer")


def test(directory):
    issue("tls", "--nodes=9", "--clients=old", "--valid=1s")
    expired_at = int(time.time()) + 2
    issue("other", "--nodes=1", "--clients=web")
    with Nodes(directory, 1) as nodes:
        os.environ["LOCKSTEP_ENDPOINTS"] = nodes.endpoints
        nodes.launch(1, "require", log_level="debug")
        identity_files()
        only_nodes_get_the_password()
        a_new_password_counts_after_a_reconnect()
        wait_until("the expiry", lambda: time.time() > expired_at)
        clients(nodes)
        settings()
        limits(nodes)
        nodes.finish(PASSWORD.encode())
        shutil.rmtree(nodes.data(1))
    with Nodes(directory, 2) as nodes:
        peers(nodes)
        nodes.finish()


run(test)
