"""What the storages of these tests have in common: a server in a directory, a table, and the guard.

A storage runs its official command-line client for each write, as a script of a user would. The
client goes on after an error wherever it can, because a guard must also stop careless programs.
"""

import os
import select
import shutil
import subprocess
import sys

import cluster

ROOT = str(cluster.ROOT)


class Storage:
    """One database. Subclasses say how to start it and what its clients write."""

    name = ""
    # In docs/guards.md.
    heading = ""
    guard_file = ""
    # {what is wrong: (text of the guard, what replaces it, the story that must notice)}
    mutants = {}
    # Beside those that all storages have.
    stories = []
    # [(what a client runs, a part of what it prints; "" for nothing)]
    answers = []

    # Begins a transaction and calls the guard.
    guard_call = ""
    # Makes the client print {mark}, also after an error.
    print_mark = ""
    # {isolation level in docs/guards.md: the statements that begin such a transaction}
    levels = {}

    # Whether writes wait for the disk, as in production. Only the benchmark needs that.
    durable = False

    def __init__(self, directory):
        self.directory = os.path.join(directory, self.name)
        self.process = None
        self.guard = ""  # the text of the guard under test

    # ---- for the stories ----

    def start(self):
        """Start the server with an empty table, and return when it answers."""

    def install(self, guard):
        """Load the text of the guard."""
        raise NotImplementedError

    def run_script(self, text):
        """Give a text to the client and return what it prints."""
        raise NotImplementedError

    def environment(self):
        """What leads the command-line client to the server, without options."""
        return {}

    def session(self):
        """Start a client that reads statements from a pipe."""
        raise NotImplementedError

    def connect(self):
        """A connection that stays open. Use it in a with statement."""
        return Connection(self.session(), self.print_mark)

    def create_report(self):
        """The table of docs/guards.md."""
        self.run_script("DROP TABLE IF EXISTS reports;"
                        " CREATE TABLE reports (name VARCHAR(20) PRIMARY KEY, total INT);"
                        " INSERT INTO reports VALUES ('daily', 0)")

    def report(self):
        """The total that the page's script has written, for all keys."""
        return int(self.run_script("SELECT total FROM reports"))

    def recorded_keys(self):
        """The keys that have a fence."""
        lines = self.run_script("SELECT hex(`key`) FROM lockstep_fences").split()
        return {bytes.fromhex(line).decode() for line in lines}

    def create(self, keys):
        """Add a row for each key."""
        raise NotImplementedError

    def write(self, key, fence, value):
        """Call the guard and set the value. Return what the client prints."""
        raise NotImplementedError

    def claim(self, key, fence):
        """Call the guard and write nothing. Return what the client prints."""
        raise NotImplementedError

    def values(self):
        """The value of each key."""
        raise NotImplementedError

    def stop(self):
        """End the server, if there is one."""
        if self.process is not None:
            self.process.terminate()
            self.process.wait(30)

    # ---- for the subclasses ----

    def make_directory(self):
        """A directory for the server. Some servers refuse to run as root, and get another user."""
        os.mkdir(self.directory, 0o700)
        if os.geteuid() == 0:
            os.chmod(os.path.dirname(self.directory), 0o711)
            shutil.chown(self.directory, "nobody", "nogroup")

    @staticmethod
    def user():
        """Options of subprocess for the user who owns the directory."""
        if os.geteuid() != 0:
            return {}
        return {"user": "nobody", "group": "nogroup", "extra_groups": []}

    def run_as_user(self, *command):
        """Run a program that prepares the server."""
        done = subprocess.run(command, **self.user(), cwd=self.directory, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        cluster.check(done.returncode == 0, f"{command[0]}: {done.stdout}")

    def spawn_server(self, *command):
        """Start the server. It ends in order when this process ends."""
        with open(f"{self.directory}.log", "ab") as log:
            self.process = subprocess.Popen(  # pylint: disable=consider-using-with
                ["setpriv", "--pdeathsig", "TERM", *command], **self.user(), cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)


class Connection:
    """A client that runs statements in steps, and goes on after errors."""

    MARK = "end-of-answer"

    def __init__(self, process, print_mark):
        self.process = process
        self.print_mark = print_mark.format(mark=self.MARK)
        self.output = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def send(self, text):
        """Begin statements that may wait."""
        self.process.stdin.write(f"{text}\n{self.print_mark}\n")
        self.process.stdin.flush()

    def has_answered(self, seconds=0):
        """Whether the statements have ended."""
        pipe = self.process.stdout.fileno()
        while f"{self.MARK}\n".encode() not in self.output:
            if not select.select([pipe], [], [], seconds)[0]:
                return False
            part = os.read(pipe, 65536)
            cluster.check(part, f"the client has ended: {self.output}")
            self.output += part
        return True

    def answer(self):
        """Wait for the statements, and return what they print."""
        cluster.check(self.has_answered(60), "a statement waits without end")
        said, _, self.output = self.output.partition(f"{self.MARK}\n".encode())
        return said.decode(errors="replace").strip()

    def run(self, text):
        """Run statements, and return what they print."""
        self.send(text)
        return self.answer()

    def expect(self, text, expected=""):
        """Run statements that must print `expected`, or nothing."""
        check_answer(text, self.run(text), expected)


def check_answer(script, answer, expected):
    """The answer must contain `expected`. If that is empty, the answer must be empty, too."""
    cluster.check(expected in answer if expected else not answer,
                  f'{script}\nshould give "{expected}", and gives:\n{answer}')


def released_guard(storage):
    """The guard of version 0.2, or None in a copy of the source without history."""
    done = subprocess.run(["git", "-C", ROOT, "show", f"3a7d6c9:guards/{storage.guard_file}"],
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"  skipped: {done.stderr.strip()}")
        return None
    return done.stdout


def client(command, text):
    """Give a text to a command-line client. Return what it prints, errors included."""
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          encoding="utf-8", errors="surrogateescape", timeout=60, check=False)
    return done.stdout


def find_program(name, places=()):
    """The path of a program, or the end of this test as skipped."""
    path = shutil.which(name, path=os.pathsep.join([*places, os.environ["PATH"], "/usr/sbin"]))
    if path is None:
        print(f"skipped: {name} is missing; install it with deploy/install-deps --with-proof")
        sys.exit(cluster.SKIPPED)
    return path
