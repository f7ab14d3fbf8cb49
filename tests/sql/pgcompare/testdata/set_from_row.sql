-- SET (a, b) = (SELECT ...) takes all columns from one row, whichever the query comes to.
CREATE TABLE pairs (id int PRIMARY KEY, k int, x int, y int);
CREATE TABLE paired (id int PRIMARY KEY, k int, a int, b int, c text, twice int GENERATED ALWAYS AS (2 * a) STORED);
CREATE TABLE paired_keyless (k int, a int, b int);
INSERT INTO pairs SELECT g, g % 2, g, -g FROM generate_series(1, 200) g;
INSERT INTO paired SELECT g, g / 150 FROM generate_series(1, 300) g;
INSERT INTO paired_keyless SELECT 0 FROM generate_series(1, 100);
UPDATE paired SET (a, b) = (SELECT x, y FROM pairs ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) FROM paired WHERE a = -b AND twice = 2 * a;
UPDATE paired SET (b, a) = (SELECT y, x FROM pairs WHERE pairs.k = paired.k ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) > 50 FROM paired WHERE a = -b AND twice = 2 * a;
SELECT count(*) FROM paired WHERE a IS NULL AND b IS NULL;
UPDATE paired SET (a, b, c) = (SELECT x, y, 'some' FROM pairs WHERE pairs.k = paired.id % 2 AND x > paired.id % 100 LIMIT 1);
SELECT count(*) FROM paired WHERE a = -b AND c = 'some';
UPDATE paired_keyless t SET (a, b) = (SELECT x, y FROM pairs WHERE pairs.k = t.k ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) > 20 FROM paired_keyless WHERE a = -b;
UPDATE paired SET (a, b) = (SELECT x, y FROM pairs WHERE pairs.k = o.k ORDER BY random() LIMIT 1) FROM pairs o WHERE o.id = paired.id;
SELECT count(*), count(DISTINCT a) > 50 FROM paired WHERE a = -b AND id <= 200;
INSERT INTO paired SELECT g, 1 FROM generate_series(1, 300) g ON CONFLICT (id) DO UPDATE
  SET (a, b) = (SELECT x, y FROM pairs WHERE pairs.k = excluded.k ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) > 50 FROM paired WHERE a = -b AND a % 2 = 1;
MERGE INTO paired USING pairs o ON o.id = paired.id WHEN MATCHED THEN
  UPDATE SET (a, b) = (SELECT x, y FROM pairs WHERE pairs.k = o.k ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) > 50 FROM paired WHERE a = -b AND a % 2 = id % 2 AND id <= 200;
CREATE VIEW paired_view AS SELECT k, a, b FROM paired;
UPDATE paired_view v SET (a, b) = (SELECT x, y FROM pairs WHERE pairs.k = v.k % 2 ORDER BY random() LIMIT 1);
SELECT count(*), count(DISTINCT a) > 50 FROM paired WHERE a = -b;
UPDATE paired SET (a, c) = (SELECT NULL::int, 7 LIMIT 1) WHERE id = 1 RETURNING a, c;
UPDATE paired SET (a, c) = (SELECT x, 'none' FROM pairs WHERE false LIMIT 1) WHERE id = 1 RETURNING a, c;
UPDATE paired SET (a, c) = (SELECT x, y FROM pairs LIMIT 2) WHERE id = 1;
UPDATE paired SET (a, c) = (SELECT count(*), string_agg(x::text, ',' ORDER BY x) FROM pairs WHERE id < paired.id) WHERE id = 4 RETURNING a, c;
CREATE SEQUENCE paired_numbers;
UPDATE paired SET (a, b) = (SELECT n, -n FROM (SELECT nextval('paired_numbers') + 0 * paired.k AS n) s);
SELECT count(*), count(DISTINCT a), max(a) FROM paired WHERE a = -b;
DROP VIEW paired_view;
DROP SEQUENCE paired_numbers;
DROP TABLE pairs, paired, paired_keyless;
