"""Changes the members as docs/operations.md says, while other faults go on.

A procedure is a generator that yields whenever it has to wait. Only one runs at a time, and each
ends with the members and addresses that it began with."""

import os
import shutil
from collections import deque
from collections.abc import Callable, Generator
from typing import Any

from nemesis.nodes import Node  # pylint: disable=import-error
from nemesis.process import Process, describe  # pylint: disable=import-error

Steps = Generator[None, None, None]

STEP_S = 0.05
RETRY_S = 0.3
STAY_S = 3.0  # at most, until a change is taken back
COMPLETE_S = 90
WAITING_MAX = 1
# Not found, unknown outcome, rejected, unreachable: cli/cli_exits.h.
EXPECTED_EXITS = (117, 118, 119, 122)
# What a repeated command says if the one before has made the change without hearing of it.
DONE_BEFORE = ("has a member with this node-id", "is not a member", "has no member",
               "answers with the data directory", "its data directory is not lost")


class Administrator:
    name = "admin"

    def __init__(self, world: Any, program: str) -> None:
        self.world = world
        self.program = program
        self.spare = Node(world, len(world.nodes) + 1)
        world.network.add_host(self.name)
        log = os.path.join(world.directory, "admin.log")
        self.process = Process(world.loop, world.network, self.name, log)
        self.procedures: deque[Steps] = deque()
        self.is_ordered = False

    def order(self, change: str, choose: Callable[[], Node]) -> None:
        """`choose` names the node when the change begins."""
        def procedure(is_first: bool) -> Steps:
            if is_first:  # a node can be replaced only after the cluster has a formation id
                yield from self.await_health()
            yield from getattr(self, change)(self.spare if change == "add" else choose())

        if len(self.procedures) <= WAITING_MAX:
            self.begin(procedure(not self.is_ordered))
            self.is_ordered = True

    def complete(self) -> None:
        """After the last storm. A change that has not begun is dropped."""
        if not self.is_ordered:
            return
        while len(self.procedures) > 1:
            self.procedures.pop()
        self.begin(self.await_health())
        if not self.world.loop.wait(COMPLETE_S, lambda: not self.procedures):
            self.procedures.clear()
            self.world.violation(f"the members are not healthy {COMPLETE_S} s after the last storm",
                                 self.process.tail())

    def begin(self, procedure: Steps) -> None:
        self.procedures.append(procedure)
        if len(self.procedures) == 1:
            self.step()

    def step(self) -> None:
        if self.procedures and next(self.procedures[0], "over") == "over":
            self.procedures.popleft()
        if self.procedures:
            self.world.loop.after(STEP_S, self.step)

    # ---- commands ----

    def pause(self, seconds: float) -> Steps:
        end = self.world.loop.now() + seconds
        while self.world.loop.now() < end:
            yield

    def command(self, *words: str) -> Generator[None, None, bool]:
        """Returns whether `lockstep cluster WORDS` succeeded."""
        codes: list[int] = []
        endpoints = ",".join(self.world.network.endpoints(node.name, node.moved)[1]
                             for node in self.world.nodes
                             if not node.leaves or words[0] == "remove")
        self.process.spawn([self.program, "-e", endpoints, "cluster", *words], {}, (), codes.append)
        while not codes:
            yield
        if codes[0] != 0 and codes[0] not in EXPECTED_EXITS:
            self.world.violation(f"cluster {words[0]} {describe(codes[0])}", self.process.tail())
        return codes[0] == 0

    def await_health(self) -> Steps:
        while not (yield from self.command("status", "--check")):
            yield from self.pause(RETRY_S)

    def change(self, verb: str, member: str) -> Steps:
        self.world.history.write("change-members", verb=verb, member=member)
        while not (yield from self.command(verb, member)):
            may_be_done = any(text in self.process.said() for text in DONE_BEFORE)
            if may_be_done and (yield from self.command("status", "--check")):
                break
            yield from self.pause(RETRY_S)
        self.world.history.write("members-changed", verb=verb, member=member)

    # ---- nodes ----

    def wipe(self, node: Node) -> Steps:
        node.retired = True
        node.kill()
        while node.process.runs():
            yield
        shutil.rmtree(os.path.join(node.disk.directory, "data"), ignore_errors=True)

    def join(self, node: Node) -> Steps:
        node.retired = node.leaves = False
        node.start()
        yield from self.change("add", node.member(node.moved))

    def leave(self, node: Node) -> Steps:
        """The removed node runs on for a while, unless it is told to end."""
        node.leaves = True
        yield from self.change("remove", str(node.number))
        yield from self.stay()
        yield from self.wipe(node)

    def stay(self) -> Steps:
        yield from self.pause(self.world.rng.uniform(0, STAY_S))

    # ---- procedures ----

    def replace(self, node: Node) -> Steps:
        yield from self.wipe(node)
        node.retired = False
        node.start()
        yield from self.change("replace", str(node.number))

    def add(self, node: Node) -> Steps:
        self.world.nodes.append(node)
        yield from self.join(node)
        yield from self.stay()
        yield from self.leave(node)
        self.world.nodes.remove(node)

    def remove(self, node: Node) -> Steps:
        yield from self.leave(node)
        yield from self.join(node)

    def move(self, node: Node) -> Steps:
        for moved in (True, False):
            yield from self.change("move", node.member(moved))
            node.moved = moved
            node.kill()  # it is started again, with the new addresses
            yield from self.stay()
