-- DROP TYPE ... CASCADE takes along all parts of tables that have values of the type.
CREATE TYPE tone AS ENUM ('low', 'high');
CREATE DOMAIN small AS int CHECK (VALUE < 10);
CREATE TABLE sounds (id int PRIMARY KEY, t tone DEFAULT 'low', s text DEFAULT (random() * 0)::int::small::text, n int,
    CONSTRAINT of_column CHECK (t <> 'high'), CONSTRAINT of_cast CHECK (n::small IS NOT NULL), CONSTRAINT of_none CHECK (n > 0));
CREATE TABLE counted (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (n::small * 2) STORED);
CREATE UNIQUE INDEX counted_small ON counted ((n::small));
CREATE UNIQUE INDEX counted_some ON counted (id) WHERE n::small > 1;
CREATE INDEX counted_plain ON counted (n);
CREATE POLICY few ON counted USING (n::small > 0);
INSERT INTO sounds VALUES (1, 'low', 'low', 1);
INSERT INTO counted VALUES (1, 2);
DROP TYPE tone;
DROP DOMAIN small;
DROP TYPE tone CASCADE;
DROP DOMAIN small CASCADE;
SELECT conname FROM pg_constraint WHERE conrelid = 'sounds'::regclass ORDER BY 1;
SELECT indexname FROM pg_indexes WHERE tablename = 'counted' ORDER BY 1;
SELECT count(*) FROM pg_policy WHERE polrelid = 'counted'::regclass;
INSERT INTO sounds (id, n) VALUES (2, 2);
INSERT INTO sounds VALUES (3, 'anything', 3);
INSERT INTO counted VALUES (2, 200);
SELECT * FROM sounds ORDER BY id;
SELECT * FROM counted ORDER BY id;
DROP TABLE sounds, counted;

-- A table that loses its primary key so keeps its rows.
CREATE TYPE tone AS ENUM ('low', 'high');
CREATE TABLE keyed (t tone, part int, n int UNIQUE, PRIMARY KEY (t, part));
CREATE TABLE keyed_user (n int REFERENCES keyed (n));
CREATE VIEW keyed_tones AS SELECT t FROM keyed;
CREATE VIEW keyed_numbers AS SELECT n FROM keyed;
INSERT INTO keyed VALUES ('low', 1, 1), ('high', 1, 2);
INSERT INTO keyed_user VALUES (1);
SET client_min_messages = warning;
DROP TYPE tone CASCADE;
RESET client_min_messages;
SELECT * FROM keyed ORDER BY n;
SELECT * FROM keyed_numbers ORDER BY n;
SELECT to_regclass('keyed_tones');
INSERT INTO keyed VALUES (1, 2);
INSERT INTO keyed_user VALUES (2);
DELETE FROM keyed WHERE n = 1;
DROP VIEW keyed_numbers;
DROP TABLE keyed_user, keyed;

-- Views go that read such columns, of however many tables.
CREATE TYPE tone AS ENUM ('low', 'high');
CREATE TABLE toned_a (t tone, n int);
CREATE TABLE toned_b (t tone, n int);
CREATE VIEW toned_shown AS SELECT t FROM toned_a;
CREATE VIEW toned_read AS SELECT a.n FROM toned_a a JOIN toned_b b USING (t);
CREATE VIEW toned_over AS SELECT n FROM toned_read;
SET client_min_messages = warning;
DROP TYPE tone CASCADE;
RESET client_min_messages;
SELECT relname FROM pg_class WHERE relname LIKE 'toned%' ORDER BY 1;
DROP TABLE toned_a, toned_b;
