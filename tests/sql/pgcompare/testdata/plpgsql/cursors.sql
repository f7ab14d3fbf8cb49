CREATE TABLE shelf (id int PRIMARY KEY, title text);
INSERT INTO shelf SELECT n, 'book ' || n FROM generate_series(1, 6) n;

-- Cursors that a function returns.
CREATE FUNCTION open_shelf(c refcursor, low int) RETURNS refcursor LANGUAGE plpgsql STABLE AS $$
BEGIN OPEN c FOR SELECT title FROM shelf WHERE id >= low ORDER BY id; RETURN c; END $$;
CREATE FUNCTION open_two() RETURNS SETOF refcursor LANGUAGE plpgsql AS $$
DECLARE a refcursor := 'first'; b SCROLL CURSOR FOR SELECT id FROM shelf ORDER BY id;
BEGIN OPEN a FOR EXECUTE 'SELECT $1 AS n' USING 7; RETURN NEXT a; OPEN b; RETURN NEXT b; END $$;
CREATE FUNCTION next_title(c refcursor, OUT title text) LANGUAGE plpgsql AS $$ BEGIN FETCH c INTO title; END $$;
CREATE PROCEDURE open_ids(INOUT c refcursor) LANGUAGE plpgsql AS $$ BEGIN OPEN c FOR SELECT id FROM shelf WHERE id < 3 ORDER BY 1; END $$;
SELECT pg_get_function_arguments('open_shelf'::regproc), pg_get_function_result('open_two'::regproc);
SELECT 'a'::refcursor, 'a'::text::refcursor::text, ARRAY['a'::refcursor], pg_typeof('a'::refcursor);
SELECT open_shelf('gone', 1);
FETCH gone;
BEGIN;
SELECT open_shelf('titles', 3);
UPDATE shelf SET title = 'changed';
FETCH titles;
SELECT next_title('titles');
FETCH ALL titles;
SELECT next_title('titles');
SELECT * FROM open_two();
SELECT name, statement, is_holdable FROM pg_cursors ORDER BY name;
FETCH ALL IN first;
FETCH LAST FROM b;
FETCH BACKWARD 2 FROM b;
CALL open_ids('ids');
FETCH 5 FROM ids;
DECLARE declared CURSOR FOR SELECT 'x' || id FROM shelf ORDER BY id;
SELECT next_title('declared'), next_title('declared');
SAVEPOINT s;
SELECT open_shelf('titles', 1);
ROLLBACK TO s;
TRUNCATE shelf;
ROLLBACK TO s;
SELECT open_shelf('undone', 1);
ROLLBACK TO s;
FETCH undone;
ROLLBACK;
SELECT open_shelf('batch', 5); FETCH ALL batch;
SELECT next_title('nothing');
SELECT next_title(NULL);
DO $$ DECLARE c refcursor := open_shelf(NULL, 4); r record;
BEGIN
  RAISE NOTICE '% %', c::text LIKE '<unnamed portal %>', next_title(c);
  FOR r IN EXECUTE format('FETCH ALL FROM %I', c) LOOP RAISE NOTICE '%', r.title; END LOOP;
  EXECUTE format('CLOSE %I', c);
  OPEN c FOR SELECT 1;
END $$;

-- Directions.
DO $$ DECLARE c SCROLL CURSOR FOR SELECT id FROM shelf ORDER BY id; n int; moved int; two int := 2;
BEGIN
  OPEN c;
  FETCH LAST FROM c INTO n; RAISE NOTICE '%', n;
  FETCH PRIOR FROM c INTO n; RAISE NOTICE '%', n;
  FETCH RELATIVE -two FROM c INTO n; RAISE NOTICE '%', n;
  FETCH BACKWARD IN c INTO n; RAISE NOTICE '%', n;
  FETCH ABSOLUTE two + 2 FROM c INTO n; RAISE NOTICE '%', n;
  FETCH RELATIVE 0 FROM c INTO n; RAISE NOTICE '%', n;
  FETCH FIRST FROM c INTO n; RAISE NOTICE '%', n;
  FETCH PRIOR FROM c INTO n; RAISE NOTICE '% %', n, found;
  MOVE FORWARD two FROM c; GET DIAGNOSTICS moved = ROW_COUNT; FETCH FROM c INTO n; RAISE NOTICE '% %', moved, n;
  MOVE ALL IN c; GET DIAGNOSTICS moved = ROW_COUNT; RAISE NOTICE '% %', moved, found;
  MOVE c; RAISE NOTICE '%', found;
  MOVE BACKWARD ALL FROM c; GET DIAGNOSTICS moved = ROW_COUNT; RAISE NOTICE '%', moved;
  MOVE 3 IN c; FETCH FORWARD FROM c INTO n; RAISE NOTICE '%', n;
END $$;
DO $$ DECLARE c pg_catalog.refcursor; r record;
BEGIN
  OPEN c FOR SELECT * FROM shelf ORDER BY id;
  FETCH RELATIVE 2 FROM c INTO r; RAISE NOTICE '%', r;
  MOVE FORWARD 2 FROM c;
  LOOP FETCH c INTO r; EXIT WHEN NOT found; RAISE NOTICE '%', r.title; END LOOP;
  FETCH c INTO r; RAISE NOTICE '%', r;
END $$;
DO $$ DECLARE c NO SCROLL CURSOR FOR SELECT id FROM shelf; n int; BEGIN OPEN c; MOVE c; FETCH PRIOR FROM c INTO n; END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; n int; BEGIN OPEN c; FETCH ABSOLUTE n FROM c INTO n; END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; n int; BEGIN FETCH FORWARD 2 FROM c INTO n; END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; n int; BEGIN FETCH LAST c INTO n; END $$;
DO $$ DECLARE c text; BEGIN OPEN c FOR SELECT 1; END $$;
DO $$ DECLARE c refcursor; BEGIN OPEN c FOR DELETE FROM shelf WHERE false; END $$;

-- Exception blocks close their cursors, but do not move other cursors back.
DO $$ DECLARE a CURSOR FOR SELECT id FROM shelf ORDER BY id; b CURSOR FOR SELECT 1; n int;
BEGIN
  OPEN a;
  BEGIN OPEN b; MOVE a; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN NULL; END;
  FETCH a INTO n; RAISE NOTICE '%', n;
  FETCH b INTO n;
END $$;
CREATE FUNCTION first_id() RETURNS int LANGUAGE plpgsql AS $$
DECLARE c CURSOR FOR SELECT id FROM shelf ORDER BY id;
BEGIN FOR r IN c LOOP RETURN r.id; END LOOP; END $$;
SELECT first_id(), first_id();

-- WHERE CURRENT OF.
DO $$ DECLARE c CURSOR FOR SELECT title FROM shelf WHERE id > 4 FOR UPDATE; d refcursor; n int;
BEGIN
  FOR r IN c LOOP UPDATE shelf SET title = upper(r.title) WHERE CURRENT OF c; RAISE NOTICE '%', found; END LOOP;
  OPEN d FOR EXECUTE 'SELECT id FROM shelf WHERE id = 2';
  FETCH d INTO n;
  DELETE FROM shelf WHERE CURRENT OF d;
END $$;
SELECT * FROM shelf ORDER BY id;
DO $$ DECLARE c CURSOR FOR SELECT id FROM shelf; BEGIN OPEN c; DELETE FROM shelf WHERE CURRENT OF c; END $$;
