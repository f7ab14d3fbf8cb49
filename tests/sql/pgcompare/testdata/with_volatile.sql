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
-- A correlated query runs once for each outer row.
SELECT id, (WITH m AS (SELECT random() AS u, f.id) SELECT a.u = b.u AND a.id = f.id FROM m a, m b) FROM folder f ORDER BY 1;
SELECT id, (WITH m AS (SELECT nextval('ticket') AS u, f.id) SELECT (SELECT u + id FROM m) - (SELECT u FROM m)) FROM folder f ORDER BY 1;
SELECT currval('ticket');
SELECT count(DISTINCT x.u), count(*) FROM folder f, LATERAL (WITH m AS (SELECT random() AS u, f.parent) SELECT u FROM m UNION ALL SELECT u FROM m) x;
SELECT id, (WITH m AS (SELECT random() AS u, f.id) SELECT count(DISTINCT (SELECT u FROM m WHERE g > 0)) FROM generate_series(1, 3) g) FROM folder f ORDER BY 1;
SELECT id, (WITH m AS (SELECT random() AS u, f.id), k AS (SELECT u, id * 2 AS n FROM m) SELECT (SELECT n FROM k WHERE u IN (SELECT u FROM m))) FROM folder f ORDER BY 1;
SELECT id FROM folder f WHERE EXISTS (WITH m AS (SELECT random() AS u, f.id) SELECT FROM folder c WHERE c.parent IN (SELECT a.id FROM m a JOIN m b USING (u))) ORDER BY 1;
SELECT id, ARRAY(WITH m AS (SELECT c.id, random() AS u FROM folder c WHERE c.id <= f.id) SELECT a.id FROM m a JOIN m b USING (u) ORDER BY 1 DESC LIMIT (SELECT count(*) - 1 FROM m)) FROM folder f ORDER BY 1;
SELECT id, (WITH RECURSIVE r (n, u) AS (SELECT f.id, random() UNION ALL SELECT n + 1, random() FROM r WHERE n < 4) SELECT count(*) FROM r a JOIN r b USING (u)) FROM folder f ORDER BY 1;
SELECT f.id, x.* FROM folder f LEFT JOIN LATERAL (WITH m AS (SELECT random() AS u, f.id) SELECT c.id FROM folder c, m WHERE c.parent = m.id AND u = (SELECT u FROM m)) x ON true ORDER BY 1, 2;
UPDATE folder f SET parent = (WITH m AS (SELECT random() AS u, f.parent) SELECT a.parent FROM m a JOIN m b USING (u)) RETURNING *;
-- So does one that reads a working table, for each iteration.
WITH RECURSIVE r (n, same) AS (SELECT 1, true UNION ALL (WITH c AS (SELECT n, random() AS u FROM r) SELECT a.n + 1, a.u = b.u FROM c a, c b WHERE a.n < 3)) SELECT * FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL (WITH c AS (SELECT n FROM r) SELECT id FROM folder WHERE parent IN (SELECT n FROM c))) SELECT * FROM r ORDER BY 1;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL (WITH c AS (SELECT n FROM r) SELECT (SELECT max(n) + 1 FROM c) WHERE EXISTS (SELECT FROM c WHERE n < 3))) SELECT * FROM r a, r b ORDER BY 1, 2;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL (WITH c AS (SELECT n FROM r), d AS (SELECT n + 1 AS m FROM c) SELECT id FROM folder WHERE EXISTS (SELECT FROM d WHERE m = id))) SELECT * FROM r ORDER BY 1;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL (WITH c AS (SELECT n FROM r) SELECT id FROM c, folder WHERE id = n + 1 AND id > ALL (SELECT n FROM c))) SELECT * FROM r ORDER BY 1;
SELECT f.id, ARRAY(WITH RECURSIVE r (n) AS (SELECT f.id UNION ALL (WITH c AS (SELECT n FROM r) SELECT id FROM folder WHERE id = (SELECT max(n) + 1 FROM c))) SELECT a.n FROM r a JOIN r b USING (n) ORDER BY 1) FROM folder f ORDER BY 1;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT id FROM folder WHERE parent IN (WITH c AS (SELECT n FROM r) SELECT n FROM c)) SELECT * FROM r;
