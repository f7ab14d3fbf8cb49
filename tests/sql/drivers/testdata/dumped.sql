CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
CREATE SCHEMA shop;
CREATE TABLE users (
    id serial PRIMARY KEY, email varchar(255) NOT NULL UNIQUE, name text, balance numeric(12,2) DEFAULT 0 CHECK (balance >= 0),
    mood mood DEFAULT 'ok', tags text[] DEFAULT '{}', meta jsonb, data bytea, address inet, active boolean NOT NULL DEFAULT true);
CREATE TABLE shop.orders (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, user_id int NOT NULL REFERENCES users ON DELETE CASCADE,
    total numeric(10,2) NOT NULL, twice numeric GENERATED ALWAYS AS (total * 2) STORED, placed date DEFAULT CURRENT_DATE);
CREATE INDEX orders_user ON shop.orders (user_id, placed DESC);
CREATE UNIQUE INDEX users_active ON users (name) WHERE active;
CREATE VIEW happy AS SELECT id, email FROM users WHERE mood = 'happy';
CREATE SEQUENCE tickets START 100 INCREMENT 5;
COMMENT ON TABLE users IS 'who we know';
COMMENT ON CONSTRAINT users_email_key ON users IS 'once';
GRANT SELECT ON users TO PUBLIC;
INSERT INTO users (email, name, mood, tags, meta, data, address) VALUES
    ('a@x', E'tab\t', 'happy', '{a,"b c"}', '{"k": [1, 2]}', '\x00ff', '10.0.0.1/8'), ('b@x', NULL, 'sad', '{}', NULL, NULL, NULL);
INSERT INTO shop.orders (user_id, total) VALUES (1, 10.5), (2, 3);
SELECT nextval('tickets');

CREATE EXTENSION citext;
CREATE TABLE shop.mails (mail citext CONSTRAINT mails_key PRIMARY KEY);
CREATE TABLE shop.letters (id bigint PRIMARY KEY, mail citext REFERENCES shop.mails);
INSERT INTO shop.mails VALUES ('A@b.c');
INSERT INTO shop.letters VALUES (1, 'a@B.c');
CREATE TABLE shop.sales (days daterange, prices nummultirange DEFAULT '{[1.50,2)}', active bool, EXCLUDE USING gist (days WITH &&) WHERE (active) DEFERRABLE);
INSERT INTO shop.sales (days, active) VALUES ('[2024-01-01,2024-02-01)', true), ('(,)', false);
CREATE TABLE shop.keyless (a int, b int);
ALTER TABLE shop.keyless ADD COLUMN c int;
INSERT INTO shop.keyless VALUES (1, 2, 3);

-- A dump is restored with an empty search path, so all that is in a schema has to be named by it.
CREATE EXTENSION "uuid-ossp";
CREATE EXTENSION pgcrypto SCHEMA shop;
CREATE EXTENSION pg_trgm;
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE tokens (
    id uuid DEFAULT uuid_generate_v4(), other uuid DEFAULT gen_random_uuid(), word text CHECK (shop.digest(word, 'md5') <> ''),
    owner int, UNIQUE (id) INCLUDE (word));
CREATE TABLE spelt (a citext CHECK (a = 'X' AND a ~ 'x' AND a = ANY ('{X,Y}')), b text CHECK (b % 'word' AND b <-> 'word' < 1));
INSERT INTO spelt VALUES ('x', 'words');
CREATE INDEX ON tokens USING gin (word gin_trgm_ops);
CREATE EXTENSION hstore SCHEMA shop;
CREATE EXTENSION ltree;
CREATE TABLE outline (
    path ltree PRIMARY KEY CHECK (path <@ 'top' AND nlevel(path) < 9), attrs shop.hstore DEFAULT 'a=>1' CHECK (attrs OPERATOR(shop.?) 'a'));
CREATE INDEX ON outline USING gist (path);
CREATE INDEX ON outline USING gin (attrs);
CREATE VIEW attributes AS SELECT subpath(path, 1) AS below, e.key FROM outline, shop.each(attrs) e;
INSERT INTO outline VALUES ('top.a', 'a=>"x\"y", b=>NULL');
CREATE VIEW named AS SELECT uuid_nil() AS none, 'ok'::mood AS m, CAST('{sad}' AS mood[]) AS ms, 1::positive + 1 AS p, 'a'::citext AS c;
CREATE POLICY of_happy ON tokens USING (owner IN (SELECT id FROM users WHERE mood = 'happy'::mood));

-- These views need the primary key, which comes behind the rows.
CREATE VIEW spent AS SELECT u.id, u.email, sum(o.total) FROM users u JOIN shop.orders o ON o.user_id = u.id GROUP BY u.id;
CREATE MATERIALIZED VIEW counted AS SELECT id, email, count(*) FROM users GROUP BY id;
CREATE TYPE zenith AS ENUM ('low');
CREATE DOMAIN altitude AS zenith;
CREATE DOMAIN altitudes AS zenith[];

-- Sequences come before the defaults that name them, whatever they are called.
CREATE SEQUENCE zz;
CREATE DOMAIN bill AS text DEFAULT 'B' || nextval('zz');
CREATE TABLE bills (plain text DEFAULT 'B' || nextval('zz'), typed numeric DEFAULT nextval('zz'::regclass), none bill DEFAULT NULL);
ALTER SEQUENCE zz RENAME TO zzz;

-- A dump makes such a view twice, and both have to have the same types.
CREATE TABLE heights (id int PRIMARY KEY, height positive);
CREATE VIEW heights_counted AS SELECT id, height, count(*) FROM heights GROUP BY id;

CREATE VIEW high AS SELECT id, height FROM heights;
ALTER VIEW high ALTER height SET DEFAULT 180;

CREATE FUNCTION shop.taller(a positive, b int DEFAULT 1, OUT taller bool) LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE COST 3 AS 'SELECT a > b';
CREATE FUNCTION shop.listed(VARIADIC text[]) RETURNS TABLE (word text) LANGUAGE plpgsql SECURITY DEFINER ROWS 5 SET search_path = shop, pg_temp
  AS $$BEGIN RETURN QUERY SELECT unnest($1); END$$;
CREATE PROCEDURE shop.reset(INOUT n int) LANGUAGE sql AS 'SELECT 0';
CREATE AGGREGATE shop.gathered(anycompatible) (SFUNC = array_append, STYPE = anycompatiblearray, INITCOND = '{}');
CREATE OPERATOR shop.>>> (LEFTARG = positive, RIGHTARG = int, FUNCTION = shop.taller, RESTRICT = scalargtsel);
COMMENT ON PROCEDURE shop.reset IS 'starts again';
REVOKE ALL ON FUNCTION shop.listed FROM PUBLIC;

-- Triggers, composite types, collations and indexes that use routines.
CREATE COLLATION shop.numbered (provider = icu, locale = 'en-u-kn-true');
CREATE TYPE shop.size AS (width positive, unit text);
CREATE FUNCTION shop.twice(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
CREATE FUNCTION repeated(text, int) RETURNS text IMMUTABLE RETURN repeat($1, $2);
CREATE OPERATOR * (LEFTARG = text, RIGHTARG = int, FUNCTION = repeated);
CREATE TABLE parcels (id int PRIMARY KEY CHECK (shop.twice(id) > 0), name text COLLATE shop.numbered, size shop.size DEFAULT ROW(1, 'm'), tags text[], doc jsonb,
  words tsvector GENERATED ALWAYS AS (to_tsvector('english', name)) STORED);
CREATE UNIQUE INDEX ON parcels (shop.twice(id));
CREATE INDEX ON parcels (((doc ->> 'n')::int));
CREATE INDEX ON parcels USING gin (tags, words);
ALTER TABLE parcels ADD sent bool;
INSERT INTO parcels VALUES (1, 'boxes 10', DEFAULT, '{a}', '{"n": 1}'), (2, 'boxes 9', '(2,cm)', '{a,b}', '{}');
CREATE FUNCTION send() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.sent := true; RETURN NEW; END';
CREATE TRIGGER send BEFORE INSERT OR UPDATE OF name ON parcels FOR EACH ROW WHEN (shop.twice(NEW.id) > 0) EXECUTE FUNCTION send('at once');
CREATE CONSTRAINT TRIGGER sent AFTER DELETE ON parcels DEFERRABLE FOR EACH ROW EXECUTE FUNCTION send();
ALTER TABLE parcels DISABLE TRIGGER sent;
CREATE VIEW labels AS SELECT '<' || name * 2 || '>' AS label, (size).unit FROM parcels;
-- A dump creates this function after the primary key.
CREATE FUNCTION named(wanted int) RETURNS SETOF text BEGIN ATOMIC SELECT name * 2 FROM parcels WHERE id = wanted GROUP BY id; END;
CREATE PROCEDURE retag(VARIADIC list text[]) BEGIN ATOMIC UPDATE parcels SET tags = list; END;
ALTER TABLE parcels RENAME TO packages;
COMMENT ON COLLATION shop.numbered IS 'by numbers';
COMMENT ON COLUMN shop.size.unit IS 'of length';
COMMENT ON TRIGGER send ON packages IS 'marks a package';
