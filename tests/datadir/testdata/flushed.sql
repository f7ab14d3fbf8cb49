-- The part of the fixture that is in the stored state. A statement ends with a semicolon at the end of a line.

-- Roles, settings and databases.
CREATE ROLE staff;
CREATE ROLE alice LOGIN CREATEDB CREATEROLE CONNECTION LIMIT 5 PASSWORD 'secret' VALID UNTIL '2999-01-01 00:00:00+00';
CREATE ROLE bob LOGIN NOINHERIT;
CREATE ROLE auditor LOGIN BYPASSRLS REPLICATION;
GRANT staff TO alice WITH ADMIN OPTION;
GRANT pg_read_all_data TO auditor;
ALTER ROLE alice SET search_path = shop, public;
CREATE DATABASE other OWNER alice;
ALTER DATABASE other SET work_mem = '8MB';
COMMENT ON ROLE staff IS 'a group role';

-- Schemas, extensions, types and sequences.
CREATE SCHEMA shop AUTHORIZATION alice;
GRANT USAGE ON SCHEMA shop TO bob;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT SELECT ON TABLES TO staff;
CREATE EXTENSION citext;
CREATE TYPE mood AS ENUM ('sad', 'happy');
ALTER TYPE mood ADD VALUE 'calm' BEFORE 'happy';
CREATE DOMAIN positive AS integer NOT NULL DEFAULT 1 CONSTRAINT is_positive CHECK (VALUE > 0);
CREATE SEQUENCE ticket AS integer START 100 INCREMENT 5 MINVALUE 10 MAXVALUE 100000 CYCLE;
SELECT setval('ticket', 200);
ALTER SEQUENCE ticket SET (local_to_group = true);
CREATE SEQUENCE strict_order WITH (ordered);

-- Every column type, as a value and as a part of a key.
CREATE TABLE types (
  id integer PRIMARY KEY, b boolean, i2 smallint, i8 bigint, f4 real, f8 double precision, n numeric(12, 3),
  t text COLLATE "C", vc varchar(10), c char(4), ci citext, nm name, qc "char", by bytea, u uuid, o oid,
  d date, tm time(3), tz timetz, ts timestamp, tstz timestamptz, iv interval, j json, jb jsonb, jp jsonpath,
  ip inet, net cidr, mac macaddr, bt bit(3), vb varbit, e mood, dom positive, ints integer[], texts text[], moods mood[]
);
INSERT INTO types VALUES (
  1, true, -32768, 9223372036854775807, 1.5, '-Infinity', 123456789.125,
  'Grüße', 'varchar', 'ab', 'MiXed', 'name', 'q', '\x00ff', '00010203-0405-0607-0809-0a0b0c0d0e0f', 4294967295,
  '0044-03-15 BC', '23:59:59.125', '10:00-03:30', '1969-07-20 20:17:40.5', '2024-03-31 02:30:00+02', '1 year 2 mons -3 days 04:05:06.7',
  '{"b": 1,  "a": 2}', '{"b": 1.0, "a": [null, true]}', '$.a[*]',
  '::1', '10.0.0.0/8', '00:01:02:03:04:ff', '101', '0100000001', 'calm', 7, '[0:1][2:3]={{1,2},{3,NULL}}', '{a,""}', '{sad,happy}'
);
INSERT INTO types (id) VALUES (2);
CREATE TABLE keys (
  b boolean, i8 bigint, f8 double precision, n numeric, t text, ci citext, by bytea, u uuid, d date, ts timestamp, iv interval, ip inet, e mood,
  PRIMARY KEY (b, i8, f8, n, t, ci, by, u, d, ts, iv, ip, e)
);
INSERT INTO keys SELECT b, i8, f8, n, t, ci, by, u, d, ts, iv, ip, e FROM types WHERE id = 1;

-- Columns, constraints and indexes.
CREATE TABLE shop.customer (
  id bigint GENERATED ALWAYS AS IDENTITY (START WITH 10) PRIMARY KEY,
  email text NOT NULL CONSTRAINT email_key UNIQUE,
  seller name NOT NULL DEFAULT CURRENT_USER,
  obsolete integer,
  credit numeric DEFAULT 5 CONSTRAINT credit_check CHECK (credit BETWEEN 0 AND 1000),
  twice numeric GENERATED ALWAYS AS (credit * 2) STORED
);
INSERT INTO shop.customer (email, seller, obsolete) VALUES ('Ada@example.com', 'alice', 1), ('grace@example.com', 'bob', 2);
ALTER TABLE shop.customer DROP COLUMN obsolete;
ALTER TABLE shop.customer ADD COLUMN country text DEFAULT 'unknown';
CREATE TABLE shop.purchase (
  id serial PRIMARY KEY,
  customer bigint CONSTRAINT customer_fk REFERENCES shop.customer ON DELETE CASCADE DEFERRABLE,
  item text,
  amount integer
);
INSERT INTO shop.purchase (customer, item, amount) SELECT 10 + g % 2, 'item ' || g, g FROM generate_series(1, 200) AS g;
ALTER TABLE shop.purchase ADD CONSTRAINT small CHECK (amount < 100) NOT VALID;
CREATE INDEX by_amount ON shop.purchase (amount DESC NULLS LAST) INCLUDE (item);
CREATE INDEX by_item ON shop.purchase (upper(item)) WHERE amount > 10;
CREATE INDEX by_customer ON shop.purchase (customer) WITH (scope = 'global');
CREATE UNIQUE INDEX by_email ON shop.customer (lower(email));
COMMENT ON TABLE shop.customer IS 'a table';
COMMENT ON COLUMN shop.customer.email IS 'a column';
COMMENT ON INDEX shop.by_amount IS 'an index';
ANALYZE shop.purchase;

-- A table without a primary key, a large row, and tables that were truncated or dropped.
CREATE TABLE note (body text);
CREATE INDEX ON note (length(body));
INSERT INTO note VALUES (repeat('large ', 50000)), ('last row of flushed.sql');
CREATE TABLE emptied (id integer PRIMARY KEY);
INSERT INTO emptied VALUES (1);
TRUNCATE emptied;
CREATE TABLE dropped (id integer PRIMARY KEY);
DROP TABLE dropped;

-- Privileges, row security and views.
ALTER TABLE shop.customer OWNER TO alice;
GRANT SELECT (id, email, seller), UPDATE (email) ON shop.customer TO bob;
GRANT USAGE ON SEQUENCE ticket TO bob WITH GRANT OPTION;
ALTER TABLE shop.customer ENABLE ROW LEVEL SECURITY;
ALTER TABLE shop.customer FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON shop.customer USING (seller = CURRENT_USER);
CREATE POLICY has_at ON shop.customer AS RESTRICTIVE FOR UPDATE TO bob USING (true) WITH CHECK (email LIKE '%@%');
CREATE VIEW shop.cheap WITH (security_barrier) AS SELECT id, customer, amount FROM shop.purchase WHERE amount < 3 WITH CHECK OPTION;
CREATE VIEW shop.emails WITH (security_invoker) AS SELECT email FROM shop.customer;
GRANT SELECT ON shop.emails TO bob;
CREATE MATERIALIZED VIEW shop.totals AS SELECT customer, sum(amount) AS total FROM shop.purchase GROUP BY customer;

-- Partitions, placement policies, placement groups, moves and pins.
ALTER PARTITION 1 SET (labels = 'region=eu');
ALTER PARTITION 2 SET (labels = 'region=eu,disk=ssd', capacity = '10GB');
CREATE PLACEMENT POLICY last FROM 'policy-last';
CREATE TABLE hashed (id integer PRIMARY KEY);
INSERT INTO hashed SELECT generate_series(1, 8);
MOVE hashed WHERE id = 1 TO PARTITION 1;
MOVE hashed WHERE id = 1 TO PARTITION 2;
CREATE TABLE listed (id integer PRIMARY KEY, region text)
  WITH (placement = 'list', 'list.column' = 'region', 'list.map' = 'de:1,fr:2', 'list.default' = '1', require = 'region=eu', move_limit = 100, move_cooldown = '1s');
INSERT INTO listed VALUES (1, 'de'), (2, 'fr'), (3, 'de');
MOVE listed WHERE id = 3 TO PARTITION 2;
CREATE TABLE ranged (id integer PRIMARY KEY) WITH (placement = 'range', 'range.column' = 'id', 'range.bounds' = '10,20,30');
INSERT INTO ranged VALUES (5), (15), (25), (35);
CREATE TABLE reference (id integer PRIMARY KEY, name text UNIQUE) WITH (placement = 'replicated');
INSERT INTO reference VALUES (1, 'a'), (2, 'b');
CREATE TABLE learned (id integer PRIMARY KEY) WITH (placement = 'colocate', 'placement.group' = 'id', 'colocate.min_gain' = 5);
CREATE TABLE plugged (id integer PRIMARY KEY) WITH (placement = 'last', fallback = 'hash');
INSERT INTO plugged VALUES (1);
CREATE TABLE room (name text PRIMARY KEY) WITH (placement = 'last', 'placement.group' = 'name', 'placement.group_name' = 'rooms');
CREATE TABLE message (room text, id integer, PRIMARY KEY (room, id)) WITH (placement = 'last', 'placement.group' = 'room', 'placement.group_name' = 'rooms');
INSERT INTO room VALUES ('a'), ('b');
INSERT INTO message VALUES ('a', 1), ('a', 2), ('b', 1);
CREATE TABLE topic (id integer PRIMARY KEY, room text NOT NULL REFERENCES room) WITH ('placement.follow' = 'topic_room_fkey');
INSERT INTO topic VALUES (1, 'a');
CREATE UNIQUE INDEX topic_room_id ON topic (room, id);
MOVE GROUP rooms WHERE name = 'a' TO PARTITION 3;
CREATE TABLE adopted (id integer PRIMARY KEY, name text, UNIQUE (id, name)) WITH ('placement.group' = 'id');
INSERT INTO adopted VALUES (1, 'a'), (2, 'b');
CREATE FUNCTION plus(a integer, b integer DEFAULT 1) RETURNS integer LANGUAGE sql STRICT COST 2 SET work_mem = '1MB' AS 'SELECT a + b';
CREATE AGGREGATE summed(integer) (SFUNC = plus, STYPE = integer, INITCOND = '0');
CREATE OPERATOR <+> (LEFTARG = integer, RIGHTARG = integer, FUNCTION = plus);

CREATE TYPE dimensions AS (width integer, unit text);
CREATE COLLATION natural_order (provider = icu, locale = 'en-u-kn-true');
CREATE TABLE parcel (name text COLLATE natural_order PRIMARY KEY, size dimensions DEFAULT ROW(1, 'm'), parts dimensions[]);
CREATE INDEX ON parcel (name);
INSERT INTO parcel VALUES ('p10', DEFAULT, NULL), ('p9', '(2,cm)', '{"(3,mm)"}');

CREATE TABLE searched (
  id integer PRIMARY KEY, language regconfig, body text, query tsquery,
  words tsvector GENERATED ALWAYS AS (setweight(to_tsvector(language, body), 'B')) STORED
);
INSERT INTO searched VALUES (1, 'english', 'The fat cats', 'fat <-> ca:*B & !rat');

-- An inverted index, and an index with value columns.
CREATE TABLE tagged (id integer PRIMARY KEY, tags text[], doc jsonb);
INSERT INTO tagged VALUES (1, '{a,b}', '{"n": 1}'), (2, '{b}', '{"n": 2}');
CREATE INDEX ON tagged USING gin (tags, doc);
CREATE INDEX ON tagged (((doc ->> 'n')::integer)) WHERE doc ? 'n';

-- A trigger.
CREATE TABLE triggered (id integer PRIMARY KEY, n integer);
CREATE FUNCTION add_argument() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := NEW.n + TG_ARGV[0]::integer; RETURN NEW; END';
CREATE TRIGGER add_ten BEFORE INSERT OR UPDATE OF n ON triggered FOR EACH ROW WHEN (NEW.n > 0) EXECUTE FUNCTION add_argument(10);

-- A publication.
ALTER TABLE triggered REPLICA IDENTITY FULL;
CREATE PUBLICATION published FOR TABLE triggered (id) WITH (publish = 'insert');

-- A schema that is one placement group.
CREATE SCHEMA one_group;
ALTER SCHEMA one_group SET (placement = 'hash');
CREATE TABLE one_group.item (id integer PRIMARY KEY, name text UNIQUE);
INSERT INTO one_group.item VALUES (1, 'a'), (2, 'b');
MOVE SCHEMA one_group TO PARTITION 2;

-- Ranges, and an exclusion constraint with its index.
CREATE TABLE stay (price numrange PRIMARY KEY, room integer, nights daterange, free int4multirange, EXCLUDE USING gist (room WITH =, nights WITH &&));
INSERT INTO stay VALUES ('[1.50,2)', 1, '[2024-02-28,2024-03-01)', '{(,1),[5,7)}');

-- A point, a statistics object, privileges on a type, and a generated column whose cast depends on the time zone.
CREATE DOMAIN guarded AS integer;
REVOKE USAGE ON DOMAIN guarded FROM PUBLIC;
CREATE TABLE located (
  id integer PRIMARY KEY, at point, seconds integer, day date GENERATED ALWAYS AS (to_timestamp(seconds)) STORED
);
INSERT INTO located VALUES (1, '(1.5,-2)', 129600);
CREATE STATISTICS located_days (dependencies) ON seconds, day FROM located;

-- The types of extensions, with their indexes.
CREATE EXTENSION hstore;
CREATE EXTENSION ltree;
CREATE EXTENSION vector;
CREATE TABLE extended (path ltree PRIMARY KEY, attrs hstore, embedding vector(2), small halfvec, pattern lquery, words ltxtquery);
CREATE INDEX ON extended USING gist (path);
CREATE INDEX ON extended USING gin (attrs);
CREATE INDEX extended_nearest ON extended USING hnsw (embedding vector_l2_ops) WITH (m = 8);
INSERT INTO extended VALUES ('a.b', 'k=>v, n=>NULL', '[1.5,-2]', '[0.5]', 'a.*', 'a & !c');

-- Partitioned tables with each strategy, and inheritance.
CREATE TABLE divided (id integer, kind text) PARTITION BY RANGE (id);
CREATE TABLE divided_low PARTITION OF divided FOR VALUES FROM (MINVALUE) TO (10) PARTITION BY LIST (lower(kind));
CREATE TABLE divided_a PARTITION OF divided_low FOR VALUES IN ('a', NULL);
CREATE TABLE divided_rest PARTITION OF divided DEFAULT PARTITION BY HASH (id);
CREATE TABLE divided_0 PARTITION OF divided_rest FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE divided_1 PARTITION OF divided_rest FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO divided VALUES (1, 'A'), (11, 'b'), (12, 'c');
CREATE TABLE ancestor (id integer CONSTRAINT positive CHECK (id > 0));
CREATE TABLE descendant (id integer CONSTRAINT positive CHECK (id > 0), more text) INHERITS (ancestor);
INSERT INTO descendant VALUES (1, 'a');

-- Bound definitions, which follow a rename, and attached indexes.
CREATE TYPE tone AS ENUM ('soft');
CREATE TABLE toned (id serial CONSTRAINT one_id PRIMARY KEY, tone tone DEFAULT 'soft');
CREATE VIEW bound AS SELECT 'soft'::tone AS tone, 'tone'::regtype AS type, '{toned}'::regclass[] AS tables;
CREATE FUNCTION rebound(id integer) RETURNS tone BEGIN ATOMIC INSERT INTO toned VALUES (id) ON CONFLICT ON CONSTRAINT one_id DO UPDATE SET tone = 'soft' RETURNING tone; END;
ALTER TYPE tone RENAME VALUE 'soft' TO 'gentle';
CREATE INDEX ON divided (id);

-- The order of glibc, and a published table.
CREATE TABLE surname (name text COLLATE "en_US" PRIMARY KEY);
CREATE INDEX ON surname (name DESC);
INSERT INTO surname VALUES ('de Vries'), ('Dean');
CREATE TABLE outbox (id integer PRIMARY KEY);
CREATE PUBLICATION events FOR TABLE outbox;

\connect other;
CREATE TABLE elsewhere (id integer PRIMARY KEY);
INSERT INTO elsewhere VALUES (1);
