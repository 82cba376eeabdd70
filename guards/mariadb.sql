-- Reject the writes of a process that has lost its Lockstep lock. For MariaDB 10.5 and MySQL 8, and
-- later, except the short-term releases MariaDB 11.0 to 11.3.
--
-- Install:  mariadb reports <mariadb.sql
--           A second run keeps all recorded fences and all privileges.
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
--     guard of the next holder waits for it.
-- G3  After an error in the guard, the session cannot write until the program ends the transaction.
-- G4  The guard fails like a deadlock if the transaction's snapshot lacks a guarded transaction of
--     a former holder. It records the fence first, so that the retry succeeds.

-- Only InnoDB has transactions. Keys are compared byte by byte.
CREATE TABLE IF NOT EXISTS lockstep_fences (
    `key` VARBINARY(256) NOT NULL PRIMARY KEY,
    fence BIGINT NOT NULL
) ENGINE = InnoDB;

-- A procedure keeps the mode in which it was created. In strict mode, a bad fence is an error.
SET @lockstep_sql_mode = @@sql_mode;
SET sql_mode = 'STRICT_ALL_TABLES';

DROP PROCEDURE IF EXISTS lockstep_install;

DELIMITER //

-- Runs before and after the guard is replaced. Only a procedure can have conditions and loops.
CREATE PROCEDURE lockstep_install(is_replaced BOOLEAN)
SQL SECURITY INVOKER
BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1143
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT =
            'lockstep_guard is unchanged: replace it as an administrator, who can keep its grants';

    IF NOT is_replaced THEN
        -- MySQL can only drop and create a procedure, and drops the grants with it.
        SET @lockstep_grants = JSON_ARRAY();
        IF VERSION() NOT LIKE '%MariaDB%' AND EXISTS (
                SELECT 1 FROM information_schema.routines
                WHERE routine_schema = DATABASE() AND routine_name = 'lockstep_guard') THEN
            SELECT JSON_ARRAYAGG(CONCAT(
                    'GRANT ', REPLACE(CONCAT('USAGE,', proc_priv), ',Grant', ''),
                    ' ON PROCEDURE lockstep_guard TO ', QUOTE(user), '@', QUOTE(host),
                    IF(FIND_IN_SET('Grant', proc_priv), ' WITH GRANT OPTION', '')))
                INTO @lockstep_grants FROM mysql.procs_priv
                WHERE db = DATABASE() AND routine_name = 'lockstep_guard'
                  AND routine_type = 'PROCEDURE';
        END IF;

        -- For G4: how many guards have passed, and how many of them had a smaller fence.
        IF NOT EXISTS (SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE()
                       AND table_name = 'lockstep_fences' AND column_name = 'calls') THEN
            ALTER TABLE lockstep_fences
                ADD calls BIGINT NOT NULL DEFAULT 0 /*M! INVISIBLE */ /*!80023 INVISIBLE */,
                ADD former_calls BIGINT NOT NULL DEFAULT 0 /*M! INVISIBLE */ /*!80023 INVISIBLE */;
        END IF;
    END IF;

    WHILE is_replaced AND JSON_LENGTH(@lockstep_grants) > 0 DO
        SET @lockstep_grant = JSON_UNQUOTE(JSON_EXTRACT(@lockstep_grants, '$[0]')),
            @lockstep_grants = JSON_REMOVE(@lockstep_grants, '$[0]');
        PREPARE lockstep_grant FROM @lockstep_grant;
        EXECUTE lockstep_grant;
        DEALLOCATE PREPARE lockstep_grant;
    END WHILE;
END//

CALL lockstep_install(FALSE)//

/*!80000 DROP PROCEDURE IF EXISTS lockstep_guard */ /*M! DO 0 */ //

-- The parameters accept every value. An error in their conversion would not reach the handler.
CREATE /*M! OR REPLACE */ PROCEDURE lockstep_guard(lock_key LONGBLOB, given_fence LONGBLOB)
MODIFIES SQL DATA
BEGIN
    DECLARE lock_fence, recorded_fence, needed_calls BIGINT;
    DECLARE visible_calls BIGINT DEFAULT 0;
    DECLARE key_text LONGTEXT CHARACTER SET utf8mb4;
    DECLARE error_text VARCHAR(128) CHARACTER SET utf8mb4;
    -- An error does not end a transaction here. So a program that ignores it would go on writing.
    DECLARE EXIT HANDLER FOR SQLEXCEPTION
    BEGIN
        ROLLBACK;
        START TRANSACTION READ ONLY;
        RESIGNAL;
    END;

    BEGIN
        DECLARE CONTINUE HANDLER FOR 1300, 1366 SET key_text = NULL;
        SET key_text = lock_key;
    END;
    SET lock_fence = given_fence;
    IF lock_key IS NULL OR lock_key = '' THEN
        SET error_text = 'lockstep_guard: the key is missing';
    ELSEIF LENGTH(lock_key) > 256 THEN
        SET error_text = 'lockstep_guard: the key has more than 256 bytes';
    ELSEIF NOT (CAST(key_text AS BINARY) <=> lock_key) THEN
        SET error_text = 'lockstep_guard: the key is not UTF-8: pass it as bytes, or connect with utf8mb4';
    ELSEIF lock_fence IS NULL OR lock_fence < 1 THEN
        SET error_text = CONCAT('lockstep_guard: the fence must be a positive number, not ',
                                COALESCE(lock_fence, 'NULL'));
    /*M! ELSEIF @@autocommit AND NOT @@in_transaction THEN
        SET error_text = 'lockstep_guard: call START TRANSACTION first'; */
    END IF;
    IF error_text IS NOT NULL THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = error_text;
    END IF;

    -- Every call changes the row. With innodb_snapshot_isolation, transactions with the same fence
    -- would then make each other fail. So that setting is off for this row. At SERIALIZABLE, it must
    -- be on for the first statement of a transaction: that is what the empty UPDATEs are for.
    SAVEPOINT lockstep_guard;
    /*M!101108 UPDATE lockstep_fences SET fence = fence WHERE FALSE; */
    -- Lock the row, but do not change it yet: a snapshot always shows the transaction's own changes.
    /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT INTO lockstep_fences (`key`, fence) VALUES (lock_key, lock_fence)
        ON DUPLICATE KEY UPDATE fence = fence;
    -- FOR UPDATE reads the newest values, and not the snapshot.
    /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    SELECT fence, IF(fence < lock_fence, calls, former_calls) INTO recorded_fence, needed_calls
        FROM lockstep_fences WHERE `key` = lock_key FOR UPDATE;

    IF recorded_fence <= lock_fence AND needed_calls > 0 THEN
        /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT COALESCE(MAX(calls), 0) INTO visible_calls FROM lockstep_fences WHERE `key` = lock_key;
        IF visible_calls < needed_calls THEN
            ROLLBACK;
            START TRANSACTION;
        ELSE
            -- That read may have taken the snapshot, earlier than the program expects. If the
            -- transaction began with the guard, this drops the snapshot, and the lock with it.
            BEGIN
                DECLARE CONTINUE HANDLER FOR 1305 BEGIN END;  -- MySQL, outside of a transaction
                ROLLBACK TO SAVEPOINT lockstep_guard;
            END;
        END IF;
        /*M!101108 UPDATE lockstep_fences SET fence = fence WHERE FALSE; */
        /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        INSERT INTO lockstep_fences (`key`, fence) VALUES (lock_key, lock_fence)
            ON DUPLICATE KEY UPDATE fence = fence;
        /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT fence INTO recorded_fence FROM lockstep_fences WHERE `key` = lock_key FOR UPDATE;
    END IF;

    IF recorded_fence > lock_fence THEN
        -- MySQL allows 128 characters, and messages have no characters of four bytes.
        SET error_text = CONCAT('stale fence ', lock_fence, ': a later holder of "',
                                REGEXP_REPLACE(LEFT(key_text, 40), '[\\x{10000}-\\x{10FFFF}]', '?'),
                                '" has fence ', recorded_fence);
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = error_text;
    END IF;
    /*M!101108 SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    UPDATE lockstep_fences
        SET former_calls = IF(fence < lock_fence, calls, former_calls), calls = calls + 1,
            fence = lock_fence
        WHERE `key` = lock_key AND fence <= lock_fence;
    IF visible_calls < needed_calls THEN
        COMMIT;
        SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213, MESSAGE_TEXT =
            'lockstep_guard: a former holder has committed since the snapshot; roll back, and retry the transaction';
    END IF;
END//

DELIMITER ;

CALL lockstep_install(TRUE);
DROP PROCEDURE lockstep_install;

SET sql_mode = @lockstep_sql_mode;
