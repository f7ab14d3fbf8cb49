-- Privileges on a system schema belong to one database.
SELECT current_database() AS back \gset
CREATE ROLE inspector;
CREATE ROLE keeper;
CREATE DATABASE closed;
CREATE DATABASE other;
\set QUIET on
\set VERBOSITY sqlstate
\set probe 'SELECT current_database(), nspacl, has_schema_privilege(''keeper'', oid, ''USAGE'') FROM pg_namespace WHERE nspname = ''information_schema'''
\c closed
REVOKE USAGE ON SCHEMA information_schema FROM PUBLIC;
GRANT USAGE ON SCHEMA information_schema, pg_catalog, public TO inspector;
ALTER DATABASE closed OWNER TO keeper;
:probe;
SET ROLE keeper;
SELECT count(*) FROM information_schema.sequences;
SET ROLE inspector;
SELECT count(*) FROM information_schema.sequences;
\c other
:probe;
SET ROLE keeper;
SELECT count(*) FROM information_schema.sequences;
RESET ROLE;
DROP OWNED BY inspector;
DROP ROLE inspector;
\c closed
:probe;
DROP OWNED BY inspector;
DROP ROLE inspector;
:probe;
GRANT USAGE ON SCHEMA pg_catalog TO keeper;
\c other
:probe;
\c :back
DROP DATABASE closed;
DROP DATABASE other;
DROP ROLE keeper;
