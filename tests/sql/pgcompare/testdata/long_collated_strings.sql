-- Strings that differ only after many kilobytes.
CREATE TABLE long_text (id int PRIMARY KEY, s text COLLATE "en-x-icu");
CREATE INDEX ON long_text (s);
INSERT INTO long_text SELECT id, repeat('a', 20000) || tail FROM unnest('{B,a,é,f,E}'::text[]) WITH ORDINALITY u (tail, id);
INSERT INTO long_text VALUES (6, 'A' || repeat('a', 19999) || 'c');
SELECT id FROM long_text ORDER BY s;
SELECT id FROM long_text ORDER BY s LIMIT 2;
SELECT id FROM long_text WHERE s > repeat('a', 20000) || 'd' ORDER BY id;
SELECT right(min(s), 1), right(max(s), 1) FROM long_text;
DROP TABLE long_text;
