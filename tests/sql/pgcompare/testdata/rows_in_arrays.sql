-- Rows keep their fields through arrays, aggregates and window functions.
CREATE TABLE dept (id int PRIMARY KEY, name text, budget numeric);
CREATE TABLE emp (id int PRIMARY KEY, dept int, name text, pay int, tags text[]);
INSERT INTO dept VALUES (1, 'a', 100), (2, 'b', 50.5), (3, 'c', NULL), (4, NULL, 7);
INSERT INTO emp VALUES (1, 1, 'x', 10, '{a,b}'), (2, 1, 'y', 20, '{}'), (3, 2, 'z', 20, NULL), (4, NULL, 'w', NULL, '{c}'), (5, 2, 'x', 35, '{a}'), (6, 9, 'v', 5, '{b,c}');
SELECT ((array_agg(e ORDER BY pay DESC, id))[1]).name FROM emp e GROUP BY dept ORDER BY dept;
SELECT (array_agg(e ORDER BY pay DESC, id))[1].* FROM emp e GROUP BY dept ORDER BY dept;
SELECT (unnest(a)).name, (a[2]).id, ((a[2:3])[1]).budget FROM (SELECT array_agg(d ORDER BY id) AS a FROM dept d) x;
SELECT u.name, u FROM (SELECT array_agg(d) AS a FROM dept d) x, unnest(a) u ORDER BY 1;
SELECT * FROM unnest(ARRAY(SELECT d FROM dept d ORDER BY id DESC)) WITH ORDINALITY;
SELECT * FROM unnest(ARRAY[(1, 'a'::text), (2, 'b'::text), NULL]) AS t (n int, s text);
SELECT * FROM dept LEFT JOIN unnest(ARRAY[(1, 5), (2, 6)]) AS t (id int, n int) USING (id) ORDER BY 1;
SELECT (lag(d) OVER w).name, (first_value(d) OVER w).*, ((array_agg(d) OVER w)[2]).id FROM dept d WINDOW w AS (ORDER BY id) ORDER BY id;
SELECT array_agg(d ORDER BY id) = ARRAY(SELECT d FROM dept d ORDER BY id), array_agg(d ORDER BY id) || array_agg(d ORDER BY id DESC), coalesce(array_agg(d ORDER BY id), '{}'), to_json(array_agg(d ORDER BY id)) FROM dept d;
SELECT array_agg((id, name) ORDER BY id) FROM dept UNION ALL SELECT array_agg((pay, tags[1]) ORDER BY id) FROM emp;
WITH RECURSIVE r (n, path) AS (SELECT 1, array_agg(d ORDER BY id) FROM dept d UNION ALL SELECT n + 1, path[2:] FROM r WHERE n < 3) SELECT * FROM r;
WITH RECURSIVE r (n, path) AS (SELECT 1, array_agg((id, 0) ORDER BY id) FROM dept UNION ALL SELECT n + 1, path || (n, n) FROM r WHERE n < 3) SELECT * FROM r;
SELECT id, ROW(d.*) IN (SELECT * FROM dept WHERE id < 4), (d.*, 1) >= (SELECT *, 1 FROM dept WHERE id = 2) FROM dept d ORDER BY 1;
DROP TABLE dept, emp;
