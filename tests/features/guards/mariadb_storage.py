"""MariaDB or MySQL on a socket in the test's directory."""

import os
import subprocess

import isolation
import mariadb_stories
from storage import Storage, client, cluster, find_program

READ_ONLY = "Cannot execute statement in a READ ONLY transaction"
ANSWERS = [
    ("START TRANSACTION; CALL lockstep_guard('a', 9007199254740991); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('a', 9007199254740991); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('a', 34)",
     'stale fence 34: a later holder of "a" has fence 9007199254740991'),
    ("START TRANSACTION; CALL lockstep_guard('A', 34); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('a ', 34); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('b', 100); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('b', '99')", "stale fence 99"),
    ("START TRANSACTION; CALL lockstep_guard('b', 0)", "must be a positive number, not 0"),
    ("START TRANSACTION; CALL lockstep_guard('b', NULL)", "must be a positive number, not NULL"),
    ("START TRANSACTION; CALL lockstep_guard('', 34)", "the key is missing"),
    ("START TRANSACTION; CALL lockstep_guard(NULL, 34)", "the key is missing"),
    ("SET autocommit = 0; CALL lockstep_guard('b', 100); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard(REPEAT('k', 256), 34); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard(REPEAT('k', 256), 33)", 'kkkk" has fence 34'),
    # The mode of the session does not matter.
    ("SET sql_mode = ''; START TRANSACTION; CALL lockstep_guard('b', 99)", 'has fence 100'),
    ("SET sql_mode = ''; START TRANSACTION; CALL lockstep_guard(REPEAT('k', 257), 34)",
     "more than 256 bytes"),
    # Some programs bind numbers as floating-point numbers.
    ("START TRANSACTION; CALL lockstep_guard('c', 3682197106958337e0); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard('c', 3682197106958336.0)", "fence 3682197106958337"),
    # Programs that ignore the error.
    ("CREATE TABLE totals (total INT); INSERT INTO totals VALUES (1)", ""),
    ("START TRANSACTION; CALL lockstep_guard('b', 99); UPDATE totals SET total = 2", READ_ONLY),
    ("START TRANSACTION; CALL lockstep_guard('b', 'x'); UPDATE totals SET total = 2", READ_ONLY),
    ("START TRANSACTION; CALL lockstep_guard(REPEAT('k', 257), 34); UPDATE totals SET total = 2",
     READ_ONLY),
    ("START TRANSACTION; UPDATE totals SET total = 2; CALL lockstep_guard('b', 99); COMMIT",
     "stale fence"),
    ("SELECT total FROM totals", "1\n"),
    # The session can write again after the end of the transaction.
    ("START TRANSACTION; CALL lockstep_guard('b', 99); ROLLBACK; UPDATE totals SET total = 3",
     "stale fence"),
    ("SELECT total FROM totals", "3\n"),
    # The table shows the same two columns as in every other database.
    ("INSERT INTO lockstep_fences VALUES ('d', 7); SELECT *, 'end' FROM lockstep_fences"
     " WHERE `key` = 'd'", "7\tend"),
]


class MariaDB(Storage):
    name = "mariadb"
    heading = "MariaDB and MySQL"
    guard_file = "mariadb.sql"
    stories = [*isolation.STORIES, isolation.random_holders, *mariadb_stories.STORIES]
    answers = [*ANSWERS,
               ("CALL lockstep_guard('b', 100)", "call START TRANSACTION first"),
               ("CALL lockstep_guard('b', 100); UPDATE totals SET total = 2", READ_ONLY)]
    mutants = {
        "accepts every fence": ("IF recorded_fence > lock_fence", "IF false", "late_writes"),
        "does not compare again after it has waited (G1)": (
            "SELECT fence INTO recorded_fence", "SELECT fence INTO @unused", "overtaken"),
        "lets a program go on that ignores the error (G3)": (
            "        START TRANSACTION READ ONLY;\n", "", "late_writes"),
        "does not keep the lock on the fence (G2)": (
            "END//\n\nDELIMITER ;", "COMMIT AND CHAIN; END//\n\nDELIMITER ;", "many_keys"),
        "does not count its calls (G4)": ("calls = calls + 1", "calls = 1", "early_snapshot"),
        "takes the snapshot of the program": (
            "ROLLBACK TO SAVEPOINT lockstep_guard;", "", "late_snapshot"),
    }
    guard_call = "START TRANSACTION; CALL lockstep_guard('{key}', {fence});"
    guard_statement = "CALL lockstep_guard('{key}', {fence});"
    print_mark = "SELECT '{mark}';"
    # Begins a transaction and takes its snapshot.
    snapshot = "START TRANSACTION WITH CONSISTENT SNAPSHOT;"
    levels = {**{level: f"SET TRANSACTION ISOLATION LEVEL {level}; START TRANSACTION;"
                 for level in isolation.LEVELS}, "WITH CONSISTENT SNAPSHOT": snapshot}
    retry_errors = ["ERROR 1213 (40001)"]
    program = "mariadb"

    def start(self):
        self.make_directory()
        with open(f"{self.directory}/.my.cnf", "w", encoding="utf-8") as file:
            file.write(f"[client]\nuser = root\nsocket = {self.directory}/socket\n")
        self.start_server(f"--datadir={self.directory}/data", "--skip-networking",
                          f"--socket={self.directory}/socket", f"--pid-file={self.directory}/pid",
                          f"--innodb-flush-log-at-trx-commit={int(self.durable)}")
        cluster.wait_until("the start of MariaDB", lambda: self.sql("SELECT 'up'") == "up\n")
        self.sql("CREATE DATABASE app; USE app;"
                 " CREATE TABLE items (`key` VARCHAR(256) PRIMARY KEY, value TEXT)")

    def start_server(self, data, *options):
        self.run_as_user(find_program("mariadb-install-db"), "--no-defaults", data,
                         "--skip-test-db", "--auth-root-authentication-method=normal")
        self.spawn_server(find_program("mariadbd"), "--no-defaults", data, *options)

    def mariadb(self, *options):
        return [self.program, "--no-defaults", "-N", "-B", "--unbuffered", "-u", "root", "-S",
                f"{self.directory}/socket", *options]

    def sql(self, text, *options):
        return client(self.mariadb(*options), text)

    def run_script(self, text):
        """Go on after errors."""
        return self.sql(text, "--force", "app")

    def environment(self):
        return {"HOME": self.directory}

    def session(self):
        return cluster.spawn(self.mariadb("--force", "app"), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def install(self, guard):
        output = self.sql(guard, "app")
        cluster.check(not output, f"the guard cannot be installed: {output}")

    def create(self, keys):
        rows = ", ".join(f"('{key}', 'empty')" for key in keys)
        self.run_script(f"INSERT INTO items VALUES {rows}")

    def write(self, key, fence, value):
        return self.run_script(f"""{self.guard_call.format(key=key, fence=fence)}
            UPDATE items SET value = '{value}' WHERE `key` = '{key}';
            COMMIT;""")

    def claim(self, key, fence):
        return self.run_script(f"{self.guard_call.format(key=key, fence=fence)} COMMIT;")

    def values(self):
        lines = self.run_script("SELECT CONCAT(`key`, ' ', value) FROM items").splitlines()
        return dict(line.split() for line in lines)

    @staticmethod
    def waiting(connection):
        """How many clients wait for a lock of another one."""
        return int(connection.run("SHOW STATUS LIKE 'Innodb_row_lock_current_waits';").split()[1])


class MySQL(MariaDB):
    """Debian has no MySQL. To test it, put its mysqld and mysql into PATH."""

    name = "mysql"
    program = "mysql"
    # It cannot tell whether a transaction is open.
    answers = [*ANSWERS, ("CALL lockstep_guard('b', 100); CALL lockstep_guard('b', 101)", "")]

    def start_server(self, data, *options):
        self.run_as_user(find_program("mysqld"), "--no-defaults", data, "--initialize-insecure")
        self.spawn_server(find_program("mysqld"), "--no-defaults", data, "--mysqlx=OFF", *options)

    def environment(self):
        """The page calls the client mariadb."""
        if not os.path.exists(f"{self.directory}/mariadb"):
            os.symlink(find_program("mysql"), f"{self.directory}/mariadb")
        return {**super().environment(), "PATH": f"{self.directory}:{os.environ['PATH']}"}
