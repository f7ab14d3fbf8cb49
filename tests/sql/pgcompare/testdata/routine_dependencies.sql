-- Dependencies on routines, and the dependencies of standard bodies.
CREATE SCHEMA dep;
SET search_path = dep;
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE SEQUENCE s;
CREATE TABLE t (id int PRIMARY KEY, m mood);
CREATE FUNCTION twice(int) RETURNS int IMMUTABLE RETURN $1 * 2;
CREATE FUNCTION put(n int) RETURNS bigint BEGIN ATOMIC INSERT INTO t VALUES (twice(n), 'ok'::mood); WITH gone AS (DELETE FROM t WHERE id < 0 RETURNING id) SELECT count(*) FROM gone; SELECT nextval('s') + count(*) FROM t WHERE t.id >= put.n; END;
CREATE FUNCTION rows() RETURNS SETOF t LANGUAGE sql AS 'SELECT * FROM dep.t';
CREATE FUNCTION bad() RETURNS int RETURN (SELECT 1 FROM nope);

-- The names in a standard body do not depend on the caller's search path.
RESET search_path;
VALUES (dep.put(4));
SELECT * FROM dep.rows();
SET search_path = dep;
DROP TABLE t;
DROP SEQUENCE s;
DROP FUNCTION twice;
DROP TABLE t CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = 'dep'::regnamespace ORDER BY 1;

CREATE FUNCTION half(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 / 2; END';
CREATE TABLE u (id int PRIMARY KEY, a int DEFAULT half(8));
CREATE VIEW v AS SELECT half(id) FROM u;
CREATE POLICY p ON u USING (half(id) > 0);
CREATE FUNCTION later(n int DEFAULT half(2)) RETURNS int RETURN n;
SELECT pg_describe_object(classid, objid, objsubid) FROM pg_depend WHERE refobjid = 'half'::regproc ORDER BY 1;
DROP FUNCTION half;
ALTER FUNCTION half RENAME TO halved;
SELECT pg_get_function_arguments('later'::regproc), later();
DROP FUNCTION halved CASCADE;
SELECT to_regclass('v'), to_regproc('later'), (SELECT count(*) FROM pg_attrdef WHERE adrelid = 'u'::regclass), (SELECT count(*) FROM pg_policy WHERE polrelid = 'u'::regclass);

-- A cached plan notices a better overload.
CREATE FUNCTION which(bigint) RETURNS text RETURN 'bigint';
SELECT which(1);
CREATE FUNCTION which(int) RETURNS text RETURN 'int';
SELECT which(1);
DROP FUNCTION which(int);
SELECT which(1);
RESET search_path;
DROP SCHEMA dep CASCADE;
