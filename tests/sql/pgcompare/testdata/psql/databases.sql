-- What is done in one database leaves the others alone.
\set QUIET on
CREATE ROLE tenant;
CREATE ROLE heir;
CREATE ROLE visitor;
CREATE DATABASE east;
CREATE DATABASE west;
\c west postgres
CREATE SCHEMA kept AUTHORIZATION tenant;
CREATE TABLE owned (id serial);
ALTER TABLE owned OWNER TO tenant;
CREATE TABLE granted (id int);
GRANT SELECT ON granted TO tenant;
CREATE POLICY own ON granted TO tenant USING (true);
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO tenant;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO visitor;
ALTER DEFAULT PRIVILEGES FOR ROLE tenant IN SCHEMA kept GRANT SELECT ON TABLES TO visitor;
\c east
\ddp
CREATE SCHEMA private;
CREATE TABLE secret (id int);
SELECT has_table_privilege('tenant', 'secret', 'SELECT'), has_schema_privilege('visitor', 'private', 'USAGE');
ALTER DEFAULT PRIVILEGES GRANT INSERT ON TABLES TO tenant;
\ddp
REASSIGN OWNED BY tenant TO heir;
ALTER TABLE secret OWNER TO tenant;
DROP OWNED BY tenant;
\dt
\ddp
DROP ROLE tenant;
\c west
\dt
\dp
\ddp
CREATE SCHEMA shown;
CREATE TABLE later (id int);
SELECT has_table_privilege('tenant', 'later', 'SELECT'), has_table_privilege('tenant', 'later', 'INSERT'), has_schema_privilege('visitor', 'shown', 'USAGE');
-- Schema public is its owner's, whoever that is by now.
ALTER DATABASE west OWNER TO heir;
\dn+ public
SET ROLE heir;
CREATE TABLE inherited (id int);
ALTER DATABASE west SET lock_timeout = '1min';
ALTER DATABASE west SET session_replication_role = replica;
ALTER DATABASE east SET lock_timeout = '1min';
RESET ROLE;
-- Databases are of the cluster: they get another owner from anywhere, and are not dropped with what a role owns.
\c east
GRANT CREATE ON DATABASE west TO visitor;
DROP OWNED BY heir, visitor;
SELECT has_database_privilege('visitor', 'west', 'CREATE');
REASSIGN OWNED BY heir TO visitor;
SELECT datdba::regrole FROM pg_database WHERE datname = 'west';
-- Two are there for tools.
SELECT datname FROM pg_database WHERE NOT datistemplate AND datname IN ('postgres', 'template1', 'east') ORDER BY 1;
SELECT has_database_privilege('visitor', 'postgres', 'CONNECT');
CREATE DATABASE postgres;
CREATE DATABASE template0;
ALTER DATABASE west RENAME TO postgres;
\c postgres
CREATE TABLE of_first (id int);
DROP DATABASE east;
DROP DATABASE west;
DROP ROLE tenant, heir, visitor;
\c template1
\dt
SELECT datistemplate FROM pg_database WHERE datname = current_database();
CREATE DATABASE template1;
\c postgres
DROP TABLE of_first;
