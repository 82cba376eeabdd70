"""Stories for what only MariaDB and MySQL have."""

import guide
import isolation
from isolation import Stage
from storage import check_answer, cluster, released_guard


def ignored_errors(storage, label):
    """A stale holder ignores a lock timeout, an interruption or a deadlock. It cannot write."""
    def cannot_write():
        stage.old.expect(stage.insert(), "READ ONLY")
        stage.old.expect("COMMIT;")
        stage.new.expect("COMMIT;")

    with Stage(storage, f"{label}/ignored") as stage:
        stage.next_key()
        stage.new.expect(f"BEGIN; {stage.guard(34)}")
        stage.old.expect(f"SET innodb_lock_wait_timeout = 1; BEGIN; {stage.guard(33)}", "1205")
        cannot_write()

        number = stage.old.run("SET innodb_lock_wait_timeout = 50; SELECT connection_id();")
        if storage.name != "mysql":  # it runs no handler after KILL QUERY
            stage.new.expect(f"BEGIN; {stage.guard(34)}")
            stage.waits(stage.old, f"BEGIN; {stage.guard(33)}")
            stage.other.expect(f"KILL QUERY {number};")
            check_answer("an interrupted guard", stage.old.answer(), "1317")
            cannot_write()

        # InnoDB rolls back the transaction that has written less.
        stage.next_key()
        stage.old.expect(f"BEGIN; {stage.guard(33, '/first')}")
        stage.new.expect("BEGIN;" + "".join(stage.guard(34, "/" * count) for count in range(9)))
        stage.waits(stage.new, stage.guard(34, "/first"))
        stage.old.expect(stage.guard(33), "1213")
        stage.new.answer()
        cannot_write()


def late_snapshot(storage, label):
    """The program's first read takes the snapshot. Programs rely on this after they lock a row."""
    with Stage(storage, f"{label}/late") as stage:
        stage.next_key()
        stage.new.expect(f"BEGIN; {stage.guard(34)}")
        stage.other.expect(stage.insert())
        cluster.check(stage.sees_work(stage.new), "the guard has taken the snapshot")


def snapshot_isolation(storage, label):
    """The guard behaves alike with both values of a setting that is on since MariaDB 11.6."""
    if storage.sql("SET GLOBAL innodb_snapshot_isolation = NOT @@innodb_snapshot_isolation"):
        return  # the server does not have it
    try:
        for story in [*isolation.STORIES, late_snapshot]:
            story(storage, f"{label}/setting")
        with Stage(storage, f"{label}/serializable") as stage:
            begin = storage.levels["SERIALIZABLE"]
            for recorded in (None, 33):
                stage.next_key(recorded)
                stage.new.expect("SET innodb_snapshot_isolation = ON;"
                                 f" {begin} DELETE FROM items WHERE FALSE;")
                stage.other.expect(stage.insert())
                without_guard = stage.sees_work(stage.new)
                stage.new.expect("ROLLBACK;")
                stage.next_key(recorded)
                stage.new.expect(f"{begin} {stage.guard(34)}")
                stage.other.expect(stage.insert())
                cluster.check(stage.sees_work(stage.new) == without_guard,
                              "the guard has turned the setting off for the program")
                stage.new.expect("ROLLBACK;")
    finally:
        storage.sql("SET GLOBAL innodb_snapshot_isolation = DEFAULT")


def grants(storage, _label):
    """An installation keeps the grant of the page, also over the last release."""
    def as_user(user, text):
        return storage.sql(text, "-u", user, "granted")

    def check_kept():
        calls = "BEGIN; CALL lockstep_guard('a', 34); COMMIT; BEGIN; CALL lockstep_guard('a', 33)"
        check_answer(calls, as_user("app", calls), "stale fence 33")
        cluster.check(storage.sql(show) == before, f"{before} became {storage.sql(show)}")

    grant = next(block for block in guide.blocks_of(storage.heading) if block.startswith("GRANT"))
    show = "SHOW GRANTS FOR app; SHOW GRANTS FOR `o'neil`"
    storage.sql("CREATE DATABASE granted; CREATE USER app, `o'neil`, owner;"
                " GRANT ALL ON granted.* TO owner")
    check_answer("the first installation",
                 as_user("owner", released_guard(storage) or storage.guard), "")
    check_answer(grant, as_user("root", grant.replace("app.", "granted.") + "GRANT EXECUTE,"
                 " ALTER ROUTINE ON PROCEDURE lockstep_guard TO `o'neil` WITH GRANT OPTION"), "")
    before = storage.sql(show)
    # On MySQL, the owner cannot see the grants.
    check_answer("the owner's installation", as_user("owner", storage.guard),
                 "as an administrator" if storage.name == "mysql" else "")
    check_kept()
    for _ in range(2):
        check_answer("the installation", as_user("root", storage.guard), "")
        check_kept()


def character_sets(storage, _label):
    """A key is the same lock in each character set of database and connection."""
    def guard_all(names, fences):
        calls = "".join(f"BEGIN; CALL lockstep_guard('{key}', {fence}); COMMIT;\n"
                        for key, fence in zip(quoted, fences))
        return storage.sql(calls, "--force", f"--default-character-set={names}", database)

    quoted = [key.replace("\\", "\\\\").replace("'", "''") for key in guide.KEYS]
    for database in ("latin1", "utf8mb3", "utf16"):
        storage.sql(f"CREATE DATABASE {database} CHARACTER SET {database}")
        check_answer("the installation", storage.sql(storage.guard, database), "")
        check_answer("falling fences", guard_all("utf8mb4", range(1000, 0, -1)), "")
        for names in ("latin1", "utf8mb3", "binary"):
            said = guard_all(names, len(quoted) * [1])
            cluster.check(said.count("stale fence 1:") == len(quoted), f"with {names}: {said}")
    # A client that converts would get a second fence for the same lock.
    call = "BEGIN; CALL lockstep_guard(CONVERT(_utf8mb4'größe' USING latin1), 1)"
    check_answer(call, storage.run_script(call), "the key is not UTF-8")


STORIES = [ignored_errors, late_snapshot, snapshot_isolation, grants, character_sets]
