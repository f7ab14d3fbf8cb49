SELECT current_database() AS back \gset
CREATE DATABASE collated TEMPLATE template0 ENCODING 'UTF8' LOCALE_PROVIDER icu ICU_LOCALE 'en-US';
\c collated
SELECT string_agg(w, ' ' ORDER BY w), string_agg(w, ' ' ORDER BY w COLLATE "C") FROM unnest(ARRAY['Zoo', 'apple', 'Émile', 'fig']) w;
SELECT 'apple' < 'Zoo' AS text, 'apple'::name < 'Zoo'::name AS name;
CREATE TABLE word (w text PRIMARY KEY, c text COLLATE "C");
INSERT INTO word VALUES ('Zoo', 'Zoo'), ('apple', 'apple'), ('fig', 'fig');
SELECT w FROM word WHERE w > 'b' ORDER BY w LIMIT 1;
SELECT min(w), min(c) FROM word;
SELECT datlocprovider, daticulocale FROM pg_database WHERE datname = current_database();
\c :back
SELECT 'apple' < 'Zoo' AS text;
DROP DATABASE collated;
