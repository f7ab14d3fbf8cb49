-- Each row gets random values of its own, in whatever pieces partitions are asked.
CREATE TABLE drawn (id int PRIMARY KEY, u uuid, pad text);
INSERT INTO drawn SELECT g, NULL, '' FROM generate_series(1, 36000) g;
BEGIN;
UPDATE drawn SET u = gen_random_uuid();
VALUES ((SELECT count(DISTINCT u) FROM drawn));
ROLLBACK;
WITH s AS MATERIALIZED (SELECT gen_random_uuid() AS u FROM drawn WHERE id = ANY (ARRAY(SELECT generate_series(1, 36000)))) SELECT count(DISTINCT u) FROM s;
DELETE FROM drawn WHERE id > 6000;
WITH s AS MATERIALIZED (SELECT gen_random_uuid() AS u FROM drawn FOR UPDATE) SELECT count(DISTINCT u) FROM s;
WITH s AS MATERIALIZED (SELECT gen_random_uuid() AS u FROM drawn FOR UPDATE SKIP LOCKED) SELECT count(DISTINCT u) FROM s;
WITH s AS MATERIALIZED (SELECT gen_random_uuid() AS u FROM drawn WHERE id = ANY (ARRAY(SELECT generate_series(1, 6000))) FOR UPDATE) SELECT count(DISTINCT u) FROM s;
UPDATE drawn SET u = gen_random_uuid(), pad = repeat('x', 4000);
VALUES ((SELECT count(DISTINCT u) FROM drawn));
WITH a AS (UPDATE drawn SET u = gen_random_uuid() WHERE id BETWEEN 1 AND 3000) UPDATE drawn SET u = gen_random_uuid() WHERE id > 3000;
VALUES ((SELECT count(DISTINCT u) FROM drawn));
WITH a AS (UPDATE drawn SET u = gen_random_uuid() WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8)),
  b AS (UPDATE drawn SET u = gen_random_uuid() WHERE id IN (11, 12, 13, 14, 15, 16, 17, 18)),
  c AS (UPDATE drawn SET u = gen_random_uuid() WHERE id IN (21, 22, 23, 24, 25, 26, 27, 28))
  UPDATE drawn SET u = gen_random_uuid() WHERE id IN (31, 32, 33, 34, 35, 36, 37, 38);
VALUES ((SELECT count(DISTINCT u) FROM drawn WHERE id < 40));
DROP TABLE drawn;

CREATE TABLE drawn_keys (id uuid PRIMARY KEY);
INSERT INTO drawn_keys SELECT gen_random_uuid() FROM generate_series(1, 6000);
UPDATE drawn_keys SET id = gen_random_uuid();
DROP TABLE drawn_keys;

CREATE TABLE drawn_parents (id int PRIMARY KEY);
CREATE TABLE drawn_children (id int PRIMARY KEY, parent int DEFAULT floor(random() * 100) REFERENCES drawn_parents ON DELETE SET DEFAULT);
INSERT INTO drawn_parents SELECT generate_series(0, 199);
INSERT INTO drawn_children SELECT g, g FROM generate_series(100, 199) g;
DELETE FROM drawn_parents WHERE id >= 100;
SELECT count(DISTINCT parent) > 30 FROM drawn_children;
DROP TABLE drawn_children, drawn_parents;
