-- A cursor or a loop calls its volatile functions only for the rows that are fetched.
CREATE TABLE chore (id int PRIMARY KEY, taken bool DEFAULT false);
INSERT INTO chore SELECT generate_series(1, 200);
CREATE FUNCTION take(int) RETURNS int LANGUAGE sql AS 'UPDATE chore SET taken = true WHERE id = $1 RETURNING 1';
CREATE FUNCTION taken() RETURNS bigint LANGUAGE sql AS 'WITH freed AS (UPDATE chore SET taken = false WHERE taken RETURNING 1) SELECT count(*) FROM freed';
BEGIN;
DECLARE c CURSOR FOR SELECT take(id) FROM chore;
SELECT taken();
FETCH 2 FROM c;
INSERT INTO chore VALUES (201);
SELECT taken();
MOVE ALL IN c;
COMMIT;
SELECT taken();
BEGIN;
DECLARE c SCROLL CURSOR FOR SELECT 1 FROM chore WHERE take(id) = 1;
FETCH 3 FROM c;
FETCH PRIOR FROM c;
COMMIT;
SELECT taken();

CREATE TABLE sent (id int);
CREATE FUNCTION send(int) RETURNS int LANGUAGE sql AS 'INSERT INTO sent VALUES ($1) RETURNING id';
BEGIN;
DECLARE c CURSOR FOR SELECT send(id) FROM chore ORDER BY id FOR UPDATE SKIP LOCKED;
FETCH 2 FROM c;
COMMIT;
DO $$ DECLARE r record; BEGIN FOR r IN SELECT send(id) FROM chore FOR UPDATE LOOP EXIT; END LOOP; END $$;
SELECT count(*) FROM sent;

-- Neither a stable function that reads no table nor LIMIT makes the calls run ahead.
CREATE FUNCTION label(int) RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 'no. ' || $1; END $$;
CREATE FUNCTION count_sent() RETURNS bigint STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM sent); END $$;
TRUNCATE sent;
BEGIN;
DECLARE c CURSOR FOR SELECT send(id), label(id) FROM chore ORDER BY id;
FETCH 2 FROM c;
DECLARE d CURSOR FOR SELECT send(id), label(id) FROM chore ORDER BY id FOR UPDATE;
FETCH 3 FROM d;
DECLARE e CURSOR FOR SELECT id FROM chore WHERE send(id) > 0 ORDER BY id LIMIT 100;
FETCH 4 FROM e;
DECLARE f CURSOR FOR SELECT send(id) FROM chore ORDER BY id LIMIT 100;
FETCH 5 FROM f;
COMMIT;
DO $$ DECLARE r record; BEGIN FOR r IN EXECUTE 'SELECT send(id) FROM chore' LOOP EXIT; END LOOP; END $$;
SELECT count(*) FROM sent;
BEGIN;
DECLARE c CURSOR FOR SELECT send(id), count_sent() FROM chore ORDER BY id;
FETCH 2 FROM c;
DECLARE d CURSOR FOR WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r WHERE send(n) > 0 LIMIT 3;
FETCH ALL FROM d;
ROLLBACK;

-- WITH HOLD reads the remaining rows before the commit.
BEGIN;
DECLARE held CURSOR WITH HOLD FOR SELECT take(id) FROM chore;
FETCH held;
COMMIT;
SELECT taken();
CLOSE held;
DECLARE held CURSOR WITH HOLD FOR SELECT take(id) FROM chore;
SELECT taken();
CLOSE held;

-- A loop reads ten rows ahead, unless its routine may commit.
DO $$ DECLARE r record; BEGIN FOR r IN SELECT take(id) FROM chore LOOP EXIT; END LOOP; END $$;
SELECT taken();
CREATE FUNCTION take_first() RETURNS void LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN FOR r IN SELECT take(id) FROM chore LOOP EXIT; END LOOP; END $$;
DO $$ BEGIN PERFORM take_first(); END $$;
SELECT taken();
DO $$ DECLARE r record; BEGIN FOR r IN SELECT take(id) FROM chore LOOP COMMIT; EXIT; END LOOP; END $$;
SELECT taken();
DO $$ DECLARE r record; BEGIN FOR r IN SELECT id FROM chore WHERE pg_try_advisory_lock(id) LOOP EXIT; END LOOP; END $$;
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
SELECT pg_advisory_unlock_all();

-- Each call sees what the loop has written.
CREATE TABLE spent (amount int);
CREATE FUNCTION balance() RETURNS bigint LANGUAGE sql AS 'SELECT 100 - coalesce(sum(amount), 0) FROM spent';
DO $$ DECLARE c CURSOR FOR SELECT balance() AS b FROM chore; BEGIN FOR r IN c LOOP EXIT WHEN r.b < 30; INSERT INTO spent VALUES (30); END LOOP; END $$;
SELECT balance();

-- A cursor that a function returns outlives its statement.
CREATE FUNCTION open_chores() RETURNS refcursor LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'chores'; BEGIN OPEN c FOR SELECT take(id) FROM chore; RETURN c; END $$;
BEGIN;
SELECT open_chores();
FETCH 2 FROM chores;
SAVEPOINT s;
FETCH 3 FROM chores;
ROLLBACK TO s;
COMMIT;
SELECT taken();

-- A function cannot use the cursor that calls it.
CREATE FUNCTION fetch_own(int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'own'; n int; BEGIN FETCH c INTO n; RETURN n; END $$;
CREATE FUNCTION close_own(int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'own'; BEGIN CLOSE c; RETURN 1; END $$;
BEGIN;
DECLARE own CURSOR FOR SELECT fetch_own(id) FROM chore;
FETCH own;
ROLLBACK;
BEGIN;
DECLARE own CURSOR FOR SELECT close_own(id) FROM chore;
FETCH own;
ROLLBACK;
