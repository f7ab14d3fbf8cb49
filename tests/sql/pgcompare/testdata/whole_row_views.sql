-- The whole row of a view has the columns that the view has now.
CREATE TABLE wv (id int, a int, b int);
INSERT INTO wv VALUES (1, 7, 8);
CREATE VIEW wv_inner AS SELECT id FROM wv;
CREATE VIEW wv_outer AS SELECT to_jsonb(wv_inner) AS whole, wv_inner::text AS printed, * FROM wv_inner;
CREATE VIEW wv_joined AS SELECT n, to_jsonb(i) FROM generate_series(1, 2) n LEFT JOIN wv_inner i ON id = n;
CREATE VIEW wv_aliased AS SELECT i::text AS of_view, t::text AS of_table FROM wv_inner i (k), wv t (k);
CREATE FUNCTION wv_touch() RETURNS jsonb BEGIN ATOMIC UPDATE wv_inner SET id = id RETURNING to_jsonb(wv_inner); END;
CREATE OR REPLACE VIEW wv_inner AS SELECT id, a FROM wv;
ALTER TABLE wv ADD c int DEFAULT 9;
SELECT * FROM wv_outer;
SELECT * FROM wv_joined ORDER BY n;
SELECT * FROM wv_aliased;
SELECT wv_touch();
ALTER VIEW wv_inner RENAME id TO key;
SELECT * FROM wv_outer;
DROP TABLE wv CASCADE;
-- A row whose columns are all NULL is not a missing row.
SELECT n, to_json(r) FROM generate_series(1, 2) n, json_to_recordset('[{}]') r (a int, b int) ORDER BY n;
SELECT n, to_json(r) FROM generate_series(1, 2) n LEFT JOIN json_to_recordset('[{}]') r (a int, b int) ON n = 1 ORDER BY n;
SELECT n, to_json(r) FROM unnest('{NULL}'::int[], '{NULL}'::int[]) r (a, b) RIGHT JOIN generate_series(1, 2) n ON n = 1 ORDER BY n;
SELECT n, to_json(r) FROM generate_series(1, 2) n FULL JOIN unnest('{2,3}'::int[]) WITH ORDINALITY r (a, i) ON n = a ORDER BY n;
WITH c AS MATERIALIZED (SELECT NULL::int AS a, NULL::int AS b) SELECT n, to_json(c) FROM generate_series(1, 2) n, c ORDER BY n;
