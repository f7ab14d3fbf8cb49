-- Views are shown as PostgreSQL writes them anew.
CREATE SCHEMA shop;
CREATE TABLE author (id int PRIMARY KEY, name text, born date);
CREATE TABLE book (id int PRIMARY KEY, author int, title varchar(40), price numeric(6,2), pages int, tags text[], data jsonb);
CREATE TABLE shop.sale (book int PRIMARY KEY, n bigint);
CREATE VIEW v1 AS SELECT * FROM author;
\sv v1
CREATE VIEW v2 AS SELECT id, name AS called, 1, 'a' AS letter, NULL AS nothing FROM author WHERE id > 1 AND (name = 'x' OR born IS NULL) ORDER BY called DESC, 1 LIMIT 10 OFFSET 2;
\sv v2
CREATE VIEW v3 AS SELECT a.name, count(*), sum(b.price) AS total, avg(b.pages), string_agg(b.title, ', ' ORDER BY b.title) FROM author a JOIN book b ON b.author = a.id LEFT JOIN shop.sale s ON s.book = b.id AND s.n > 0 GROUP BY a.name HAVING count(*) > 1 ORDER BY sum(b.price) DESC NULLS LAST;
\sv v3
CREATE VIEW v4 AS SELECT DISTINCT ON (author) author, title, price * 1.1 AS gross, pages / 2 + 1 AS half FROM book WHERE title LIKE 'A%' AND pages BETWEEN 1 AND 9 AND author IN (1, 2) AND title NOT IN ('a', 'b') ORDER BY author, price;
\sv v4
CREATE VIEW v5 AS SELECT id, CASE WHEN pages > 100 THEN 'long' WHEN pages > 10 THEN 'short' END AS length, CASE title WHEN 'a' THEN 1 ELSE price END AS worth, coalesce(title, 'none') AS title FROM book;
\sv v5
CREATE VIEW v6 AS SELECT name, (SELECT max(price) FROM book WHERE author = author.id) AS dearest FROM author WHERE EXISTS (SELECT 1 FROM book b WHERE b.author = author.id) AND id NOT IN (SELECT id FROM author WHERE born IS NULL) AND id > (SELECT 1);
\sv v6
CREATE VIEW v7 AS SELECT id, name FROM author UNION ALL SELECT id, title FROM book UNION ALL SELECT 0, 'none' ORDER BY 1;
\sv v7
CREATE VIEW v8 AS SELECT id FROM author UNION SELECT id FROM book EXCEPT (SELECT book FROM shop.sale INTERSECT SELECT 1);
\sv v8
CREATE VIEW v9 AS (SELECT id FROM author ORDER BY id LIMIT 1) UNION SELECT id FROM book;
\sv v9
CREATE VIEW v10 AS WITH dear AS (SELECT * FROM book WHERE price > 10), n(c) AS MATERIALIZED (SELECT count(*) FROM dear) SELECT title, c FROM dear, n;
\sv v10
CREATE VIEW v11 AS WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < 5) SELECT n FROM up;
\sv v11
CREATE VIEW v12 AS SELECT t.author, t.n FROM (SELECT author, count(*) AS n FROM book GROUP BY 1) t CROSS JOIN author WHERE t.n > 1;
\sv v12
CREATE VIEW v13 AS SELECT id, name, title FROM author JOIN book USING (id);
\sv v13
CREATE VIEW v14 AS SELECT id, name, title FROM author NATURAL FULL JOIN book;
\sv v14
CREATE VIEW v15 AS SELECT title, row_number() OVER (PARTITION BY author ORDER BY price DESC) AS place, sum(pages) OVER w AS so_far, count(*) FILTER (WHERE price > 1) OVER () AS n FROM book WINDOW w AS (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW);
\sv v15
CREATE VIEW v16 AS SELECT g, x.a, x.b FROM generate_series(1, 3) g, (VALUES (1, 'a'), (2, 'b')) x(a, b);
\sv v16
CREATE VIEW v17 AS SELECT a.id, l.title, t.tag FROM author a LEFT JOIN LATERAL (SELECT title, tags FROM book WHERE author = a.id LIMIT 1) l ON true, unnest(l.tags) t(tag);
\sv v17
CREATE VIEW v18 AS SELECT author, lower(title) AS title, count(DISTINCT pages) FROM book GROUP BY author, lower(title);
\sv v18
CREATE VIEW v19 AS SELECT author, title, grouping(author) AS g, sum(pages) FROM book GROUP BY ROLLUP (author, title);
\sv v19
CREATE VIEW v20 AS SELECT data ->> 'k' AS k, data @> '{"a": 1}' AS has, tags[1] AS tag, 'x' = ANY (tags) AS x, to_jsonb(book) AS all_of, ARRAY(SELECT id FROM author) AS ids FROM book;
\sv v20
CREATE VIEW v21 AS SELECT born + 1 AS next, extract(year FROM born) AS year, date_trunc('month', now() - interval '1 day') AS month, current_date AS today, id::text || name AS label, born::timestamp AS since, -id AS minus FROM author WHERE born > '2000-01-01' AND NOT id = 3;
\sv v21
CREATE VIEW v22 AS SELECT id::bigint AS id, 1::bigint AS one, 2.50 AS price, nullif(id, 0) AS some, greatest(id, 2) AS most, round(1.5, 1) AS round, name IS DISTINCT FROM 'a' AS other, upper(name) ~ '^A' AS a FROM author;
\sv v22
CREATE VIEW v23 AS SELECT id FROM v1 WHERE id = ANY (SELECT author FROM book) OR id > ALL (SELECT n FROM shop.sale);
\sv v23
CREATE VIEW v24 AS SELECT (array_agg(title ORDER BY pages))[1] AS first, (max(tags))[1:2] AS two, (SELECT tags FROM book)[1] AS one FROM book;
\sv v24
CREATE VIEW v25 AS SELECT t.a FROM (SELECT 1 AS a UNION SELECT pages AS b FROM book UNION SELECT pages + 1 FROM book) t WHERE t.a + 1 IN (SELECT 1 UNION SELECT 2);
\sv v25
CREATE VIEW compared AS SELECT 1 AS one FROM book WHERE -pages IN (SELECT 1) OR pages & 1 < ALL (SELECT 1.5) OR nullif(pages, 1) IN (SELECT 1)
  OR tags[1] IN (SELECT title) OR (SELECT 1) IN (SELECT 2) OR current_date IN (SELECT current_date);
\sv compared
DROP VIEW compared;
\d+ v3
CREATE TABLE listed (kind varchar(9) CHECK (kind IN ('a', 'b')), word text CHECK (word NOT IN ('a', 'b')), tags text[] CHECK (tags[1] <> 'a' AND tags[1:2] <> '{}'));
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'listed'::regclass ORDER BY conname;
DROP TABLE listed;
ALTER TABLE author RENAME name TO "full name";
ALTER TABLE author RENAME TO writer;
\sv v1
\sv v6
SET search_path = shop;
\sv public.v3
RESET search_path;
SET client_min_messages = warning;
DROP TABLE writer, book, shop.sale CASCADE;
DROP VIEW v11, v16;
DROP SCHEMA shop;
