-- Every command of psql that describes, with patterns that leave out what the systems have of their own.
-- An older psql does not know some of them, and says so to both.
CREATE ROLE lister LOGIN CONNECTION LIMIT 3;
CREATE ROLE list_admin CREATEROLE;
GRANT lister TO list_admin WITH ADMIN OPTION;
COMMENT ON ROLE lister IS 'lists';
ALTER ROLE lister SET work_mem = '8MB';
CREATE SCHEMA lists AUTHORIZATION lister;
ALTER DEFAULT PRIVILEGES IN SCHEMA lists GRANT SELECT ON TABLES TO lister;
CREATE TYPE lists.kind AS ENUM ('a', 'b');
CREATE DOMAIN lists.code AS varchar(8) NOT NULL DEFAULT 'x' CHECK (VALUE ~ '^\w+$');
CREATE TABLE lists.head (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, code lists.code UNIQUE, kind lists.kind DEFAULT 'a');
CREATE TABLE lists.line (head int REFERENCES lists.head ON DELETE CASCADE DEFERRABLE, n serial, twice int GENERATED ALWAYS AS (n * 2) STORED, note text);
CREATE INDEX noted ON lists.line (lower(note), n DESC) INCLUDE (head) WHERE n > 1;
GRANT UPDATE (note) ON lists.line TO list_admin;
ALTER TABLE lists.line ENABLE ROW LEVEL SECURITY;
CREATE POLICY few ON lists.line AS RESTRICTIVE FOR UPDATE TO lister USING (n < 5) WITH CHECK (n > 0);
COMMENT ON CONSTRAINT head_pkey ON lists.head IS 'the key';
CREATE VIEW lists.firsts WITH (security_barrier) AS SELECT id, kind FROM lists.head WHERE id < 3 WITH CHECK OPTION;
CREATE MATERIALIZED VIEW lists.counted AS SELECT count(*) FROM lists.line;
CREATE EXTENSION pgcrypto SCHEMA lists;
\d lists.*
\d+ lists.*
\dtvmsi lists.*
\dv+ lists.*
\dtS lists.*
\dtx lists.*
\sv+ lists.firsts
\da lists.*
\dA btree
\dAc btree uuid
\dAf+ btree uuid
\dAo btree uuid_ops
\dAp+ none
\db pg_default
\dc+ lists.*
\dconfig+ search_path
\dC+ lists.*
\dd lists.*
\dD+ lists.*
\ddp lists.*
\dE+ lists.*
\des+
\det+
\deu+
\dew+
\df lists.hmac
\df lists.digest text text
\dfa+ lists.*
\dfptw+ lists.*
\dF+ lists.*
\dFd+ lists.*
\dFp+ lists.*
\dFt+ lists.*
\dg+ list*
\dl+
\ir mask_descriptions.psql
\dL plpgsql
\o \a
\dn+ lists
\do+ lists.*
\dO+ lists.*
\dp lists.*
\dPn+ lists.*
\dPit+
\drds lister
\drg list*
\dRp+
\dRs+
\dT+ lists.*
\duS list*
\ir mask_descriptions.psql
\dx pgcrypto
\o \a
\dX
\dy+
\z lists.l*
SELECT kind, n FROM lists.head, lists.line \gdesc
SET client_min_messages = warning;
DROP SCHEMA lists CASCADE;
DROP ROLE lister, list_admin;
