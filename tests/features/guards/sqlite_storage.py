"""SQLite, by its command-line program."""

import subprocess

import isolation
from guide import KEYS
from storage import Storage, check_answer, client, cluster, find_program, released_guard

STALE = "INSERT INTO lockstep_guard (key, fence) VALUES ('a', 33)"
NO_FENCE = "the fence must be a positive integer"
ANSWERS = [
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('a', 9007199254740991)", ""),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('a', 9007199254740991)", ""),
    (STALE, 'stale fence 33: a later holder of "a" has fence 9007199254740991'),
    # Some programs bind numbers as text or as floating-point numbers.
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', '100')", ""),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', '99')", "stale fence 99"),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', 99.0)", "stale fence 99"),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', 100.0)", ""),
    # Other forms of INSERT change what happens after an error.
    ("REPLACE INTO lockstep_guard (key, fence) VALUES ('b', 99)", "stale fence 99"),
    ("INSERT OR IGNORE INTO lockstep_guard (key, fence) VALUES ('b', 99)", "stale fence 99"),
    ("INSERT OR IGNORE INTO lockstep_guard (key, fence) VALUES ('b', 'x')", "needs the key"),
    ("INSERT OR IGNORE INTO lockstep_guard (key, fence) VALUES ('c', NULL)", "needs the key"),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', '')", NO_FENCE),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', 0)", NO_FENCE),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('b', NULL)", "NOT NULL"),
    ("INSERT INTO lockstep_guard (key, fence) VALUES ('', 34)", "the key is missing"),
    ("INSERT INTO lockstep_guard (key, fence) VALUES (NULL, 34)", "NOT NULL"),
    ("SELECT fence FROM lockstep_fences WHERE key = 'b'", "100"),
    # The setting that SQLite recommends.
    ("PRAGMA trusted_schema = OFF; INSERT INTO lockstep_guard VALUES ('b', 101)", ""),
    ("PRAGMA trusted_schema = OFF; INSERT INTO lockstep_guard VALUES ('b', 100)",
     'stale fence 100: a later holder of "b" has fence 101'),
]


def journal_modes(storage, label):
    """The table of isolation levels is true with both kinds of journal."""
    for mode in ("wal", "delete"):
        check_answer(mode, storage.run_script(f"PRAGMA journal_mode = {mode}"), mode)
        isolation.table(storage, f"{label}/{mode}")


def blob_keys(storage, label):
    """Some programs bind a key as bytes. The last release stored these keys apart."""
    def guard(key, fence):
        return storage.run_script(f"INSERT INTO lockstep_guard VALUES ({key}, {fence})")

    text = f"'{label}/größe'"
    blob = f"CAST({text} AS BLOB)"
    guard(text, 34)
    check_answer(blob, guard(blob, 33), "has fence 34")
    if released := released_guard(storage):
        storage.install(released)
        guard(blob, 36)
        storage.install(storage.guard)
        check_answer(text, guard(text, 35), "has fence 36")


def encodings(storage, _label):
    """Keys stay apart in a database that stores UTF-16."""
    def run(text):
        return client(["sqlite3", f"{storage.directory}/utf-16.db"], text)

    def guard_all(fences):
        return run("".join(f"INSERT INTO lockstep_guard VALUES ('{key}', {fence});\n"
                           for key, fence in zip(quoted, fences)))

    quoted = [key.replace("'", "''") for key in KEYS]
    check_answer("the installation", run(f"PRAGMA encoding = 'UTF-16';\n{storage.guard}"), "")
    check_answer("falling fences", guard_all(range(1000, 0, -1)), "")
    said = guard_all(len(KEYS) * [1])
    cluster.check(said.count("stale fence 1:") == len(KEYS), f"late writes give: {said}")
    check_answer("a BLOB", run("INSERT INTO lockstep_guard VALUES (X'6162', 1)"), "as text")


class SQLite(Storage):
    name = "sqlite"
    heading = "SQLite"
    guard_file = "sqlite.sql"
    answers = ANSWERS
    mutants = {
        "accepts every fence": ("WHEN NEW.fence < OLD.fence", "WHEN false", "late_writes"),
        "keeps a BLOB apart from the same text": (
            "VALUES (CAST(NEW.key AS TEXT),", "VALUES (NEW.key,", "blob_keys"),
    }
    guard_statement = "INSERT INTO lockstep_guard (key, fence) VALUES ('{key}', {fence});"
    print_mark = ".print {mark}"
    levels = {f"BEGIN {kind}": f"BEGIN {kind};" for kind in ("DEFERRED", "IMMEDIATE", "EXCLUSIVE")}
    retry_errors = ["database is locked"]
    stories = [journal_modes, blob_keys, encodings]

    def start(self):
        find_program("sqlite3")
        self.make_directory()
        self.run_script("CREATE TABLE items (key TEXT PRIMARY KEY, value TEXT)")

    def run_script(self, text):
        """Unlike the other clients, this one has to stop at an error: see docs/guards.md."""
        return client(["sqlite3", "-bail", "-cmd", ".timeout 30000", f"{self.directory}/app.db"],
                      text)

    def session(self):
        return cluster.spawn(["stdbuf", "-oL", "sqlite3", f"{self.directory}/app.db"], text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT)

    @staticmethod
    def waiting(_connection):
        """Without a timeout, a client does not wait, but fails."""
        return 0

    def install(self, guard):
        output = self.run_script(guard)
        cluster.check(not output, f"the guard cannot be installed: {output}")

    def create(self, keys):
        rows = ", ".join(f"('{key}', 'empty')" for key in keys)
        self.run_script(f"INSERT INTO items VALUES {rows}")

    def write(self, key, fence, value):
        return self.run_script(f"""
            BEGIN IMMEDIATE;
            INSERT INTO lockstep_guard (key, fence) VALUES ('{key}', {fence});
            UPDATE items SET value = '{value}' WHERE key = '{key}';
            COMMIT;""")

    def claim(self, key, fence):
        return self.run_script(f"INSERT INTO lockstep_guard (key, fence) VALUES ('{key}', {fence})")

    def values(self):
        lines = self.run_script("SELECT key || ' ' || value FROM items").splitlines()
        return dict(line.split() for line in lines)
