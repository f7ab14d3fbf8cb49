-- One subquery in several places: written twice, or as a column of a view that is written through.
CREATE TABLE dept (id int PRIMARY KEY, name text, budget numeric);
CREATE TABLE emp (id int PRIMARY KEY, dept int, name text, pay int, tags text[]);
INSERT INTO dept VALUES (1, 'a', 100), (2, 'b', 50.5), (3, 'c', NULL), (4, NULL, 7);
INSERT INTO emp VALUES (1, 1, 'x', 10, '{a,b}'), (2, 1, 'y', 20, '{}'), (3, 2, 'z', 20, NULL), (4, NULL, 'w', NULL, '{c}'), (5, 2, 'x', 35, '{a}'), (6, 9, 'v', 5, '{b,c}');
SELECT (SELECT name FROM dept WHERE id = e.dept), count(*) FROM emp e GROUP BY (SELECT name FROM dept WHERE id = e.dept) ORDER BY 1;
SELECT upper((SELECT name FROM dept WHERE id = e.dept)), max((SELECT name FROM dept WHERE id = e.dept)) FROM emp e GROUP BY (SELECT name FROM dept WHERE id = e.dept) HAVING (SELECT name FROM dept WHERE id = e.dept) > '' ORDER BY (SELECT name FROM dept WHERE id = e.dept) DESC;
SELECT EXISTS (SELECT FROM dept WHERE id = e.dept), pay IN (SELECT id * 10 FROM dept), count(*) FROM emp e WHERE EXISTS (SELECT FROM dept WHERE id = e.dept) GROUP BY EXISTS (SELECT FROM dept WHERE id = e.dept), pay IN (SELECT id * 10 FROM dept) ORDER BY 1, 2;
SELECT ARRAY(SELECT id FROM dept WHERE id <= e.dept ORDER BY id), count(*) FROM emp e GROUP BY ROLLUP (ARRAY(SELECT id FROM dept WHERE id <= e.dept ORDER BY id)) ORDER BY 2, 1;
SELECT (SELECT name FROM dept WHERE id = e.dept + 1) FROM emp e GROUP BY (SELECT name FROM dept WHERE id = e.dept + 2);
SELECT DISTINCT ON ((SELECT name FROM dept WHERE id = e.dept)) id FROM emp e ORDER BY (SELECT name FROM dept WHERE id = e.dept), id;
SELECT DISTINCT (SELECT count(*) FROM emp WHERE dept = d.id) FROM dept d ORDER BY (SELECT count(*) FROM emp WHERE dept = d.id) DESC;
CREATE VIEW staff AS SELECT id, pay, (SELECT name FROM dept WHERE id = emp.dept) AS unit, EXISTS (SELECT FROM dept WHERE id = emp.dept) AS placed FROM emp;
UPDATE staff SET pay = pay + 1 WHERE unit = 'a' AND id = 1 RETURNING *;
UPDATE staff SET pay = length(unit) WHERE placed AND id = 2 RETURNING *;
DELETE FROM staff WHERE NOT placed AND id = 4 RETURNING *;
DROP VIEW staff;
-- CHECK OPTION with subqueries.
CREATE VIEW funded AS SELECT id, dept, pay FROM emp WHERE dept IN (SELECT id FROM dept WHERE budget > 10) AND pay < (SELECT max(budget) FROM dept) WITH CHECK OPTION;
CREATE VIEW placed AS SELECT id, dept, pay FROM emp WHERE EXISTS (SELECT FROM dept WHERE dept.id = emp.dept);
CREATE VIEW paid AS SELECT * FROM placed WHERE pay > 0 WITH CASCADED CHECK OPTION;
CREATE VIEW paid_here AS SELECT * FROM placed WHERE pay > 0 WITH LOCAL CHECK OPTION;
INSERT INTO funded VALUES (10, 1, 1);
INSERT INTO funded VALUES (11, 4, 1);
INSERT INTO funded VALUES (11, NULL, 1);
INSERT INTO funded VALUES (10, 1, 1) ON CONFLICT (id) DO UPDATE SET pay = 200;
UPDATE funded SET dept = 2 WHERE id = 10;
UPDATE funded SET dept = 3 WHERE id = 10;
INSERT INTO paid VALUES (12, 3, 1);
INSERT INTO paid VALUES (13, 8, 1);
INSERT INTO paid_here VALUES (13, 8, 1);
UPDATE paid SET dept = 8 WHERE id = 12;
UPDATE paid SET pay = pay + 1;
DELETE FROM funded WHERE id > 9;
DROP VIEW funded, paid, paid_here, placed;
INSERT INTO dept SELECT id + 10, name FROM emp WHERE pay > 10 FOR UPDATE;
INSERT INTO dept SELECT e.id + 20, d.name FROM emp e JOIN dept d ON d.id = e.dept ORDER BY e.id LIMIT 2 FOR SHARE OF e SKIP LOCKED RETURNING id;
SELECT id, dept, pay FROM emp ORDER BY 1;
SELECT * FROM dept ORDER BY 1;
DROP TABLE dept, emp;
-- The references to a WITH query that is not materialized may get different plans for its subqueries.
CREATE TABLE twice_item (id int PRIMARY KEY, kind int, flagged bool);
CREATE TABLE twice_kind (id int PRIMARY KEY, kind int);
CREATE INDEX ON twice_kind (kind);
INSERT INTO twice_item SELECT g, g % 7, g % 5 = 0 FROM generate_series(1, 400) g;
INSERT INTO twice_kind SELECT g, g % 3 FROM generate_series(1, 400) g;
ANALYZE twice_item, twice_kind;
WITH w AS NOT MATERIALIZED (SELECT id, kind FROM twice_item i WHERE EXISTS (SELECT FROM twice_kind k WHERE k.kind = i.kind) OR flagged)
SELECT count(*), count((SELECT 1 FROM twice_kind WHERE EXISTS (SELECT FROM w other WHERE other.id = w.kind) ORDER BY id LIMIT 1)) FROM w;
WITH v AS (SELECT id, kind FROM twice_item i WHERE EXISTS (SELECT FROM twice_kind k WHERE k.kind = i.kind) OR flagged), w AS NOT MATERIALIZED (TABLE v)
SELECT count(*), count((SELECT 1 FROM twice_kind WHERE EXISTS (SELECT FROM w other WHERE other.id = w.kind) ORDER BY id LIMIT 1)) FROM w;
WITH w AS NOT MATERIALIZED (SELECT id, kind FROM twice_item i WHERE EXISTS (SELECT FROM twice_kind k WHERE k.kind = i.kind) OR flagged)
SELECT count(*), (SELECT count(*) FROM w WHERE id = 7) FROM w;
DROP TABLE twice_item, twice_kind;
