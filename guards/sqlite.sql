-- Reject the writes of a process that has lost its Lockstep lock. For SQLite 3.38 and later.
--
-- Install:  sqlite3 -bail reports.db <sqlite.sql
--           A second run keeps all recorded fences.
--
-- Use:      BEGIN IMMEDIATE;
--           INSERT INTO lockstep_guard (key, fence) VALUES ('jobs/report', 34);
--           ...                                        -- read, then write
--           COMMIT;
--
--           key and fence are those of the lock. Stop if the INSERT fails.
--
-- Two rules make this safe:
--
-- G1  The recorded fence of a key never decreases.
-- G2  Only one transaction writes at a time. So the guard of the next holder waits for it, and the
--     next holder then reads what it has written.

BEGIN IMMEDIATE;

CREATE TABLE IF NOT EXISTS lockstep_fences (
    key TEXT NOT NULL PRIMARY KEY CONSTRAINT "the key is missing" CHECK (key <> ''),
    fence INTEGER NOT NULL CONSTRAINT "the fence must be a positive integer"
        CHECK (typeof(fence) = 'integer' AND fence > 0)
);

DROP VIEW IF EXISTS lockstep_guard;
DROP TRIGGER IF EXISTS lockstep_fences_increase;

-- Earlier guards stored a key that came as a BLOB apart from the same key as text. In a database
-- with the encoding UTF-16, 'a' has two bytes, and CAST cannot read a BLOB as UTF-8.
INSERT INTO lockstep_fences (key, fence)
    SELECT CAST(key AS TEXT), fence FROM lockstep_fences
    WHERE typeof(key) = 'blob' AND length(key) > 0 AND length(CAST('a' AS BLOB)) = 1
    ON CONFLICT (key) DO UPDATE SET fence = max(fence, excluded.fence);
DELETE FROM lockstep_fences WHERE typeof(key) = 'blob' AND length(CAST('a' AS BLOB)) = 1;

CREATE VIEW lockstep_guard (key, fence) AS SELECT key, fence FROM lockstep_fences;

CREATE TRIGGER lockstep_guard_insert INSTEAD OF INSERT ON lockstep_guard
BEGIN
    SELECT RAISE(ABORT, 'lockstep_guard: this database uses UTF-16: pass the key as text, not as a BLOB')
        WHERE typeof(NEW.key) = 'blob' AND length(CAST('a' AS BLOB)) > 1;
    INSERT INTO lockstep_fences (key, fence) VALUES (CAST(NEW.key AS TEXT), NEW.fence)
        ON CONFLICT (key) DO UPDATE SET fence = excluded.fence WHERE fence <> excluded.fence;
    -- INSERT OR IGNORE would skip a wrong value without an error.
    SELECT RAISE(ABORT, 'lockstep_guard needs the key of a lock and its fence')
        WHERE NOT EXISTS (SELECT 1 FROM lockstep_fences
                          WHERE key = CAST(NEW.key AS TEXT) AND fence = NEW.fence);
END;

CREATE TRIGGER lockstep_fences_increase AFTER UPDATE ON lockstep_fences
WHEN NEW.fence < OLD.fence
BEGIN
    -- Before SQLite 3.47, RAISE takes only a constant. A wrong JSON path gives an error that shows
    -- the path. With trusted_schema=OFF, a trigger may use json_each(), but not json_extract().
    SELECT 1 FROM json_each('{}', printf('stale fence %d: a later holder of "%s" has fence %d',
                                         NEW.fence, NEW.key, OLD.fence));
    SELECT RAISE(ABORT, 'stale fence');
END;

COMMIT;
