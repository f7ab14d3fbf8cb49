-- A WITH query that calls a volatile function runs once, however it is read.
CREATE TABLE folder (id int PRIMARY KEY, parent int);
CREATE TABLE copied (id uuid PRIMARY KEY, parent uuid, original int);
CREATE SEQUENCE ticket;
INSERT INTO folder VALUES (1, NULL), (2, 1), (3, 2), (4, 2);
-- Recursive queries, and those that read or contain one.
WITH RECURSIVE tree AS (SELECT id, parent, gen_random_uuid() AS fresh FROM folder WHERE id = 1 UNION ALL SELECT f.id, f.parent, gen_random_uuid() FROM folder f JOIN tree t ON f.parent = t.id) INSERT INTO copied SELECT t.fresh, up.fresh, t.id FROM tree t LEFT JOIN tree up ON up.id = t.parent;
SELECT c.original, up.original FROM copied c LEFT JOIN copied up ON up.id = c.parent ORDER BY 1;
WITH RECURSIVE r (n, v) AS (SELECT 1, nextval('ticket') UNION ALL SELECT n + 1, nextval('ticket') FROM r WHERE n < 3) SELECT n, v, (SELECT x.v FROM r x WHERE x.n = r.n) FROM r ORDER BY 1;
WITH RECURSIVE r (n, v) AS (SELECT 1, random() UNION ALL SELECT n + 1, v FROM r WHERE n < 9) SELECT count(DISTINCT (SELECT v FROM r WHERE n > id LIMIT 1)) FROM folder;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3), m AS (SELECT n, gen_random_uuid() AS u FROM r), i AS (INSERT INTO copied SELECT u, NULL, n + 10 FROM m RETURNING id) SELECT count(*) FROM i JOIN m ON m.u = i.id;
WITH m AS (WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3) SELECT random() AS u FROM r) SELECT count(*) FROM m a JOIN m b USING (u);
WITH m AS (SELECT random() AS u, (WITH c AS (SELECT f.id) SELECT id FROM c) FROM folder f) SELECT count(*) FROM m a JOIN m b USING (u, id);
-- Volatile functions outside the select list.
WITH m (u) AS (VALUES (random())) SELECT count(DISTINCT (SELECT u FROM m WHERE id > 0)) FROM folder;
WITH m (u) AS NOT MATERIALIZED (VALUES (random())) SELECT a.u = b.u FROM m a, m b;
WITH m AS (SELECT * FROM random() u) SELECT count(DISTINCT (SELECT u FROM m WHERE id > 0)) FROM folder;
WITH m AS (SELECT (SELECT random() WHERE g > 0) AS u FROM generate_series(1, 1) g) SELECT count(DISTINCT (SELECT u FROM m WHERE id > 0)) FROM folder;
WITH m AS NOT MATERIALIZED (SELECT max(random()) OVER () AS u FROM folder) SELECT bool_and(a.u = b.u) FROM m a, m b;
WITH m AS NOT MATERIALIZED (SELECT x, y FROM generate_series(1, 9) x JOIN generate_series(1, 9) y ON random() < 0.5 + x - y) SELECT count(*) FROM (TABLE m EXCEPT TABLE m) d;
