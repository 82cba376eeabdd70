"""MariaDB on a socket in the test's directory."""

import subprocess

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
    ("CALL lockstep_guard('b', 100)", "call START TRANSACTION first"),
    ("SET autocommit = 0; CALL lockstep_guard('b', 100); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard(REPEAT('k', 256), 34); COMMIT", ""),
    ("START TRANSACTION; CALL lockstep_guard(REPEAT('k', 256), 33)", 'kkkk" has fence 34'),
    # The mode of the session does not matter.
    ("SET sql_mode = ''; START TRANSACTION; CALL lockstep_guard('b', 99)", 'has fence 100'),
    # Programs that ignore the error, or do not begin a transaction.
    ("CREATE TABLE totals (total INT); INSERT INTO totals VALUES (1)", ""),
    ("START TRANSACTION; CALL lockstep_guard('b', 99); UPDATE totals SET total = 2", READ_ONLY),
    ("CALL lockstep_guard('b', 100); UPDATE totals SET total = 2; UPDATE totals SET total = 2",
     READ_ONLY),
    ("START TRANSACTION; UPDATE totals SET total = 2; CALL lockstep_guard('b', 99); COMMIT",
     "stale fence"),
    ("SELECT total FROM totals", "1\n"),
    # The session can write again after the end of the transaction.
    ("START TRANSACTION; CALL lockstep_guard('b', 99); ROLLBACK; UPDATE totals SET total = 3",
     "stale fence"),
    ("SELECT total FROM totals", "3\n"),
]


class MariaDB(Storage):
    name = "mariadb"
    heading = "MariaDB and MySQL"
    guard_file = "mariadb.sql"
    stories = ["guide", "answers", "open_transaction"]
    answers = ANSWERS
    mutants = {
        "accepts every fence": ("IF(fence <= lock_fence,", "IF(true,", "late_writes"),
        "keeps the greatest fence, but does not fail": (
            "lock_fence, NULL);", "lock_fence, fence);", "late_writes"),
        "lets a program go on that ignores the error (G3)": (
            "        START TRANSACTION READ ONLY;\n", "", "late_writes"),
        "does not keep the lock on the fence (G2)": (
            "IF error_text IS NOT NULL THEN",
            "COMMIT; START TRANSACTION; IF error_text IS NOT NULL THEN", "open_transaction"),
    }
    guard_call = "START TRANSACTION; CALL lockstep_guard('{key}', {fence});"

    def start(self):
        self.make_directory()
        with open(f"{self.directory}/.my.cnf", "w", encoding="utf-8") as file:
            file.write(f"[client]\nuser = root\nsocket = {self.directory}/socket\n")
        self.run_as_user(find_program("mariadb-install-db"), "--no-defaults",
                         f"--datadir={self.directory}/data", "--skip-test-db",
                         "--auth-root-authentication-method=normal")
        self.spawn_server(find_program("mariadbd"), "--no-defaults", "--skip-networking",
                          f"--datadir={self.directory}/data", f"--socket={self.directory}/socket",
                          f"--pid-file={self.directory}/pid")
        cluster.wait_until("the start of MariaDB", lambda: self.sql("SELECT 'up'") == "up\n")
        self.sql("CREATE DATABASE app; USE app;"
                 " CREATE TABLE items (`key` VARCHAR(256) PRIMARY KEY, value TEXT)")

    def mariadb(self, *options):
        return ["mariadb", "--no-defaults", "-N", "-B", "--unbuffered", "-u", "root", "-S",
                f"{self.directory}/socket", *options]

    def sql(self, text, *options):
        return client(self.mariadb(*options), text)

    def run_script(self, text):
        """Go on after errors."""
        return self.sql(text, "--force", "app")

    def environment(self):
        return {"HOME": self.directory}

    def session(self):
        return cluster.spawn(self.mariadb("app"), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True)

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

    def waiting(self):
        """How many clients wait for a lock of another one."""
        return int(self.sql("SELECT COUNT(*) FROM information_schema.innodb_trx"
                            " WHERE trx_state = 'LOCK WAIT'"))
