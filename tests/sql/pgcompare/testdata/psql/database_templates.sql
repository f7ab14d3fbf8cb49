-- A copy has the contents of its template, but not the template's own options, settings or privileges.
CREATE ROLE caster CREATEDB;
CREATE ROLE onlooker;
CREATE DATABASE "Mould";
ALTER DATABASE "Mould" SET lock_timeout = '9s';
REVOKE CONNECT ON DATABASE "Mould" FROM PUBLIC;
COMMENT ON DATABASE "Mould" IS 'original';
\set QUIET on
\c Mould postgres
CREATE TABLE item (id serial PRIMARY KEY, name text UNIQUE);
INSERT INTO item (name) VALUES ('a'), ('b'), ('c');
GRANT SELECT ON item TO onlooker;
ALTER DEFAULT PRIVILEGES GRANT INSERT ON TABLES TO onlooker;
\c postgres
\set QUIET off
CREATE DATABASE cast1 TEMPLATE Mould;
CREATE DATABASE "Mould" TEMPLATE "Mould";
BEGIN;
CREATE DATABASE cast1 TEMPLATE "Mould";
ROLLBACK;
SET ROLE caster;
CREATE DATABASE cast1 TEMPLATE "Mould";
ALTER DATABASE "Mould" IS_TEMPLATE true;
UPDATE pg_database SET datistemplate = true WHERE datname = 'Mould';
RESET ROLE;
ALTER DATABASE "Mould" IS_TEMPLATE maybe;
ALTER DATABASE postgres ALLOW_CONNECTIONS false;
ALTER DATABASE "Mould" WITH IS_TEMPLATE = on ALLOW_CONNECTIONS 0;
DROP DATABASE "Mould";
SET ROLE onlooker;
CREATE DATABASE cast1 TEMPLATE "Mould";
SET ROLE caster;
CREATE DATABASE cast1 TEMPLATE "Mould" OWNER onlooker;
CREATE DATABASE cast1 TEMPLATE = 'Mould';
RESET ROLE;
CREATE DATABASE cast2 WITH TEMPLATE cast1 OWNER onlooker IS_TEMPLATE true;
BEGIN;
UPDATE pg_catalog.pg_database d SET datallowconn = NOT d.datallowconn WHERE datname LIKE 'cast_';
SELECT datallowconn FROM pg_database WHERE datname LIKE 'cast_';
ROLLBACK;
SELECT datname, datistemplate, datallowconn, datacl IS NULL, shobj_description(oid, 'pg_database')
  FROM pg_database WHERE datname IN ('Mould', 'cast1', 'cast2') ORDER BY 1;
SELECT datname, datdba::regrole FROM pg_database WHERE datname LIKE 'cast_' ORDER BY 1;
\set QUIET on
\c cast2
SHOW lock_timeout;
INSERT INTO item (name) VALUES ('d') RETURNING id > 3;
INSERT INTO item (name) VALUES ('a');
\dp
\ddp
SET ROLE onlooker;
CREATE TABLE own AS TABLE item;
\c cast1
TABLE item;
\c postgres
\set QUIET off
UPDATE pg_database SET datistemplate = 'false' WHERE datname = 'Mould';
UPDATE pg_database SET datistemplate = 'false' WHERE datname = 'nowhere';
DO $$DECLARE n text := 'cast2'; BEGIN UPDATE pg_database SET datistemplate = false WHERE datname = n; RAISE NOTICE '%', FOUND; END$$;
DROP DATABASE "Mould";
DROP DATABASE cast1;
DROP DATABASE cast2;
DROP ROLE caster, onlooker;
