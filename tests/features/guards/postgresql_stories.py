"""Stories for what only PostgreSQL has."""

import guide
from isolation import Stage
from storage import check_answer, client, cluster, released_guard


def shared_holders(storage, label):
    """Transactions with one fence do not wait for each other. The new holder misses none."""
    with Stage(storage, f"{label}/shared") as stage:
        for begin in storage.levels.values():
            stage.next_key()
            stage.other.expect(f"{begin} {stage.guard(33)}")
            stage.old.expect(f"{begin} SAVEPOINT s; {stage.guard(33)} {stage.insert()}")
            stage.other.expect("ROLLBACK;")
            stage.waits(stage.new, f"{storage.snapshot} {stage.guard(34)}")
            stage.old.expect("COMMIT;")
            stage.finish_new(stage.new.answer(), storage.snapshot)


def separate_keys(storage, label):
    """At SERIALIZABLE, the guards of different keys do not make each other fail."""
    begin = storage.levels["SERIALIZABLE"]
    with Stage(storage, f"{label}/separate") as stage:
        stage.next_key()
        stage.other.expect(stage.guard(33, "/other"))
        for fence in (33, 34, 34):
            for connection, suffix in ((stage.old, ""), (stage.other, "/other")):
                # A scan of the whole table would conflict with every other key.
                connection.expect(f"{begin} SET LOCAL enable_seqscan = off;"
                                  f" {stage.guard(fence, suffix)}")
            stage.old.expect("COMMIT;")
            stage.other.expect("COMMIT;")


def partitions(storage, _label):
    """A protected table rejects each way to write its rows without a guard."""
    protect, unprotect = (next(block for block in guide.blocks_of(storage.heading) if name in block)
                          for name in ("lockstep_protect", "lockstep_unprotect"))
    writes = ["INSERT INTO reports VALUES (1)", "INSERT INTO low VALUES (1)",
              "UPDATE lowest SET n = 2", "DELETE FROM lowest", "TRUNCATE lowest",
              "INSERT INTO later VALUES (10)", "COPY later FROM STDIN;\n11\n\\.\n",
              "UPDATE parent SET n = 2", "INSERT INTO grandchild VALUES (1)", "TRUNCATE reports"]
    with storage.connect() as connection:
        connection.expect("""SET client_min_messages = warning; DROP TABLE IF EXISTS reports;
            CREATE TABLE reports (n int) PARTITION BY RANGE (n);
            CREATE TABLE low PARTITION OF reports FOR VALUES FROM (0) TO (9) PARTITION BY RANGE (n);
            CREATE TABLE lowest PARTITION OF low FOR VALUES FROM (0) TO (5);
            CREATE TABLE parent (n int);
            CREATE TABLE child () INHERITS (parent);
            CREATE TABLE grandchild () INHERITS (child);
            INSERT INTO reports VALUES (1); INSERT INTO child VALUES (1);
            CREATE TRIGGER guarded BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON reports
                EXECUTE FUNCTION lockstep_require_guard();""")
        check_answer("the installation", storage.sql(storage.guard), "lockstep_protect('reports')")
        connection.expect(f"""{protect} {protect} SELECT lockstep_protect('child');
            CREATE TABLE later PARTITION OF reports FOR VALUES FROM (10) TO (20);""")
        cluster.check("WARNING" not in storage.sql(storage.guard), "a needless warning")
        for write in writes:
            connection.expect(f"{write};", "is guarded")
            connection.expect(f"BEGIN; SELECT lockstep_guard('partitions', 1); {write}; ROLLBACK;")
        connection.expect(f"{unprotect} SELECT lockstep_unprotect('child'); {';'.join(writes)};")


def roles(storage, _label):
    """Roles with their own schemas use one guard, with the privileges that the page names."""
    def run(role, text, expected=""):
        said = client(storage.psql("-d", "roles", "-U", role),
                      f"SET client_min_messages = warning; {text}")
        check_answer(text[-200:], said.strip(), expected)

    def use(schema):
        for fence in (34, 34, 35):
            run("app", f"BEGIN ISOLATION LEVEL REPEATABLE READ;"
                       f" SELECT {schema}.lockstep_guard('a', {fence}); COMMIT")
        run("app", f"SELECT {schema}.lockstep_guard('a', 34)", "stale fence 34")

    grant = next(block for block in guide.blocks_of(storage.heading) if block.startswith("GRANT"))
    storage.sql("CREATE DATABASE roles; CREATE ROLE app LOGIN; CREATE ROLE first LOGIN;"
                " CREATE ROLE second LOGIN; CREATE ROLE stranger LOGIN")
    run("test", "CREATE SCHEMA AUTHORIZATION app; CREATE SCHEMA AUTHORIZATION first;"
                " GRANT CREATE ON SCHEMA public TO second")
    run("app", "CREATE TABLE lockstep_fences (key text PRIMARY KEY, fence bigint)")
    run("first", f"{storage.guard} {grant} GRANT USAGE ON SCHEMA first TO app")
    use("first")
    run("first", "SELECT lockstep_guard('a', 34)", "stale fence 34")

    # This role installs the last release, and gets its schema afterwards.
    run("second", f"{released_guard(storage) or storage.guard} {grant}"
                  " SELECT lockstep_guard('a', 34)")
    run("test", "CREATE SCHEMA AUTHORIZATION second")
    run("second", "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;"
                  f" BEGIN; {storage.guard} SHOW search_path; COMMIT", '"$user", public')
    run("second", "SELECT lockstep_guard('a', 33)", "stale fence 33")
    use("public")
    run("stranger", "SELECT lockstep_guard('a', 36)", "permission denied")


def encodings(storage, _label):
    """A key is the same lock in each encoding of database and connection."""
    def call(key, fence):
        return f"SELECT lockstep_guard('{key}', {fence});\n"

    def check_stale(calls, count):
        said = run(calls)
        cluster.check(said.count("stale fence 1:") == count == said.count("ERROR"),
                      f"in a database with {encoding}:\n{calls}\n{said}")

    def run(text):
        return client(storage.psql("-d", encoding.lower()), text).strip()

    quoted = [key.replace("'", "''") for key in guide.KEYS]
    as_bytes = next(block for block in guide.blocks_of("Keys") if "lockstep_guard_bytes" in block)
    for encoding in ("UTF8", "LATIN1", "SQL_ASCII", "EUC_JP"):
        storage.sql(f"CREATE DATABASE {encoding} ENCODING '{encoding}' TEMPLATE template0")
        run(storage.guard)
        calls = "".join(f"SELECT lockstep_guard_bytes('\\x{key.encode().hex()}', {1000 - number});"
                        for number, key in enumerate(guide.KEYS))
        check_answer(f"falling fences in {encoding}", run(calls), "")
        check_stale(f"\\encoding UTF8\n{call('größe', 1)}", 1)
        if encoding != "EUC_JP":  # psql sends the bytes of UTF-8, whatever it has announced
            check_stale("\\encoding LATIN1\n" + "".join(call(key, 1) for key in quoted),
                        len(quoted))
        if encoding in ("UTF8", "LATIN1"):  # other clients convert
            converted = "größe".encode("latin-1").decode(errors="surrogateescape")
            check_stale(f"\\encoding LATIN1\n{call(converted, 1)}", 1)
        said = guide.shell(storage, as_bytes, fails=True, PGDATABASE=encoding.lower(),
                           LOCKSTEP_KEY=64 * "🔒", LOCKSTEP_FENCE="1")
        check_answer(as_bytes, said, "stale fence 1:")


STORIES = [shared_holders, separate_keys, partitions, roles, encodings]
