CREATE TABLE members (id serial PRIMARY KEY, email text UNIQUE, kind varchar(10), code char(4), amount numeric(8,2));
INSERT INTO members (email, code, amount) VALUES ('a@x', 'ab', 1), ('b@x', 'cd', 2);
CREATE TYPE standing AS ENUM ('new', 'good');
CREATE DOMAIN digit AS int CHECK (VALUE < 10);
CREATE TYPE entry AS (n digit, word text);
CREATE TYPE entries AS (head entry, rest entry[]);

-- Migrations that can run twice.
DO $$ BEGIN ALTER TABLE members ADD email text;
EXCEPTION WHEN duplicate_column THEN RAISE NOTICE '%, skipping', SQLERRM USING ERRCODE = SQLSTATE; END $$;
DO $$ BEGIN ALTER TABLE members ADD CONSTRAINT late CHECK (id > 1); EXCEPTION WHEN check_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
DO $$ BEGIN PERFORM 'nothing'::regclass; EXCEPTION WHEN undefined_table THEN ALTER TYPE standing ADD VALUE IF NOT EXISTS 'bad'; END $$;
DO $$ DECLARE r record;
BEGIN
  FOR r IN SELECT table_name, column_name FROM information_schema.columns WHERE table_name = 'members' AND data_type = 'character varying' LOOP
    EXECUTE format('ALTER TABLE %I ALTER %I TYPE text', r.table_name, r.column_name);
  END LOOP;
  PERFORM setval('members_id_seq', max(id)) FROM members;
END $$;
DO $$ DECLARE t regclass := 'members'; c pg_class%ROWTYPE; a pg_catalog.pg_attribute; n bigint;
BEGIN
  EXECUTE 'SELECT count(*) FROM ' || t INTO n;
  SELECT * INTO c FROM pg_class WHERE oid = t;
  FOR a IN SELECT * FROM pg_attribute WHERE attrelid = t AND attnum > 0 ORDER BY attnum LOOP
    RAISE NOTICE '% % % %', n, c.relname, a.attname, a.atttypid::regtype;
  END LOOP;
END $$;
DO $$ BEGIN
  BEGIN CREATE TABLE undone (a int); SET work_mem = '5MB'; RAISE 'undo'; EXCEPTION WHEN OTHERS THEN NULL; END;
  RAISE NOTICE '% %', to_regclass('undone'), current_setting('work_mem') = '5MB';
END $$;
DO $$ DECLARE m members;
BEGIN
  ALTER TABLE members ADD joined date DEFAULT '2020-02-02';
  SELECT * INTO m FROM members WHERE id = 1;
  RAISE NOTICE '%', m.joined;
END $$;
DO $$ BEGIN
  CREATE FUNCTION made_inside() RETURNS int LANGUAGE plpgsql AS $f$ BEGIN RETURN 1; END $f$;
  RAISE NOTICE '%', made_inside();
  CREATE OR REPLACE FUNCTION made_inside() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT CASE WHEN true THEN 2 END; END;
  RAISE NOTICE '%', made_inside();
END $$;
CREATE FUNCTION scratch_count(n int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  DROP TABLE IF EXISTS scratch;
  CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT generate_series(1, n);
  RETURN (SELECT count(*) FROM scratch);
END $$;
SELECT scratch_count(n) FROM generate_series(1, 3) n;

-- Keywords as names, and other spellings.
DO $$ DECLARE next int := 1; query text := 'SELECT 2'; open int; message text := 'm'; date date; "end" int:=-1; row record;
BEGIN
  EXECUTE query INTO open; SELECT 3 AS a INTO row; next=-next;
  RAISE NOTICE E'% % % %\n% %', next, open, message, date, "end", row.a /* a /* nested */ comment */;
  IF count(*) > 0 FROM members THEN RAISE NOTICE $q$some$q$; END IF;
  SHOW search_path INTO query; RAISE NOTICE '%', found;
END $$;
CREATE FUNCTION prefers_variables(id int) RETURNS int LANGUAGE plpgsql SET plpgsql.variable_conflict = use_variable AS $$
BEGIN RETURN (SELECT max(id) FROM members); END $$;
SELECT prefers_variables(77);

-- Conversions in assignments.
DO $$ DECLARE b bool := 1; i int; j jsonb := '{"a": 4}'::text; u uuid := md5('a'); c char(4) := 'a'; padded bpchar := c; s standing; l int[];
BEGIN
  i := j->'a'; s := 'good'::text; l[1.6] := 1; l['3'] := 2;
  RAISE NOTICE '% % % [%] % %', b, i, u, padded, s, l;
  l[NULL] := 1;
END $$;

-- Rows.
DO $$ DECLARE a members; b public.members%ROWTYPE; list members[]; r record; t text;
BEGIN
  SELECT * INTO a FROM members WHERE id = 1;
  b := a; b.id := 10; b.email := 'y'; INSERT INTO members SELECT b.*;
  b.id := 11; b.email := 'z'; INSERT INTO members VALUES (b.*);
  list := list || a || b;
  RAISE NOTICE '% % % %', list, a = b, a IS DISTINCT FROM b, to_jsonb(a) - 'id';
  r := jsonb_populate_record(a, '{"kind": "k"}');
  EXECUTE format('SELECT ($1).%I', 'kind') USING r INTO t;
  RAISE NOTICE '%', t;
  DELETE FROM members WHERE id >= 10;
END $$;
DO $$ DECLARE e entry%ROWTYPE; n entry.n%TYPE; l entries;
BEGIN
  e.word := 'w'; l.head := e; l.head.n := 1; l.rest[2].word := 'x';
  RAISE NOTICE '% %', l, l.rest[2].word;
  n := length(e.word) * 10;
END $$;
CREATE FUNCTION rows_of(sample anyelement) RETURNS SETOF anyelement LANGUAGE plpgsql AS $$
BEGIN RETURN QUERY EXECUTE format('SELECT * FROM %s ORDER BY 1', pg_typeof(sample)); END $$;
SELECT email FROM rows_of(NULL::members);
DO $$ DECLARE r record; BEGIN FOR r IN SELECT 1 / (2 - n) FROM generate_series(1, 3) n LOOP END LOOP; END $$;

-- A generic trigger function.
CREATE TABLE member_history (old_row text, new_row text, rows_seen bigint);
CREATE FUNCTION keep_history() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE name text; value text; r record := coalesce(NEW, OLD);
BEGIN
  FOREACH name IN ARRAY TG_ARGV LOOP
    EXECUTE format('SELECT ($1).%I::text', name) INTO value USING r;
    RAISE NOTICE '% % % %', pg_typeof(NEW), name, value, ROW(NEW.*) IS DISTINCT FROM ROW(OLD.*);
  END LOOP;
  INSERT INTO member_history SELECT OLD, NEW, count(*) FROM rows_of(NEW);
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  SELECT 1.239 INTO NEW.amount;
  NEW := jsonb_populate_record(NEW, '{"code": "t"}');
  RETURN NEW;
END $$;
CREATE TRIGGER history BEFORE INSERT OR UPDATE OR DELETE ON members FOR EACH ROW EXECUTE FUNCTION keep_history('email', id);
INSERT INTO members (id, email) VALUES (50, 'n@x') RETURNING *;
UPDATE members SET email = 'm@x' WHERE id = 50 RETURNING *;
DELETE FROM members WHERE id = 50;
SELECT * FROM member_history ORDER BY old_row;
