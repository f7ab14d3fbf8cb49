CREATE TABLE items (id int PRIMARY KEY, name varchar(5), price numeric(6,2));
INSERT INTO items VALUES (1, 'one', 1.5), (2, 'two', 2.5), (3, NULL, 3);
CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0);

-- Declarations and assignments.
DO $$ <<outer_block>>
DECLARE
  a int := 1; b CONSTANT text DEFAULT 'b'; c numeric(4,1) NOT NULL = 2.25; d ALIAS FOR a;
  e items.price%TYPE := 1.239; f items%ROWTYPE; g c%TYPE := '7.77'; "H" timestamp with time zone; r record;
BEGIN
  DECLARE a int := a + 10;
  BEGIN
    d := 2.6;
    RAISE NOTICE '% % % % % % % % %', a, outer_block.a, b, c, e, f, g, "H", f.id;
  END;
  f.name := 'x'; f.price = 3;
  r := f; r.id := '12';
  RAISE NOTICE '% % %', f, r, r.id + 1;
  f := ROW(1, 2, '3');
  RAISE NOTICE '%', f;
END outer_block $$;
DO $$ DECLARE a int[]; m text[] := '{{a,b},{c,d}}'; j jsonb := '{}'; r record;
BEGIN
  a[3] := 1; a[5] := '2'; m[2][1] := 7; j['k'] := '1';
  RAISE NOTICE '% % %', a, m, j;
  a[3:4] := ARRAY[8, 9];
  SELECT ARRAY[1, 2] AS list INTO r; r.list[2] := 5;
  RAISE NOTICE '% %', a, r;
END $$;
DO $$ DECLARE n int; BEGIN n := count(*) FROM items WHERE id > 1; RAISE NOTICE '%', n; n := id FROM items WHERE false; RAISE NOTICE '%', n; END $$;
DO $$ DECLARE n int; BEGIN n := (SELECT id FROM items); END $$;
DO $$ DECLARE n int; BEGIN n := id FROM items; EXCEPTION WHEN cardinality_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
DO $$ DECLARE n int; BEGIN n := 1 / 0; END $$;
DO $$ DECLARE n int := 0; BEGIN n := 1 / n; END $$;
DO $$ DECLARE n int; t text := 'x'; BEGIN n := t; END $$;
DO $$ DECLARE n varchar(2); t text := 'abc'; BEGIN n := t; END $$;
DO $$ DECLARE n int NOT NULL := 1; BEGIN n := NULL; END $$;
DO $$ DECLARE n int NOT NULL; BEGIN END $$;
DO $$ DECLARE n CONSTANT int := 1; BEGIN n := 2; END $$;
DO $$ DECLARE n int; n text; BEGIN END $$;
DO $$ DECLARE n nothing; BEGIN END $$;
DO $$ DECLARE r nothing%ROWTYPE; BEGIN END $$;
DO $$ DECLARE n ALIAS FOR nothing; BEGIN END $$;
DO $$ DECLARE n positive; BEGIN END $$;
DO $$ DECLARE n positive := 1; BEGIN n := n - 1; END $$;
DO $$ BEGIN n := 1; END $$;
DO $$ DECLARE r record; BEGIN r.x := 1; END $$;
DO $$ DECLARE r record; BEGIN SELECT 1 AS y INTO r; r.x := 1; END $$;
DO $$ DECLARE r record; BEGIN SELECT 1 AS y INTO r; PERFORM r.x; END $$;
DO $$ DECLARE r record; BEGIN RAISE NOTICE '%', r.x; END $$;
DO $$ DECLARE id int := 1; BEGIN PERFORM id FROM items; END $$;
DO $$ #variable_conflict use_variable
DECLARE id int := 10; n int; BEGIN SELECT sum(id) INTO n FROM items; RAISE NOTICE '%', n; END $$;
DO $$ #variable_conflict use_column
DECLARE id int := 10; n int; BEGIN SELECT sum(id) INTO n FROM items; RAISE NOTICE '%', n; END $$;
DO $$ DECLARE items int := 1; n int; BEGIN SELECT items.id INTO n FROM items WHERE items.id = 2; RAISE NOTICE '%', n; END $$;

-- Control flow.
DO $$ DECLARE n int := 0; x int; s int[]; r record; t text;
BEGIN
  WHILE n < 4 LOOP
    n := n + 1;
    IF n = 1 THEN CONTINUE; ELSIF NULL THEN EXIT; ELSEIF n = 2 THEN RAISE NOTICE 'two'; ELSE RAISE NOTICE 'more'; END IF;
    CASE n WHEN 1, 2 THEN RAISE NOTICE 'low'; ELSE RAISE NOTICE 'high'; END CASE;
  END LOOP;
  <<rows>> FOR i IN REVERSE 9..n BY 2 LOOP
    FOR j IN 1..3 LOOP CONTINUE rows WHEN j = 2; EXIT rows WHEN i = 5; RAISE NOTICE '% %', rows.i, j; END LOOP;
  END LOOP rows;
  FOR i IN 2147483646..2147483647 LOOP RAISE NOTICE '%', i; END LOOP;
  FOR r IN SELECT * FROM items ORDER BY id LOOP RAISE NOTICE '% %', r, r.name; END LOOP;
  FOR r IN SELECT 'a' AS name WHERE false LOOP END LOOP;
  RAISE NOTICE '% %', found, r;
  FOR x, t IN EXECUTE 'SELECT id, name FROM items WHERE id > $1 ORDER BY 1' USING 1 LOOP RAISE NOTICE '% %', x, t; END LOOP;
  FOREACH x IN ARRAY ARRAY[[1, 2], [3, NULL]] LOOP RAISE NOTICE '%', x; END LOOP;
  FOREACH s SLICE 1 IN ARRAY ARRAY[[1, 2], [3, 4]] LOOP RAISE NOTICE '%', s; END LOOP;
  FOREACH x, t IN ARRAY ARRAY[(1, 'a'::text)] LOOP RAISE NOTICE '% %', x, t; END LOOP;
  FOREACH x IN ARRAY '{}'::int[] LOOP END LOOP;
  RAISE NOTICE '%', found;
END $$;
DO $$ BEGIN CASE 1 WHEN 2 THEN NULL; END CASE; END $$;
DO $$ BEGIN FOR i IN 1..NULL LOOP END LOOP; END $$;
DO $$ BEGIN FOR i IN 1..2 BY 0 LOOP END LOOP; END $$;
DO $$ BEGIN FOR r IN SELECT 1 LOOP END LOOP; END $$;
DO $$ DECLARE x int; BEGIN FOREACH x IN ARRAY NULL::int[] LOOP END LOOP; END $$;
DO $$ DECLARE x int; BEGIN FOREACH x IN ARRAY 1 LOOP END LOOP; END $$;
DO $$ DECLARE x int; BEGIN FOREACH x SLICE 1 IN ARRAY ARRAY[1] LOOP END LOOP; END $$;
DO $$ DECLARE x int[]; BEGIN FOREACH x SLICE 2 IN ARRAY ARRAY[1] LOOP END LOOP; END $$;
DO $$ BEGIN EXIT; END $$;
DO $$ <<b>> BEGIN CONTINUE b; END $$;
DO $$ BEGIN LOOP EXIT b; END LOOP; END $$;
DO $$ <<b>> BEGIN END c $$;
DO $$ BEGIN IF true RAISE 'a'; END IF; END $$;
DO $$ BEGIN IF (true THEN NULL; END IF; END $$;
DO $$ BEGIN IF false THEN SELEKT 1; END IF; END $$;
DO $$ BEGIN RETURN 1; END $$;
DO $$ BEGIN NULL; $$;

-- SQL statements.
DO $$ DECLARE n int; t text; r items%ROWTYPE;
BEGIN
  SELECT id, name INTO n, t FROM items ORDER BY id DESC; RAISE NOTICE '% % %', n, t, found;
  SELECT INTO r * FROM items WHERE id = 9; RAISE NOTICE '% %', r, found;
  INSERT INTO items VALUES (4, 'four') RETURNING * INTO STRICT r; RAISE NOTICE '%', r;
  UPDATE items SET price = r.id WHERE id >= n; GET DIAGNOSTICS n = ROW_COUNT; RAISE NOTICE '%', n;
  DELETE FROM items WHERE id = r.id; PERFORM FROM items WHERE id = 4; RAISE NOTICE '%', found;
  EXECUTE format('CREATE TABLE %I (a int); INSERT INTO %1$I VALUES (1), (2)', 'made');
  EXECUTE 'SELECT sum(a) + $1, $2 FROM made' USING 1, 'x' INTO n, t; RAISE NOTICE '% % %', n, t, found;
  DROP TABLE made;
END $$;
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM items; END $$;
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM items WHERE false; END $$;
DO $$ DECLARE n int; BEGIN UPDATE items SET price = 0 RETURNING id INTO n; END $$;
DO $$ DECLARE n int; BEGIN DELETE FROM items INTO n; END $$;
DO $$ DECLARE n int; BEGIN EXECUTE 'SELECT id FROM items' INTO STRICT n; END $$;
DO $$ DECLARE n int; BEGIN SELECT 1 / (id - 1) INTO n FROM items WHERE id = 1; END $$;
DO $$ BEGIN SELECT 1; END $$;
DO $$ BEGIN PERFORM 1 / (id - 1) FROM items; END $$;
DO $$ BEGIN EXECUTE 'CREATE TABLE items ()'; END $$;
DO $$ BEGIN EXECUTE NULL; END $$;
DO $$ BEGIN EXECUTE 'SELECT * FROM nothing'; END $$;
DO $$ BEGIN EXECUTE 'INSERT INTO items VALUES ($1)' USING 1; END $$;
SELECT * FROM items ORDER BY id;

-- Cursors.
DO $$ DECLARE c CURSOR (low int) FOR SELECT id FROM items WHERE id >= low ORDER BY 1; d refcursor; n int;
BEGIN
  FOR r IN c(2) LOOP RAISE NOTICE '%', r.id; END LOOP;
  OPEN c(low := 2); MOVE c; FETCH c INTO n; RAISE NOTICE '% %', n, found;
  FETCH NEXT FROM c INTO n; RAISE NOTICE '% %', n, found; CLOSE c;
  OPEN d FOR EXECUTE 'SELECT $1' USING 5; FETCH d INTO n; RAISE NOTICE '%', n;
  CLOSE c;
END $$;
DO $$ DECLARE c CURSOR FOR SELECT 1; BEGIN OPEN c; OPEN c; END $$;
DO $$ DECLARE c refcursor; BEGIN CLOSE c; END $$;

-- Messages and exceptions.
DO $$ BEGIN RAISE INFO '%%% %', true, NULL USING DETAIL = 1 + 1; RAISE WARNING 'w'; RAISE DEBUG 'd'; RAISE NOTICE division_by_zero; END $$;
DO $$ BEGIN RAISE SQLSTATE 'AB123' USING HINT = 'h' || 1; END $$;
DO $$ BEGIN RAISE '%'; END $$;
DO $$ BEGIN RAISE 'a', 1; END $$;
DO $$ BEGIN RAISE nothing; END $$;
DO $$ BEGIN RAISE SQLSTATE 'ab'; END $$;
DO $$ BEGIN RAISE 'a' USING HINT = NULL; END $$;
DO $$ BEGIN RAISE unique_violation USING ERRCODE = '23505'; END $$;
DO $$ BEGIN RAISE; END $$;
DO $$ BEGIN ASSERT true; ASSERT NULL; END $$;
DO $$ BEGIN ASSERT false, 'not ' || 1; EXCEPTION WHEN OTHERS THEN NULL; END $$;
DO $$ DECLARE n int := 0; a text; b text; c text; d text; e text;
BEGIN
  BEGIN
    n := 1;
    INSERT INTO items VALUES (7);
    INSERT INTO items VALUES (7);
  EXCEPTION
    WHEN no_data_found OR SQLSTATE '22012' THEN NULL;
    WHEN integrity_constraint_violation THEN
      GET STACKED DIAGNOSTICS a = CONSTRAINT_NAME, b = TABLE_NAME, c = PG_EXCEPTION_DETAIL, d = PG_EXCEPTION_CONTEXT, e = RETURNED_SQLSTATE;
      RAISE NOTICE '% % % % % % % % %', n, SQLSTATE, SQLERRM, a, b, c, d, e, (SELECT count(*) FROM items);
  END;
  RAISE 'm' USING COLUMN = 'c', DATATYPE = 'd', SCHEMA = 's', HINT = 'h';
EXCEPTION WHEN raise_exception THEN
  GET STACKED DIAGNOSTICS a = COLUMN_NAME, b = PG_DATATYPE_NAME, c = SCHEMA_NAME, d = PG_EXCEPTION_HINT, e = MESSAGE_TEXT;
  RAISE NOTICE '% % % % %', a, b, c, d, e;
  RAISE;
END $$;
DO $$ BEGIN RAISE 'a' USING ERRCODE = '40001'; EXCEPTION WHEN serialization_failure THEN RAISE NOTICE 'caught'; END $$;
DO $$ BEGIN RAISE NOTICE 'once'; RAISE 'a' USING ERRCODE = '40001'; END $$;
DO $$ DECLARE t text; BEGIN GET STACKED DIAGNOSTICS t = MESSAGE_TEXT; END $$;
DO $$ DECLARE t text; BEGIN GET DIAGNOSTICS t = MESSAGE_TEXT; END $$;
