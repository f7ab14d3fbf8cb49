CREATE SCHEMA app; CREATE SCHEMA ext; CREATE SCHEMA kept; CREATE SCHEMA decoy; CREATE SCHEMA moved;
GRANT USAGE ON SCHEMA app, ext, kept, decoy, moved TO reader;
CREATE EXTENSION citext SCHEMA ext; CREATE EXTENSION hstore SCHEMA ext; CREATE EXTENSION pg_trgm SCHEMA ext;
SET search_path = app, ext;

-- The generated definitions and changes use these relations.
CREATE TABLE one (d int, a int, b int); INSERT INTO one VALUES (1, 2, 3), (2, 3, 1), (4, 1, NULL);
CREATE TABLE two (a int, c int, n int); INSERT INTO two VALUES (2, 1, 4), (3, 3, 2), (5, 0, 1);
CREATE TABLE three (x int, b int, a int); INSERT INTO three VALUES (0, 3, 2), (2, 1, 1), (3, 5, 4);
CREATE VIEW seen AS SELECT a, x FROM three WHERE x > 0;
CREATE FUNCTION all_of_one() RETURNS SETOF one STABLE BEGIN ATOMIC SELECT o FROM one o; END;

-- forms.sql and changes.sql use these objects.
CREATE TYPE mood AS ENUM ('calm', 'loud');
CREATE TYPE pair AS (mood int, since date);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE COLLATION bytewise FROM "C";
CREATE SEQUENCE counter START 7;
CREATE TABLE person (id int PRIMARY KEY, name citext CONSTRAINT one_name UNIQUE, mood mood, born date, tags text[], extra hstore, boss int);
INSERT INTO person VALUES (1, 'Ann', 'calm', '2030-04-03', '{a,b}', 'k=>1', NULL), (2, 'Bo', 'loud', '2030-03-04', '{c}', 'j=>2', 1),
  (3, 'cy', 'loud', '2030-12-01', '{}', '', 2);
CREATE TABLE job (id int PRIMARY KEY, person int, pay numeric(6, 2)); INSERT INTO job VALUES (1, 1, 10), (2, 1, 20), (4, 2, 5);
CREATE TABLE staff AS SELECT id, mood, boss FROM person;
CREATE TABLE wide AS SELECT 0 AS unused, id, name FROM person;
CREATE VIEW paid AS SELECT id, person, pay FROM job WHERE pay > 0;
CREATE TABLE spot (x int, y int); INSERT INTO spot VALUES (1, 2);
CREATE FUNCTION width(n bigint, unit text DEFAULT 'bits') RETURNS text IMMUTABLE RETURN n || ' of 64 ' || unit;
CREATE FUNCTION total(VARIADIC int[]) RETURNS int IMMUTABLE RETURN (SELECT sum(n) FROM unnest($1) n);
CREATE FUNCTION x_of(s spot) RETURNS int IMMUTABLE RETURN s.x;
CREATE TABLE bonus (pay int); INSERT INTO bonus VALUES (3);
CREATE FUNCTION first_bonus() RETURNS bonus STABLE RETURN (SELECT b FROM bonus b);
CREATE FUNCTION repeated(text, int) RETURNS text IMMUTABLE RETURN repeat($1, $2);
CREATE OPERATOR * (LEFTARG = text, RIGHTARG = int, FUNCTION = repeated);
CREATE AGGREGATE product(int) (SFUNC = int4mul, STYPE = int, INITCOND = '1');
GRANT SELECT ON ALL TABLES IN SCHEMA app TO reader;
