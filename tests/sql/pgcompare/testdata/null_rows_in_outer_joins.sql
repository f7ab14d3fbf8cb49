-- A row whose columns are all NULL differs from a missing row.
CREATE TABLE blank (a int, b text);
INSERT INTO blank VALUES (NULL, NULL);
CREATE FUNCTION blank_pair(OUT a int, OUT b text) LANGUAGE plpgsql AS 'BEGIN END';
WITH w AS (TABLE blank) SELECT n, w::text FROM generate_series(1, 2) n LEFT JOIN w ON n = 1 ORDER BY n;
WITH w AS MATERIALIZED (TABLE blank) SELECT n, x::text, to_json(y)::text, count(y) OVER () FROM w x RIGHT JOIN generate_series(1, 2) n ON n = 1 LEFT JOIN w y ON n = 2 ORDER BY n;
WITH w AS (TABLE blank) SELECT x::text, y::text FROM w x FULL JOIN w y ON x.a = y.a ORDER BY 1, 2;
WITH RECURSIVE w (a) AS (SELECT 1 UNION ALL SELECT NULL FROM w WHERE a = 1) SELECT n, w::text FROM generate_series(1, 2) n LEFT JOIN w ON n = 1 AND a IS NULL ORDER BY n;
WITH w AS (UPDATE blank SET a = NULL RETURNING *) SELECT n, (SELECT w::text) FROM generate_series(1, 2) n LEFT JOIN w ON n = 1 ORDER BY n;
WITH w AS (TABLE blank) SELECT n, j::text FROM generate_series(1, 2) n LEFT JOIN (blank CROSS JOIN w x (c, d)) j ON n = 1 ORDER BY n;
SELECT n, j::text FROM generate_series(1, 2) n LEFT JOIN (blank FULL JOIN blank x USING (a, b)) j ON n = 1 ORDER BY n;
SELECT n, u::text FROM generate_series(1, 2) n LEFT JOIN (blank FULL JOIN blank x USING (a, b) AS u) ON n = 1 ORDER BY n;
SELECT j::text FROM generate_series(1, 1) n, (blank CROSS JOIN blank x (c, d)) j;
SELECT n, f::text FROM generate_series(1, 2) n LEFT JOIN blank_pair() f ON n = 1 ORDER BY n;
DROP FUNCTION blank_pair;
DROP TABLE blank;
