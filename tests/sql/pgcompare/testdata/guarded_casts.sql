-- A cast is not tried on rows that a cheaper condition, or one further in, drops.
CREATE TABLE ticket (id int PRIMARY KEY);
CREATE TABLE custom (id int PRIMARY KEY, ticket int, field int, value text);
INSERT INTO ticket VALUES (1), (2);
INSERT INTO custom VALUES (1, 1, 1, 'abc'), (2, 1, 2, '5'), (3, 2, NULL, 'none'), (4, 2, 2, '7');
SELECT t.id FROM ticket t LEFT JOIN custom c ON c.ticket = t.id AND c.field = 2 WHERE c.value::numeric = 5;
SELECT t.id FROM ticket t JOIN custom c ON c.ticket = t.id AND c.field = 2 WHERE c.value::numeric = 5;
SELECT * FROM custom WHERE value::numeric = 5 AND field = 2;
SELECT * FROM custom WHERE value::int > 5 AND value ~ '^[0-9]+$';
SELECT * FROM (SELECT * FROM custom WHERE field = 2) x WHERE value::numeric = 5;
SELECT * FROM (SELECT * FROM custom WHERE ascii(value) < 58) x WHERE value::int = 5;
WITH x AS (SELECT * FROM custom WHERE field = 2) SELECT * FROM x WHERE value::numeric = 5;
SELECT * FROM (SELECT * FROM custom ORDER BY id LIMIT 9) x WHERE value::numeric = 5 AND field = 2;
SELECT id FROM ticket t WHERE EXISTS (SELECT FROM custom c WHERE c.value::int = 7 AND c.ticket = t.id AND c.field = 2);
SELECT id, (SELECT count(*) FROM custom c WHERE c.value::int = 7 AND c.ticket = t.id AND c.field = 2) FROM ticket t ORDER BY id;
SELECT id FROM custom WHERE 10 / (field - 1) > 5 AND field <> 1 ORDER BY id;
SELECT t.id FROM ticket t JOIN custom c ON c.ticket = t.id AND c.value::int > 0 WHERE abs(c.field) > 1 ORDER BY 1;
SELECT id FROM (SELECT * FROM custom WHERE value::int > 0) x WHERE substr(value, 1, 1) = '5';
UPDATE custom SET value = '6' WHERE value::int = 5 AND field = 2;
DELETE FROM custom WHERE value::int = 7 AND field = 2;
SELECT * FROM custom WHERE value::numeric = 5 AND field = 1;

-- Queries in the select list of a query in FROM are run for the rows that the join leaves.
SELECT t.id, x.n FROM ticket t, (SELECT id, (SELECT c.value::int + count(*) FROM ticket) AS n FROM custom c) x WHERE x.id = t.id + 1 AND x.id < t.id + 2 AND t.id = 1;
SELECT t.id, x.n FROM ticket t JOIN (SELECT ticket, (SELECT max(id) FROM custom o WHERE o.id < c.id) AS n FROM custom c) x ON x.ticket = t.id ORDER BY 1, 2;
SELECT t.id, x.n, x.n + 1 FROM ticket t JOIN (SELECT ticket, (SELECT max(id) FROM custom o WHERE o.id < c.id) AS n FROM custom c) x ON x.n = t.id ORDER BY 1, 2;
SELECT t.id, x.n FROM ticket t LEFT JOIN (SELECT ticket, (SELECT count(*) FROM custom o WHERE o.id < c.id) AS n FROM custom c) x ON x.ticket = t.id + 1 ORDER BY 1, 2;
SELECT x.n, t.id FROM (SELECT ticket, (SELECT count(*) FROM custom o WHERE o.id < c.id) AS n FROM custom c) x LEFT JOIN ticket t ON x.ticket = t.id + 1 ORDER BY 1 LIMIT 2;
WITH x AS (SELECT ticket, ARRAY(SELECT id FROM custom o WHERE o.ticket = c.ticket ORDER BY 1) AS ids FROM custom c) SELECT DISTINCT t.id, ids FROM ticket t JOIN x ON x.ticket = t.id ORDER BY 1;
SELECT count(DISTINCT r) FROM (SELECT x.r FROM ticket t, (SELECT (SELECT random() + c.id) AS r FROM custom c WHERE id = 1) x) y;
DROP TABLE ticket, custom;
