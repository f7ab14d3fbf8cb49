-- A subquery, a WITH query or a session value is computed when a row first needs it, and at most once.
CREATE TABLE fn_stock (id int PRIMARY KEY, shelf int, label text, seen timestamptz DEFAULT now());
CREATE TABLE fn_shelf (id int PRIMARY KEY, name text UNIQUE, size int);
CREATE TABLE fn_calls (n int);
CREATE TABLE fn_none (id int PRIMARY KEY, v int);
INSERT INTO fn_shelf VALUES (1, 'weights', 10), (2, 'colours', 30), (3, 'empty', 50);
INSERT INTO fn_stock (id, shelf, label) VALUES (1, 1, '12'), (2, 2, 'teal'), (3, 1, '70'), (4, 2, 'plum');
INSERT INTO fn_calls VALUES (0);
CREATE FUNCTION fn_count() RETURNS int LANGUAGE sql AS 'UPDATE fn_calls SET n = n + 1 RETURNING n';
CREATE FUNCTION fn_fail() RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN RETURN (SELECT id FROM fn_shelf); END $$;
-- A WITH query with a session value has two readers, one of which is a subquery in a condition.
WITH fresh AS (SELECT * FROM fn_stock WHERE seen > now() - interval '1 day')
SELECT s.name, f.id FROM fresh f JOIN fn_shelf s ON s.id = f.shelf WHERE s.size > (SELECT sum(id) FROM fresh) ORDER BY 2;
WITH fresh AS (SELECT * FROM fn_stock WHERE seen <= now() AND label <> current_user)
SELECT id FROM fresh UNION ALL SELECT id FROM fn_shelf WHERE size > (SELECT sum(id) FROM fresh) ORDER BY 1;
-- So has a write in WITH.
WITH w AS (UPDATE fn_stock SET seen = now() WHERE id = 1 RETURNING id) UPDATE fn_shelf SET size = size + (SELECT id FROM w) WHERE id = 3 RETURNING size;
SELECT seen IS NULL FROM fn_stock WHERE id = 1;
WITH w AS (INSERT INTO fn_stock (id, shelf, label) SELECT 5, 2, 'sand' FROM fn_stock WHERE id = 4 AND seen <= now() RETURNING id) SELECT count(*) FROM fn_shelf WHERE id < (SELECT id FROM w);
WITH w AS (DELETE FROM fn_stock WHERE id = 5 AND seen <= now() RETURNING id) SELECT count(*) FROM fn_shelf WHERE EXISTS (SELECT FROM w);
SELECT count(*) FROM fn_stock;
-- A subquery that no row needs has no effect.
UPDATE fn_shelf SET size = (SELECT fn_count()) WHERE id = 1 AND size IS NULL;
UPDATE fn_shelf SET size = 0 WHERE id = 9 AND size = (SELECT fn_count());
DELETE FROM fn_none WHERE v = (SELECT fn_count());
DELETE FROM fn_none RETURNING (SELECT fn_count());
INSERT INTO fn_shelf VALUES (4, 'new', 1) ON CONFLICT (id) DO UPDATE SET size = (SELECT fn_count());
INSERT INTO fn_shelf VALUES (5, 'newer', 1) ON CONFLICT (id) DO UPDATE SET size = 2 WHERE fn_shelf.size < (SELECT fn_count());
SELECT (SELECT fn_count()) FROM fn_none;
SELECT sum(v + (SELECT fn_count())) FROM fn_none;
SELECT id FROM fn_none ORDER BY v + (SELECT fn_count()) LIMIT 1;
SELECT id FROM fn_shelf WHERE id = (SELECT fn_count()) LIMIT 0;
SELECT 1 UNION ALL SELECT id FROM fn_shelf WHERE id = (SELECT fn_count()) LIMIT 1;
SELECT coalesce(label, (SELECT max(name) FROM fn_shelf WHERE id = (SELECT fn_count()))) FROM fn_stock ORDER BY id;
SELECT v FROM fn_none WHERE v = (SELECT max(size) FROM fn_shelf WHERE id = (SELECT fn_count()));
CREATE VIEW fn_nothing AS SELECT * FROM fn_none;
SELECT * FROM fn_nothing WHERE v = (SELECT fn_count());
SELECT * FROM (SELECT v FROM fn_none UNION ALL SELECT v FROM fn_nothing) u WHERE v = (SELECT fn_count());
UPDATE fn_nothing SET v = 1 WHERE v = (SELECT fn_count());
INSERT INTO fn_shelf VALUES (0, 'none', 1) ON CONFLICT (id) DO UPDATE SET size = 2 WHERE fn_shelf.id < (SELECT fn_count());
DELETE FROM fn_shelf WHERE id = 0;
SELECT * FROM fn_none WHERE v IN (SELECT fn_count());
SELECT EXISTS (SELECT fn_count(), 1 / (size - size) FROM fn_shelf ORDER BY 2), EXISTS (SELECT generate_series(1, 0));
SELECT id FROM fn_stock k WHERE id > 3 OR EXISTS (SELECT (SELECT fn_count()) FROM fn_shelf s WHERE s.id > k.id LIMIT 1) ORDER BY id;
WITH once AS (SELECT fn_count() AS n) SELECT v FROM fn_none WHERE v = (SELECT n FROM once);
SELECT n FROM fn_calls;
-- One that rows need runs once.
UPDATE fn_shelf SET size = size + (SELECT fn_count()) WHERE id > 3;
SELECT id FROM fn_shelf WHERE id = (SELECT fn_count());
SELECT id FROM fn_stock WHERE shelf < (SELECT fn_count()) ORDER BY id;
SELECT n FROM fn_calls;
-- Its error is raised only if a row needs the value.
UPDATE fn_shelf SET size = (SELECT id FROM fn_shelf) WHERE id = 9;
UPDATE fn_shelf SET size = (SELECT id FROM fn_shelf) WHERE id = 1;
UPDATE fn_shelf SET size = (SELECT id FROM fn_shelf) WHERE size < 0;
UPDATE fn_shelf SET size = (SELECT id FROM fn_shelf) WHERE size > 0;
INSERT INTO fn_shelf VALUES (6, 'six', 1) ON CONFLICT (id) DO UPDATE SET size = (SELECT id FROM fn_shelf);
INSERT INTO fn_shelf VALUES (7, 'seven', 1), (6, 'six', 1) ON CONFLICT (id) DO UPDATE SET size = (SELECT id FROM fn_shelf);
SELECT (SELECT id FROM fn_shelf) FROM fn_none;
SELECT (SELECT id FROM fn_shelf) FROM fn_stock;
SELECT sum(v * (SELECT id FROM fn_shelf)), count(*) FROM fn_none;
SELECT sum(shelf * (SELECT id FROM fn_shelf)) FROM fn_stock;
SELECT id FROM fn_none WHERE v IN (1, 2, (SELECT id FROM fn_shelf));
SELECT id FROM fn_none WHERE v = ANY (ARRAY(SELECT 1 / (size - size) FROM fn_shelf));
SELECT id FROM fn_stock WHERE shelf = ANY (ARRAY(SELECT 1 / (size - size) FROM fn_shelf));
SELECT id FROM fn_stock WHERE label LIKE (SELECT name FROM fn_shelf);
SELECT id FROM fn_stock WHERE (shelf = 1) = (SELECT id > 1 FROM fn_shelf);
UPDATE fn_stock SET label = label RETURNING (SELECT max(id) FROM fn_shelf WHERE size = (SELECT id FROM fn_shelf));
SELECT fn_fail() FROM fn_none;
SELECT fn_fail() FROM fn_stock;
SELECT CASE WHEN (SELECT count(*) FROM fn_shelf) = 0 THEN (SELECT id FROM fn_stock WHERE label = (SELECT name FROM fn_shelf)) END;
-- A function that writes and then fails leaves no write, whether or not a row has needed it.
CREATE FUNCTION fn_half() RETURNS int LANGUAGE plpgsql AS $$ BEGIN PERFORM fn_count(); RETURN fn_fail(); END $$;
CREATE TABLE fn_indexed (id int PRIMARY KEY, v int);
CREATE INDEX ON fn_indexed (v);
DO $$ BEGIN PERFORM FROM fn_indexed WHERE v = (SELECT fn_half()); EXCEPTION WHEN cardinality_violation THEN END $$;
SELECT n FROM fn_calls;
-- Of two failed values, the row reports the one that it needs.
SELECT id, CASE WHEN shelf = 9 THEN current_setting('fn.unset')::int WHEN shelf = 1 THEN length(current_user) / (length(current_user) - length(current_user)) END FROM fn_stock;
SELECT id, CASE WHEN shelf = 1 THEN current_setting('fn.unset')::int WHEN shelf = 9 THEN length(current_user) / (length(current_user) - length(current_user)) END FROM fn_stock;
SELECT id, CASE WHEN shelf = 9 THEN current_setting('fn.unset')::int ELSE shelf END FROM fn_stock ORDER BY id;
-- A WITH query that has failed for one reader fails for the next.
WITH bad AS MATERIALIZED (SELECT 1 / (size - size) AS x FROM fn_shelf) SELECT (SELECT x FROM bad LIMIT 1) FROM fn_none UNION ALL SELECT x FROM bad;
-- A kept error leaves the transaction usable, also for the transaction's own rows.
BEGIN;
SELECT fn_fail() FROM fn_none;
UPDATE fn_none SET v = fn_fail();
INSERT INTO fn_none VALUES (1, 1);
UPDATE fn_none SET v = (SELECT id FROM fn_shelf) WHERE v = 2;
SAVEPOINT s;
SELECT (SELECT id FROM fn_shelf) FROM fn_none;
ROLLBACK TO s;
UPDATE fn_none SET v = (SELECT id FROM fn_shelf) WHERE v = 1;
ROLLBACK;
-- A batch of a correlated subquery may read rows that no outer row needs.
CREATE INDEX ON fn_stock (shelf);
SELECT s.id, CASE WHEN s.id > 2 THEN (SELECT max(id + (SELECT id FROM fn_shelf)) FROM fn_stock k WHERE k.shelf = s.id) END FROM fn_shelf s ORDER BY s.id DESC;
DROP INDEX fn_stock_shelf_idx;
-- A comparison with a subquery guards a cast.
SELECT id FROM fn_stock WHERE shelf = (SELECT id FROM fn_shelf WHERE name = 'weights') AND label::int > 20;
SELECT id FROM fn_stock WHERE label::int > 20 AND shelf = (SELECT id FROM fn_shelf WHERE name = 'weights');
UPDATE fn_stock SET label = '71' WHERE shelf = (SELECT id FROM fn_shelf WHERE name = 'weights') AND label::int > 20 RETURNING id;
-- A scan sees the settings that the statement has changed before it.
CREATE FUNCTION fn_enter(shelf int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('fn.shelf', shelf::text, false); RETURN shelf; END $$;
SELECT fn_enter(1);
SELECT fn_enter(2), (SELECT min(id) FROM fn_stock WHERE shelf = current_setting('fn.shelf')::int);
SELECT fn_enter(1) UNION ALL SELECT sum(id) FROM fn_stock WHERE shelf = current_setting('fn.shelf')::int;
SELECT fn_enter(g), (SELECT sum(id) FROM fn_stock WHERE shelf = current_setting('fn.shelf')::int AND id > g - g) FROM generate_series(1, 3) g;
SELECT fn_enter(s.id), (SELECT count(*) FROM fn_stock k WHERE k.shelf = current_setting('fn.shelf')::int AND k.id = s.id) FROM fn_shelf s ORDER BY s.id;
SELECT e, k.id FROM fn_enter(2) e, LATERAL (SELECT id FROM fn_stock WHERE shelf = current_setting('fn.shelf')::int AND e > 0 OFFSET 0) k ORDER BY 2;
-- The subqueries of a row security policy also apply in a correlated subquery.
CREATE ROLE fn_clerk;
GRANT SELECT ON fn_stock, fn_shelf TO fn_clerk;
INSERT INTO fn_shelf VALUES (8, 'fn_clerk', 2);
CREATE INDEX ON fn_stock (shelf);
ALTER TABLE fn_stock ENABLE ROW LEVEL SECURITY;
CREATE POLICY fn_barred ON fn_stock USING (id NOT IN (SELECT size FROM fn_shelf WHERE name = current_user)
  AND CASE WHEN current_setting('fn.limit', true) <> '' THEN id < current_setting('fn.limit')::int ELSE true END);
SET ROLE fn_clerk;
SELECT s.id, ARRAY(SELECT id FROM fn_stock k WHERE k.shelf = s.id ORDER BY id) FROM fn_shelf s ORDER BY s.id;
RESET ROLE;
DROP POLICY fn_barred ON fn_stock;
REVOKE ALL ON fn_stock, fn_shelf FROM fn_clerk;
DROP ROLE fn_clerk;
-- The error of a nested subquery is kept by each subquery that encloses it.
UPDATE fn_stock SET shelf = (SELECT max(id) FROM fn_shelf WHERE size = (SELECT id FROM fn_stock));
DELETE FROM fn_stock RETURNING (SELECT max(id) FROM fn_shelf WHERE size = (SELECT max(id) FROM fn_stock WHERE shelf = (SELECT id FROM fn_stock)));
UPDATE fn_stock SET shelf = (SELECT max(id) FROM fn_shelf WHERE size = (SELECT id FROM fn_stock)) WHERE id < 0;
-- EXPLAIN evaluates nothing.
CREATE SEQUENCE fn_seq;
CREATE FUNCTION fn_explain(statement text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'EXPLAIN ' || statement; RETURN true; END $$;
SELECT fn_explain(s) FROM unnest(ARRAY[
  'WITH w AS (INSERT INTO fn_none VALUES (7, 7) RETURNING id) INSERT INTO fn_shelf VALUES ((SELECT id FROM w))',
  'WITH w AS (INSERT INTO fn_none VALUES (8, fn_count()) RETURNING id) SELECT 1',
  'WITH w AS (DELETE FROM fn_stock RETURNING id) SELECT * FROM fn_shelf WHERE id = (SELECT max(id) FROM w)',
  'INSERT INTO fn_none VALUES (fn_count())',
  'INSERT INTO fn_none VALUES (nextval(''fn_seq''), setval(''fn_seq'', 40))',
  'UPDATE fn_shelf SET size = (SELECT fn_count()) WHERE id = (SELECT setval(''fn_seq'', 50))',
  'SELECT * FROM fn_shelf WHERE id = (SELECT id FROM fn_shelf)',
  'SELECT * FROM fn_shelf WHERE size = (SELECT fn_count()) LIMIT (SELECT fn_count())']) s;
SELECT (SELECT n FROM fn_calls), nextval('fn_seq'), (SELECT count(*) FROM fn_none), (SELECT count(*) FROM fn_stock);
-- SELECT INTO, and an SQL function that returns one value, compute only the row that they read.
CREATE FUNCTION fn_first() RETURNS int LANGUAGE sql AS 'SELECT fn_count() FROM fn_stock ORDER BY id';
SELECT fn_first();
DO $$ DECLARE x int; BEGIN SELECT fn_count() INTO x FROM fn_stock; SELECT fn_count() INTO x FROM fn_stock LIMIT 0; END $$;
DO $$ DECLARE x int; BEGIN SELECT id INTO STRICT x FROM fn_stock FOR UPDATE; END $$;
SELECT n FROM fn_calls;
