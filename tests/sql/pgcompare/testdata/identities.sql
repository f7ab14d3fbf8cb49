-- What the rows of pg_depend are about, for people and for programs.
CREATE SCHEMA "Named";
CREATE EXTENSION pgcrypto SCHEMA "Named";
CREATE TYPE "Named".mood AS ENUM ('ok');
CREATE DOMAIN named_size AS int CONSTRAINT "above 0" CHECK (VALUE > 0);
CREATE TABLE "Named"."A table" (id serial PRIMARY KEY, "a word" text UNIQUE CHECK ("a word" ~ '^\w+''$'), feels "Named".mood DEFAULT 'ok');
CREATE TABLE named (id named_size CONSTRAINT "refers to" REFERENCES "Named"."A table", raw bytea DEFAULT '\x00');
CREATE INDEX named_id ON named (id);
CREATE POLICY "my own" ON named USING (id > 0);
CREATE VIEW named_view AS SELECT id FROM named;
CREATE MATERIALIZED VIEW "Named".kept AS SELECT feels FROM "Named"."A table";
CREATE ROLE "Named one";
CREATE DATABASE "Named too";
CREATE TEMP VIEW addresses (class, id, sub) AS
  SELECT 'pg_class'::regclass::oid, c.oid, n FROM pg_class c, generate_series(0, 1) n
    WHERE (relnamespace = '"Named"'::regnamespace OR relname IN ('named', 'named_id', 'named_view', 'pg_class')) AND (n = 0 OR relkind IN ('r', 'v', 'm'))
  UNION ALL SELECT tableoid, oid, 0 FROM pg_constraint WHERE connamespace = '"Named"'::regnamespace OR conname IN ('above 0', 'refers to')
  UNION ALL SELECT tableoid, oid, 0 FROM pg_attrdef WHERE adrelid IN ('named'::regclass, '"Named"."A table"'::regclass)
  UNION ALL SELECT tableoid, oid, 0 FROM pg_rewrite WHERE ev_class IN ('named_view'::regclass, '"Named".kept'::regclass)
  UNION ALL SELECT tableoid, oid, 0 FROM pg_policy WHERE polname = 'my own'
  UNION ALL SELECT tableoid, oid, 0 FROM pg_type WHERE typname IN ('mood', '_mood', 'named_size', 'int4', '_int4', 'text', 'uuid', 'varchar', 'timestamptz', 'char')
  UNION ALL SELECT tableoid, oid, 0 FROM pg_proc WHERE proname IN ('hmac', 'pi', 'bool_and', 'repeat')
  UNION ALL SELECT tableoid, oid, 0 FROM pg_namespace WHERE nspname = 'Named'
  UNION ALL SELECT tableoid, oid, 0 FROM pg_extension WHERE extname = 'pgcrypto'
  UNION ALL SELECT tableoid, oid, 0 FROM pg_authid WHERE rolname = 'Named one'
  UNION ALL SELECT tableoid, oid, 0 FROM pg_database WHERE datname = 'Named too';
SELECT o.*, pg_describe_object(class, id, sub) FROM addresses, pg_identify_object(class, id, sub) o ORDER BY identity COLLATE "C", type COLLATE "C";
SELECT (pg_identify_object('pg_class'::regclass, 'named'::regclass, 2)).identity;
SELECT (pg_identify_object('pg_class'::regclass, 'named'::regclass, 0)).*;
SELECT o.*, pg_describe_object(class, 7, 0) FROM (SELECT DISTINCT class FROM addresses) c, pg_identify_object(class, 7, 0) o ORDER BY class;
SELECT * FROM pg_identify_object(NULL, 0, 0);
SELECT * FROM pg_identify_object(1259, 1);
-- Functions of extensions and operators have names.
SELECT '"Named".hmac(text, text, text)'::regprocedure, '"Named".crypt'::regproc, to_regproc('crypt'), to_regproc('pg_catalog.crypt'), to_regproc('"Named".pi');
SELECT '"Named".hmac'::regproc;
SET search_path = "Named", public;
SELECT 'hmac(text, text, text)'::regprocedure, 'crypt'::regproc, 'hmac(bytea, bytea, text)'::regprocedure::regproc;
RESET search_path;
SELECT oid::regoperator FROM pg_operator WHERE oid IN (96, 558, 654) ORDER BY oid;
-- A backslash in a definition stands for itself.
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '"Named"."A table"'::regclass AND contype = 'c';
SELECT column_default FROM information_schema.columns WHERE table_name = 'named' AND column_name = 'raw';
-- A database has the size of its own tables.
INSERT INTO "Named"."A table" DEFAULT VALUES;
SELECT pg_database_size('Named too') < pg_database_size(current_database());
SELECT pg_database_size(oid) = pg_database_size(datname) FROM pg_database WHERE datname = 'Named too';
SELECT pg_database_size('Named not');
DROP VIEW addresses, named_view;
DROP TABLE named;
DROP DOMAIN named_size;
DROP SCHEMA "Named" CASCADE;
DROP ROLE "Named one";
DROP DATABASE "Named too";
