-- Collations in arrays, rows, VALUES, new relations, routines and indexes, and the character classes of "C".
CREATE TABLE cd_t (id int PRIMARY KEY, en text COLLATE "en-x-icu", list varchar(9)[] COLLATE "en-x-icu", pad char(6) COLLATE "en-x-icu", c text COLLATE "C", plain text);
INSERT INTO cd_t SELECT n, w, ARRAY[w, NULL], w, w, w FROM unnest(ARRAY['Zoo', 'apple', 'Émile', 'fig', 'Apple', 'émile']) WITH ORDINALITY u(w, n);
-- Arrays and rows.
SELECT list FROM cd_t ORDER BY list;
SELECT min(list), max(list), greatest(min(list), '{B}'), array_agg(DISTINCT list) FROM cd_t;
SELECT id FROM cd_t WHERE list > '{b}' AND list BETWEEN '{A}' AND '{G}' ORDER BY id;
SELECT id, en > ANY (ARRAY['fig', 'Zoo']), en < ALL ('{b,Zoo}'), 'b' < ANY (list), pad >= ALL (ARRAY['fig ']::char(5)[]) FROM cd_t ORDER BY id;
SELECT rank('c') WITHIN GROUP (ORDER BY en), percentile_disc(ARRAY[0.1, 0.9]) WITHIN GROUP (ORDER BY en), mode() WITHIN GROUP (ORDER BY list) FROM cd_t;
SELECT id FROM cd_t ORDER BY (en, id);
SELECT id FROM cd_t ORDER BY (left(en, 0), c);
SELECT q FROM (SELECT en, id FROM cd_t) q ORDER BY q;
SELECT (r).f1 FROM (SELECT ROW(plain COLLATE "en-x-icu", plain COLLATE "C") AS r FROM cd_t) q ORDER BY 1;
SELECT (r).en FROM (SELECT t AS r FROM cd_t t) q ORDER BY 1;
SELECT CASE en WHEN '' THEN '' ELSE plain END FROM cd_t ORDER BY 1;
CREATE TYPE cd_name AS (family text COLLATE "en-x-icu", given text);
CREATE TYPE cd_bad AS (n int COLLATE "C");
SELECT ROW(plain, plain)::cd_name AS n FROM cd_t ORDER BY n;
SELECT '(a,a)'::cd_name < '(B,a)'::cd_name, '(a,a)'::cd_name < '(a,B)'::cd_name, '{"(a,a)"}'::cd_name[] < '{"(B,a)"}';
SELECT family FROM unnest('{"(B,)","(a,)"}'::cd_name[]) ORDER BY family;
-- VALUES and the columns of new relations.
SELECT * FROM (VALUES ('b'), ('A' COLLATE "en-x-icu"), ('a'), ('B')) v ORDER BY 1;
VALUES ('b' COLLATE "C"), ('A' COLLATE "en-x-icu");
CREATE TABLE cd_copy AS SELECT en || '' AS en, plain COLLATE "sv-x-icu" AS sv, en COLLATE "default" AS plain, id FROM cd_t;
CREATE VIEW cd_view AS SELECT lower(en) AS en FROM cd_t;
CREATE TABLE cd_mixed AS SELECT en || c AS both_sides FROM cd_t;
SELECT table_name, column_name, collation_name FROM information_schema.columns WHERE table_name IN ('cd_copy', 'cd_view') ORDER BY table_name, ordinal_position;
SELECT en FROM cd_copy ORDER BY en;
-- The variables of a routine take the collation of its arguments.
CREATE FUNCTION cd_inlined(a text, b text) RETURNS bool LANGUAGE sql AS 'SELECT a < $2';
CREATE FUNCTION cd_sorted(a text[]) RETURNS SETOF text LANGUAGE sql AS 'SELECT x FROM unnest(a) x ORDER BY x';
CREATE FUNCTION cd_local(a text) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE own text := 'a'; BEGIN RETURN own < 'B'; END $$;
CREATE FUNCTION cd_field(r cd_t) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN (r.en < 'a') || ' ' || (r.plain < 'a'); END $$;
SELECT cd_inlined(en, 'b'), cd_inlined(plain, 'b'), cd_local(en), cd_local(plain), cd_local(plain COLLATE "de-x-icu"), cd_field(t) FROM cd_t t WHERE id = 1;
SELECT cd_sorted(ARRAY['b', 'A', 'B', 'a'] COLLATE "en-x-icu"), cd_sorted(ARRAY['b', 'A', 'B', 'a']);
CREATE TABLE cd_en (w text COLLATE "en-x-icu" CHECK (cd_local(w)), early bool);
CREATE TABLE cd_bytes (w text, early bool);
CREATE FUNCTION cd_mark() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.early := NEW.w < 'a'; RETURN NEW; END $$;
CREATE TRIGGER mark BEFORE INSERT ON cd_en FOR EACH ROW EXECUTE FUNCTION cd_mark();
CREATE TRIGGER mark BEFORE INSERT ON cd_bytes FOR EACH ROW EXECUTE FUNCTION cd_mark();
INSERT INTO cd_bytes VALUES ('Zoo') RETURNING early;
INSERT INTO cd_en VALUES ('Zoo') RETURNING early;
INSERT INTO cd_bytes VALUES ('Zoo') RETURNING early;
-- Under "C", only ASCII characters are letters.
SELECT upper('éa' COLLATE "C"), lower('ÉA' COLLATE "POSIX"), initcap('éa éB 1a' COLLATE "C"), upper('é' COLLATE "en-x-icu"), upper('é' COLLATE "en-x-icu") COLLATE "C";
SELECT lower(c), lower(en), c ILIKE 'éM%', en ILIKE 'éM%', c NOT ILIKE 'APP%', c ~* '^éM', c ~* '^[^a-f]', c ~ '^\w+$', en ~ '^\w+$', c !~* '^[[:upper:]]' FROM cd_t ORDER BY id;
SELECT regexp_replace(c, '[[:alpha:]]', '-', 'g'), substring(c FROM '\w+'), regexp_like(c, 'PL', 'iq'), c SIMILAR TO '[[:alnum:]]+' FROM cd_t ORDER BY id;
SELECT regexp_split_to_table('aéb' COLLATE "C", '\W');
-- Indexes.
CREATE COLLATION cd_own FROM "C";
CREATE INDEX cd_a ON cd_t (en COLLATE "C" DESC, c COLLATE "C", (plain COLLATE cd_own), lower(plain) COLLATE "POSIX");
CREATE INDEX cd_b ON cd_t (en COLLATE "default");
CREATE UNIQUE INDEX cd_c ON cd_t (lower(plain COLLATE "C")) WHERE plain COLLATE "C" >= 'a';
CREATE INDEX cd_d ON cd_t (lower(c));
CREATE INDEX ON cd_t (id COLLATE "C");
SELECT pg_get_indexdef(oid) FROM pg_class WHERE relname IN ('cd_a', 'cd_b', 'cd_c') ORDER BY relname;
SELECT id FROM cd_t WHERE lower(c) = 'Émile' OR lower(c) = 'apple' ORDER BY id;
INSERT INTO cd_t (id, plain) VALUES (7, 'fIG') ON CONFLICT (lower(plain COLLATE "C")) WHERE plain COLLATE "C" >= 'a' DO NOTHING;
DROP COLLATION cd_own;
DROP COLLATION cd_own CASCADE;
SELECT relname FROM pg_class WHERE relname IN ('cd_a', 'cd_b');
DROP VIEW cd_view;
DROP FUNCTION cd_field;
DROP TABLE cd_t, cd_copy, cd_en, cd_bytes;
DROP FUNCTION cd_inlined, cd_sorted, cd_local, cd_mark;
DROP TYPE cd_name;
