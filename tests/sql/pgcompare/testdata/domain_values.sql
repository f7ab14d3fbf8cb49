-- An expression has a domain by PostgreSQL's type rules, which chooses overloads and the types of copied columns.
CREATE DOMAIN dv_cents AS bigint;
CREATE TABLE dv (c dv_cents, list dv_cents[]);
INSERT INTO dv VALUES (5, '{6}');
CREATE FUNCTION dv_kind(dv_cents) RETURNS text LANGUAGE sql AS $$SELECT 'cents'$$;
CREATE FUNCTION dv_kind(bigint) RETURNS text LANGUAGE sql AS $$SELECT 'bigint'$$;
CREATE FUNCTION dv_one() RETURNS dv_cents LANGUAGE sql AS $$SELECT 1::dv_cents$$;
CREATE FUNCTION dv_same(anyelement) RETURNS anyelement LANGUAGE sql AS $$SELECT $1$$;
SELECT dv_kind(c), dv_kind(coalesce(c, c)), dv_kind((SELECT c FROM dv)), dv_kind(list[1]), dv_kind(dv_one()), dv_kind(dv_same(c)) FROM dv;
SELECT dv_kind(c + 1), dv_kind(coalesce(c, 0)), dv_kind(c::bigint), dv_kind(CASE WHEN c > 0 THEN c END), dv_kind(c) FROM dv;
SELECT dv_kind(max(c)), dv_kind((array_agg(c))[1]) FROM dv;
SELECT dv_kind(c), pg_typeof(c)::text FROM dv GROUP BY c;
SELECT dv_kind(k) FROM (SELECT greatest(c, c) FROM dv UNION ALL SELECT c FROM dv) s (k);
SELECT dv_kind(e), dv_kind((dv).c), pg_typeof(e)::text, pg_typeof(ARRAY[e])::text FROM dv, unnest(list) e;
SELECT k FROM dv, dv_kind(coalesce(c, c)) k;
CREATE VIEW dv_view AS SELECT dv_kind(coalesce(c, c)) AS kind, coalesce(c, c) AS k FROM dv;
SELECT kind, dv_kind(k) FROM dv_view;
CREATE FUNCTION dv_variables(p dv_cents) RETURNS text LANGUAGE plpgsql AS $$
DECLARE v dv_cents := 1; n bigint := v; r record;
BEGIN
  SELECT * INTO r FROM dv;
  RETURN concat_ws(' ', dv_kind(p), dv_kind(v), dv_kind(n), dv_kind(r.c));
END $$;
SELECT dv_variables(1);

-- A copy keeps a domain that rejects NULL. The NULLs of an outer join have that domain, so they are not checked.
CREATE DOMAIN dv_positive AS int NOT NULL CHECK (VALUE > 0);
CREATE TABLE dv_source (id int, v dv_positive);
INSERT INTO dv_source VALUES (1, 1);
CREATE TABLE dv_copy AS SELECT n, v, coalesce(v, v) AS w FROM generate_series(1, 2) n LEFT JOIN dv_source ON id = n;
CREATE TABLE dv_totals AS SELECT v, count(*) FROM dv_source GROUP BY ROLLUP (v);
CREATE MATERIALIZED VIEW dv_stored AS SELECT n, v FROM generate_series(1, 2) n LEFT JOIN dv_source ON id = n;
REFRESH MATERIALIZED VIEW dv_stored;
SELECT n, v, pg_typeof(v)::text FROM dv_stored ORDER BY n;
SELECT attname, atttypid::regtype::text FROM pg_attribute WHERE attrelid = 'dv_copy'::regclass AND attnum > 0 ORDER BY attnum;
INSERT INTO dv_copy VALUES (3, -1, 1);
INSERT INTO dv_copy VALUES (3, 1, -1);
INSERT INTO dv_copy VALUES (3, NULL, 1);
INSERT INTO dv_copy (n, w) VALUES (3, 1);
INSERT INTO dv_totals VALUES (0, 0);
UPDATE dv_copy SET v = v - 1 WHERE n = 1;
UPDATE dv_copy SET v = NULL;
UPDATE dv_copy SET n = n + 10;
ALTER DOMAIN dv_positive ADD CHECK (VALUE < 100);
UPDATE dv_copy SET n = n + 10;
UPDATE dv_copy SET v = 100;
CREATE INDEX ON dv_copy (v);
ALTER TABLE dv_copy ADD PRIMARY KEY (n);
SELECT * FROM dv_copy ORDER BY n;
DROP DOMAIN dv_positive, dv_cents CASCADE;
DROP TABLE dv, dv_source, dv_copy, dv_totals;
DROP FUNCTION dv_kind(bigint), dv_same;
