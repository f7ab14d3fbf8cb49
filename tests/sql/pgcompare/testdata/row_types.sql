-- The row of a table as the type of arguments, results and columns.
CREATE TYPE rt_pair AS (n int, s text);
CREATE TABLE rt_t (id int PRIMARY KEY, name text, p rt_pair);
INSERT INTO rt_t VALUES (1, 'a', '(1,x)'), (2, 'b', NULL);
CREATE FUNCTION rt_all() RETURNS SETOF rt_t LANGUAGE sql AS 'SELECT * FROM rt_t ORDER BY id';
CREATE FUNCTION rt_label(r rt_t) RETURNS text LANGUAGE sql STABLE AS $$ SELECT r.name || '!' $$;
SELECT rt_label(x), x.rt_label, pg_typeof(x)::text FROM rt_all() x;
SELECT t.rt_label, (t).rt_label FROM rt_t t ORDER BY id;
SELECT t.rt_all FROM rt_t t;
SELECT (rt_all()).*;
SELECT id FROM rt_t WHERE (1, 'x'::text) IN (p);
SELECT '_rt_pair'::regtype::text, 'public._rt_t'::regtype::text, '{"(1,a)"}'::_rt_pair, to_regtype('__rt_pair');
-- JSON.
SELECT jsonb_populate_record(t, '{"p": {"s": "new"}}'), json_populate_record(t, '{"p": null}'), json_populate_record(t, '{"p": "(7,y)"}') FROM rt_t t ORDER BY id;
SELECT * FROM jsonb_populate_record(NULL::rt_t, '{"id": "3", "p": "(1,b)"}');
SELECT jsonb_populate_record(t, '{"p": 1}') FROM rt_t t;
-- A row expands in VALUES.
INSERT INTO rt_t VALUES (('(3,c,)'::rt_t).*) RETURNING *;
INSERT INTO rt_t VALUES (('(4,d)'::rt_pair).*, '(4,z)') RETURNING *;
INSERT INTO rt_t VALUES (('(5,e)'::rt_pair).*), (('(6,f)'::rt_pair).*) RETURNING *;
DELETE FROM rt_t WHERE id > 2;
-- The row in a view follows its table.
CREATE VIEW rt_v AS SELECT id, t AS whole, to_jsonb(t) AS doc, rt_label(t) FROM rt_t t;
ALTER TABLE rt_t ADD extra int DEFAULT 4;
ALTER TABLE rt_t RENAME extra TO more;
SELECT *, (whole).more FROM rt_v ORDER BY id;
ALTER TABLE rt_t DROP more;
SELECT * FROM rt_v ORDER BY id;
DROP VIEW rt_v;
-- So does the row in a constraint.
CREATE TABLE rt_checked (a int);
CREATE FUNCTION rt_good(r rt_checked) RETURNS bool LANGUAGE sql IMMUTABLE AS $$ SELECT r::text NOT LIKE '%bad%' $$;
ALTER TABLE rt_checked ADD CHECK (rt_good(rt_checked));
ALTER TABLE rt_checked ADD b text;
INSERT INTO rt_checked VALUES (1, 'bad');
INSERT INTO rt_checked VALUES (1, 'good');
DROP FUNCTION rt_good CASCADE;
DROP TABLE rt_checked;
-- The domain of a field may call a function.
CREATE FUNCTION rt_ok(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 > 0; END';
CREATE DOMAIN rt_positive AS int CHECK (rt_ok(VALUE));
CREATE TYPE rt_amount AS (n rt_positive);
CREATE FUNCTION rt_amounts(i int) RETURNS SETOF rt_amount LANGUAGE plpgsql AS $$ DECLARE r rt_amount; BEGIN SELECT i INTO r; RETURN NEXT r; END $$;
SELECT * FROM rt_amounts(1);
SELECT * FROM rt_amounts(0);
DROP FUNCTION rt_amounts;
DROP TYPE rt_amount;
DROP DOMAIN rt_positive;
DROP FUNCTION rt_ok;
-- Columns.
CREATE TABLE rt_history (n int GENERATED ALWAYS AS IDENTITY, before rt_t, list rt_t[]);
CREATE FUNCTION rt_remember() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO rt_history (before, list) VALUES (OLD, ARRAY[OLD, NEW]); RETURN NULL; END $$;
CREATE TRIGGER remember AFTER UPDATE ON rt_t FOR EACH ROW EXECUTE FUNCTION rt_remember();
UPDATE rt_t SET name = 'new' WHERE id = 1;
UPDATE rt_history SET before.p.n = 9;
SELECT *, (before).name, list[2].name, to_json(before) FROM rt_history;
CREATE TABLE rt_copy AS SELECT t FROM rt_t t;
SELECT (t).* FROM rt_copy ORDER BY t;
ALTER TABLE rt_t ADD self rt_t;
ALTER TABLE rt_t ADD indirect rt_history[];
ALTER TABLE rt_t ADD extra int DEFAULT 4;
ALTER TABLE rt_t ALTER name TYPE int USING 0;
ALTER TYPE rt_pair ALTER ATTRIBUTE n TYPE bigint;
ALTER TABLE rt_t ADD UNIQUE (name), ALTER name SET NOT NULL;
DROP TABLE rt_t;
SET client_min_messages = warning;
DROP TABLE rt_t CASCADE;
SELECT * FROM rt_history;
DROP TABLE rt_history, rt_copy;
DROP FUNCTION rt_remember;
DROP TYPE rt_pair;
