-- What the first migrations and the startup queries of applications need.

-- Every built-in type has a name.
SELECT 'xml'::regtype::oid, 'money[]'::regtype::oid, 'pg_catalog.tstzrange'::regtype, 143::regtype, format_type(603, NULL), to_regtype('xid8');
SELECT typname, typtype, typcategory, typdelim FROM pg_type WHERE oid < 10000 AND typtype <> 'c' AND typname !~ '^_pg_' ORDER BY oid;
SELECT rngtypid::regtype, rngsubtype::regtype, rngmultitypid::regtype, rngcanonical, rngsubdiff FROM pg_range ORDER BY rngtypid;

-- Privileges on parameters, and CHECKPOINT.
CREATE ROLE installer;
SELECT has_parameter_privilege('work_mem', 'set'), has_parameter_privilege('installer', 'work_mem', 'SET, ALTER SYSTEM'),
  has_parameter_privilege('installer'::regrole::oid, 'no.such', 'set with grant option');
SELECT has_parameter_privilege('work_mem', 'usage');
SELECT has_parameter_privilege('nobody', 'work_mem', 'set');
CHECKPOINT;
BEGIN READ ONLY;
CHECKPOINT;
COMMIT;
DROP ROLE installer;

-- The counters of a table as functions.
CREATE TABLE film (id int PRIMARY KEY, title text, year int);
SELECT o, pg_stat_get_live_tuples(o), pg_stat_get_dead_tuples(o), pg_stat_get_tuples_inserted(o), pg_stat_get_tuples_updated(o),
    pg_stat_get_tuples_deleted(o), pg_stat_get_tuples_hot_updated(o), pg_stat_get_mod_since_analyze(o), pg_stat_get_vacuum_count(o),
    pg_stat_get_analyze_count(o), pg_stat_get_last_analyze_time(o), pg_stat_get_last_vacuum_time(o)
  FROM unnest(ARRAY['film', 'film_pkey', '0']::regclass[]) o;

-- The origins of the columns of views.
CREATE TABLE actor (id int PRIMARY KEY, film int REFERENCES film);
CREATE VIEW titles AS SELECT title, upper(title) AS loud, id AS "the id" FROM film;
CREATE VIEW casting AS SELECT a.id, t."the id", s.year FROM actor a JOIN titles t ON t."the id" = a.film, (SELECT year FROM film) s;
CREATE MATERIALIZED VIEW both_ids AS SELECT id FROM film UNION SELECT id FROM actor;
SELECT ev_class::regclass, ev_action::text ~ format(':resno %s [^}]*:resorigtbl %s :resorigcol %s ', resno, origin::oid, attnum)
  FROM (VALUES ('titles'::regclass, 1, 'film'::regclass, 2), ('titles', 2, 0, 0), ('titles', 3, 'film', 1), ('casting', 1, 'actor', 1),
    ('casting', 2, 'titles', 3), ('casting', 3, 'film', 3), ('both_ids', 1, 0, 0), ('titles', 1, 'film', 1)) v (rel, resno, origin, attnum)
  JOIN pg_rewrite ON ev_class = rel ORDER BY rel::text, resno, attnum;
DROP TABLE film, actor CASCADE;

-- A literal that means the current time gets its value when the definition is made.
CREATE TABLE note (written timestamp, at timestamptz);
INSERT INTO note VALUES ('now', 'now'), ('2001-01-01', '2001-01-01');
BEGIN;
CREATE TABLE began AS SELECT now() AS at;
CREATE VIEW recent AS SELECT *, 'now'::timestamptz AS made, date 'today' AS day, '{tomorrow,2001-01-01}'::date[] AS days, 'now'::text AS word
  FROM note WHERE written > 'now'::timestamp - interval '1 day' AND at <= 'now';
CREATE FUNCTION made() RETURNS timestamptz RETURN timestamptz 'now';
CREATE POLICY old ON note USING (at < 'yesterday' AND EXISTS (SELECT FROM began WHERE began.at = 'now'));
COMMIT;
SET datestyle = 'SQL, DMY';
SELECT made = b.at, made() = b.at, day = b.at::date, days[1] - day, word FROM recent, began b;
RESET datestyle;
CREATE MATERIALIZED VIEW kept AS SELECT made, 'now'::time AS clock FROM recent;
SELECT made = at FROM kept, began;
SELECT pg_get_viewdef('kept') ~ $$'now'$$, pg_get_viewdef('kept') ~ '\d\d:\d\d:\d\d';
CREATE ROLE reader;
GRANT SELECT ON note, began TO reader;
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
SET ROLE reader;
SELECT written FROM note;
RESET ROLE;
DROP FUNCTION made;
DROP TABLE note, began CASCADE;
DROP ROLE reader;

-- Only the written expression of a generated column must be immutable. The value changes only with its inputs.
SET timezone = 'UTC';
CREATE TABLE run (id int PRIMARY KEY, seconds float8, label text, started timestamp GENERATED ALWAYS AS (to_timestamp(seconds)) STORED);
CREATE TABLE wrong (seconds float8, started timestamp GENERATED ALWAYS AS (to_timestamp(seconds)::timestamp) STORED);
CREATE TABLE wrong (seconds float8, started timestamp GENERATED ALWAYS AS (now()) STORED);
SELECT generation_expression FROM information_schema.columns WHERE table_name = 'run' AND column_name = 'started';
CREATE INDEX ON run (started);
-- ssmr sends a notice that queries do not use this index.
SET client_min_messages = warning;
CREATE INDEX ON run (date_trunc('day', started));
RESET client_min_messages;
INSERT INTO run VALUES (1, 86400), (2, 0), (3, 3600), (4, 7200);
SET timezone = 'Asia/Tokyo';
UPDATE run SET label = 'same' WHERE id = 1;
UPDATE run SET label = (SELECT max(label) FROM run) WHERE id = 3 RETURNING started;
UPDATE run SET id = 40 WHERE id = 4;
UPDATE run SET seconds = 60 WHERE id = 2;
INSERT INTO run VALUES (5, 0), (2, 0) ON CONFLICT (id) DO UPDATE SET seconds = run.seconds;
ALTER TABLE run ALTER label TYPE bytea USING label::bytea;
ALTER TABLE run ADD day date GENERATED ALWAYS AS (to_timestamp(seconds)) STORED;
SELECT id, started, day FROM run ORDER BY id;
SELECT id FROM run WHERE date_trunc('day', started) = '1970-01-02';
SELECT id FROM run WHERE started = '1970-01-01 09:01';
RESET timezone;
DROP TABLE run;

-- A variable has the collation of its declaration, or that of the column whose type it copies.
CREATE COLLATION english (provider = icu, locale = 'en');
CREATE TABLE word (w text COLLATE english);
CREATE FUNCTION orders(arg text) RETURNS bool[] LANGUAGE plpgsql AS $$
DECLARE
  plain text := 'Zoo';
  bytes CONSTANT text COLLATE "C" NOT NULL := 'Zoo';
  human varchar(10) COLLATE public.english DEFAULT 'Zoo';
  copied word.w%TYPE := 'Zoo';
  again human%TYPE := 'Zoo';
  other word.w%TYPE COLLATE "C" := 'Zoo';
BEGIN
  RETURN ARRAY[plain < 'apple', bytes < 'apple', human < 'apple', copied < 'apple', again < 'apple', other < 'apple', (SELECT human < 'apple')];
END $$;
SELECT orders('a'), orders('a' COLLATE english), orders('a' COLLATE "C");
DO $$ DECLARE n int COLLATE "C"; BEGIN END $$;
DO $$ DECLARE s text COLLATE missing; BEGIN END $$;
DO $$ DECLARE a text COLLATE "C" := 'a'; b text COLLATE english := 'b'; BEGIN PERFORM a < b; END $$;
DROP FUNCTION orders;
DROP TABLE word;
DROP COLLATION english;

-- A computed field that uses another one.
CREATE TABLE todo (details text);
INSERT INTO todo VALUES ('abc');
CREATE FUNCTION details_length(todo) RETURNS int LANGUAGE sql AS 'SELECT length($1.details)';
CREATE FUNCTION is_long(todo) RETURNS boolean LANGUAGE sql AS 'SELECT $1.details_length > 2';
SELECT (s.whole).is_long FROM (SELECT t AS whole FROM todo t) s;
SELECT (s.whole).missing FROM (SELECT t AS whole FROM todo t) s;
DROP TABLE todo CASCADE;
