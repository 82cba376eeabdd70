"""What the storages of these tests have in common: a server in a directory, a table, and the guard.

A storage runs its official command-line client for each write, as a script of a user would. The
client goes on after an error wherever it can, because a guard must also stop careless programs.
"""

import os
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
    # Beside late_writes, which all storages have.
    stories = ["guide", "answers"]
    # [(what a client runs, a part of what it prints; "" for nothing)]
    answers = []

    # Whether writes wait for the disk, as in production. Only the benchmark needs that.
    durable = False

    def __init__(self, directory):
        self.directory = os.path.join(directory, self.name)
        self.process = None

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

    def create_report(self):
        """The table of docs/guards.md."""
        self.run_script("CREATE TABLE reports (name VARCHAR(20) PRIMARY KEY, total INT);"
                        " INSERT INTO reports VALUES ('daily', 0)")

    def report(self):
        """What is in this table."""
        return self.run_script("SELECT total FROM reports")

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


def client(command, text):
    """Give a text to a command-line client. Return what it prints, errors included."""
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=60, check=False)
    return done.stdout


def find_program(name, places=()):
    """The path of a program, or the end of this test as skipped."""
    path = shutil.which(name, path=os.pathsep.join([*places, os.environ["PATH"], "/usr/sbin"]))
    if path is None:
        print(f"skipped: {name} is missing; install it with deploy/install-deps --with-proof")
        sys.exit(cluster.SKIPPED)
    return path
