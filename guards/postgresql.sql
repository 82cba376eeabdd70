-- Reject the writes of a process that has lost its Lockstep lock. For PostgreSQL 12 and later.
--
-- Install:  psql -v ON_ERROR_STOP=1 -f postgresql.sql
--           A second run keeps all recorded fences and all privileges.
--
-- Use:      BEGIN;
--           SELECT lockstep_guard('jobs/report', 34);  -- key and fence of the lock
--           ...                                        -- read, then write
--           COMMIT;
--
-- Rules:
--
-- G1  The recorded fence of a key never decreases.
-- G2  A transaction that has called lockstep_guard() locks the recorded fence until it ends. So the
--     guard of the next holder waits for it.
-- G3  The guard fails with a serialization failure if the transaction's snapshot lacks a guarded
--     transaction of a former holder. To notice this, each guarded transaction writes a row: the
--     fence, or a slot of lockstep_slots.
-- G4  A former holder cannot keep the next one out. Guards wait in a queue, and a serialization
--     failure by G3 makes the recorded fence stale.

-- One statement, so that the installation is atomic, also inside the transaction of a migration.
DO $install$
DECLARE
    callers_path text := current_setting('search_path');
    home text := quote_ident(current_schema());
    unprotected regclass;
BEGIN

-- A role may get its own schema after the first installation. The fences stay where they are.
IF current_schema() = current_user AND to_regclass('lockstep_fences') IS NOT NULL THEN
    SELECT relnamespace::regnamespace INTO home
        FROM pg_class WHERE oid = to_regclass('lockstep_fences');
END IF;
IF home IS NULL THEN
    RAISE EXCEPTION 'lockstep_guard: no schema of the search_path (%) exists', callers_path;
END IF;
-- The functions keep this path. In the default path, "$user" is another schema for each caller.
PERFORM set_config('search_path', home || ', pg_temp', true);

CREATE TABLE IF NOT EXISTS lockstep_fences (
    key text PRIMARY KEY,
    fence bigint NOT NULL
);

-- ---- G3 and G4. These functions run as their owner, so callers need only lockstep_fences. ----

-- Only the versions of the rows matter, and only to open transactions. Concurrent transactions of
-- one key use different slots, so that they do not wait for each other. No guard reads this table:
-- that would cause conflicts between different keys at SERIALIZABLE.
CREATE UNLOGGED TABLE IF NOT EXISTS lockstep_slots (
    key text,
    slot integer,
    PRIMARY KEY (key, slot)
);

-- Sequences, because snapshots and rollbacks do not affect them.
CREATE SEQUENCE IF NOT EXISTS lockstep_greatest_slot;
-- A hash of the key and the recorded fence of the last serialization failure by G3.
CREATE SEQUENCE IF NOT EXISTS lockstep_superseded MINVALUE -9223372036854775808;

-- Write a slot. Without may_lock, take no advisory lock, and wait for the first slot instead.
-- Returns false if a later holder has superseded the fence.
CREATE OR REPLACE FUNCTION lockstep_write_slot(lock_key text, lock_fence bigint, may_lock boolean)
RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
    candidate integer := 1;
BEGIN
    IF (SELECT last_value FROM lockstep_superseded) = hashtextextended(lock_key, lock_fence) THEN
        RETURN false;
    END IF;
    IF NOT may_lock THEN
        INSERT INTO lockstep_slots VALUES (lock_key, candidate)
            ON CONFLICT (key, slot) DO UPDATE SET slot = excluded.slot;
        RETURN true;
    END IF;
    LOOP
        BEGIN
            IF pg_try_advisory_xact_lock(
                    hashtextextended(current_schema() || ' ' || lock_key, candidate)) THEN
                INSERT INTO lockstep_slots VALUES (lock_key, candidate)
                    ON CONFLICT (key, slot) DO UPDATE SET slot = excluded.slot;
                EXIT;
            END IF;
        EXCEPTION WHEN serialization_failure THEN
            -- Usually, a transaction with the same fence has used the slot since the snapshot.
            IF candidate > (SELECT last_value FROM lockstep_greatest_slot) THEN
                RAISE;
            END IF;
        END;
        candidate := candidate + 1;
    END LOOP;
    WHILE candidate > 1 AND candidate > (SELECT last_value FROM lockstep_greatest_slot) LOOP
        PERFORM nextval('lockstep_greatest_slot');
    END LOOP;
    RETURN true;
END
$$;

CREATE OR REPLACE FUNCTION lockstep_check_snapshot() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
    -- This fails if it meets a row that is newer than the snapshot. The exception undoes it.
    INSERT INTO lockstep_slots
        SELECT OLD.key, generate_series(1, last_value) FROM lockstep_greatest_slot
        ON CONFLICT DO NOTHING;
    RAISE SQLSTATE '45001';
EXCEPTION
    WHEN SQLSTATE '45001' THEN
        RETURN NULL;
    WHEN serialization_failure THEN
        PERFORM setval('lockstep_superseded', hashtextextended(OLD.key, OLD.fence));
        RAISE EXCEPTION 'lockstep_guard: a former holder has committed since this transaction began'
            USING ERRCODE = 'serialization_failure',
            HINT = 'This process still has the lock. Roll back, and retry the transaction.';
END
$$;

CREATE OR REPLACE FUNCTION lockstep_delete_slots() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        DELETE FROM lockstep_slots;
    ELSE
        DELETE FROM lockstep_slots WHERE key = OLD.key;
    END IF;
    RETURN NULL;
END
$$;

IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('lockstep_fences')
                                        AND tgname = 'lockstep_check_snapshot') THEN
    CREATE TRIGGER lockstep_check_snapshot AFTER UPDATE ON lockstep_fences FOR EACH ROW
        WHEN (NEW.fence > OLD.fence
              AND current_setting('transaction_isolation') IN ('repeatable read', 'serializable'))
        EXECUTE FUNCTION lockstep_check_snapshot();
    CREATE TRIGGER lockstep_delete_slots AFTER DELETE ON lockstep_fences FOR EACH ROW
        EXECUTE FUNCTION lockstep_delete_slots();
    CREATE TRIGGER lockstep_delete_all_slots AFTER TRUNCATE ON lockstep_fences
        EXECUTE FUNCTION lockstep_delete_slots();
END IF;

-- ---- The guard ----

-- The key is UTF-8, whatever the encodings of the connection and the database are.
CREATE OR REPLACE FUNCTION lockstep_guard_bytes(key bytea, fence bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
#variable_conflict use_column
DECLARE
    lock_fence bigint := fence;
    -- Other encodings cannot store every key. There, bytes above 127 become \ooo.
    lock_key text := CASE getdatabaseencoding() WHEN 'UTF8' THEN convert_from(key, 'UTF8')
                     ELSE encode(convert(key, 'UTF8', 'UTF8'), 'escape') END;
    shown_key text := CASE pg_client_encoding() WHEN 'UTF8' THEN lock_key
                      ELSE encode(key, 'escape') END;
    queue bigint := hashtextextended(current_schema() || ' ' || lock_key, 0);
    -- The queues that this transaction has passed. All sessions share one small table of advisory
    -- locks, so only the first 16 keys use it. G1 to G3 do not depend on these locks.
    queues bigint[] := coalesce(nullif(current_setting('lockstep.queues', true), ''), '{}');
    is_repeated boolean := queue = ANY (queues);
    may_lock boolean := cardinality(queues) < 16;
    recorded bigint;
    is_locked boolean := false;
    accepted boolean := false;
    unused text;
BEGIN
    IF lock_key IS NULL OR lock_key = '' THEN
        RAISE EXCEPTION 'lockstep_guard: the key is missing'
            USING ERRCODE = 'invalid_parameter_value';
    END IF;
    IF lock_fence IS NULL OR lock_fence < 1 THEN
        RAISE EXCEPTION 'lockstep_guard: the fence of "%" must be a positive number, not %',
            shown_key, coalesce(lock_fence::text, 'NULL')
            USING ERRCODE = 'invalid_parameter_value';
    END IF;

    -- Assignments are faster than PERFORM, which runs a query.
    SELECT fence INTO recorded FROM lockstep_fences WHERE key = lock_key;
    IF recorded = lock_fence THEN
        -- The usual case. Holders of a shared lock have the same fence, and write at the same time.
        -- A row lock alone would let them pass the next holder, who waits for the row.
        IF may_lock THEN
            unused := pg_advisory_xact_lock_shared(queue);
        END IF;
        PERFORM FROM lockstep_fences WHERE key = lock_key AND fence = lock_fence FOR SHARE;
        is_locked := FOUND;
    ELSIF may_lock AND coalesce(recorded, 0) < lock_fence THEN
        unused := pg_advisory_xact_lock(queue);
    END IF;
    IF is_locked THEN
        accepted := is_repeated OR lockstep_write_slot(lock_key, lock_fence, may_lock);
    ELSIF coalesce(recorded, 0) <= lock_fence THEN
        INSERT INTO lockstep_fences AS seen (key, fence) VALUES (lock_key, lock_fence)
            ON CONFLICT (key) DO UPDATE SET fence = excluded.fence
            WHERE seen.fence <= excluded.fence;
        accepted := FOUND;
    END IF;
    IF NOT accepted THEN
        SELECT fence INTO recorded FROM lockstep_fences WHERE key = lock_key;
        RAISE EXCEPTION 'stale fence %: a later holder of "%" has %', lock_fence, shown_key,
            CASE WHEN recorded > lock_fence THEN 'fence ' || recorded ELSE 'a greater fence' END
            USING ERRCODE = '45000',
            HINT = 'This process has lost the lock. Roll back, and do not try again.';
    END IF;

    -- These settings end with the transaction. The second one is for lockstep_require_guard().
    IF may_lock AND NOT is_repeated THEN
        unused := set_config('lockstep.queues', (queues || queue)::text, true);
    END IF;
    unused := set_config('lockstep.guarded', 'yes', true);
END
$$;

CREATE OR REPLACE FUNCTION lockstep_guard(key text, fence bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    bytes bytea;
    unused text;
BEGIN
    -- psql and libpq send the UTF-8 of a key unchanged, also if the connection has another
    -- encoding. Other clients convert it to that encoding.
    IF pg_client_encoding() <> 'UTF8' THEN
        BEGIN
            bytes := convert(convert_to(key, pg_client_encoding()), 'UTF8', 'UTF8');
        EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
            bytes := NULL;
        END;
    END IF;
    unused := lockstep_guard_bytes(coalesce(bytes, convert_to(key, 'UTF8')), fence);
END
$$;

-- Every role that may call lockstep_guard() needs these, also if default privileges withhold them.
GRANT EXECUTE ON FUNCTION lockstep_guard_bytes, lockstep_write_slot TO PUBLIC;
REVOKE EXECUTE ON FUNCTION lockstep_check_snapshot, lockstep_delete_slots FROM PUBLIC;

-- ---- Tables that nobody may write without a guard ----

CREATE OR REPLACE FUNCTION lockstep_require_guard() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('lockstep.guarded', true) IS DISTINCT FROM 'yes' THEN
        RAISE EXCEPTION 'table "%" is guarded: call lockstep_guard(key, fence) first, in the same transaction',
            TG_TABLE_NAME USING ERRCODE = '45000';
    END IF;
    -- In a trigger BEFORE each row, NULL would skip the row.
    IF TG_OP = 'DELETE' THEN
        RETURN OLD;
    END IF;
    RETURN NEW;
END
$$;

-- A table, its partitions and the tables that inherit from it. Parents come first.
CREATE OR REPLACE FUNCTION lockstep_table_tree(root regclass) RETURNS SETOF regclass
LANGUAGE sql STABLE AS $$
    WITH RECURSIVE tree (member, depth) AS (
        SELECT root::oid, 0
        UNION ALL
        SELECT inhrelid, depth + 1 FROM pg_catalog.pg_inherits JOIN tree ON inhparent = member
    )
    SELECT member::regclass FROM tree GROUP BY member ORDER BY max(depth)
$$;

-- A statement trigger fires only for the table that the statement names. A row trigger fires for
-- the table that has the row, and new partitions inherit it. But it does not fire for TRUNCATE.
CREATE OR REPLACE FUNCTION lockstep_protect(root regclass) RETURNS void
LANGUAGE plpgsql STRICT SET search_path FROM CURRENT AS $$
DECLARE
    member regclass;
    present name[];
BEGIN
    FOR member IN SELECT lockstep_table_tree(root) LOOP
        present := ARRAY(SELECT tgname FROM pg_trigger WHERE tgrelid = member);
        IF 'lockstep_guarded_row' <> ALL (present) THEN
            EXECUTE format($sql$
                CREATE TRIGGER lockstep_guarded_row AFTER INSERT OR UPDATE OR DELETE ON %s
                FOR EACH ROW WHEN (current_setting('lockstep.guarded', true) IS DISTINCT FROM 'yes')
                EXECUTE FUNCTION lockstep_require_guard()$sql$, member);
        END IF;
        IF 'lockstep_guarded' <> ALL (present) THEN
            EXECUTE format($sql$
                CREATE TRIGGER lockstep_guarded BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s
                EXECUTE FUNCTION lockstep_require_guard()$sql$, member);
        END IF;
    END LOOP;
END
$$;

CREATE OR REPLACE FUNCTION lockstep_unprotect(root regclass) RETURNS void
LANGUAGE plpgsql STRICT SET search_path FROM CURRENT AS $$
DECLARE
    member regclass;
    trigger_name name;
BEGIN
    FOR member IN SELECT lockstep_table_tree(root) LOOP
        FOR trigger_name IN SELECT tgname FROM pg_trigger
                WHERE tgrelid = member AND tgfoid = 'lockstep_require_guard'::regproc LOOP
            EXECUTE format('DROP TRIGGER %I ON %s', trigger_name, member);
        END LOOP;
    END LOOP;
END
$$;

FOR unprotected IN
    SELECT tgrelid FROM pg_trigger
        WHERE tgfoid = 'lockstep_require_guard()'::regprocedure
          AND EXISTS (SELECT FROM pg_inherits WHERE tgrelid IN (inhparent, inhrelid))
    EXCEPT SELECT tgrelid FROM pg_trigger WHERE tgname = 'lockstep_guarded_row'
LOOP
    RAISE WARNING 'the trigger on % misses writes through its partitions or parents', unprotected
        USING HINT = format('Run: SELECT %s.lockstep_protect(%L);', home, unprotected);
END LOOP;

PERFORM set_config('search_path', callers_path, true);
END
$install$;
