SELECT current_database() AS back \gset
SET client_min_messages = warning; -- ssmr explains the cost of a locale in a notice
CREATE DATABASE collated TEMPLATE template0 ENCODING 'UTF8' LOCALE_PROVIDER icu ICU_LOCALE 'en-US';
\set QUIET on
\c collated
SELECT string_agg(w, ' ' ORDER BY w), string_agg(w, ' ' ORDER BY w COLLATE "C") FROM unnest(ARRAY['Zoo', 'apple', 'Émile', 'fig']) w;
SELECT 'apple' < 'Zoo' AS text, 'apple'::name < 'Zoo'::name AS name;
CREATE TABLE word (w text PRIMARY KEY, c text COLLATE "C");
INSERT INTO word VALUES ('Zoo', 'Zoo'), ('apple', 'apple'), ('fig', 'fig');
SELECT w FROM word WHERE w > 'b' ORDER BY w LIMIT 1;
SELECT min(w), min(c) FROM word;
CREATE EXTENSION citext;
SELECT string_agg(w, ' ' ORDER BY w), min(w), max(w), count(*) FILTER (WHERE w >= 'FIG') FROM unnest('{Zoo,émile,fig,_a}'::citext[]) w;
SELECT ARRAY[w] AS list, word AS whole FROM word ORDER BY whole;
SELECT w FROM word ORDER BY (c, w);
SELECT n::text FROM (SELECT attname AS n FROM pg_attribute WHERE attrelid = 'word'::regclass AND attnum > 0 UNION SELECT 'Z') q ORDER BY 1;
CREATE TABLE document (id int PRIMARY KEY, data jsonb);
INSERT INTO document VALUES (1, '{"n": "Zoo"}'), (2, '{"n": "apple"}'), (3, '{"n": "\"Bee\\"}'), (4, '{"n": 7}'), (5, '{"N": "a"}'), (6, '{"n": ["a", "Z"]}'), (7, '{"n": ["a", "b"]}');
SELECT id FROM document ORDER BY data -> 'n', id;
SELECT DISTINCT data FROM document ORDER BY data;
SELECT id FROM document WHERE data -> 'n' < '"M"' OR data > ANY (ARRAY['{"n": ["a", "c"]}'::jsonb]) ORDER BY id;
SELECT greatest('"a\n"'::jsonb, '"B"', NULL), least(ARRAY['"a"'::jsonb], ARRAY['"B"'::jsonb]), ROW(1, '"a"'::jsonb) < ROW(1, '"B"'::jsonb);
SELECT jsonb_agg(DISTINCT data -> 'n'), percentile_disc(0.3) WITHIN GROUP (ORDER BY data -> 'n'), min(id), max(id::text) FROM document;
SELECT id, rank() OVER (ORDER BY data) FROM document WHERE data -> 'n' BETWEEN '"a"' AND '"zz"' ORDER BY id;
SELECT datlocprovider, daticulocale FROM pg_database WHERE datname = current_database();
\c :back
SELECT 'apple' < 'Zoo' AS text;
DROP DATABASE collated;
