"""PostgreSQL on a socket in the test's directory."""

import glob
import signal
import subprocess

import isolation
import postgresql_stories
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
    # The same function in a trigger for each row.
    ("CREATE TRIGGER each_row BEFORE UPDATE OR DELETE ON totals FOR EACH ROW"
     " EXECUTE FUNCTION lockstep_require_guard(); BEGIN; SELECT lockstep_guard('b', 34);"
     " UPDATE totals SET total = 4; DELETE FROM totals RETURNING total; COMMIT", "4"),
    # More keys than the server has advisory locks, with new and with recorded fences.
    *2 * [("SELECT count(lockstep_guard('many/' || n, 34)) FROM generate_series(1, 3000) n",
           "3000")],
    ("DELETE FROM lockstep_fences WHERE key LIKE 'many/%';"
     " SELECT 'left: ' || count(*) FROM lockstep_slots WHERE key LIKE 'many/%'", "left: 0"),
]


class PostgreSQL(Storage):
    name = "postgresql"
    heading = "PostgreSQL"
    guard_file = "postgresql.sql"
    mutants = {
        "accepts every fence": ("IF NOT accepted THEN", "IF false THEN", "late_writes"),
        "does not compare again after it has waited (G1)": (
            "WHERE seen.fence <= excluded.fence", "WHERE true", "overtaken"),
        "does not lock the fence (G2)": ("FOR SHARE;", ";", "many_keys"),
        "writes no slot (G3)": ("is_repeated OR lockstep", "true OR lockstep", "early_snapshot"),
        "checks only the first slot (G3)": (
            "generate_series(1, last_value)", "1", "shared_holders"),
        "has no queue (G4)": (
            "pg_advisory_xact_lock_shared(queue)", "''", "overlapping_transactions"),
        "forgets a fence after a serialization failure (G4)": (
            "PERFORM setval(", "PERFORM (", "overlapping_transactions"),
    }

    guard_call = "BEGIN; SELECT lockstep_guard('{key}', {fence});"
    guard_statement = "SELECT lockstep_guard('{key}', {fence});"
    print_mark = r"\echo {mark}"
    levels = {level: f"BEGIN ISOLATION LEVEL {level};" for level in isolation.LEVELS}
    # Begins a transaction and takes its snapshot.
    snapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM items LIMIT 0;"
    retry_errors = ["ERROR:  40001"]
    stories = [*isolation.STORIES, isolation.random_holders, *postgresql_stories.STORIES]
    answers = ANSWERS

    def start(self):
        self.make_directory()
        self.run_as_user(find_program("initdb", PROGRAMS), "-D", "data", "-U", "test",
                         "--no-sync", "--auth=trust", "--encoding=UTF8", "--locale=C")
        fsync = "on" if self.durable else "off"
        self.spawn_server(find_program("postgres", PROGRAMS), "-D", "data", "-c",
                          "listen_addresses=", "-c", f"unix_socket_directories={self.directory}",
                          "-c", f"fsync={fsync}", "-c", "dynamic_shared_memory_type=mmap",
                          "-c", "max_connections=20", "-c", "max_locks_per_transaction=16")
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
        return cluster.spawn(self.psql("-v", "VERBOSITY=verbose"), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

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

    def recorded_keys(self):
        return set(self.sql("SELECT key FROM lockstep_fences").split("\n"))

    @staticmethod
    def waiting(connection):
        """How many clients wait for a lock of another one."""
        return int(connection.run("SELECT count(*) FROM pg_locks WHERE NOT granted;"))
