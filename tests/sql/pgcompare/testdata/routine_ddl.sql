-- The definitions of functions and procedures: validation, catalogs, changes and dependencies.
CREATE SCHEMA rd;
CREATE SCHEMA rd2;
SET search_path = rd;
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE DOMAIN pos AS int CHECK (VALUE > 0);
CREATE TABLE t (id int PRIMARY KEY, name varchar(10), p pos);

CREATE FUNCTION add(int, int) RETURNS int LANGUAGE sql IMMUTABLE STRICT AS 'SELECT $1 + $2';
CREATE FUNCTION add(a numeric(5, 2), b double precision DEFAULT 1, c text = 'x') RETURNS numeric AS $$SELECT a$$ LANGUAGE 'sql' STABLE PARALLEL SAFE COST 5;
CREATE FUNCTION outs(IN a int, OUT b text, c INOUT timestamp with time zone, VARIADIC d int[]) AS $$SELECT 'x', c$$ LANGUAGE sql;
CREATE FUNCTION tab(m mood, ps pos[]) RETURNS TABLE (id pos, "Name" t.name%TYPE) ROWS 10 LANGUAGE sql AS $$SELECT 1::pos, 'x'$$;
CREATE FUNCTION many(n t.p%TYPE DEFAULT NULL) RETURNS SETOF mood LANGUAGE sql SECURITY DEFINER SET search_path = rd, "Other", pg_temp SET TIME ZONE 'UTC' SET app.x TO 'it''s' AS $$SELECT 'ok'::mood$$;
CREATE FUNCTION poly(anyelement, VARIADIC anyarray) RETURNS anyarray LANGUAGE sql RETURNS NULL ON NULL INPUT LEAKPROOF AS $x$SELECT $2 -- $function$x$;
CREATE FUNCTION trig() RETURNS trigger LANGUAGE plpgsql SET work_mem = '8MB' SET search_path FROM CURRENT AS 'BEGIN RETURN NEW; END';
CREATE FUNCTION nothing() RETURNS void LANGUAGE sql SET search_path = '' AS '';
CREATE PROCEDURE proc(a int, INOUT b text, OUT c int) LANGUAGE sql AS $$SELECT 'x', 1$$;
CREATE PROCEDURE simple() LANGUAGE plpgsql AS 'BEGIN END';
CREATE FUNCTION lower(text[]) RETURNS text[] LANGUAGE sql AS 'SELECT $1';

SELECT oid::regprocedure::text, oid::regproc::text, prokind, provolatile, proparallel, proisstrict, prosecdef, proleakproof, proretset, procost, prorows, prorettype::regtype::text,
  provariadic::regtype::text, pronargs, pronargdefaults, proallargtypes::regtype[]::text, proargmodes, proargnames, pg_get_expr(proargdefaults, 0), prosrc, proconfig, proacl, pg_function_is_visible(oid)
  FROM pg_proc WHERE pronamespace = 'rd'::regnamespace ORDER BY oid;
SELECT pg_get_functiondef(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid), pg_get_function_arg_default(oid, 2), pg_get_function_sqlbody(oid),
  pg_describe_object(tableoid, oid, 0), (SELECT identity FROM pg_identify_object(p.tableoid, p.oid, 0)) FROM pg_proc p WHERE pronamespace = 'rd'::regnamespace ORDER BY oid;
SELECT routine_name, routine_type, data_type, type_udt_schema, type_udt_name, routine_body, routine_definition, external_language, is_deterministic, is_null_call, security_type
  FROM information_schema.routines WHERE routine_schema = 'rd' ORDER BY 1, 3;
SELECT routine_name, ordinal_position, parameter_mode, parameter_name, p.data_type, p.udt_name, parameter_default
  FROM information_schema.routines JOIN information_schema.parameters p USING (specific_schema, specific_name) WHERE specific_schema = 'rd' ORDER BY 1, 2, 5;
SELECT DISTINCT pg_describe_object(classid, objid, 0), pg_describe_object(refclassid, refobjid, 0) FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = 'many'::regproc ORDER BY 2;
SELECT 'rd.tab(mood, pos[])'::regprocedure::text, 'outs'::regproc::text, to_regproc('add'), to_regprocedure('add(text)'), 'add(int,int4)'::regprocedure::text;
SELECT 'add'::regproc;

-- Invalid definitions.
CREATE FUNCTION add(x int, y int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql;
CREATE FUNCTION bad() LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql AS 'SELECT 1', 'x';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql AS 'SELECT 1' RETURN 1;
CREATE FUNCTION bad() RETURNS int LANGUAGE plpgsql RETURN 1;
CREATE FUNCTION bad(anyelement) RETURNS int RETURN 1;
CREATE FUNCTION bad() RETURNS int LANGUAGE sql STABLE VOLATILE AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql COST 0 AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql ROWS 5 AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql PARALLEL maybe AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS int LANGUAGE sql SET nothing = 1 AS 'SELECT 1';
CREATE FUNCTION bad(nope) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad() RETURNS nope LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(t.nope%TYPE) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int, a text) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int = 1, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(OUT a int = 1) LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int = now()) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int = 'x') RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int = (SELECT 1)) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(a int, b int = a) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(VARIADIC a int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(VARIADIC a int[], b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(OUT a int) RETURNS text LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(OUT a int) RETURNS TABLE (b int) LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(int) RETURNS anyelement LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(anyelement, OUT a anycompatible, OUT b int) LANGUAGE sql AS 'SELECT 1, 1';
CREATE FUNCTION bad() RETURNS trigger LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad(record) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION bad("any") RETURNS int LANGUAGE plpgsql AS 'BEGIN END';
CREATE FUNCTION nope.bad() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE PROCEDURE bad() LANGUAGE sql STRICT AS 'SELECT 1';
CREATE PROCEDURE bad(a int = 1, OUT b int) LANGUAGE sql AS 'SELECT 1';
CREATE PROCEDURE bad() RETURNS int LANGUAGE sql AS 'SELECT 1';

-- Replacing.
CREATE OR REPLACE FUNCTION add(a int, b int = 2) RETURNS int LANGUAGE sql AS 'SELECT a + b';
CREATE OR REPLACE FUNCTION add(a int, b int = 2) RETURNS text LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE FUNCTION add(a int, c int = 2) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE FUNCTION add(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE PROCEDURE add(a int, b int = 2) LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE PROCEDURE simple(OUT a int) LANGUAGE sql AS 'SELECT 1';
CREATE OR REPLACE FUNCTION tab(m mood, ps pos[]) RETURNS TABLE (id pos, other varchar) LANGUAGE sql AS $$SELECT 1::pos, 'x'$$;

-- Altering.
ALTER FUNCTION add(int, int) STABLE STRICT SECURITY DEFINER COST 7 SET work_mem = '1MB' SET enable_hashjoin = off RESTRICT;
ALTER ROUTINE add(a int, b int) RESET work_mem;
ALTER FUNCTION many RESET ALL;
ALTER FUNCTION add STABLE;
ALTER FUNCTION nope STABLE;
ALTER FUNCTION nope(int) STABLE;
ALTER FUNCTION proc(int, text) STABLE;
ALTER PROCEDURE proc(int, text, int) STABLE;
ALTER PROCEDURE add(int, int) RENAME TO x;
ALTER PROCEDURE proc(int, text, OUT int) RENAME TO proc2;
ALTER FUNCTION nothing RENAME TO trig;
ALTER FUNCTION nothing SET SCHEMA rd2;
ALTER FUNCTION trig SET SCHEMA rd;
COMMENT ON FUNCTION add(int, int) IS 'adds';
COMMENT ON PROCEDURE proc2 IS 'does';
COMMENT ON FUNCTION proc2 IS 'does';
SELECT oid::regprocedure::text, pg_get_functiondef(oid), obj_description(oid, 'pg_proc') FROM pg_proc WHERE pronamespace IN ('rd'::regnamespace, 'rd2'::regnamespace) ORDER BY oid;

-- Transactions.
BEGIN;
CREATE FUNCTION undone() RETURNS int LANGUAGE sql AS 'SELECT 1';
SAVEPOINT s;
DROP FUNCTION undone, outs;
SELECT to_regproc('undone')::text, to_regproc('outs')::text;
ROLLBACK TO s;
SELECT to_regproc('undone')::text, to_regproc('outs')::text;
ROLLBACK;
SELECT to_regproc('undone')::text;
BEGIN;
CREATE TYPE kept AS ENUM ('a');
CREATE FUNCTION kept(kept) RETURNS int LANGUAGE sql AS 'SELECT 1';
COMMIT;
SELECT 'kept'::regproc::regprocedure::text;

-- Standard bodies.
CREATE FUNCTION std(a int) RETURNS int RETURN a + 1;
CREATE FUNCTION atomic(a int) RETURNS int BEGIN ATOMIC INSERT INTO t VALUES (a); SELECT CASE WHEN a > 0 THEN 1 END;; END; CREATE PROCEDURE empty() BEGIN ATOMIC END;
CREATE FUNCTION bad() RETURNS int BEGIN ATOMIC SELECT 1 END;
CREATE PROCEDURE bad() BEGIN ATOMIC CREATE TABLE x (); END;
SELECT proname, prosrc, prosqlbody IS NULL FROM pg_proc WHERE proname IN ('std', 'atomic', 'empty') ORDER BY 1;
DROP ROUTINE std, atomic, empty;

-- Privileges.
CREATE ROLE rd_user;
CREATE ROLE rd_owner;
GRANT USAGE ON SCHEMA rd TO rd_user;
SELECT has_function_privilege('rd_user', 'outs(int, timestamptz, int[])', 'execute'), has_function_privilege('rd_user', 'outs'::regproc, 'execute with grant option');
REVOKE ALL ON ALL FUNCTIONS IN SCHEMA rd FROM PUBLIC;
GRANT EXECUTE ON FUNCTION add(int, int), trig TO rd_user WITH GRANT OPTION;
GRANT ALL ON PROCEDURE simple() TO rd_user;
GRANT SELECT ON FUNCTION trig TO rd_user;
GRANT EXECUTE ON PROCEDURE trig() TO rd_user;
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
ALTER DEFAULT PRIVILEGES IN SCHEMA rd GRANT EXECUTE ON ROUTINES TO rd_user;
CREATE FUNCTION later() RETURNS int LANGUAGE sql AS 'SELECT 1';
ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC;
SELECT defaclnamespace::regnamespace::text FROM pg_default_acl WHERE defaclobjtype = 'f' ORDER BY 1;
SELECT proname, proacl IS NULL, has_function_privilege('rd_user', oid, 'execute'), has_function_privilege('rd_user', oid, 'execute with grant option') FROM pg_proc WHERE pronamespace = 'rd'::regnamespace ORDER BY oid;
SELECT routine_name, is_grantable FROM information_schema.routine_privileges WHERE grantee = 'rd_user' ORDER BY 1;
SET ROLE rd_user;
CREATE FUNCTION mine() RETURNS int LANGUAGE sql AS 'SELECT 1';
DROP FUNCTION trig;
DROP PROCEDURE simple;
ALTER FUNCTION trig STABLE;
COMMENT ON FUNCTION trig IS 'x';
SELECT routine_name, routine_definition FROM information_schema.routines WHERE routine_schema = 'rd' ORDER BY 1;
RESET ROLE;
GRANT CREATE ON SCHEMA rd TO rd_user;
SET ROLE rd_user;
CREATE FUNCTION mine() RETURNS int LANGUAGE sql LEAKPROOF AS 'SELECT 1';
CREATE OR REPLACE FUNCTION later() RETURNS int LANGUAGE sql AS 'SELECT 2';
CREATE FUNCTION mine() RETURNS int LANGUAGE sql AS 'SELECT 1';
RESET ROLE;
ALTER FUNCTION later OWNER TO rd_owner;
DROP ROLE rd_owner;
REASSIGN OWNED BY rd_owner TO rd_user;
DROP OWNED BY rd_user;
DROP ROLE rd_user, rd_owner;
SELECT to_regproc('mine'), to_regproc('later');

-- Dropping.
DROP FUNCTION add;
DROP FUNCTION add(text);
DROP FUNCTION simple();
DROP PROCEDURE nope();
DROP ROUTINE nope;
DROP FUNCTION IF EXISTS nope, add(int, text[]), add(nope), nope.add(int);
DROP FUNCTION add(numeric, float8, text), lower(text[]);
DROP TYPE mood;
DROP DOMAIN pos;
DROP TYPE mood CASCADE;
DROP SCHEMA rd2;
SELECT proname FROM pg_proc WHERE pronamespace = 'rd'::regnamespace ORDER BY 1;
CREATE FUNCTION pg_temp.tmp() RETURNS int LANGUAGE sql AS 'SELECT 1';
DROP FUNCTION tmp();
DROP FUNCTION pg_temp.tmp();
RESET search_path;
DROP SCHEMA rd, rd2 CASCADE;
