-- Joins that pass the values of an outer row to the inner side.
CREATE EXTENSION IF NOT EXISTS citext;
CREATE DOMAIN pj_number AS int;
CREATE TABLE pj_few (id int PRIMARY KEY, a int, b bigint, picks int[], lo int, hi int, word text, tag text, since timestamptz, day date, f float8, n numeric, nm name, d pj_number);
CREATE TABLE pj_many (id int PRIMARY KEY, other int, parent int, kind int, code text UNIQUE, mail citext, pad char(8), tags text[], at timestamptz, plain timestamp, day date, r float4, nm name, hits int DEFAULT 0);
CREATE TABLE pj_child (many int, n int, v int, PRIMARY KEY (many, n));
CREATE TABLE pj_tiny (lo int PRIMARY KEY, hi int);
SET TIME ZONE 'America/New_York';
-- PostgreSQL's merge joins and index scans miss local times around a change of the clocks.
SELECT set_config(name, 'off', false) FROM unnest('{enable_mergejoin,enable_indexscan,enable_indexonlyscan,enable_bitmapscan}'::text[]) name;
INSERT INTO pj_many SELECT g, nullif(6001 - g, 5998), nullif(g / 3, 0), g % 3, 'c' || g, 'Word' || g, 'w' || g, ARRAY['t' || g / 2, 'all'],
  timestamptz '2025-03-08 00:00Z' + g * interval '30 min', timestamp '2025-03-08' + g * interval '30 min', date '2025-01-01' + g, g / 4.0, 'w' || g FROM generate_series(1, 6000) g;
INSERT INTO pj_child SELECT g / 3, g % 3, g FROM generate_series(3, 9000) g;
INSERT INTO pj_tiny VALUES (1, 10), (5, 100), (5000, 5003);
INSERT INTO pj_few VALUES
  (1, 5, 5, '{1,2,2,NULL}', 10, 14, 'C7', 't4', '2025-03-09 07:00Z', '2025-03-10', 7, 7, 'w7', 7),
  (2, 0, 9000000000, '{}', 14, 10, 'Word8', 'none', '2025-03-09 07:30Z', '2025-03-11', 7.5, 7.5, 'w8 ', 8),
  (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
  (4, 5, 6, '{{2,7000},{5999,4}}', 5998, 7000, 'word9', 't5', '2025-03-09 06:30Z', 'infinity', 'NaN', 'NaN', 'x', 5),
  (5, 3, NULL, '{3}', NULL, 3, 'w11', 't5', '-infinity', '2025-01-05', 2.9999999999999996, 12.00, 'c12', 0);
CREATE INDEX ON pj_many (other);
CREATE INDEX ON pj_many (parent);
CREATE INDEX ON pj_many (kind);
CREATE INDEX ON pj_many (mail);
CREATE INDEX ON pj_many (pad);
CREATE INDEX ON pj_many (upper(code));
CREATE INDEX ON pj_many USING gin (tags);
CREATE INDEX ON pj_many (at);
CREATE INDEX ON pj_many (plain);
CREATE INDEX ON pj_many (day) WHERE kind = 1;
CREATE INDEX ON pj_many (r);
CREATE INDEX ON pj_many (nm);
CREATE VIEW pj_totals AS SELECT m.id, m.code, count(c.n) AS n, sum(c.v) AS total FROM pj_many m LEFT JOIN pj_child c ON c.many = m.id GROUP BY m.id, m.code;
CREATE VIEW pj_last AS SELECT DISTINCT ON (many) many, n, v FROM pj_child ORDER BY many, n DESC;
CREATE VIEW pj_ranked AS SELECT many, v, rank() OVER (PARTITION BY many ORDER BY v DESC) AS place FROM pj_child;
CREATE VIEW pj_both AS SELECT id AS k, kind AS v FROM pj_many UNION SELECT many, n FROM pj_child;
ANALYZE pj_few, pj_many, pj_child;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id = ANY (f.picks) ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON m.other = ANY (f.picks) AND m.kind <> f.id ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON m.id IN (f.a, f.b) ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON m.id = f.a OR m.other = f.b ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.code = lower(f.word) OR m.parent = f.id AND m.kind = 1 ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.other BETWEEN f.lo AND f.hi OR m.parent = f.a ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id BETWEEN f.lo AND f.hi OR m.other = f.a ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON m.id BETWEEN f.lo AND f.hi AND f.a > 0 ORDER BY 1, 2;
SELECT f.id, count(m.id) FROM pj_few f LEFT JOIN pj_many m ON m.other > f.lo GROUP BY 1 ORDER BY 1;
SELECT f.id, c.v FROM pj_few f JOIN pj_child c ON (c.many, c.n) > (f.a, 0) AND (c.many, c.n) <= (f.a + 1, 1) ORDER BY 1, 2;
SELECT f.id, c.v FROM pj_few f JOIN pj_child c ON c.many = ANY (f.picks) ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON upper(m.code) = f.word ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON m.tags @> ARRAY[f.tag] ORDER BY 1, 2;
SELECT f.id FROM pj_few f WHERE EXISTS (SELECT FROM pj_many m WHERE m.id = ANY (f.picks)) ORDER BY 1;
SELECT f.id FROM pj_few f WHERE NOT EXISTS (SELECT FROM pj_many m WHERE m.other BETWEEN f.lo AND f.hi) ORDER BY 1;
SELECT f.id FROM pj_few f WHERE NOT EXISTS (SELECT FROM pj_many m WHERE m.kind = f.a) ORDER BY 1;
SELECT f.id FROM pj_few f WHERE EXISTS (SELECT FROM pj_many m JOIN pj_child c ON c.many = m.id WHERE m.parent = f.a AND c.v > 45) ORDER BY 1;
-- A value that cannot be computed for a row whose condition does not need it.
SELECT f.id, m.id FROM pj_few f LEFT JOIN pj_many m ON f.a <> 0 AND m.id BETWEEN 100 / nullif(f.a, 0) AND 21 ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id BETWEEN 100 / f.a AND f.hi ORDER BY 1, 2;
-- Comparable types. Local times in the hour that the clocks skip equal the instants of the next hour.
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.plain = f.since ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.plain + interval '0' = f.since ORDER BY 1, 2;
SELECT f.id FROM pj_few f WHERE f.since IN (SELECT plain FROM pj_many) ORDER BY 1;
SELECT f.id, (SELECT count(*) FROM pj_many m WHERE m.plain = f.since) FROM pj_few f ORDER BY 1;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.at = f.day ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.plain = f.day ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.day = f.day + time '00:00' AND m.kind = 1 WHERE f.id <> 4 ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.at >= f.since AND m.at < f.since + interval '1 hour' ORDER BY 1, 2;
SELECT count(*) FROM pj_many a JOIN pj_many b ON a.plain = b.at;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id = f.f ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id > f.f AND m.id < f.f + 2 ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id = f.n ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.id = f.d ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.r = f.f ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.mail = f.word ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.mail = f.word::citext ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.pad = f.nm::text ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.nm = f.word ORDER BY 1, 2;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.code = f.nm ORDER BY 1, 2;
SELECT id FROM pj_many WHERE id > 2.9999999999999996::float8 AND id < 5.000000000000001::float8 ORDER BY 1;
SELECT id FROM pj_many WHERE id = ANY ('{1,2.5,3.0000000000000004,NaN,1e300}'::float8[]) ORDER BY 1;
SELECT count(*) FROM pj_many WHERE other < 'NaN'::float8 AND id > '-infinity'::float8;
SELECT id FROM pj_many WHERE r = 0.25 OR r = 0.5000000001 OR r > 1499.7 ORDER BY 1;
SELECT id FROM pj_many WHERE mail = ANY ('{Word5,word6}'::text[]) OR pad = 'w9'::text OR pad = 'w10 '::text ORDER BY 1;
-- Nested joins, views and subqueries.
SELECT f.id, m.id, c.v FROM pj_few f LEFT JOIN (pj_many m JOIN pj_child c ON c.many = m.id) ON m.parent = f.a ORDER BY 1, 2, 3;
SELECT f.id, m.id, c.v FROM pj_few f LEFT JOIN (pj_many m LEFT JOIN pj_child c ON c.many = m.id) ON m.id BETWEEN f.lo AND f.hi ORDER BY 1, 2, 3;
SELECT f.id, m.id, c.v FROM pj_few f LEFT JOIN (pj_many m LEFT JOIN pj_child c ON c.many = m.id) ON c.many = f.a ORDER BY 1, 2, 3;
SELECT f.id, m.id, c.v FROM pj_few f LEFT JOIN (pj_many m FULL JOIN pj_child c ON c.many = m.id) ON m.id = f.a ORDER BY 1, 2, 3;
SELECT f.id, t.* FROM pj_few f LEFT JOIN pj_totals t ON t.id = f.a ORDER BY 1, 2;
SELECT f.id, t.* FROM pj_few f JOIN pj_totals t ON t.id BETWEEN f.lo AND f.hi AND t.n <> f.id ORDER BY 1, 2;
SELECT f.id, l.* FROM pj_few f LEFT JOIN pj_last l ON l.many = ANY (f.picks) ORDER BY 1, 2;
SELECT f.id, l.* FROM pj_few f JOIN pj_last l ON l.many = f.a AND l.n = f.id ORDER BY 1, 2;
SELECT f.id, r.* FROM pj_few f JOIN pj_ranked r ON r.many = f.a AND r.v < f.a * 3 + 2 ORDER BY 1, 2, 3;
SELECT f.id, u.* FROM pj_few f LEFT JOIN pj_both u ON u.k = f.b ORDER BY 1, 2, 3;
SELECT f.id, s.id FROM pj_few f JOIN (SELECT id FROM pj_many ORDER BY id LIMIT 4) s ON s.id = f.a ORDER BY 1, 2;
SELECT f.id, (SELECT sum(c.v) FROM pj_many m JOIN pj_child c ON c.many = m.id WHERE m.parent = f.a) FROM pj_few f ORDER BY 1;
SELECT m.id, c.v FROM pj_many m LEFT JOIN pj_child c ON c.many = m.id WHERE m.id IN (SELECT a + 1 FROM pj_few) ORDER BY 1, 2;
WITH RECURSIVE tree AS (SELECT id FROM pj_many WHERE id = 200 UNION ALL SELECT m.id FROM tree t JOIN pj_many m ON m.parent BETWEEN t.id AND t.id) SELECT count(*), sum(id) FROM tree;
-- Several outer rows share one scan, unless they have many matches.
SELECT g, count(m.id), sum(m.id) FROM generate_series(0, 40) g LEFT JOIN pj_many m ON m.other BETWEEN nullif(g, 11) * 2 AND g * 2 + CASE WHEN g IN (20, 21) THEN 3000 ELSE 3 END GROUP BY 1 ORDER BY 1;
SELECT g, m.id FROM generate_series(0, 20) g JOIN pj_many m ON m.tags @> ARRAY['t' || g] AND m.kind <> g % 3 ORDER BY 1, 2;
SELECT g, c.v FROM generate_series(0, 20) g LEFT JOIN pj_child c ON c.many BETWEEN g AND g + 1 AND c.n = g % 4 AND g <> 7 ORDER BY 1, 2;
SELECT m.id, n.id FROM pj_many m JOIN pj_many n ON n.other BETWEEN m.id AND m.id + 1 ORDER BY m.id, n.id LIMIT 30;
-- Many more outer rows than estimated: the joins switch to reading the inner side once.
SELECT count(*), count(m.id), sum(m.other) FROM unnest(ARRAY(SELECT generate_series(-5, 3000))) g LEFT JOIN pj_many m ON m.plain = timestamptz '2025-03-08' + g * interval '1 hour';
SELECT count(*), count(t.id), sum(t.total) FROM unnest(ARRAY(SELECT generate_series(-5, 3000))) g LEFT JOIN pj_totals t ON t.id = g;
SELECT count(*), sum(c.v), sum(m.other) FROM unnest(ARRAY(SELECT generate_series(-5, 3000))) g LEFT JOIN (pj_child c JOIN pj_many m ON c.many = m.id) ON m.id = g;
SELECT count(*), sum(t.hi) FROM pj_many m LEFT JOIN pj_tiny t ON t.lo BETWEEN m.id - 1 AND m.id + 1;
SELECT count(*), sum(t.hi) FROM pj_many m LEFT JOIN pj_tiny t ON t.lo IN (m.id, m.other);
-- Writes, and a transaction's own writes.
BEGIN;
UPDATE pj_many m SET hits = hits + 1 FROM pj_few f WHERE m.id = ANY (f.picks);
UPDATE pj_many m SET other = other + 2, hits = hits + 10 FROM pj_few f WHERE m.other BETWEEN f.lo AND f.hi;
DELETE FROM pj_child c USING pj_few f WHERE c.many = f.a OR c.many = f.b;
INSERT INTO pj_many (id, other) VALUES (7000, 13);
SELECT id, other, hits FROM pj_many WHERE hits > 0 ORDER BY 1;
SELECT f.id, m.id FROM pj_few f JOIN pj_many m ON m.other BETWEEN f.lo AND f.hi ORDER BY 1, 2 FOR UPDATE OF m;
SELECT f.id, t.* FROM pj_few f JOIN pj_totals t ON t.id = ANY (f.picks) ORDER BY 1, 2;
COMMIT;
SELECT count(*) FROM pj_child;
DROP TABLE pj_few, pj_many, pj_child, pj_tiny CASCADE;
DROP DOMAIN pj_number;
DROP EXTENSION citext;
