-- Correlated scans are read in batches, and partitions skip the rows of an OFFSET. Neither may change a result.
CREATE TABLE cb_parent (id int PRIMARY KEY, grp int, code varchar(8), amount numeric);
CREATE TABLE cb_child (id int PRIMARY KEY, parent bigint, grp int, code text, amount numeric, at int, note text);
CREATE TABLE cb_line (parent int, no int, qty int, PRIMARY KEY (parent, no));
CREATE INDEX ON cb_child (parent, at);
CREATE INDEX ON cb_child (grp, parent);
CREATE INDEX ON cb_child (code);
CREATE INDEX ON cb_child (amount);
CREATE INDEX ON cb_child (at);
INSERT INTO cb_parent SELECT g, nullif(g / 20, 2), 'c' || g % 7, g % 5 * 1.0 FROM generate_series(1, 60) g;
INSERT INTO cb_child SELECT g, nullif(g * g % 53, 4), g % 3, 'c' || g % 6, g % 4 * 1.00, nullif(g * 7 % 101, 3), 'n' || g FROM generate_series(1, 400) g;
INSERT INTO cb_line SELECT g % 45, g, g % 4 FROM generate_series(1, 300) g;
ANALYZE cb_parent, cb_child, cb_line;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY at, id LIMIT 3) FROM cb_parent p ORDER BY id;
SELECT id, CASE WHEN id % 9 > 0 THEN (SELECT (count(*), count(at), sum(amount), avg(at), max(note), bool_or(at > 50))::text FROM cb_child WHERE parent = p.id) END FROM cb_parent p ORDER BY id;
SELECT id, CASE WHEN id % 9 > 0 THEN (SELECT count(*) FILTER (WHERE at > p.id) FROM cb_child WHERE parent = p.id AND grp = p.grp) END FROM cb_parent p ORDER BY id;
SELECT id, (SELECT sum(qty) FROM cb_line WHERE parent = p.id HAVING count(*) < 7) FROM cb_parent p ORDER BY id;
SELECT id FROM cb_parent p WHERE amount <> (SELECT coalesce(min(amount), 0) FROM cb_child WHERE parent = p.id) ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY at DESC NULLS LAST, id LIMIT 2 OFFSET 1) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY id DESC LIMIT 2) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY note LIMIT NULL) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY id LIMIT p.id % 3) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id AND grp = p.grp ORDER BY id) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id AND at > p.id ORDER BY id) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT ARRAY[id, p.id] FROM cb_child WHERE parent = p.id ORDER BY id LIMIT 1) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT id FROM cb_child WHERE code = p.code ORDER BY id DESC LIMIT 1) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT amount FROM cb_child WHERE amount = p.amount ORDER BY id LIMIT 1) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT id FROM cb_child WHERE grp = p.grp ORDER BY parent, id LIMIT 1) FROM cb_parent p ORDER BY id;
-- A row that an alternative finds without the key belongs to every outer row.
SELECT id, ARRAY(SELECT id FROM cb_child WHERE id = p.id OR id = 8 ORDER BY id) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT count(*) FROM cb_child WHERE id = p.id OR id > 397) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT count(*) FROM cb_child WHERE parent = p.id OR parent = 9) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = 3 AND (no = p.id OR no = 93) ORDER BY no) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = p.id OR parent = 3 AND no = p.id ORDER BY no) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = p.id OR (parent, no) IN ((1, 1), (2, 2)) ORDER BY no) FROM cb_parent p ORDER BY id;
SELECT p.id, c.id FROM cb_parent p, LATERAL (SELECT id FROM cb_child WHERE id = p.id OR id = 8 ORDER BY id LIMIT 5) c ORDER BY 1, 2;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = p.id AND qty > 0 ORDER BY no DESC LIMIT 2) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = p.id ORDER BY qty, no LIMIT 2) FROM cb_parent p ORDER BY id;
SELECT id, EXISTS (SELECT FROM cb_line WHERE parent = p.id AND qty = 1), EXISTS (SELECT FROM cb_child WHERE parent = p.id AND at < 9) FROM cb_parent p WHERE id > 54 OR id < 6 ORDER BY id;
SELECT id FROM cb_parent p WHERE id < 6 AND EXISTS (SELECT FROM cb_child WHERE parent = p.id AND note LIKE '%3') ORDER BY id;
SELECT id FROM cb_parent p WHERE id < 6 AND NOT EXISTS (SELECT FROM cb_line WHERE parent = p.id AND no > 272) ORDER BY id;
SELECT p.id, c.id, l.list FROM cb_parent p
  LEFT JOIN LATERAL (SELECT * FROM cb_child WHERE parent = p.id ORDER BY at, id LIMIT 2) c ON true
  LEFT JOIN LATERAL (SELECT json_agg(x) AS list FROM (SELECT no FROM cb_line WHERE parent = c.at ORDER BY no LIMIT 2) x) l ON true ORDER BY 1, 2;
SELECT id, (SELECT jsonb_agg(ARRAY(SELECT no FROM cb_line WHERE parent = c.at AND qty = p.grp ORDER BY no) ORDER BY c.id) FROM cb_child c WHERE parent = p.id) FROM cb_parent p ORDER BY id;
-- Only the rows that are needed may fail.
SELECT id, CASE WHEN id = 1 THEN (SELECT 1 / (parent - 2) FROM cb_line WHERE parent = p.id ORDER BY no LIMIT 1) END FROM cb_parent p WHERE id < 4 ORDER BY id;
SELECT x, (SELECT no FROM cb_line WHERE parent = v.id ORDER BY no LIMIT 1) FROM (SELECT id, 6 / (3 - id) AS x FROM generate_series(1, 5) id OFFSET 0) v LIMIT 2;
SELECT id, (SELECT no FROM cb_line WHERE parent = p.id LIMIT 2) FROM cb_parent p ORDER BY id;
SELECT id, note FROM cb_child ORDER BY at, id LIMIT 5 OFFSET 300;
SELECT id, note FROM cb_child ORDER BY at, id LIMIT 5 OFFSET 394;
SELECT id, note FROM cb_child ORDER BY at DESC, id DESC LIMIT 5 OFFSET 2;
SELECT id, note FROM cb_child ORDER BY at DESC, id LIMIT 5 OFFSET 150;
SELECT id, note FROM cb_child ORDER BY at NULLS FIRST, id LIMIT 5 OFFSET 50;
SELECT id, note FROM cb_child WHERE code = 'c1' ORDER BY id DESC LIMIT 5 OFFSET 20;
SELECT id, note FROM cb_child WHERE grp = 1 AND note LIKE '%1%' ORDER BY parent, id LIMIT 5 OFFSET 20;
SELECT id, note FROM cb_child WHERE amount = 1 ORDER BY id LIMIT 0 OFFSET 20;
SELECT * FROM cb_line WHERE qty = 1 ORDER BY parent DESC, no DESC LIMIT 5 OFFSET 40;
BEGIN;
UPDATE cb_child SET at = at + 1, parent = parent + 1 WHERE id % 5 > 0;
DELETE FROM cb_line WHERE no % 2 = 0;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id ORDER BY at, id LIMIT 2), ARRAY(SELECT no FROM cb_line WHERE parent = p.id ORDER BY no LIMIT 2) FROM cb_parent p ORDER BY id;
SELECT id FROM cb_parent p WHERE id < 6 AND EXISTS (SELECT FROM cb_child WHERE parent = p.id) ORDER BY id;
SELECT id, note FROM cb_child ORDER BY at, id LIMIT 5 OFFSET 300;
ROLLBACK;
-- Views and subqueries within a correlated subquery are joined like tables.
CREATE VIEW cb_view AS SELECT c.*, l.qty FROM cb_child c LEFT JOIN cb_line l ON l.parent = c.parent AND l.no = c.id;
SELECT id FROM cb_parent p WHERE EXISTS (SELECT FROM cb_view WHERE parent = p.id AND qty IS NOT NULL) ORDER BY id;
SELECT id FROM cb_parent p WHERE NOT EXISTS (SELECT FROM cb_child c LEFT JOIN cb_line l ON l.no = c.id AND l.qty = 1 WHERE c.parent = p.id AND l.no IS NULL) ORDER BY id;
SELECT id FROM cb_parent p WHERE EXISTS (SELECT FROM cb_child c LEFT JOIN cb_line l ON l.parent = p.id WHERE c.id = 1 AND l.no IS NULL) ORDER BY id;
SELECT id FROM cb_parent p WHERE EXISTS (SELECT FROM (SELECT * FROM cb_child ORDER BY id LIMIT 5) c WHERE parent = p.id) ORDER BY id;
SELECT id FROM cb_parent p WHERE grp IN (SELECT n FROM (SELECT parent, count(*) % 3 AS n FROM cb_child GROUP BY 1) c WHERE parent = p.id) ORDER BY id;
SELECT p.id, v.* FROM cb_parent p LEFT JOIN LATERAL (SELECT id, qty FROM cb_view WHERE parent = p.id AND id < 20) v ON true ORDER BY 1, 2;
-- A condition that applies only for some parameters repeats the key.
SELECT id, (SELECT sum((SELECT count(*) FROM cb_child WHERE parent = l.no AND (at = 7 OR p.id = 3))) FROM cb_line l WHERE l.parent = p.id) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT count(*) FROM cb_line l JOIN cb_child c ON c.id = l.no AND c.grp = l.qty AND (c.parent = 9 OR p.id = 3) WHERE l.parent = p.id) FROM cb_parent p ORDER BY id;
-- A volatile LIMIT or OFFSET is evaluated once each time that its query runs.
CREATE SEQUENCE cb_counter;
SELECT id FROM cb_child ORDER BY id LIMIT nextval('cb_counter') OFFSET nextval('cb_counter');
SELECT id FROM cb_child ORDER BY at, id LIMIT 1 OFFSET nextval('cb_counter') FOR UPDATE;
SELECT sum((SELECT id FROM cb_child WHERE grp = p.id % 2 ORDER BY id LIMIT 1 OFFSET nextval('cb_counter') % 10)) FROM (SELECT id FROM cb_parent ORDER BY id) p;
SELECT currval('cb_counter');
CREATE FUNCTION cb_step(bigint, int) RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN nextval('cb_counter'); END $$;
CREATE AGGREGATE cb_last(int) (SFUNC = cb_step, STYPE = bigint);
SELECT count(DISTINCT (SELECT cb_last(id) FROM cb_child WHERE id = p.grp)) FROM cb_parent p WHERE grp = 1;
DROP FUNCTION cb_step CASCADE;
DROP SEQUENCE cb_counter;
-- The rows of a LATERAL item are cached for repeated parameters, unless they are many.
SELECT p.id, c.* FROM cb_parent p LEFT JOIN LATERAL (SELECT note, at FROM cb_child WHERE at / 4 = p.grp - 1 ORDER BY note LIMIT 3) c ON c.at < p.id ORDER BY 1, 2;
SELECT p.id, count(c.note) FROM cb_parent p, LATERAL (SELECT note FROM cb_child WHERE id > p.grp ORDER BY id OFFSET 1) c GROUP BY 1 ORDER BY 1;
SELECT p.id, c.t FROM (VALUES (1, 1.0), (2, 1.00), (3, 1.0)) p (id, n), LATERAL (SELECT max(p.n::text || note) AS t FROM cb_child) c ORDER BY 1;
SELECT id, (SELECT sum(c.n) FROM cb_line l, LATERAL (SELECT count(*) AS n FROM cb_child WHERE at % 4 = l.qty OR at < p.id) c WHERE l.parent < 3) FROM cb_parent p ORDER BY id;
-- Inequalities with the outer row are checked outside the batch, and the lookups of a join are batched too.
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id AND at > p.grp * 30 AND at <= p.id + 60 AND id <> p.id ORDER BY at, id) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child WHERE parent = p.id AND (at >= p.grp OR code = p.code) ORDER BY id) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT no FROM cb_line WHERE parent = p.id AND no > p.id AND qty <> p.grp ORDER BY no) FROM cb_parent p ORDER BY id;
SELECT id, (SELECT sum(qty) FROM cb_child c JOIN cb_line l ON l.parent = c.at WHERE c.parent = p.id AND c.at >= p.id) FROM cb_parent p ORDER BY id;
SET enable_hashjoin = off;
SET enable_mergejoin = off;
SELECT id, (SELECT sum(qty) FROM cb_child c JOIN cb_line l ON l.parent = c.at WHERE c.parent = p.id AND c.at >= p.id) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT ARRAY[c.id, d.id] FROM cb_child c LEFT JOIN cb_child d ON d.at = c.grp AND d.id > p.id WHERE c.parent = p.id ORDER BY 1) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT e.note FROM cb_child c JOIN cb_child d ON d.id = c.at JOIN cb_child e ON e.id = d.at WHERE c.parent = p.id ORDER BY 1) FROM cb_parent p ORDER BY id;
SELECT id, ARRAY(SELECT id FROM cb_child c WHERE parent = p.id AND EXISTS (SELECT FROM cb_line WHERE parent = c.at) ORDER BY 1) FROM cb_parent p ORDER BY id;
SELECT p.id, l.* FROM cb_parent p LEFT JOIN LATERAL (SELECT c.id, d.note FROM cb_child c JOIN cb_child d ON d.id = c.at
  WHERE c.parent = p.id ORDER BY c.at DESC, c.id DESC LIMIT 2) l ON true ORDER BY 1, 2;
RESET enable_hashjoin;
RESET enable_mergejoin;
DROP VIEW cb_view;
DROP TABLE cb_parent, cb_child, cb_line;
