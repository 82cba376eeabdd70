"""A real Prometheus scrapes three nodes, with the files of deploy/monitoring.

The rules keep their expressions. Only `for` is removed, so that an alert fires at once.
"""

import json
import math
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
import unittest
import urllib.parse
from pathlib import Path

from cluster import BIN, PATIENCE_S, ROOT, get, until
from cluster_test import ClusterTest

FILES = ROOT / "deploy/monitoring"
RULES = (FILES / "alerts.yml").read_text()
ACCESS = """
[admin]
identity = dns:admin
lock = *
[web]
identity = dns:web
lock = *
locks-max = 1
"""


class Monitored(ClusterTest):
    def setUp(self):
        super().setUp()
        self.port = self.free_port()
        self.tls = self.directory / "tls"
        self.plan(3, "--tls=require", "--administrators=dns:admin", "--digest-every=1",
                  "--state-max=16MiB", "--connections-max=50", "--election-timeout=1s")
        self.start_prometheus()
        self.lockstep("certificates", self.tls, "--cluster=test", "--nodes=1,2,3",
                      "--clients=admin,web")
        self.environment["LOCKSTEP_IDENTITY"] = str(self.tls / "client-admin")
        for node in self.nodes:
            files = self.tls / f"node-{node.number}"
            node.settings += [f"--tls-certificate={files}/node.crt", f"--tls-key={files}/node.key",
                              f"--tls-ca={files}/ca.crt"]
            node.start()
        self.leader()
        (self.directory / "access.conf").write_text(ACCESS)
        self.lockstep("access", "apply", self.directory / "access.conf")
        until(lambda: self.query("sum(lockstep_ready) == 3"), "Prometheus to scrape all nodes")

    def start_prometheus(self):
        targets = json.dumps([f"127.0.0.1:{node.http_port}" for node in self.nodes])
        config, count = re.subn(r"targets: \[.*\]", f"targets: {targets}",
                                (FILES / "prometheus.yml").read_text())
        self.assertEqual(count, config.count("targets"), "it must scrape only our nodes")
        (self.directory / "prometheus.yml").write_text(config.replace("15s", "500ms"))
        # A test cannot wait for hours: an alert fires at once, and a long time is some seconds.
        rules = re.sub(r" +for: .*\n", "", RULES)
        rules = re.sub(r"(_seconds\) >) (24 \* )?3600", r"\1 5", rules)
        (self.directory / "alerts.yml").write_text(rules)
        self.spawn("prometheus", "prometheus", f"--config.file={self.directory}/prometheus.yml",
                   f"--storage.tsdb.path={self.directory}/tsdb",
                   f"--web.listen-address=127.0.0.1:{self.port}")

    def query(self, expression):
        """The series that have a number."""
        status, body = get(self.port, "/api/v1/query?query=" + urllib.parse.quote(expression))
        if status == 503:  # it is starting
            return []
        self.assertEqual(status, 200, body)
        return [row for row in json.loads(body)["data"]["result"]
                if math.isfinite(float(row["value"][1]))]


class Dashboard(Monitored):
    def test_promtool_passes_and_each_query_has_data(self):
        self.hold("k", "--ttl=3s")
        self.leader().becomes("/metrics", 200, "\nlockstep_locks_held 1\n")
        self.lockstep("lock", "k", "--wait=50ms", "--", "true", code=None)
        self.lockstep("lock", "other", "--", "true")
        subprocess.run(["promtool", "check", "rules", "--lint-fatal", FILES / "alerts.yml"],
                       check=True)
        subprocess.run(["promtool", "check", "metrics"], input=self.leader().get("/metrics")[1],
                       text=True, check=True)
        panels = json.loads((FILES / "dashboard.json").read_text())["panels"]
        queries = [target["expr"].replace("$job", "lockstep").replace("$__rate_interval", "5m")
                   for panel in panels for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 25)
        for query in queries:
            until(lambda query=query: self.query(query), query)
        print(f"{len(queries)} queries have data")


def overwrite_memory(process, old, new):
    """What faulty memory would do to one of our nodes."""
    maps = Path(f"/proc/{process.pid}/maps").read_text(encoding="utf-8")
    with open(f"/proc/{process.pid}/mem", "r+b", buffering=0) as memory:
        for bounds in re.findall(r"^(\w+)-(\w+) rw-p", maps, re.MULTILINE):
            begin, end = (int(bound, 16) for bound in bounds)
            if end - begin <= 64 << 20:  # not the shadow memory of a sanitizer
                memory.seek(begin)
                for match in re.finditer(old, memory.read(end - begin)):
                    memory.seek(begin + match.start())
                    memory.write(new)


class Alerts(Monitored):
    parent = "/dev/shm"  # a busy disk would cause SlowDisk too early

    def setUp(self):
        super().setUp()
        self.fired = set()

    def firing(self, name):
        return self.query(f'ALERTS{{alertname="Lockstep{name}", alertstate="firing"}}')

    def causes(self, names, cause):
        """The alerts are silent before the cause, and fire after it."""
        for name in names.split():
            until(lambda name=name: not self.firing(name), f"{name} to be silent")
        cause()
        for name in names.split():
            until(lambda name=name: self.firing(name), f"{name} to fire")
            self.fired.add(name)
            print(f"Lockstep{name} fired", flush=True)
        self.assertNotIn("error expanding template", get(self.port, "/api/v1/alerts")[1])

    def follower(self):
        leader = self.leader()
        return next(node for node in self.nodes if node is not leader)

    def renew_late(self):
        """`extend` renews the session of its handle."""
        while_silent = (attempt for attempt in range(20) if not self.firing("LateRenewals"))
        for _ in while_silent:
            handle = self.lockstep("acquire", "late", "--ttl=4s").stdout.strip()
            time.sleep(3)  # tidy: sleep because being late is the condition
            self.lockstep("extend", handle, "--ttl=4s", code=None)
            self.lockstep("release", handle, code=None)

    def abandon_sessions(self):
        for number in range(15):
            self.lockstep("acquire", f"left/{number}", "--ttl=1s")

    def transfer_often(self):
        for _ in range(5):
            target = self.follower()
            self.lockstep("cluster", "transfer", str(target.number))
            target.becomes("/leader", 200)

    def hold_and_wait(self):
        self.hold("stuck", "--ttl=1m")
        self.spawn("waiter", BIN / "lockstep", "lock", "stuck", "--ttl=1m", "--", "true")

    def use_quota(self):
        self.lockstep("acquire", "web", "--ttl=1h", f"--identity={self.tls}/client-web")

    def fill_state(self):
        self.spawn("load", BIN / "bench_load", "--workload", "w4", "--locks", "200000", "--clients",
                   "2", "--window", "256", "--ttl-ms", "600000", "--leave", "1", "--endpoints",
                   self.environment["LOCKSTEP_ENDPOINTS"])

    def connect_often(self):
        port = self.follower().port
        for client in [socket.create_connection(("127.0.0.1", port)) for _ in range(60)]:
            self.addCleanup(client.close)

    def shorten_certificate(self):
        self.lockstep("certificates", self.tls, "--nodes=1", "--valid=13d")
        self.nodes[0].process.send_signal(signal.SIGHUP)

    def break_certificate(self):
        (self.tls / "node-1/node.crt").write_text("no certificate\n")
        self.nodes[0].process.send_signal(signal.SIGHUP)

    def slow_down_disk(self, node):
        control = self.directory / "disk"
        control.write_bytes(struct.pack("7I", 0, 80000, 0, 0, 0, 0, 0))  # see disk_faults.c
        node.stop()
        node.start(environment={"LD_PRELOAD": str(BIN.parent / "tests/torture_disk_faults.so"),
                                "LOCKSTEP_TORTURE_DISK": str(control),
                                "ASAN_OPTIONS": "verify_asan_link_order=0"})
        node.becomes("/readyz", 200)
        self.hold("busy", "--ttl=1m")

    def damage_state(self, node):
        self.lockstep("lock", "damaged", "--value=the right value", "--", "true")
        index = self.leader().metric("applied_index")
        until(lambda: node.metric("applied_index") >= index, "the value")
        overwrite_memory(node.process, b"the right value", b"the wrong value")
        self.lockstep("lock", "damaged", "--", "true")

    def test_each_alert_fires_from_its_condition(self):
        until(lambda: not self.query("ALERTS"), "a healthy cluster without alerts")
        node, copy = self.nodes[2], self.directory / "copy"
        self.causes("LongHold LongWait", self.hold_and_wait)
        self.causes("LateRenewals", self.renew_late)
        self.causes("FrequentElections", self.transfer_often)
        self.causes("SlowDisk", lambda: self.slow_down_disk(node))
        self.causes("NodeDown NoSpareNode", node.stop)
        shutil.copytree(node.data, copy)
        node.start()
        self.causes("SessionsExpire", self.abandon_sessions)
        self.causes("QuotaNearlyUsed", self.use_quota)
        self.causes("StateDiffers", lambda: self.damage_state(node))
        self.causes("StateNearlyFull RequestsRefused", self.fill_state)
        self.causes("ConnectionsRefused", self.connect_often)
        self.causes("CertificateExpires", self.shorten_certificate)
        self.causes("CertificateReloadFailed", self.break_certificate)
        node.stop()
        shutil.rmtree(node.data)
        copy.rename(node.data)
        self.causes("OldCopy", node.start)
        self.assertEqual(node.process.wait(PATIENCE_S), 6)
        shutil.rmtree(node.data)
        self.causes("NodeNotReady", node.start)
        self.causes("NoLeader", self.nodes[0].process.kill)
        self.assertEqual(self.fired, set(re.findall(r"alert: Lockstep(\w+)", RULES)))


if __name__ == "__main__":
    if not shutil.which("prometheus") or not shutil.which("promtool"):
        print("prometheus is missing: deploy/install-deps --with-proof")
        sys.exit(77)
    unittest.main()
