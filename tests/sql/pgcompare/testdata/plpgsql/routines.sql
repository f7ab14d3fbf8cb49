CREATE TABLE parts (id int PRIMARY KEY, name text);
INSERT INTO parts VALUES (1, 'bolt'), (2, 'nut');

CREATE FUNCTION factorial_of(n int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  IF $1 <= 1 THEN RETURN '1'; END IF;
  RETURN factorial_of.n * factorial_of(n - 1);
END $$;
SELECT factorial_of(10);
CREATE FUNCTION split(n int, OUT half int, INOUT rest int) LANGUAGE plpgsql AS $$ BEGIN half := n / 2; rest := rest + n % 2; END $$;
SELECT split(5, 10), * FROM split(4, 1);
CREATE FUNCTION twice(x anyelement) RETURNS anyarray LANGUAGE plpgsql AS $$
DECLARE result ALIAS FOR $0; copy x%TYPE := x;
BEGIN result := ARRAY[x, copy]; RETURN result; END $$;
SELECT twice(1), twice('a'::text);
CREATE FUNCTION ends(a anyarray, OUT low anyelement, OUT high anyelement) LANGUAGE plpgsql AS $$
BEGIN low := a[1]; high := a[cardinality(a)]; END $$;
SELECT * FROM ends(ARRAY[1.5, 2, 3]);
CREATE FUNCTION numbers(n int) RETURNS SETOF int LANGUAGE plpgsql AS $$
BEGIN
  RETURN NEXT n; RETURN NEXT NULL;
  RETURN QUERY SELECT id FROM parts ORDER BY id;
  RETURN QUERY EXECUTE 'SELECT $1 WHERE false' USING n;
  IF NOT found THEN RETURN; END IF;
  RETURN NEXT 0;
END $$;
SELECT * FROM numbers(7);
CREATE FUNCTION listing() RETURNS TABLE (n int, label text) LANGUAGE plpgsql AS $$
BEGIN n := 0; RETURN NEXT; RETURN QUERY SELECT * FROM parts ORDER BY id; END $$;
SELECT * FROM listing();
CREATE FUNCTION all_parts() RETURNS SETOF parts LANGUAGE plpgsql AS $$
DECLARE p parts;
BEGIN p.id := 0; RETURN NEXT p; RETURN NEXT ROW(9, 'x'::text); RETURN QUERY SELECT * FROM parts ORDER BY id; END $$;
SELECT * FROM all_parts();
CREATE FUNCTION renamed(p parts) RETURNS parts LANGUAGE plpgsql AS $$ BEGIN p.name := 'new'; RETURN p; END $$;
SELECT renamed(parts), renamed(NULL) FROM parts ORDER BY id;
CREATE FUNCTION any_row() RETURNS record LANGUAGE plpgsql AS $$ BEGIN RETURN (1, 'a'::text); END $$;
SELECT any_row();
SELECT * FROM any_row() AS r (a int, b text);
SELECT * FROM any_row() AS r (a int, b int);

CREATE PROCEDURE bump(step int, INOUT n int, OUT was int) LANGUAGE plpgsql AS $$ BEGIN was := n; n := n + step; END $$;
CALL bump(1, 2, NULL);
DO $$ DECLARE a int := 1; b int; BEGIN CALL bump(2, a, b); CALL bump(was => b, step => a + 1, n => a); RAISE NOTICE '% %', a, b; END $$;
DO $$ DECLARE a int := 1; BEGIN CALL bump(2, a + 1, a); END $$;

-- The errors of results.
CREATE FUNCTION no_return() RETURNS int LANGUAGE plpgsql AS $$ BEGIN END $$;
SELECT no_return();
CREATE FUNCTION bad_cast(t text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN t; END $$;
SELECT bad_cast('x');
CREATE FUNCTION bad_query() RETURNS TABLE (a int, b int) LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT * FROM parts; END $$;
SELECT * FROM bad_query();
CREATE FUNCTION bad_next() RETURNS SETOF parts LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN SELECT 1 INTO r; RETURN NEXT r; END $$;
SELECT * FROM bad_next();
CREATE FUNCTION shadowed() RETURNS TABLE (id int) LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT id FROM parts; END $$;
SELECT * FROM shadowed();
CREATE FUNCTION commits() RETURNS int LANGUAGE plpgsql AS $$ BEGIN COMMIT; END $$;
SELECT commits();
CREATE FUNCTION rejected() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN; END $$;
CREATE FUNCTION rejected() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN NEXT 1; END $$;
CREATE FUNCTION rejected() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;
CREATE FUNCTION rejected(OUT a int) LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;
CREATE FUNCTION rejected() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN 1 1; END $$;
CREATE FUNCTION rejected(a int) RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN END $$;
CREATE PROCEDURE rejected() LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;

-- The context of nested calls.
CREATE FUNCTION fails(n int, t text) RETURNS int LANGUAGE plpgsql AS $$
DECLARE stack text;
BEGIN
  GET DIAGNOSTICS stack = PG_CONTEXT;
  RAISE NOTICE '%', stack;
  RAISE 'failed with %', n;
END $$;
DO $$ BEGIN PERFORM fails(1, 'a'); END $$;
DO $$ DECLARE n int := fails(2, 'a'); BEGIN END $$;

-- Trigger variables.
CREATE FUNCTION describe() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% % % % %.% % % % % % %', TG_NAME, TG_WHEN, TG_LEVEL, TG_OP, TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_RELID::regclass,
    TG_NARGS, TG_ARGV[0], OLD, NEW, OLD.name;
  IF NEW.id = 4 THEN RETURN ROW(1); END IF;
  NEW.name := upper(NEW.name);
  RETURN NEW;
END $$;
CREATE TRIGGER described BEFORE INSERT OR UPDATE ON parts FOR EACH ROW EXECUTE FUNCTION describe('arg');
INSERT INTO parts VALUES (3, 'washer') RETURNING *;
UPDATE parts SET name = 'screw' WHERE id = 1 RETURNING *;
INSERT INTO parts VALUES (4, 'pin');
SELECT describe();
