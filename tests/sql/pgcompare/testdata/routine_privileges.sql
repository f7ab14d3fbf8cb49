-- Privileges that stored code needs, and the limits of a restricted operation.
CREATE SCHEMA rp;
CREATE SCHEMA rp_hidden;
SET search_path = rp;
CREATE ROLE rp_user;
GRANT ALL ON SCHEMA rp TO rp_user;
GRANT CREATE ON DATABASE postgres TO rp_user;
CREATE FUNCTION guarded(int) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
REVOKE EXECUTE ON FUNCTION guarded FROM PUBLIC;
CREATE DOMAIN guarded_int AS int CHECK (guarded(VALUE));
CREATE OPERATOR ## (LEFTARG = int, RIGHTARG = int, FUNCTION = int4ne);
CREATE TYPE rp_hidden.pair AS (a int);
CREATE TABLE rp_hidden.t (a int);
CREATE TEMP TABLE first (n int);
CREATE SEQUENCE private;
SET ROLE rp_user;
CREATE TABLE mine AS SELECT 2 AS n;
DO $$ DECLARE v guarded_int := 1; BEGIN END $$;
ALTER TABLE mine ALTER n TYPE guarded_int;
DO $$ DECLARE v rp_hidden.pair; BEGIN END $$;
DO $$ DECLARE v rp_hidden.t%ROWTYPE; BEGIN END $$;
DO $$ DECLARE v rp_hidden.t.a%TYPE; BEGIN END $$;
DO $$ DECLARE w pg_authid%ROWTYPE; BEGIN END $$;
CREATE OPERATOR #@# (LEFTARG = int, RIGHTARG = int, FUNCTION = int4eq, NEGATOR = ##);
CREATE OPERATOR #@# (LEFTARG = int, RIGHTARG = int, FUNCTION = int4eq, COMMUTATOR = ##);
ALTER TABLE mine ADD s int DEFAULT nextval('private');
CREATE EXTENSION moddatetime;

-- SET DEFAULT evaluates the default for each row, with the owner's privileges. A restart may skip values of the sequence.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (p int DEFAULT nextval('private') REFERENCES parent ON DELETE SET DEFAULT, twice int GENERATED ALWAYS AS (p * 2) STORED);
INSERT INTO parent SELECT generate_series(1, 100);
INSERT INTO child VALUES (100), (100);
RESET ROLE;
DELETE FROM parent WHERE id = 100;
GRANT USAGE ON SEQUENCE private TO rp_user;
DELETE FROM parent WHERE id = 100;
SELECT p - currval('private'), twice - 2 * p FROM child ORDER BY p;
ALTER TABLE child ALTER p SET DEFAULT nextval('private') + 10;
UPDATE child SET p = 1;
DELETE FROM parent WHERE id = 1;
SELECT p - currval('private'), twice - 2 * p FROM child ORDER BY p;

-- A restricted operation cannot leave a deferred trigger for its caller.
SET ROLE rp_user;
CREATE TABLE queue (n int);
CREATE FUNCTION promote() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ALTER ROLE rp_user SUPERUSER; RETURN NULL; END $$;
CREATE FUNCTION enqueue() RETURNS int LANGUAGE sql AS 'INSERT INTO rp.queue VALUES (1) RETURNING n';
CREATE FUNCTION key_of(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN rp.enqueue(); END $$;
CREATE MATERIALIZED VIEW report AS SELECT enqueue();
CREATE INDEX ON mine (key_of(n));
CREATE CONSTRAINT TRIGGER promote AFTER INSERT ON queue INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION promote();
RESET ROLE;
REFRESH MATERIALIZED VIEW report;
REINDEX TABLE mine;
-- SET LOCAL still applies while the commit fires deferred triggers.
BEGIN;
SET LOCAL ROLE rp_user;
INSERT INTO queue VALUES (1);
COMMIT;
DO $$ BEGIN SET LOCAL ROLE rp_user; INSERT INTO queue VALUES (1); COMMIT; END $$;
SELECT rolsuper FROM pg_roles WHERE rolname = 'rp_user';

-- ON COMMIT DELETE ROWS does not run an index's function as the role that commits.
BEGIN;
SET ROLE rp_user;
CREATE FUNCTION only_user(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN ASSERT current_user = 'rp_user'; RETURN $1; END $$;
CREATE TEMP TABLE scratch (n int) ON COMMIT DELETE ROWS;
CREATE UNIQUE INDEX ON scratch (only_user(n));
INSERT INTO scratch VALUES (1);
RESET ROLE;
COMMIT;

-- A cascade does not run the owner's index function with the deleter's search path.
CREATE FUNCTION magnitude(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN abs($1); END';
CREATE TABLE indexed (p int REFERENCES parent ON DELETE CASCADE);
CREATE UNIQUE INDEX ON indexed (magnitude(p));
INSERT INTO indexed VALUES (7);
SET ROLE rp_user;
CREATE FUNCTION abs(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE 'ran as %', current_user; END $$;
SET search_path = rp, pg_catalog;
DELETE FROM parent WHERE id = 7;
SET search_path = rp;
RESET ROLE;

-- A rewrite still checks new constraints and new values.
CREATE TABLE rewritten (a int, b int CHECK (magnitude(b) < 5));
INSERT INTO rewritten VALUES (1, 2);
ALTER TABLE rewritten ADD PRIMARY KEY (a), ADD CHECK (magnitude(b) = 0);
ALTER TABLE rewritten ADD PRIMARY KEY (a), ALTER b TYPE int USING b + 5;
ALTER TABLE rewritten ALTER b TYPE int USING b + 5;
ALTER TABLE rewritten ADD PRIMARY KEY (a), ADD g int GENERATED ALWAYS AS (magnitude(b)) STORED;
CREATE INDEX ON rewritten (magnitude(b));
ALTER TABLE rewritten ALTER a TYPE text;
SELECT * FROM rewritten WHERE magnitude(b) = 2;

DROP TABLE scratch;
DROP SCHEMA rp, rp_hidden CASCADE;
REVOKE CREATE ON DATABASE postgres FROM rp_user;
DROP ROLE rp_user;
