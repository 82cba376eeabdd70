"""Redis on a socket in the test's directory, and on the loopback: redis-cli -c needs TCP."""

import os
import subprocess

import guide
from storage import Storage, check_answer, client, cluster, find_program

ANSWERS = [
    ("fence:{a} x , 9007199254740993", "OK"),
    ("fence:{a} x , 9007199254740993 SET x 1", "OK"),
    # The next smaller number is the same to Lua.
    ("fence:{a} x , 9007199254740992 SET x 2",
     'STALEFENCE stale fence 9007199254740992: a later holder of "fence:{a}" has fence'
     ' 9007199254740993'),
    ("fence:{a} x , 34 SET x 2", "stale fence 34"),
    ("fence:{a} x , 9007199254740993 APPEND x 0", "2"),
    ("fence:{a} x , 9007199254740993 GET x", "10"),
    ("fence:{b} x , 0 SET x 2", 'the fence must be a positive integer, not "0"'),
    ("fence:{b} x , 034 SET x 2", 'not "034"'),
    ("fence:{b} x , SET x 2", 'not "SET"'),
    ("fence:{b} x ,", 'not ""'),
    ("fence:{a} x , 9007199254740993 SET x text", "OK"),
    ("x fence:{a} , 34 SET x 3", '"x" has a value that is no fence'),
    ("fence:{a} x , 9007199254740993 GET x", "text"),
]


def redis_cluster(storage, _label):
    """The script of the page works on each node of a cluster."""
    nodes = [Redis(storage.directory + f"-{number}") for number in range(2)]
    buses = cluster.free_ports(2)
    try:
        for node, bus, slots in zip(nodes, buses, ("0 8191", "8192 16383")):
            os.mkdir(os.path.dirname(node.directory))
            node.start("--cluster-enabled", "yes", "--cluster-port", str(bus))
            node.cli("CLUSTER", "ADDSLOTSRANGE", *slots.split())
        nodes[0].cli("CLUSTER", "MEET", "127.0.0.1", nodes[1].port, str(buses[1]))
        cluster.wait_until("the start of the Redis cluster", lambda: all(
            "cluster_state:ok" in node.cli("CLUSTER", "INFO") for node in nodes))
        script = guide.script_of(storage)
        for key in ("jobs/report", "{tenant-7}:orders", "a}b"):
            for node in nodes:
                guide.shell(node, script, LOCKSTEP_KEY=key, LOCKSTEP_FENCE="34")
                said = guide.shell(node, script, fails=True, LOCKSTEP_KEY=key, LOCKSTEP_FENCE="33")
                check_answer(script, said, "stale fence 33")
        said = guide.shell(nodes[0], script, fails=True, LOCKSTEP_KEY="}", LOCKSTEP_FENCE="34")
        check_answer(script, said, "CROSSSLOT")
        total = sum(node.report() for node in nodes)
        cluster.check(total == 60, f"six writes have added {total}")
    finally:
        for node in nodes:
            node.stop()


class Redis(Storage):
    name = "redis"
    heading = "Redis"
    guard_file = "redis.lua"
    answers = ANSWERS
    stories = [redis_cluster]
    port = ""
    mutants = {
        "accepts every fence": (
            "if #fence < #greatest or (#fence == #greatest and fence < greatest)",
            "if false", "late_writes"),
        "forgets the fence": ("redis.call('SET', KEYS[1], fence)", "local _", "late_writes"),
        "compares floating-point numbers": (
            "if #fence < #greatest or (#fence == #greatest and fence < greatest)",
            "if tonumber(fence) < tonumber(greatest)", "answers"),
    }

    def start(self, *options):
        self.make_directory()
        disk = ["--appendonly", "yes", "--appendfsync", "always"] if self.durable else []
        self.port = str(cluster.free_ports(1)[0])
        self.spawn_server(find_program("redis-server"), "--bind", "127.0.0.1", "--port", self.port,
                          "--unixsocket", f"{self.directory}/socket", "--save", "",
                          "--dir", self.directory, *disk, *options)
        cluster.wait_until("the start of Redis", lambda: self.cli("PING") == "PONG\n")

    def environment(self):
        """redis-cli takes its port only as an option."""
        program = find_program("redis-cli")
        os.makedirs(f"{self.directory}/bin", exist_ok=True)
        with open(f"{self.directory}/bin/redis-cli", "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\nexec {program} -p {self.port} \"$@\"\n")
            os.fchmod(file.fileno(), 0o755)
        return {"PATH": f"{self.directory}/bin:{os.environ['PATH']}"}

    def create_report(self):
        for key in self.keys("total:"):
            self.cli("DEL", key)

    def report(self):
        return sum(int(self.cli("--raw", "GET", key)) for key in self.keys("total:"))

    def recorded_keys(self):
        return {key[len("fence:{"):-1] for key in self.keys("fence:")}

    def keys(self, prefix):
        return [key for key in self.cli("--raw", "KEYS", f"{prefix}*").split("\n") if key]

    def cli(self, *words, text=""):
        return client(["redis-cli", "-s", f"{self.directory}/socket", *words], text)

    def session(self):
        return cluster.spawn(["stdbuf", "-oL", "redis-cli", "-s", f"{self.directory}/socket"],
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def install(self, guard):
        """There is nothing to install: each write brings the script."""
        with open(f"{self.directory}/guard.lua", "w", encoding="utf-8") as file:
            file.write(guard)

    def run_script(self, text):
        return self.cli("--eval", f"{self.directory}/guard.lua", *text.split())

    def create(self, keys):
        self.cli(text="".join(f"SET value:{{{key}}} empty\n" for key in keys))

    def write(self, key, fence, value):
        data = f"value:{{{key}}}"
        return self.run_script(f"fence:{{{key}}} {data} , {fence} SET {data} {value}")

    def claim(self, key, fence):
        return self.run_script(f"fence:{{{key}}} , {fence}")

    def values(self):
        keys = self.cli("--raw", "KEYS", "value:*").split()
        values = self.cli("--raw", "MGET", *keys).split()
        return {key[len("value:{"):-1]: value for key, value in zip(keys, values)}
