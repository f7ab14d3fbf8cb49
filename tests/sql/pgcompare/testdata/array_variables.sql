-- Array variables that are long enough to be changed in place.
CREATE SCHEMA av;
SET search_path = av;
CREATE TYPE pair AS (x int, y text);
CREATE TYPE mood AS ENUM ('sad', 'fine');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE DOMAIN short AS int[] CHECK (cardinality(VALUE) < 42);
CREATE TABLE kept (v int[]);
CREATE FUNCTION keep(a int[]) RETURNS int LANGUAGE plpgsql AS 'BEGIN INSERT INTO kept VALUES (a); a[1] := -1; RETURN 7; END';
-- try fills a with 40 elements, runs the statements, and returns the variables and any SQLSTATE.
CREATE FUNCTION try(statements text, typ text = 'int[]', element text = 'i') RETURNS text LANGUAGE plpgsql AS $$
DECLARE result text; BEGIN
  EXECUTE format('CREATE OR REPLACE FUNCTION tried() RETURNS text LANGUAGE plpgsql AS %L', format(
    'DECLARE a %s; b a%%TYPE; r record; c refcursor; s text; BEGIN FOR i IN 1..40 LOOP a[i] := %s; END LOOP; '
    'BEGIN %s; EXCEPTION WHEN OTHERS THEN s := SQLSTATE; END; RETURN concat(a, b, s); END', typ, element, statements)); --
  EXECUTE 'SELECT tried()' INTO result; RETURN result; END $$;
SELECT try('b := a; a[1] := 0; a := a || 1; b := b || 2; b[2] := 0');
SELECT try('b := a || 1; a := a || 2; b := a || 3; a[41] := 0');
SELECT try('b := coalesce(a, b); a[1] := 0; r := ROW(a); a[2] := 0; s := r');
SELECT try('b := a[1:39]; a[1] := 0');
SELECT try('b := a || b; a[1] := 0');
SELECT try('a := a || a; a := array_append(a, a[2] + cardinality(a)); a := 0 || a');
SELECT try($$a := a || NULL::int; a := a || NULL; a := a || '{}'; a := a || '[5:6]={1,2}'$$);
SELECT try('a := a || ARRAY[a]; a[2][3] := 0; a[1][1] := 0; a[3][1] := 0');
SELECT try($$a := a || '{{1}}'$$);
SELECT try('a := ARRAY[a]; a := a || 1');
SELECT try($$a[45] := 1; a[-2] := 2; a := a || 3; a[0] := 4; a[2:3] := '{0,0}'; a[NULL] := 1$$);
SELECT try('a := a || 1; a := a || 1 / (a[1] - 1)');
SELECT try('a[2000000000] := 1');
SELECT try('a := a || keep(a); a[2] := 0; a[keep(a)] := 0; INSERT INTO kept VALUES (a); a[3] := 0; s := (SELECT array_agg(v::text ORDER BY v) FROM kept)');
SELECT try('a := a || (SELECT 1); a := a || (SELECT max(x) FROM unnest(a) x)');
SELECT try('a := a || 1 WHERE false');
SELECT try('a := a || generate_series(1, 0)');
SELECT try('a := a || 1.6');
SELECT try('OPEN c FOR SELECT a; a[1] := 0; FETCH c INTO b');
SELECT try('FOREACH s IN ARRAY a LOOP a[40] := 0; a := a || s::int; END LOOP');
SELECT try('a := a || 1.26; a[1] := 1.26; a := a || 1000.0', 'numeric(3,1)[]');
SELECT try($$a := a || 'x'::text; a[1] := 'y'; a := array_append(a, 'long')$$, 'varchar(3)[]');
SELECT try($$a := array_append(a, 'x'); a[1] := 'y'$$, 'char(3)[]');
SELECT try('a[41] := 1; a[1] := 0', 'positive[]');
SELECT try('a := a || 1; a := a || 2', 'short');
SELECT try($$a[1].y := 'new'; b := a; a[1].x := 0; a[42].x := 1; a := a || a[1]$$, 'pair[]', '(i, i)');
SELECT try($$s := a[1]; a[2] := 'fine'; ALTER TYPE mood RENAME VALUE 'sad' TO 'low'; a := a || a[1]; s := a[3]::text$$, 'mood[]', $$'sad'$$);
DROP SCHEMA av CASCADE;
