"""Redis on a socket in the test's directory."""

import os
import subprocess

from storage import Storage, client, cluster, find_program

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


class Redis(Storage):
    name = "redis"
    heading = "Redis"
    guard_file = "redis.lua"
    answers = ANSWERS
    mutants = {
        "accepts every fence": (
            "if #fence < #greatest or (#fence == #greatest and fence < greatest)",
            "if false", "late_writes"),
        "forgets the fence": ("redis.call('SET', KEYS[1], fence)", "local _", "late_writes"),
        "compares floating-point numbers": (
            "if #fence < #greatest or (#fence == #greatest and fence < greatest)",
            "if tonumber(fence) < tonumber(greatest)", "answers"),
    }

    def start(self):
        self.make_directory()
        disk = ["--appendonly", "yes", "--appendfsync", "always"] if self.durable else []
        self.spawn_server(find_program("redis-server"), "--port", "0", "--save", "", "--unixsocket",
                          f"{self.directory}/socket", "--dir", self.directory, *disk)
        cluster.wait_until("the start of Redis", lambda: self.cli("PING") == "PONG\n")

    def environment(self):
        """redis-cli takes its socket only as an option."""
        program = find_program("redis-cli")
        os.makedirs(f"{self.directory}/bin", exist_ok=True)
        with open(f"{self.directory}/bin/redis-cli", "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\nexec {program} -s {self.directory}/socket \"$@\"\n")
            os.fchmod(file.fileno(), 0o755)
        return {"PATH": f"{self.directory}/bin:{os.environ['PATH']}"}

    def create_report(self):
        pass

    def report(self):
        return self.cli("--raw", "GET", "total:{jobs/report}")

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
