"""SQLite, by its command-line program."""

import subprocess

from storage import Storage, client, cluster, find_program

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
]


class SQLite(Storage):
    name = "sqlite"
    heading = "SQLite"
    guard_file = "sqlite.sql"
    answers = ANSWERS
    mutants = {
        "accepts every fence": ("WHEN NEW.fence < OLD.fence", "WHEN false", "late_writes"),
        "keeps the greatest fence, but does not compare": (
            "SET fence = excluded.fence WHERE fence <> excluded.fence;\n"
            "    -- INSERT OR IGNORE would skip a wrong value without an error.\n"
            "    SELECT RAISE(ABORT, 'lockstep_guard needs the key of a lock and its fence')\n"
            "        WHERE NOT EXISTS (SELECT 1 FROM lockstep_fences"
            " WHERE key = NEW.key AND fence = NEW.fence);",
            "SET fence = max(fence, excluded.fence);", "late_writes"),
    }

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
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)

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
