CREATE TABLE batches (id int PRIMARY KEY, done bool NOT NULL DEFAULT false);

CREATE PROCEDURE fill(low int, high int, INOUT kept int DEFAULT 0) LANGUAGE plpgsql AS $$
BEGIN
  FOR i IN low..high LOOP
    INSERT INTO batches VALUES (i);
    IF i % 3 = 0 THEN ROLLBACK; ELSE COMMIT; kept := kept + 1; END IF;
  END LOOP;
END $$;
CALL fill(1, 7);
DO $$ DECLARE n int := 0; BEGIN INSERT INTO batches VALUES (20); CALL fill(10, 12, n); RAISE NOTICE '%', n; INSERT INTO batches VALUES (21); END $$;
-- An error undoes only the last transaction.
CALL fill(-2, 2);
DO $$ BEGIN INSERT INTO batches VALUES (30); COMMIT; INSERT INTO batches VALUES (31); RAISE 'late'; END $$;
SELECT id FROM batches ORDER BY id;

-- Loops keep their rows.
DO $$ DECLARE n int;
BEGIN
  LOOP
    UPDATE batches SET done = true WHERE id IN (SELECT id FROM batches WHERE NOT done ORDER BY id LIMIT 5 FOR UPDATE SKIP LOCKED);
    GET DIAGNOSTICS n = ROW_COUNT;
    EXIT WHEN n = 0;
    RAISE NOTICE '%', n;
    COMMIT;
  END LOOP;
END $$;
DO $$ DECLARE n int; c CURSOR FOR SELECT id FROM batches WHERE id >= 20 ORDER BY id;
BEGIN
  FOR n IN SELECT id FROM batches WHERE id < 3 LOOP DELETE FROM batches WHERE id < 3; COMMIT; RAISE NOTICE 'row'; END LOOP;
  FOR r IN c LOOP DELETE FROM batches WHERE id = r.id; IF r.id = 21 THEN ROLLBACK; ELSE COMMIT; END IF; END LOOP;
  OPEN c;
  COMMIT;
  FETCH c INTO n;
END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; BEGIN FOR r IN c LOOP COMMIT; RAISE 'stop'; END LOOP; END $$;
SELECT count(*) FROM pg_cursors;
SELECT * FROM batches ORDER BY id;

-- The state of a transaction ends with it.
DO $$ DECLARE began timestamptz := now();
BEGIN
  PERFORM set_config('app.local', 'l', true), set_config('app.kept', 'k', false), pg_advisory_xact_lock(47), pg_sleep(0.002);
  CREATE TEMP TABLE brief (a int) ON COMMIT DROP;
  CREATE TABLE lasting (a int);
  COMMIT;
  SET app.kept = 'undone';
  DROP TABLE lasting;
  ROLLBACK;
  RAISE NOTICE '[%] % % % % %', current_setting('app.local'), current_setting('app.kept'), to_regclass('brief'), to_regclass('lasting'),
    now() > began, (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 47);
  COMMIT;
  SET TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY;
  COMMIT AND CHAIN;
  RAISE NOTICE '% %', current_setting('transaction_isolation'), current_setting('transaction_read_only');
  ROLLBACK AND NO CHAIN;
  INSERT INTO lasting VALUES (1);
END $$;
SELECT * FROM lasting;
CREATE TABLE batch_notes (batch int REFERENCES batches DEFERRABLE INITIALLY DEFERRED);
DO $$ BEGIN INSERT INTO batch_notes VALUES (4); COMMIT; INSERT INTO batch_notes VALUES (99); COMMIT; RAISE NOTICE 'not reached'; END $$;
SELECT * FROM batch_notes;

-- Where a transaction cannot end.
CREATE PROCEDURE ends_transaction() LANGUAGE plpgsql AS $$ BEGIN COMMIT; END $$;
CREATE PROCEDURE as_owner() LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN COMMIT; END $$;
CREATE PROCEDURE with_setting() LANGUAGE plpgsql SET work_mem = '8MB' AS $$ BEGIN ROLLBACK; END $$;
CREATE PROCEDURE through_sql() LANGUAGE sql AS 'CALL ends_transaction()';
CREATE FUNCTION through_function() RETURNS int LANGUAGE plpgsql AS $$ BEGIN CALL ends_transaction(); RETURN 1; END $$;
CALL as_owner();
CALL with_setting();
CALL through_sql();
DO $$ BEGIN PERFORM through_function(); END $$;
CALL fill(through_function(), 0);
DO $$ BEGIN EXECUTE 'CALL ends_transaction()'; END $$;
DO $$ BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN NULL; END $$;
DO $$ BEGIN ROLLBACK; EXCEPTION WHEN division_by_zero THEN NULL; END $$;
DO $$ BEGIN CALL ends_transaction(); EXCEPTION WHEN division_by_zero THEN NULL; END $$;
DO $$ BEGIN PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN COMMIT; DO 'BEGIN ROLLBACK; END'; END $$;
SELECT 1; CALL ends_transaction();
BEGIN;
CALL ends_transaction();
ROLLBACK;
DO $$ BEGIN ROLLBACK TO SAVEPOINT s; END $$;

-- A handler or a savepoint undoes a failed call, including the effects of its arguments.
CREATE FUNCTION add_batch(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO batches VALUES (n) RETURNING id';
CREATE PROCEDURE add_twice(n int) LANGUAGE plpgsql AS $$ BEGIN INSERT INTO batches VALUES (n + 1); INSERT INTO batches VALUES (n); END $$;
CALL add_twice(add_batch(50));
DO $$ BEGIN CALL add_twice(add_batch(50)); EXCEPTION WHEN unique_violation THEN PERFORM add_batch(60); END $$;
BEGIN;
SAVEPOINT s;
CALL add_twice(add_batch(50));
ROLLBACK TO s;
CALL add_twice(70);
COMMIT;
SELECT id FROM batches WHERE id >= 50 ORDER BY id;
