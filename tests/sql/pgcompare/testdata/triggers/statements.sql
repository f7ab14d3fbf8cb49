-- The triggers that each kind of statement fires. trace uses no table, so the rows of a statement are written together.
CREATE SCHEMA statements;
SET search_path = statements;
CREATE FUNCTION trace() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% on %.%: % % % depth % old % new %', TG_NAME, TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_WHEN, TG_LEVEL, TG_OP, pg_trigger_depth(), OLD, NEW;
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  RETURN NEW;
END $$;
CREATE PROCEDURE trace_all(t regclass) LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('CREATE TRIGGER bs BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION trace()', t);
  EXECUTE format('CREATE TRIGGER br BEFORE INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION trace()', t);
  EXECUTE format('CREATE TRIGGER ar AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION trace()', t);
  EXECUTE format('CREATE TRIGGER zs AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION trace()', t);
END $$;
CREATE FUNCTION new_rows() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE NOTICE '% % new table %', TG_NAME, TG_OP, (SELECT array_agg(n::text ORDER BY n::text) FROM n); RETURN NULL; END $$;
CREATE FUNCTION old_rows() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE NOTICE '% % old table %', TG_NAME, TG_OP, (SELECT array_agg(o::text ORDER BY o::text) FROM o); RETURN NULL; END $$;

CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, v text DEFAULT 'default');
CREATE TABLE source (id int PRIMARY KEY, v text);
INSERT INTO source VALUES (1, 'one'), (7, 'seven');
CALL trace_all('t');
INSERT INTO t DEFAULT VALUES;
INSERT INTO t VALUES (1, 1), (2, 2), (3, 3) RETURNING *;
INSERT INTO t SELECT id + 10, u + 10 FROM t ORDER BY id DESC;
INSERT INTO t SELECT * FROM t WHERE false;
INSERT INTO t VALUES (1, 9);
INSERT INTO t VALUES (9, 1);
UPDATE t SET v = s.v FROM source s WHERE s.id = t.id RETURNING t.*, s.v;
UPDATE t SET v = (SELECT max(v) FROM source s WHERE s.id > t.id) WHERE u = 2;
UPDATE t SET (u, v) = (SELECT 30, 'row') WHERE id = 3;
UPDATE t SET v = DEFAULT, id = 4 WHERE id = 3 RETURNING *;
UPDATE t SET v = 'none' WHERE id = NULL;
DELETE FROM t WHERE false;
DELETE FROM t USING source s WHERE t.id = s.id + 10 RETURNING *;
DELETE FROM t WHERE u = 12 RETURNING id, (SELECT count(*) FROM t);

-- Upserts.
INSERT INTO t VALUES (1, 50) ON CONFLICT (id) DO UPDATE SET u = excluded.u RETURNING *;
INSERT INTO t VALUES (60, 50) ON CONFLICT (u) DO UPDATE SET v = 'by u' RETURNING *;
INSERT INTO t VALUES (60, 50) ON CONFLICT (u) DO UPDATE SET v = 'never' WHERE false RETURNING *;
INSERT INTO t VALUES (60, 60) ON CONFLICT (u) DO UPDATE SET v = 'never' RETURNING *;
INSERT INTO t VALUES (61, 60), (1, 61), (62, 62), (62, 63) ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO t VALUES (62, 0) ON CONFLICT (id) DO UPDATE SET id = 63 RETURNING *;
INSERT INTO t VALUES (63, 0) ON CONFLICT (id) DO UPDATE SET v = (SELECT v FROM source WHERE id = t.id - 56) RETURNING *;
INSERT INTO t VALUES (63, 0) ON CONFLICT (id) DO UPDATE SET v = t.v RETURNING xmax = 0;
BEGIN;
INSERT INTO t VALUES (65, 65) ON CONFLICT (id) DO UPDATE SET v = t.v RETURNING xmax = 0;
INSERT INTO t VALUES (66, 65) ON CONFLICT (u) DO UPDATE SET v = t.v RETURNING xmax = 0, (SELECT v FROM source WHERE id = t.id);
ROLLBACK;

-- MERGE.
MERGE INTO t USING source s ON t.id = s.id AND s.id = 1 WHEN MATCHED THEN UPDATE SET v = 'merged';
MERGE INTO t USING source s ON t.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.id, s.v);
MERGE INTO t USING (VALUES (7)) s(id) ON t.id = s.id WHEN MATCHED AND v = 'x' THEN UPDATE SET v = 'y' WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id);
MERGE INTO t USING (VALUES (1)) s(id) ON t.id = s.id WHEN MATCHED THEN DO NOTHING;

-- WITH.
ALTER TABLE t DISABLE TRIGGER zs;
WITH a AS (INSERT INTO t VALUES (70, 70) RETURNING id), b AS (UPDATE t SET v = 'cte' WHERE id = 1 RETURNING id) SELECT * FROM a, b;
WITH moved AS (DELETE FROM t WHERE id = 63 RETURNING *) INSERT INTO t SELECT id + 1, u + 1, v FROM moved;
ALTER TABLE t ENABLE TRIGGER zs;
WITH unread AS (DELETE FROM t WHERE id = 70) SELECT 1;
WITH a AS (INSERT INTO t VALUES (71, 71) RETURNING id) INSERT INTO t SELECT id + 1, id + 1 FROM a;
WITH a AS (UPDATE t SET v = 'first' WHERE id = 71 RETURNING id) INSERT INTO source SELECT id FROM a;

-- Prepared statements, cursors and EXPLAIN.
CREATE TABLE late (id int PRIMARY KEY, n int);
PREPARE late_insert(int) AS INSERT INTO late VALUES ($1, 0);
PREPARE late_update(int) AS UPDATE late SET n = n + 1 WHERE id = $1;
EXECUTE late_insert(1);
EXECUTE late_update(1);
CALL trace_all('late');
EXECUTE late_insert(2);
EXECUTE late_update(1);
BEGIN;
DECLARE c CURSOR FOR SELECT * FROM late WHERE id = 2 FOR UPDATE;
FETCH c;
UPDATE late SET n = 5 WHERE CURRENT OF c;
DELETE FROM late WHERE CURRENT OF c;
ROLLBACK;
DO $$ BEGIN EXECUTE 'EXPLAIN DELETE FROM late WHERE id = 2'; EXECUTE 'EXPLAIN ANALYZE DELETE FROM late WHERE id = 2'; END $$;
UPDATE late SET n = 2; DELETE FROM late; SELECT count(*) FROM late;
BEGIN READ ONLY;
DELETE FROM late;
ROLLBACK;

-- Modes.
ALTER TABLE late DISABLE TRIGGER bs, ENABLE REPLICA TRIGGER br, ENABLE ALWAYS TRIGGER ar;
EXECUTE late_insert(3);
SET session_replication_role = replica;
EXECUTE late_update(3);
SET session_replication_role = local;
EXECUTE late_update(3);
RESET session_replication_role;
ALTER TABLE late DISABLE TRIGGER ALL;
EXECUTE late_update(3);
TRUNCATE late;
ALTER TABLE late ENABLE TRIGGER ALL;
EXECUTE late_insert(4);
BEGIN;
ALTER TABLE late DISABLE TRIGGER USER;
EXECUTE late_update(4);
ALTER TABLE late ENABLE TRIGGER USER;
EXECUTE late_update(4);
DROP TRIGGER br ON late;
EXECUTE late_update(4);
ROLLBACK;
EXECUTE late_update(4);

-- Schema changes fire nothing, and rows have only their visible columns.
ALTER TABLE late ADD COLUMN s serial, ADD COLUMN g int GENERATED ALWAYS AS (id * 2) STORED, ADD COLUMN d text DEFAULT 'added';
ALTER TABLE late ADD COLUMN r float8 DEFAULT floor(random());
ALTER TABLE late ALTER n TYPE text USING 'n' || n;
ALTER TABLE late DROP COLUMN s, DROP COLUMN r;
CREATE INDEX ON late ((n::varchar(2)));
CREATE UNIQUE INDEX ON late (to_tsvector('english', d), id);
UPDATE late SET d = 'updated';
ALTER TABLE late DROP CONSTRAINT late_pkey;
UPDATE late SET id = 5 RETURNING *;
INSERT INTO late VALUES (6) RETURNING *;
DELETE FROM late WHERE id = 5;
ALTER TABLE late ADD PRIMARY KEY (id);
ALTER TABLE late RENAME TO renamed;
CREATE TABLE copied (LIKE renamed INCLUDING ALL);
INSERT INTO copied VALUES (1);
DELETE FROM renamed;
CREATE TABLE no_columns ();
CALL trace_all('no_columns');
INSERT INTO no_columns DEFAULT VALUES;
DELETE FROM no_columns;

-- Transition tables.
CREATE TABLE tt (id int PRIMARY KEY, gone int, v int);
ALTER TABLE tt DROP gone;
CREATE TRIGGER i AFTER INSERT ON tt REFERENCING NEW TABLE n EXECUTE FUNCTION new_rows();
CREATE TRIGGER un AFTER UPDATE ON tt REFERENCING NEW TABLE n EXECUTE FUNCTION new_rows();
CREATE TRIGGER uo AFTER UPDATE ON tt REFERENCING OLD TABLE o FOR EACH ROW WHEN (new.id = 1) EXECUTE FUNCTION old_rows();
CREATE TRIGGER d AFTER DELETE ON tt REFERENCING OLD TABLE o EXECUTE FUNCTION old_rows();
INSERT INTO tt SELECT g, g FROM generate_series(1, 4) g;
UPDATE tt SET v = v * 2 WHERE id < 3;
UPDATE tt SET id = id + 10 WHERE id > 2;
UPDATE tt SET v = 0 WHERE false;
INSERT INTO tt VALUES (1, 0), (5, 0), (2, 0) ON CONFLICT (id) DO UPDATE SET v = tt.v + 1;
MERGE INTO tt USING (VALUES (2), (5), (6)) s(id) ON tt.id = s.id WHEN MATCHED AND s.id = 2 THEN UPDATE SET v = -1 WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id, 6);
WITH a AS (INSERT INTO tt VALUES (20, 0)) INSERT INTO tt VALUES (21, 0);
CREATE FUNCTION use_tables() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE r record; total bigint;
BEGIN
  FOR r IN SELECT o.id, o.v AS was, n.v FROM o JOIN n USING (id) JOIN tt USING (id) ORDER BY 1 LOOP RAISE NOTICE '%', r; END LOOP;
  EXECUTE 'SELECT sum(v) FROM n' INTO total;
  RAISE NOTICE 'total %', total;
  UPDATE source SET v = n.v::text FROM n WHERE source.id = n.id;
  DELETE FROM source WHERE id IN (SELECT id + 70 FROM o);
  INSERT INTO source SELECT id, 'added' FROM n WHERE NOT EXISTS (SELECT FROM source s WHERE s.id = n.id) ON CONFLICT DO NOTHING;
  WITH n AS (SELECT 42 AS v) SELECT v INTO total FROM n;
  RAISE NOTICE 'shadowed %', total;
  RETURN NULL;
END $$;
CREATE TRIGGER z AFTER UPDATE ON tt REFERENCING OLD TABLE o NEW TABLE n EXECUTE FUNCTION use_tables();
UPDATE tt SET v = v + 100 WHERE id < 3;
SELECT * FROM source ORDER BY id;
CREATE OR REPLACE TRIGGER z AFTER UPDATE ON tt EXECUTE FUNCTION old_rows();
UPDATE tt SET v = 0 WHERE id = 2;
DELETE FROM tt;

-- UPDATE OF and WHEN.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE w (id int PRIMARY KEY, a int, b int, g int GENERATED ALWAYS AS (a + 1) STORED, m mood, j json);
INSERT INTO w VALUES (1, 1, 1);
CREATE FUNCTION is_even(int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'is_even(%)', $1; RETURN $1 % 2 = 0; END $$;
CREATE TRIGGER of_a BEFORE UPDATE OF a ON w FOR EACH ROW WHEN (is_even(new.a)) EXECUTE FUNCTION trace();
CREATE TRIGGER of_b AFTER UPDATE OF b ON w EXECUTE FUNCTION trace();
CREATE TRIGGER of_g AFTER UPDATE OF g ON w FOR EACH ROW WHEN (new.g > old.g) EXECUTE FUNCTION trace();
CREATE TRIGGER glad AFTER UPDATE ON w FOR EACH ROW WHEN (new.m = 'glad' AND old.m IS NULL) EXECUTE FUNCTION trace();
CREATE TRIGGER setting BEFORE UPDATE ON w WHEN (current_setting('statements.trace', true) = 'on') EXECUTE FUNCTION trace();
UPDATE w SET a = 2;
UPDATE w SET a = 1;
UPDATE w SET b = b, m = 'glad';
SET statements.trace = 'on';
INSERT INTO w VALUES (1) ON CONFLICT (id) DO UPDATE SET a = 4;
MERGE INTO w USING (VALUES (1)) s(id) ON w.id = s.id WHEN MATCHED AND false THEN UPDATE SET b = 0 WHEN MATCHED THEN UPDATE SET a = 6;
RESET statements.trace;
CREATE TRIGGER whole AFTER UPDATE ON w FOR EACH ROW WHEN (old.* IS DISTINCT FROM new.*) EXECUTE FUNCTION trace();
ALTER TABLE w DROP j;
UPDATE w SET id = id;
UPDATE w SET m = NULL;
CREATE TRIGGER fails BEFORE DELETE ON w FOR EACH ROW WHEN (1 / (old.id - 1) > 0) EXECUTE FUNCTION trace();
DELETE FROM w;

-- The variables of a trigger function.
CREATE FUNCTION variables() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% % % % % % %', TG_RELID::regclass, TG_RELNAME, TG_NARGS, TG_ARGV, TG_ARGV[0], TG_ARGV[5], array_dims(TG_ARGV);
  RAISE NOTICE '% % % % %', to_jsonb(NEW), row_to_json(OLD), NEW.id, OLD IS NULL, pg_typeof(NEW);
  RETURN NULL;
END $$;
CREATE TRIGGER a AFTER INSERT ON source FOR EACH ROW EXECUTE FUNCTION variables('x', 2, y);
CREATE TRIGGER b AFTER INSERT ON source EXECUTE FUNCTION variables();
INSERT INTO source VALUES (100, 'hundred');

-- The usual ways to copy a row.
CREATE TABLE original (id int, v varchar(5));
CREATE TABLE history (how text, id int, v text, n int DEFAULT 0);
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO history VALUES ('values', NEW.*), ('old', (OLD).*);
  INSERT INTO history VALUES ('default', NEW.*, DEFAULT);
  INSERT INTO history SELECT 'select', NEW.*;
  EXECUTE 'INSERT INTO history VALUES (''using'', $1.*)' USING NEW;
  EXECUTE 'INSERT INTO history SELECT ''using select'', ($1).*' USING NEW;
  RETURN NULL;
END $$;
CREATE TRIGGER keep AFTER INSERT ON original FOR EACH ROW EXECUTE FUNCTION keep();
INSERT INTO original VALUES (1, 'one');
INSERT INTO history VALUES ('row', (ROW(2, 'two')::original).*);
INSERT INTO history VALUES ('table', original.*);
SELECT * FROM history ORDER BY how;

-- Temporary tables.
CREATE TEMP TABLE scratch (id int) ON COMMIT DELETE ROWS;
CREATE FUNCTION operation() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% %', TG_NAME, TG_OP; RETURN NULL; END $$;
CREATE TRIGGER a AFTER INSERT OR DELETE ON scratch FOR EACH ROW EXECUTE FUNCTION operation();
CREATE TRIGGER b BEFORE DELETE OR TRUNCATE ON scratch EXECUTE FUNCTION operation();
INSERT INTO scratch VALUES (1);
BEGIN;
INSERT INTO scratch VALUES (2);
COMMIT;
SELECT count(*) FROM scratch;
DROP TABLE scratch;
