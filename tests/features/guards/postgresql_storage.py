"""PostgreSQL on a socket in the test's directory."""

import glob
import signal
import subprocess

from storage import Storage, client, cluster, find_program

# Debian's programs in PATH are slower: they first choose a version.
PROGRAMS = sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True)
# One after another, in one database.
ANSWERS = [
    ("SELECT lockstep_guard('a', 9007199254740991)", ""),
    ("SELECT lockstep_guard('a', 9007199254740991)", ""),
    ("SELECT lockstep_guard('a', 34)",
     'stale fence 34: a later holder of "a" has fence 9007199254740991'),
    ("SELECT lockstep_guard('b', 34)", ""),
    ("SELECT lockstep_guard(key => 'b', fence => 33)", "stale fence 33"),
    ("SELECT lockstep_guard('b', 0)", 'the fence of "b" must be a positive number, not 0'),
    ("SELECT lockstep_guard('b', NULL)", 'the fence of "b" must be a positive number, not NULL'),
    ("SELECT lockstep_guard('', 34)", "the key is missing"),
    ("SELECT lockstep_guard(NULL, 34)", "the key is missing"),
    # A key is text, whatever is in it.
    ("SELECT lockstep_guard($$it's %s \"x\"$$, 2); SELECT lockstep_guard($$it's %s \"x\"$$, 1)",
     """a later holder of "it's %s "x"" has fence 2"""),
    # Other schemas find the table of the guard.
    ("SET search_path = pg_catalog; SELECT public.lockstep_guard('b', 33)", "stale fence 33"),
    # Another isolation level.
    ("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT lockstep_guard('b', 34); COMMIT", ""),
    # A table that needs a guard.
    ("CREATE TABLE totals (total int); INSERT INTO totals VALUES (1);"
     "CREATE TRIGGER guarded BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON totals"
     " EXECUTE FUNCTION lockstep_require_guard()", ""),
    ("UPDATE totals SET total = 2", 'table "totals" is guarded'),
    ("TRUNCATE totals", 'table "totals" is guarded'),
    ("SELECT lockstep_guard('b', 34);\nUPDATE totals SET total = 2;", 'table "totals" is guarded'),
    ("BEGIN; SAVEPOINT s; SELECT lockstep_guard('b', 33); ROLLBACK TO s; UPDATE totals"
     " SET total = 2; COMMIT", 'table "totals" is guarded'),
    ("SELECT total FROM totals", "1"),
    ("BEGIN; SELECT lockstep_guard('b', 34); UPDATE totals SET total = 3; COMMIT", ""),
    ("SELECT total FROM totals", "3"),
]


class PostgreSQL(Storage):
    name = "postgresql"
    heading = "PostgreSQL"
    guard_file = "postgresql.sql"
    mutants = {
        "accepts every fence": (
            "WHERE seen.fence <= excluded.fence", "WHERE true", "late_writes"),
        "keeps the greatest fence, but does not compare": (
            "SET fence = excluded.fence\n            WHERE seen.fence <= excluded.fence",
            "SET fence = greatest(seen.fence, excluded.fence)", "late_writes"),
        "does not lock the fence (G2)": ("FOR SHARE;", ";", "open_transaction"),
    }

    guard_call = "BEGIN; SELECT lockstep_guard('{key}', {fence});"
    stories = ["guide", "answers", "open_transaction"]
    answers = ANSWERS

    def start(self):
        self.make_directory()
        self.run_as_user(find_program("initdb", PROGRAMS), "-D", "data", "-U", "test",
                         "--no-sync", "--auth=trust", "--encoding=UTF8", "--locale=C")
        fsync = "on" if self.durable else "off"
        self.spawn_server(find_program("postgres", PROGRAMS), "-D", "data", "-c",
                          "listen_addresses=", "-c", f"unix_socket_directories={self.directory}",
                          "-c", f"fsync={fsync}", "-c", "dynamic_shared_memory_type=mmap")
        cluster.wait_until("the start of PostgreSQL", lambda: self.sql("SELECT 'up'") == "up\n")
        self.sql("CREATE TABLE items (key text PRIMARY KEY, value text)")

    def stop(self):
        # SIGTERM would wait until all clients have gone.
        if self.process is not None:
            self.process.send_signal(signal.SIGINT)
            self.process.wait(30)

    def psql(self, *options):
        return [find_program("psql", PROGRAMS), "-X", "-q", "-A", "-t", "-h", self.directory, "-U",
                "test", "-d", "postgres", *options]

    def sql(self, text):
        """Run statements. Like psql, go on after errors."""
        return client(self.psql(), text)

    def run_script(self, text):
        return "".join(line + "\n" for line in self.sql(text).splitlines() if line)

    def environment(self):
        return {"PGHOST": self.directory, "PGUSER": "test", "PGDATABASE": "postgres"}

    def session(self):
        return cluster.spawn(self.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True)

    def install(self, guard):
        output = client(self.psql("-v", "ON_ERROR_STOP=1"), guard)
        cluster.check("ERROR" not in output, f"the guard cannot be installed: {output}")

    def create(self, keys):
        rows = ", ".join(f"('{key}', 'empty')" for key in keys)
        self.sql(f"INSERT INTO items VALUES {rows}")

    def write(self, key, fence, value):
        return self.sql(f"""{self.guard_call.format(key=key, fence=fence)}
            UPDATE items SET value = '{value}' WHERE key = '{key}';
            COMMIT;""")

    def claim(self, key, fence):
        return self.sql(f"SELECT lockstep_guard('{key}', {fence})")

    def values(self):
        lines = self.sql("SELECT key || ' ' || value FROM items").splitlines()
        return dict(line.split() for line in lines)

    def waiting(self):
        """How many clients wait for a lock of another one."""
        return int(self.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"))
