-- Each paragraph is a definition. A query becomes a view, and statements after ATOMIC become a routine with the arguments a and s.
-- Any other paragraph ends with a line "=> statements" that shows its meaning.
SELECT date '03/04/2030' AS day, timestamptz '03/04/2030 12:00' AS instant, interval '-1 2:03' AS span, date('05/06/2030') AS called,
  '{01/02/2030}'::date[] AS days, '[01/02/2030,03/04/2030)'::daterange AS days_range, interval '1' year AS year, '(1,02/03/2030)'::pair AS pair,
  ROW(2, '04/05/2030')::pair AS built, timetz '12:00' IS NOT NULL AS has_time

SELECT id FROM person WHERE born >= '01/04/2030' AND born BETWEEN '01/01/2030' AND '02/12/2030' AND born IN ('03/04/2030', '01/12/2030')

SELECT 'mood'::regtype AS type, '{person,job}'::regclass[] AS tables, 'one_name'::regclass AS index, $$person$$::regclass AS dollars,
  'person_pkey'::regclass AS key, 'width(bigint, text)'::regprocedure AS routine, 'total'::regproc AS name, '{mood[]}'::regtype[] AS types

SELECT id, mood = 'calm' AS calm, mood = ANY ('{loud}') AS loud, CASE mood WHEN E'loud' THEN 1 END AS marked, 'calm'::mood AS value FROM person

SELECT id, name = 'ANN' AS equal, name LIKE 'b%' AS prefix, name NOT ILIKE 'C_' ESCAPE '!' AS escaped, name IN ('BO', 'CY') AS listed,
  name BETWEEN 'AA' AND 'BZ' AS within, name IN (SELECT 'ANN'::citext) AS found, name <> ALL ('{BO}') AS other, name SIMILAR TO 'a%' AS similar,
  extra -> 'k' AS k, extra ? 'j' AS j, name::text % 'Anne' AS near, similarity(name::text, 'Bob') AS likeness FROM person

SELECT width(id), width(unit => 'u', n => id) AS named, total(id, 2), total(VARIADIC ARRAY[id]) AS whole, (first_bonus()).pay AS first,
  'ab'::text * (id + 1) || 'c' AS repeated, 5::positive AS five, '{calm}'::_mood AS list, 'b' COLLATE bytewise < 'a' AS less FROM job

SELECT s.x_of, (s).x_of AS again FROM spot s

SELECT product(id) FILTER (WHERE id > 1), count(*), percentile_disc(0.5) WITHIN GROUP (ORDER BY pay DESC),
  array_agg(DISTINCT person ORDER BY person DESC) FROM job

SELECT '(1,2)'::spot AS literal, (s).x, to_jsonb(s) - 'z' AS whole, (SELECT s) IS NULL AS missing FROM spot s

SELECT s, to_jsonb(s) - 'z' AS whole, s IS NULL AS missing, (j.*)::text LIKE '(1,%' AS first FROM job j LEFT JOIN spot s ON s.x = j.id

SELECT p.key, p.called FROM wide p(ignored, key, called)

SELECT j.two FROM (wide p JOIN job ON p.id = job.person) j(one, two)

SELECT id, name, pay FROM person FULL JOIN job USING (id)

SELECT u.id, pay FROM person LEFT JOIN job USING (id) AS u

SELECT id AS born, born AS id FROM person ORDER BY id DESC LIMIT 1

SELECT person AS who, sum(pay), grouping(person) FROM job GROUP BY ROLLUP (who), GROUPING SETS ((), (id, pay)) HAVING count(*) > 0

SELECT DISTINCT ON (person) person, pay, rank() OVER (w ROWS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES) FROM job
WINDOW w AS (PARTITION BY person ORDER BY pay USING >) ORDER BY person, pay DESC NULLS LAST FETCH FIRST 2 ROWS WITH TIES

SELECT p.name, count(*) FROM person p JOIN job ON job.person = p.id GROUP BY p.id

WITH work AS (SELECT 1 AS id), people AS MATERIALIZED (SELECT 2 AS id) SELECT job.id, work.id AS other FROM job, work, people FOR KEY SHARE OF job

WITH RECURSIVE chain(id, boss) AS (SELECT id, boss FROM person WHERE id = 3 UNION ALL SELECT p.id, p.boss FROM person p JOIN chain ON p.id = chain.boss)
SEARCH DEPTH FIRST BY id SET place CYCLE id SET looped TO 'yes' DEFAULT 'no' USING path SELECT id, looped, place::text, path::text FROM chain

(SELECT id FROM person ORDER BY id LIMIT 2) UNION SELECT id FROM job EXCEPT (VALUES (1) INTERSECT ALL SELECT 1) ORDER BY id OFFSET 1

SELECT * FROM ROWS FROM (generate_series(1, 2), json_to_record('{"k": "03/04/2030"}') AS (k text)) WITH ORDINALITY r(g),
  json_to_recordset('[{"m": 1}]') AS s(m int), CAST(1 AS bigint) c, unnest(ARRAY[1], ARRAY['a']) u(u1, u2), COALESCE(2) d

SELECT p.id, tag, p.tags[1:1] AS slice, (ARRAY[[1, 2]])[1][2] AS element FROM person p, LATERAL unnest(p.tags) tag

SELECT -id ^ 2 AS a, -(id ^ 2) AS b, 10 - (id - 1) AS c, (-1)::text AS d, @ -id AS e, (id = 1) = (boss IS NULL) AS f, NOT (id = 1 OR id = 2) AND true AS g,
  (id, boss) > (1, 0) AS h, id IS DISTINCT FROM boss AS i, (id > 1) IS NOT TRUE AS j, B'101' & X'5'::bit(3) AS k, id + 1 = ANY (ARRAY[2]) AS l,
  id NOT BETWEEN SYMMETRIC 3 AND 2 AS m, nullif(id, 1) AS n, greatest(id, 2) AS o, 'it''s \' AS "p q", 'abc'::char(2) AS r, 'abc'::"char" AS s FROM person

SELECT extract(month FROM born) AS a, substring('abc' FROM 2 FOR 1) AS b, position('b' IN 'abc') AS c, trim(LEADING 'a' FROM 'ab') AS d,
  overlay('abc' PLACING 'x' FROM 2) AS e, born::timestamp AT TIME ZONE 'UTC' AS f, (born, born) OVERLAPS (born, born) AS g,
  normalize('a', NFKC) AS h, 'a' IS NOT NFD NORMALIZED AS i, current_date > '01/02/2020' AS j, localtime(0) IS NULL AS k FROM person

SELECT start.last_value < 5000 AS own, (SELECT count(*) > 0 FROM pg_class) AS catalog, EXISTS (SELECT * FROM spot, bonus) AS stars FROM counter start

CREATE VIEW kept.listed(first, second) AS VALUES (1, date '01/02/2030')
=> TABLE kept.listed

CREATE MATERIALIZED VIEW kept.frozen AS SELECT id FROM person WHERE born > '01/04/2030' AND mood = 'loud'
=> REFRESH MATERIALIZED VIEW kept.frozen; TABLE kept.frozen

CREATE VIEW kept.writable AS SELECT id, pay FROM paid p WHERE pay < 15 WITH CHECK OPTION
=> UPDATE kept.writable SET pay = pay + 1 RETURNING *

ATOMIC INSERT INTO spot VALUES (a + 5, 3) RETURNING ROW(spot.x, y, s)::text

ATOMIC INSERT INTO person AS p (id, name, born, tags[1]) VALUES (9, 'ANN', '01/02/2030', s)
ON CONFLICT ON CONSTRAINT one_name DO UPDATE SET born = excluded.born, (mood, boss) = ('loud', a) WHERE p.id = 1 RETURNING ROW(born, mood, boss)::text

ATOMIC INSERT INTO person (id) SELECT id FROM job ON CONFLICT ON CONSTRAINT person_pkey DO NOTHING;
INSERT INTO job (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET pay = DEFAULT; SELECT count(*)::text FROM person UNION ALL SELECT count(pay)::text FROM job

ATOMIC WITH gone AS (DELETE FROM job USING person p WHERE p.id = person AND p.id = a RETURNING job.id)
UPDATE person SET (boss, name) = (SELECT gone.id, s) FROM gone WHERE person.id = $1 RETURNING ROW(boss, name)::text

ATOMIC UPDATE paid SET pay = pay * a WHERE id = 1 RETURNING pay::text

ATOMIC MERGE INTO job USING staff p ON job.id = p.id WHEN MATCHED AND mood = 'calm' THEN UPDATE SET pay = pay + a
WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (id, person) VALUES (id, boss); SELECT ROW(id, person, pay)::text FROM job

ATOMIC MERGE INTO job j USING (staff JOIN spot ON id = x) ON j.person = staff.id WHEN MATCHED THEN UPDATE SET pay = y; SELECT sum(pay)::text FROM job

ATOMIC SELECT ((SELECT z FROM spot z WHERE x < a)).y || s

CREATE FUNCTION kept.named(id int, j bonus) RETURNS numeric RETURN (SELECT pay + j.pay + (j).pay FROM job WHERE job.id = named.id);
CREATE VIEW kept.calls_named AS SELECT kept.named(2, first_bonus())
=> TABLE kept.calls_named

CREATE TABLE kept.guarded AS SELECT g AS n, date '2030-01-15' + 100 * g AS day FROM generate_series(1, 4) g;
GRANT SELECT ON kept.guarded TO reader; ALTER TABLE kept.guarded ENABLE ROW LEVEL SECURITY;
CREATE POLICY visible ON kept.guarded USING (day >= '01/06/2030' AND EXISTS (SELECT FROM job WHERE id = n)
  OR n IN (SELECT id FROM person WHERE mood = 'calm' AND name = 'ANN'))
=> SET LOCAL ROLE reader; SELECT day FROM kept.guarded

CREATE TABLE kept.ticket (early bigint DEFAULT nextval('kept.ticket_id_seq'), id serial, other bigint DEFAULT nextval('counter'),
  day date DEFAULT '03/04/2030', tables regclass[] DEFAULT '{person}', type regtype DEFAULT 'mood', mood mood DEFAULT 'loud')
=> INSERT INTO kept.ticket DEFAULT VALUES RETURNING early - id, other < 5000, day, tables, type, mood
