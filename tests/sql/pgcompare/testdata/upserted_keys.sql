-- The rows of ON CONFLICT DO UPDATE meet the table as those before them have left it.
CREATE TABLE uk (id int PRIMARY KEY, u int UNIQUE, v int);
CREATE TABLE uk_child (id int REFERENCES uk ON UPDATE CASCADE, u int REFERENCES uk (u));
INSERT INTO uk VALUES (1, 1, 0), (2, 2, 0), (3, 3, 0);
INSERT INTO uk_child VALUES (1, 3);
INSERT INTO uk VALUES (1, 10, 1), (1, 11, 2), (2, 12, 3), (4, 4, 4), (2, 13, 5) ON CONFLICT (id) DO UPDATE SET id = uk.id + 100 RETURNING *;
INSERT INTO uk VALUES (5, 3, 1), (6, 3, 2) ON CONFLICT (u) DO UPDATE SET u = uk.u + 100 RETURNING *;
INSERT INTO uk VALUES (7, 4, 1), (4, 14, 2) ON CONFLICT (u) DO UPDATE SET id = excluded.id RETURNING *;
INSERT INTO uk VALUES (8, 4, 0), (8, 4, 9) ON CONFLICT (u) DO UPDATE SET v = excluded.v WHERE excluded.v > uk.v RETURNING *;
INSERT INTO uk VALUES (1, 20, 0), (1, 21, 0), (2, 22, 0) ON CONFLICT (id) DO UPDATE SET id = uk.id + 200, v = (SELECT count(*) FROM uk o WHERE o.id >= uk.id) RETURNING *;
SELECT * FROM uk ORDER BY id;
SELECT * FROM uk_child;

-- No row is written twice, and a statement that fails for that leaves nothing.
INSERT INTO uk VALUES (1, 30, 1), (1, 31, 2), (1, 32, 3) ON CONFLICT (id) DO UPDATE SET id = uk.id + 300;
INSERT INTO uk VALUES (30, 4, 1), (31, 4, 2) ON CONFLICT (u) DO UPDATE SET v = 1;
INSERT INTO uk VALUES (30, 30, 1), (31, 30, 2) ON CONFLICT (u) DO UPDATE SET v = 1 WHERE false;
INSERT INTO uk VALUES (30, 30, 1), (30, 31, 2) ON CONFLICT (u) DO UPDATE SET id = 0;
WITH w AS (UPDATE uk SET v = 50 WHERE id = 1 RETURNING *) INSERT INTO uk SELECT * FROM w ON CONFLICT (id) DO UPDATE SET v = 51;
WITH w AS (UPDATE uk SET v = 50 WHERE id = 1 RETURNING *) INSERT INTO uk SELECT * FROM w ON CONFLICT (u) DO UPDATE SET v = 51;
WITH w AS (UPDATE uk SET v = 50 WHERE id = 1 RETURNING *) INSERT INTO uk SELECT * FROM w ON CONFLICT (id) DO UPDATE SET id = 51;
WITH w AS (INSERT INTO uk VALUES (50, 50, 50) RETURNING *) INSERT INTO uk SELECT * FROM w ON CONFLICT (id) DO UPDATE SET v = 51;
WITH w AS (DELETE FROM uk WHERE id = 1 RETURNING *) INSERT INTO uk SELECT * FROM w ON CONFLICT (id) DO UPDATE SET v = 52;
BEGIN;
UPDATE uk SET v = 60 WHERE id = 1;
WITH w AS (UPDATE uk SET v = 61 WHERE id = 4 RETURNING *) INSERT INTO uk SELECT 1, 0, v FROM w ON CONFLICT (id) DO UPDATE SET v = uk.v + excluded.v;
COMMIT;
SELECT * FROM uk ORDER BY id;
DROP TABLE uk_child, uk;

-- RETURNING keeps the order of the rows, also where some are left out: clients match them with their own by that.
CREATE TABLE uo (id int PRIMARY KEY, v int REFERENCES uo);
CREATE TABLE uo_plain (id int PRIMARY KEY, v int) /*ssmr WITH (placement = 'hash') ssmr*/;
CREATE TABLE uo_default (id int PRIMARY KEY, v int);
INSERT INTO uo SELECT g FROM generate_series(1, 30, 3) g;
INSERT INTO uo_plain SELECT * FROM uo;
INSERT INTO uo_default SELECT * FROM uo;
INSERT INTO uo SELECT g, 1 FROM generate_series(20, 1, -1) g ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO uo_plain SELECT g, 1 FROM generate_series(20, 1, -1) g ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO uo_default SELECT g, 1 FROM generate_series(20, 1, -1) g ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO uo SELECT g, 4 FROM generate_series(30, 1, -1) g ON CONFLICT (id) DO UPDATE SET v = 4 WHERE uo.v = 1 RETURNING v, id;
INSERT INTO uo_default SELECT g, 4 FROM generate_series(30, 1, -1) g ON CONFLICT (id) DO UPDATE SET v = 4 WHERE uo_default.v = 1 RETURNING v, id;
DROP TABLE uo, uo_plain, uo_default;
