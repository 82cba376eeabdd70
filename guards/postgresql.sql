-- Reject the writes of a process that has lost its Lockstep lock. For PostgreSQL 12 and later.
--
-- Install:  psql -v ON_ERROR_STOP=1 -f postgresql.sql
--           A second run keeps all recorded fences.
--
-- Use:      BEGIN;
--           SELECT lockstep_guard('jobs/report', 34);  -- key and fence of the lock
--           ...                                        -- read, then write
--           COMMIT;
--
-- Two rules make this safe:
--
-- G1  The recorded fence of a key never decreases.
-- G2  A transaction that has called lockstep_guard() locks the recorded fence until it ends. So the
--     guard of the next holder waits for it, and the next holder then reads what it has written.

CREATE TABLE IF NOT EXISTS lockstep_fences (
    key text PRIMARY KEY,
    fence bigint NOT NULL
);

CREATE OR REPLACE FUNCTION lockstep_guard(key text, fence bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
#variable_conflict use_column
DECLARE
    greatest_fence bigint;
    unused text;
BEGIN
    IF lockstep_guard.key IS NULL OR lockstep_guard.key = '' THEN
        RAISE EXCEPTION 'lockstep_guard: the key is missing'
            USING ERRCODE = 'invalid_parameter_value';
    END IF;
    IF lockstep_guard.fence IS NULL OR lockstep_guard.fence < 1 THEN
        RAISE EXCEPTION 'lockstep_guard: the fence of "%" must be a positive number, not %',
            lockstep_guard.key, coalesce(lockstep_guard.fence::text, 'NULL')
            USING ERRCODE = 'invalid_parameter_value';
    END IF;

    -- The usual case. Holders of a shared lock have the same fence. FOR SHARE lets them write at
    -- the same time.
    PERFORM FROM lockstep_fences AS seen
        WHERE seen.key = lockstep_guard.key AND seen.fence = lockstep_guard.fence FOR SHARE;
    IF NOT FOUND THEN
        INSERT INTO lockstep_fences AS seen (key, fence)
            VALUES (lockstep_guard.key, lockstep_guard.fence)
            ON CONFLICT (key) DO UPDATE SET fence = excluded.fence
            WHERE seen.fence <= excluded.fence;
        IF NOT FOUND THEN
            SELECT seen.fence INTO greatest_fence
                FROM lockstep_fences AS seen WHERE seen.key = lockstep_guard.key;
            RAISE EXCEPTION 'stale fence %: a later holder of "%" has fence %',
                lockstep_guard.fence, lockstep_guard.key, greatest_fence
                USING ERRCODE = '45000',
                HINT = 'This process has lost the lock. Roll back, and do not try again.';
        END IF;
    END IF;

    -- For lockstep_require_guard(). It ends with the transaction. An assignment is faster than
    -- PERFORM, which runs a query.
    unused := set_config('lockstep.guarded', 'yes', true);
END
$$;

-- A trigger for tables that nobody may write without a guard:
--
--     CREATE TRIGGER guarded BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON reports
--         EXECUTE FUNCTION lockstep_require_guard();
CREATE OR REPLACE FUNCTION lockstep_require_guard() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('lockstep.guarded', true) IS DISTINCT FROM 'yes' THEN
        RAISE EXCEPTION 'table "%" is guarded: call lockstep_guard(key, fence) first, in the same transaction',
            TG_TABLE_NAME USING ERRCODE = '45000';
    END IF;
    RETURN NULL;
END
$$;
