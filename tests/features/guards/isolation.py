"""Stories of holders whose transactions overlap. The old holder has fence 33, the new one 34."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import guide
from storage import check_answer, cluster

LEVELS = ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


class Stage:  # pylint: disable=too-many-instance-attributes
    """The connections of a story, and the key that they use now."""

    def __init__(self, storage, label):
        self.storage = storage
        self.label = label
        self.key = ""
        self.keys_used = 0
        self.stack = contextlib.ExitStack()
        self.old, self.new, self.other, self.observer = (
            self.stack.enter_context(storage.connect()) for _ in range(4))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stack.close()

    def next_key(self, fence=33):
        """Go on with an unused key, which may have a recorded fence."""
        self.keys_used += 1
        self.key = f"{self.label}/{self.keys_used}"
        if fence:
            self.observer.expect(f"BEGIN; {self.guard(fence)} COMMIT;")

    def guard(self, fence, suffix=""):
        """The statement that calls the guard."""
        return self.storage.guard_statement.format(key=self.key + suffix, fence=fence)

    def insert(self):
        """The statement with which a holder does the work."""
        return f"INSERT INTO items VALUES ('{self.key}', 'done');"

    def sees_work(self, connection):
        """Whether a transaction sees that the work is done."""
        return connection.run(f"SELECT value FROM items WHERE items.key = '{self.key}';") == "done"

    def waits(self, connection, text, behind=0):
        """Begin statements, and tell whether they wait for a lock, after `behind` other clients."""
        connection.send(text)
        cluster.wait_until("that a client waits or answers", lambda: (
            connection.has_answered(0.01) or self.storage.waiting(self.observer) > behind))
        return not connection.has_answered()

    def must_retry(self, answer):
        """Whether an answer is an error that asks for a retry."""
        return any(error in answer for error in self.storage.retry_errors)

    def finish_new(self, answer, begin):
        """The guard of the new holder has answered. After at most one retry, it sees the work."""
        retries = self.must_retry(answer)
        if retries:
            self.new.run("ROLLBACK;")
            answer = self.new.run(f"{begin} {self.guard(34)}")
        check_answer("the guard of the new holder", answer, "")
        cluster.check(self.sees_work(self.new), f"{begin} misses the old holder's last write")
        self.new.expect("COMMIT;")
        return retries


def handover(stage, old_begin, new_begin):
    """The new holder begins during a transaction of the old one. Returns what happens to it."""
    stage.next_key()
    stage.old.expect(f"{old_begin} {stage.guard(33)} {stage.insert()}")
    waited = stage.waits(stage.new, f"{new_begin} {stage.guard(34)}")
    stage.old.expect("COMMIT;")
    retried = stage.finish_new(stage.new.answer(), new_begin)
    cluster.check(waited or retried, "the new holder does not wait")

    # The old holder is paused between the beginning of its next transaction and the guard.
    stage.next_key()
    stage.old.expect(old_begin)
    overtakes = not stage.new.run(f"{new_begin} {stage.guard(34)}")
    stage.new.run("COMMIT;" if overtakes else "ROLLBACK;")
    if overtakes:
        check_answer("a late guard", stage.old.run(stage.guard(33)), "stale fence 33")
    stage.old.run("ROLLBACK;")
    return "retries" if retried else "waits"


def table(storage, label):
    """The servers do what the page's table says, for each pair of isolation levels."""
    with Stage(storage, f"{label}/table") as stage:
        rows = [[f"{storage.heading}: old \\ new", *storage.levels],
                (1 + len(storage.levels)) * ["---"]]
        rows += [[old, *(handover(stage, begin, new) for new in storage.levels.values())]
                 for old, begin in storage.levels.items()]
    text = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    cluster.check(f"\n\n{text}\n" in guide.section("Isolation levels"),
                  f"docs/guards.md should have this table:\n{text}")


def early_snapshot(storage, label):
    """The old holder commits between the new holder's snapshot and its guard, so nobody waits."""
    with Stage(storage, f"{label}/early") as stage:
        for first_fence in (33, 32, None):
            for is_recorded in (False, True):
                stage.next_key(first_fence)
                stage.new.expect(storage.snapshot)
                stage.old.expect(f"BEGIN; {stage.guard(33)} {stage.insert()} COMMIT;")
                if is_recorded:  # by another connection of the new holder
                    stage.other.expect(f"BEGIN; {stage.guard(34)} COMMIT;")
                stage.finish_new(stage.new.run(stage.guard(34)), storage.snapshot)

        stage.next_key()
        stage.new.expect(storage.snapshot)
        stage.old.expect(f"BEGIN; {stage.guard(33)} {stage.insert()} COMMIT;")
        stage.new.run(stage.guard(34))
        stage.new.run("UPDATE items SET value = 'careless'; COMMIT;")
        cluster.check(stage.sees_work(stage.observer), "a holder that ignores the error writes")

        # The old holder's snapshot shows its own fence.
        stage.next_key()
        stage.old.expect(storage.snapshot)
        stage.new.expect(f"BEGIN; {stage.guard(34)} COMMIT;")
        said = stage.old.run(stage.guard(33))
        cluster.check(stage.must_retry(said) or "stale fence" in said, f"a late guard: {said}")


def complete_snapshot(storage, label):
    """The guard does not fail if the snapshot lacks nothing that a former holder has written."""
    with Stage(storage, f"{label}/complete") as stage:
        stage.next_key()
        stage.old.expect(f"BEGIN; {stage.guard(33)} {stage.insert()} COMMIT;")
        stage.old.expect(f"BEGIN; {stage.guard(33)}")
        stage.waits(stage.new, f"{storage.snapshot} {stage.guard(34)}")
        stage.other.expect(f"BEGIN; {stage.guard(33, '/other')} COMMIT;")
        stage.old.expect("ROLLBACK;")
        cluster.check(not stage.finish_new(stage.new.answer(), "BEGIN;"), "a needless retry")

        # Another connection with the same fence.
        stage.new.expect(storage.snapshot)
        stage.other.expect(f"BEGIN; {stage.guard(34)} COMMIT;")
        stage.new.expect(f"{stage.guard(34)} {stage.guard(34)} COMMIT;")


def overtaken(storage, label):
    """Fence 34 waits in the guard while fence 35 is recorded."""
    with Stage(storage, f"{label}/overtaken") as stage:
        stage.next_key()
        stage.old.expect(f"BEGIN; {stage.guard(33)}")
        stage.waits(stage.new, f"BEGIN; {stage.guard(34)}")
        # After another guard, that of MariaDB locks the row only once. So fence 35 passes there.
        stage.other.expect(f"BEGIN; {stage.guard(35, '/first')}")
        stage.waits(stage.other, f"{stage.guard(35)} COMMIT;", behind=1)
        stage.old.expect("COMMIT;")
        if not stage.new.answer():
            stage.observer.expect(
                f"SELECT fence FROM lockstep_fences AS f WHERE f.key = '{stage.key}';", "33")
        stage.new.run("ROLLBACK;")
        check_answer("fence 35", stage.other.answer(), "")

        stage.other.expect(f"BEGIN; {stage.guard(37)}")
        stage.waits(stage.new, f"BEGIN; {stage.guard(36)}")
        stage.other.expect("COMMIT;")
        check_answer("fence 36", stage.new.answer(), "stale fence 36")


def many_keys(storage, label):
    """A transaction guards many keys. The last one is as safe as the first one."""
    with Stage(storage, f"{label}/many") as stage:
        stage.next_key()
        others = " ".join(stage.guard(33, f"/{number}") for number in range(20))
        for begin in ("BEGIN;", storage.snapshot):
            stage.next_key()
            stage.old.expect(f"BEGIN; {others} {stage.guard(33)}")
            cluster.check(stage.waits(stage.new, f"{begin} {stage.guard(34)}"),
                          "the new holder does not wait")
            stage.old.expect(f"{stage.insert()} COMMIT;")
            stage.finish_new(stage.new.answer(), begin)

        # The new holder waits for its second key, and needs no retry.
        stage.next_key()
        stage.other.expect(f"BEGIN; {stage.guard(33, '/first')} COMMIT;")
        stage.old.expect(f"BEGIN; {stage.guard(33)} {stage.insert()}")
        stage.waits(stage.new, f"BEGIN; {stage.guard(34, '/first')} {stage.guard(34)}")
        stage.old.expect("COMMIT;")
        cluster.check(not stage.finish_new(stage.new.answer(), "BEGIN;"), "a needless retry")


def overlapping_transactions(storage, label):
    """The old holder begins each transaction before it ends the one before. The new one gets in."""
    with Stage(storage, f"{label}/overlapping") as stage:
        for begin in ("BEGIN;", storage.snapshot):
            stage.next_key()
            current, following = stage.old, stage.other
            current.expect(f"BEGIN; {stage.guard(33)}")
            stage.waits(stage.new, f"{begin} {stage.guard(34)} COMMIT;")
            for _ in range(3):
                stage.waits(following, f"BEGIN; {stage.guard(33)}", behind=1)
                current.expect("COMMIT;")
                if said := following.answer():
                    break
                current, following = following, current
                cluster.wait_until("that the new holder waits or answers", lambda: (
                    stage.new.has_answered() or storage.waiting(stage.observer)))
            check_answer("the old holder's third transaction", said, "stale fence 33")
            following.run("ROLLBACK;")
            if said := stage.new.answer():
                cluster.check(stage.must_retry(said), f"the new holder fails: {said}")
                stage.new.expect(f"{begin} {stage.guard(34)} COMMIT;")


def random_holders(storage, label):
    """Each transaction that commits has seen all that ever commit with a smaller fence."""
    def hold(connection, seed):
        chance = random.Random(seed)
        for _ in range(150):
            if chance.random() < 0.1:
                fences.append(fences[-1] + 1)
            fence = fences[-1]
            begin = chance.choice(list(storage.levels.values()))
            said = connection.run(f"{begin} {stage.guard(fence)}")
            if not said:
                seen = connection.run(f"SELECT count(*) FROM history WHERE fence < {fence};")
                said = (connection.run(f"INSERT INTO history VALUES ({fence}, {seen});")
                        if seen.isdigit() else seen)
            said += connection.run("ROLLBACK;" if said or chance.random() < 0.2 else "COMMIT;")
            cluster.check(not said or "stale fence" in said or stage.must_retry(said), said)

    first_seed, fences = random.randrange(10**6), [33]
    print(f"  seed {first_seed}")
    storage.run_script("DROP TABLE IF EXISTS history; CREATE TABLE history (fence INT, seen INT)")
    with Stage(storage, f"{label}/random") as stage, ThreadPoolExecutor(4) as pool:
        stage.next_key()
        list(pool.map(hold, [stage.old, stage.new, stage.other, stage.observer],
                      range(first_seed, first_seed + 4)))
        rows = [list(map(int, row.split())) for row in stage.observer.run(
            "SELECT CONCAT(fence, ' ', seen) FROM history;").splitlines()]
    cluster.check(len({fence for fence, _ in rows}) > 5, "hardly a holder has committed")
    wrong = [fence for fence, seen in rows if seen != sum(other < fence for other, _ in rows)]
    cluster.check(not wrong, f"these fences have missed a former holder's write: {wrong}")


STORIES = [table, early_snapshot, complete_snapshot, overtaken, many_keys, overlapping_transactions]
