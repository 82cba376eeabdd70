#!/usr/bin/env python3
"""client/c/examples/service.c works on one machine at a time, and stops when its lock is lost."""

import os
import signal
import sys

import cluster

PROGRAM = f"{cluster.CURRENT}/bin/lockstep_example_service"


class Service:
    """One of several processes, each for one machine."""

    def __init__(self, directory, name, endpoints):
        self.path = f"{directory}/{name}.log"
        self.seen = 0  # how many lines of the log
        with open(self.path, "wb") as log:
            self.process = cluster.spawn([PROGRAM], stderr=log,
                                         env={**os.environ, "LOCKSTEP_ENDPOINTS": endpoints})

    def lines(self):
        """What it has written since the last call of expect()."""
        with open(self.path, encoding="utf-8") as file:
            return [line for line in file.readlines()[self.seen:] if line.endswith("\n")]

    def expect(self, begin):
        """Wait for its next line, which has to begin like this."""
        line = cluster.wait_until(f'the line "{begin}"', self.lines)[0]
        cluster.check(line.startswith(begin), f'"{line}" is not "{begin}"')
        self.seen += 1

    def expect_after_work(self, begin):
        """Like expect(), after any number of steps."""
        while cluster.wait_until("another line", self.lines)[0].startswith("working"):
            self.seen += 1
        self.expect(begin)

    def suspend(self):
        """Return when it runs no more, and forget what it has written."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        self.seen += len(self.lines())

    def end(self):
        """End it as systemd does."""
        self.process.terminate()
        code = self.process.wait(30)
        cluster.check(code == 0, f"the service ends with exit code {code}")


def test(directory):
    """The lock is lost in three ways."""
    with cluster.Cluster(directory, count=3) as nodes:
        nodes.start_all(cluster.CURRENT)
        first = Service(directory, "first", nodes.endpoints)
        first.expect("working with fence")

        # Its machine is suspended. When it goes on, it must not do another step.
        second = Service(directory, "second", nodes.endpoints)
        first.suspend()
        second.expect("working with fence")
        first.process.send_signal(signal.SIGCONT)
        first.expect("stopped, the lock is lost")

        # The next one takes over from one that ends in order.
        second.end()
        first.expect("working with fence")

        # No node answers for a while.
        for number in (1, 2, 3):
            nodes.stop(number, signal.SIGKILL)
        first.expect_after_work("stopped, the lock is lost")
        nodes.start_all(cluster.CURRENT)
        first.expect("working with fence")
        first.end()


if __name__ == "__main__":
    sys.exit(cluster.run(test))
