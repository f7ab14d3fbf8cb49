-- A routine cannot run the statements that PostgreSQL allows only outside a transaction block.
CREATE TABLE t (a int PRIMARY KEY, b int);
DO $$ BEGIN CREATE INDEX t_b ON t (b); ANALYZE t; END $$;
DO $$ BEGIN CREATE DATABASE from_routine; END $$;
DO $$ BEGIN DROP DATABASE IF EXISTS from_routine; END $$;
DO $$ BEGIN CREATE INDEX CONCURRENTLY ON t (b); END $$;
DO $$ BEGIN EXECUTE 'DROP INDEX CONCURRENTLY t_b'; END $$;
DO $$ BEGIN VACUUM t; END $$;
CREATE FUNCTION build() RETURNS void LANGUAGE plpgsql AS $$ BEGIN CREATE UNIQUE INDEX CONCURRENTLY ON t (b); EXCEPTION WHEN active_sql_transaction THEN RAISE NOTICE 'caught'; END $$;
SELECT build();
DO $$ BEGIN DROP INDEX t_b; END $$;
-- A trigger can be an element of CREATE SCHEMA, even before its table.
CREATE FUNCTION twice() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.a := 2 * NEW.a; RETURN NEW; END $$;
CREATE SCHEMA made CREATE TRIGGER twice BEFORE INSERT ON u FOR EACH ROW EXECUTE FUNCTION twice() CREATE TABLE u (a int);
INSERT INTO made.u VALUES (2) RETURNING a;
CREATE SCHEMA other CREATE TRIGGER twice BEFORE INSERT ON public.t FOR EACH ROW EXECUTE FUNCTION twice();
