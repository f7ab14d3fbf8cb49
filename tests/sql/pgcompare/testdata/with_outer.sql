-- Queries of WITH that know an outer row, and are named by subqueries.
CREATE TABLE dept (id int PRIMARY KEY, name text, budget numeric);
CREATE TABLE emp (id int PRIMARY KEY, dept int, name text, pay int, tags text[]);
INSERT INTO dept VALUES (1, 'a', 100), (2, 'b', 50.5), (3, 'c', NULL), (4, NULL, 7);
INSERT INTO emp VALUES (1, 1, 'x', 10, '{a,b}'), (2, 1, 'y', 20, '{}'), (3, 2, 'z', 20, NULL), (4, NULL, 'w', NULL, '{c}'), (5, 2, 'x', 35, '{a}'), (6, 9, 'v', 5, '{b,c}');
SELECT id, (WITH w AS (SELECT * FROM emp WHERE dept = d.id) SELECT (SELECT count(*) FROM w) + (SELECT max(pay) FROM w)) FROM dept d ORDER BY 1;
SELECT id, (WITH w AS MATERIALIZED (SELECT * FROM emp WHERE dept = d.id) SELECT count(*) FROM w WHERE pay = (SELECT max(pay) FROM w)) FROM dept d ORDER BY 1;
SELECT * FROM dept d, LATERAL (WITH w AS (SELECT * FROM emp WHERE dept = d.id) SELECT name FROM w WHERE pay IN (SELECT max(pay) FROM w)) v ORDER BY 1;
SELECT * FROM dept d LEFT JOIN LATERAL (WITH w AS (SELECT d.id + 1 AS n) SELECT id FROM emp WHERE EXISTS (SELECT FROM w WHERE n = emp.id)) v ON true ORDER BY 1;
SELECT id FROM dept d WHERE EXISTS (WITH RECURSIVE r (n) AS (SELECT d.id UNION ALL SELECT n + 2 FROM r WHERE n < 5) SELECT FROM emp WHERE id IN (SELECT n FROM r) AND pay > 30) ORDER BY 1;
SELECT id FROM dept d WHERE id IN (WITH w AS (SELECT d.id AS n) SELECT dept FROM emp WHERE NOT EXISTS (SELECT FROM w WHERE n = emp.id)) ORDER BY 1;
-- Names mean what they do where the query is written.
SELECT id, (WITH w AS (SELECT id AS n, name) SELECT max((SELECT n || name FROM w)) FROM emp) FROM dept ORDER BY 1;
SELECT id, (WITH w AS (SELECT d.id AS n) SELECT max((SELECT (SELECT n FROM w) + d.id)) FROM emp d) FROM dept d ORDER BY 1;
SELECT id, (WITH w AS (SELECT count(*) AS n FROM emp WHERE dept = d.id), emp AS (SELECT 1) SELECT (SELECT n FROM w)) FROM dept d ORDER BY 1;
SELECT id, (WITH emp AS (SELECT pay FROM emp WHERE dept = d.id) SELECT (SELECT sum(pay) FROM emp)) FROM dept d ORDER BY 1;
SELECT id, (WITH a AS (SELECT d.id AS n), b AS (SELECT n * 2 AS n FROM a) SELECT (WITH a AS (SELECT 0 AS n) SELECT (SELECT n FROM b) + n FROM a)) FROM dept d ORDER BY 1;
SELECT id, (WITH a AS (SELECT d.id AS n), b AS (SELECT (SELECT n FROM a) + 1 AS n) SELECT (SELECT x.n * y.n FROM b x, b y)) FROM dept d ORDER BY 1;
SELECT id, (WITH w AS (SELECT d.id AS n) SELECT sum(v.m) FROM emp, LATERAL (SELECT (SELECT n FROM w) * emp.id AS m) v) FROM dept d ORDER BY 1;
SELECT dept, (WITH w AS (SELECT sum(e.pay) AS n) SELECT (SELECT n FROM w)) FROM emp e GROUP BY dept ORDER BY 1;
CREATE VIEW best AS SELECT id, (WITH w AS (SELECT * FROM emp WHERE dept = d.id) SELECT name FROM w WHERE pay = (SELECT max(pay) FROM w)) FROM dept d;
SELECT * FROM best ORDER BY 1;
DROP VIEW best;
UPDATE dept d SET budget = (WITH w AS (SELECT pay FROM emp WHERE dept = d.id) SELECT sum(pay) FROM w WHERE pay > (SELECT min(pay) FROM w));
SELECT * FROM dept ORDER BY 1;
DROP TABLE dept, emp;
