-- Reject the writes of a process that has lost its Lockstep lock. For MariaDB 10.5 and MySQL 8, and
-- later.
--
-- Install:  mariadb reports <mariadb.sql
--           A second run keeps all recorded fences.
--
-- Use:      START TRANSACTION;
--           CALL lockstep_guard('jobs/report', 34);  -- key and fence of the lock
--           ...                                      -- read, then write
--           COMMIT;
--
-- Rules:
--
-- G1  The recorded fence of a key never decreases.
-- G2  A transaction that has called lockstep_guard() locks the recorded fence until it ends. So the
--     guard of the next holder waits for it, and the next holder then reads what it has written.
-- G3  After a stale fence, the session cannot write until the program ends the transaction.

-- Only InnoDB has transactions. Keys are compared byte by byte.
CREATE TABLE IF NOT EXISTS lockstep_fences (
    `key` VARBINARY(256) NOT NULL PRIMARY KEY,
    fence BIGINT NOT NULL
) ENGINE = InnoDB;

DROP PROCEDURE IF EXISTS lockstep_guard;

-- A procedure keeps the mode in which it was created. In strict mode, a NULL fence is an error.
SET @lockstep_sql_mode = @@sql_mode;
SET sql_mode = 'STRICT_ALL_TABLES';

DELIMITER //

CREATE PROCEDURE lockstep_guard(lock_key VARBINARY(256), lock_fence BIGINT)
MODIFIES SQL DATA
BEGIN
    DECLARE error_text VARCHAR(128) CHARACTER SET utf8mb4;
    DECLARE column_cannot_be_null CONDITION FOR 1048;
    DECLARE CONTINUE HANDLER FOR column_cannot_be_null
    BEGIN
        DECLARE greatest_fence BIGINT DEFAULT 0;
        -- FOR UPDATE reads the newest value, and not the snapshot of this transaction.
        SELECT fence INTO greatest_fence FROM lockstep_fences WHERE `key` = lock_key FOR UPDATE;
        -- MySQL allows 128 characters.
        SET error_text = CONCAT('stale fence ', lock_fence, ': a later holder of "',
                                LEFT(lock_key, 40), '" has fence ', greatest_fence);
    END;

    IF lock_key IS NULL OR lock_key = '' THEN
        SET error_text = 'lockstep_guard: the key is missing';
    ELSEIF lock_fence IS NULL OR lock_fence < 1 THEN
        SET error_text = CONCAT('lockstep_guard: the fence must be a positive number, not ',
                                COALESCE(lock_fence, 'NULL'));
    /*M! ELSEIF @@autocommit AND NOT @@in_transaction THEN
        SET error_text = 'lockstep_guard: call START TRANSACTION first'; */
    ELSE
        -- This locks the row, also if it does not change it. A stale fence makes it fail, and the
        -- handler above runs. So a valid fence costs only one statement.
        INSERT INTO lockstep_fences (`key`, fence) VALUES (lock_key, lock_fence)
            ON DUPLICATE KEY UPDATE fence = IF(fence <= lock_fence, lock_fence, NULL);
    END IF;

    IF error_text IS NOT NULL THEN
        -- An error does not end a transaction here. So a program that ignores it would go on writing.
        ROLLBACK;
        START TRANSACTION READ ONLY;
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = error_text;
    END IF;
END//

DELIMITER ;

SET sql_mode = @lockstep_sql_mode;
