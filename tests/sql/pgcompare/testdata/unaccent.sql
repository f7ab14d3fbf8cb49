-- Every character that the extension changes.
CREATE EXTENSION unaccent;
SELECT i / 256, string_agg(i || unaccent(chr(i)), '' ORDER BY i) FROM generate_series(128, 131071) i WHERE CASE WHEN i NOT BETWEEN 55296 AND 57343 THEN unaccent(chr(i)) <> chr(i) END GROUP BY 1 ORDER BY 1;
SELECT unaccent('unaccent', 'Ɓɛ №'), ts_lexize('unaccent', 'Ɓɛ'), ts_lexize('unaccent', 'be') IS NULL, ts_lexize('english_stem', 'foxes');
CREATE FUNCTION plain_letters(text) RETURNS text IMMUTABLE LANGUAGE sql AS $$SELECT public.unaccent('public.unaccent', $1)$$;
CREATE TABLE accented (id int PRIMARY KEY, name text);
CREATE INDEX ON accented (plain_letters(name));
INSERT INTO accented VALUES (1, 'Ɗanjuma'), (2, 'Danjuma'), (3, 'Kano');
SELECT id FROM accented WHERE plain_letters(name) = 'Danjuma' ORDER BY id;
DROP TABLE accented;
DROP FUNCTION plain_letters;
DROP EXTENSION unaccent;
