-- Exclusion constraints.
CREATE EXTENSION btree_gist;
SELECT opcname, opcintype::regtype, opcdefault FROM pg_opclass WHERE opcname ~ '^gist_' AND opcname !~ 'cash|macaddr8|trgm|ltree|hstore' ORDER BY 1;
CREATE TABLE booking (id int PRIMARY KEY, room int, nights int4range, EXCLUDE USING gist (room WITH =, nights WITH &&));
INSERT INTO booking VALUES (1, 1, '[1,5)'), (2, 1, '[5,9)'), (3, 2, '[1,9)'), (4, NULL, '[1,9)'), (5, NULL, '[1,9)'), (6, 1, NULL), (7, 1, 'empty'), (8, 1, 'empty');
INSERT INTO booking VALUES (9, 1, '[0,2)');
INSERT INTO booking VALUES (9, 3, '[1,3)'), (10, 3, '[2,4)');
INSERT INTO booking VALUES (9, 2, '(,)');
UPDATE booking SET nights = '[1,6)' WHERE id = 1;
UPDATE booking SET nights = '[0,5)' WHERE id = 1;
UPDATE booking SET room = 2 WHERE id = 2;
UPDATE booking SET id = id + 100 WHERE id = 2;
WITH gone AS (DELETE FROM booking WHERE id = 3 RETURNING *) INSERT INTO booking SELECT 30, room, nights FROM gone;
INSERT INTO booking VALUES (1, 1, '[0,1)') ON CONFLICT (id) DO UPDATE SET nights = '[0,7)';
MERGE INTO booking USING (VALUES (40)) v (k) ON id = k WHEN NOT MATCHED THEN INSERT VALUES (k, 2, '[8,10)');
DO $$ BEGIN INSERT INTO booking VALUES (9, 1, '[0,2)'); ASSERT false; EXCEPTION WHEN exclusion_violation THEN END $$;
BEGIN;
DELETE FROM booking WHERE id = 1;
INSERT INTO booking VALUES (11, 1, '[2,3)');
SAVEPOINT s;
INSERT INTO booking VALUES (12, 1, '[2,4)');
ROLLBACK TO s;
INSERT INTO booking VALUES (12, 1, '[3,4)');
COMMIT;
SELECT * FROM booking ORDER BY id;

-- ON CONFLICT.
INSERT INTO booking VALUES (13, 1, '[3,9)'), (14, 4, '[1,3)'), (15, 4, '[2,4)'), (16, 4, '[3,5)'), (14, 5, '[1,2)') ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO booking SELECT g, 6, int4range(g, g + 3) FROM generate_series(200, 299) g ON CONFLICT ON CONSTRAINT booking_room_nights_excl DO NOTHING RETURNING id;
INSERT INTO booking VALUES (14, 7, '[1,2)') ON CONFLICT ON CONSTRAINT booking_room_nights_excl DO NOTHING;
INSERT INTO booking VALUES (17, 4, '[1,2)') ON CONFLICT (id) DO NOTHING;
INSERT INTO booking VALUES (17, 4, '[1,2)') ON CONFLICT (room, nights) DO NOTHING;
INSERT INTO booking VALUES (17, 4, '[1,2)') ON CONFLICT ON CONSTRAINT booking_room_nights_excl DO UPDATE SET room = 9;

-- Many rows.
INSERT INTO booking SELECT g, 10 + g % 3, int4range(g, g + 3) FROM generate_series(1000, 3000) g;
INSERT INTO booking SELECT g, 20, int4range(g % 1500, g % 1500 + 1) FROM generate_series(4000, 5500) g;
SELECT count(*) FROM booking;

-- Changes of the table.
ALTER TABLE booking ALTER room TYPE int USING room / 2;
ALTER TABLE booking ALTER room TYPE bigint;
ALTER TABLE booking ALTER nights TYPE text;
ALTER TABLE booking RENAME CONSTRAINT booking_room_nights_excl TO one_guest;
DROP INDEX one_guest;
REINDEX TABLE booking;
INSERT INTO booking VALUES (17, 4, '[1,2)');
ALTER TABLE booking DROP CONSTRAINT booking_pkey;
INSERT INTO booking VALUES (17, 4, '[1,2)');
CREATE TABLE booking_copy (LIKE booking INCLUDING ALL);
INSERT INTO booking_copy VALUES (1, 1, '[1,2)'), (1, 1, '[1,2)');
ALTER TABLE booking RENAME nights TO days;
TRUNCATE booking;
INSERT INTO booking VALUES (17, 4, '[1,2)');
INSERT INTO booking VALUES (18, 4, '[1,2)');
ALTER TABLE booking DROP room;
INSERT INTO booking VALUES (18, '[1,2)');

-- Expressions, a predicate outside which they would fail, and existing rows.
CREATE TABLE shift (id int PRIMARY KEY, worker varchar(9), starts timestamptz, ends timestamptz, cancelled bool DEFAULT false);
INSERT INTO shift SELECT g, 'w' || g % 5, to_timestamp(g * 100), to_timestamp(g * 100 + 500) FROM generate_series(1, 600) g;
INSERT INTO shift VALUES (0, 'w1', to_timestamp(9), to_timestamp(1), true), (-1, 'w1', to_timestamp(30150), to_timestamp(30160), false);
ALTER TABLE shift ADD CONSTRAINT one_shift EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends) WITH &&) WHERE (NOT cancelled);
BEGIN;
ALTER TABLE shift ADD CONSTRAINT one_shift EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends) WITH &&) WHERE (NOT cancelled);
ROLLBACK;
ALTER TABLE shift ADD EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends) WITH &&);
BEGIN;
UPDATE shift SET cancelled = NULL WHERE id = -1;
ALTER TABLE shift ADD CONSTRAINT one_shift EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends) WITH &&) INCLUDE (id) WHERE (NOT cancelled);
INSERT INTO shift VALUES (-2, 'w1', NULL, to_timestamp(100));
COMMIT;
UPDATE shift SET cancelled = false WHERE id = -1;
UPDATE shift SET ends = NULL WHERE id = 300;
UPDATE shift SET ends = NULL WHERE id = 600;
ALTER TABLE shift ADD EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends) WITH -|-) WHERE (id > 0);
ALTER TABLE shift ADD CONSTRAINT breaks EXCLUDE USING gist (worker WITH =, tstzrange(starts, ends, '()') WITH -|-) WHERE (id > 0);

-- Other operators.
CREATE TABLE folder (title text, inside int);
ALTER TABLE folder ADD CONSTRAINT one_title EXCLUDE (lower(title) WITH =, coalesce(inside, 0) WITH OPERATOR(pg_catalog.=)) WHERE (title <> '');
INSERT INTO folder VALUES ('a', NULL), ('a', 1), ('', 1), ('', 1);
INSERT INTO folder VALUES ('A', 0);
CREATE TABLE cage (number int, animal text, net cidr, free int4multirange, EXCLUDE USING gist (net inet_ops WITH &&), EXCLUDE USING gist (free WITH &&));
INSERT INTO cage VALUES (1, 'zebra', '10.0.0.0/8', '{[1,2),[8,9)}'), (1, 'zebra', '11.0.0.0/8', '{[3,4)}'), (2, 'lion', NULL, NULL), (2, 'gnu', NULL, NULL);
ALTER TABLE cage ADD EXCLUDE USING gist (number WITH =, animal WITH <>);
DELETE FROM cage WHERE animal = 'gnu';
ALTER TABLE cage ADD EXCLUDE USING gist (number WITH =, animal WITH !=);
INSERT INTO cage VALUES (1, 'zebra');
INSERT INTO cage VALUES (1, 'lion');
INSERT INTO cage (net) VALUES ('10.1.0.0/16');
INSERT INTO cage (free) VALUES ('{[5,9)}');
ALTER TABLE cage ADD EXCLUDE (number WITH <);
ALTER TABLE cage ADD EXCLUDE (number WITH <>);
ALTER TABLE cage ADD EXCLUDE (free WITH &&);
ALTER TABLE cage ADD EXCLUDE USING gist (free WITH @>);
ALTER TABLE cage ADD EXCLUDE USING gist (number WITH &&);
ALTER TABLE cage ADD EXCLUDE USING gist ((ARRAY[number]) WITH &&);
ALTER TABLE cage ADD EXCLUDE USING gin (number WITH =);
ALTER TABLE cage ADD EXCLUDE USING hash (number WITH =, animal WITH =);
ALTER TABLE cage ADD EXCLUDE (nothing WITH =);
ALTER TABLE cage ADD EXCLUDE ((random()) WITH =);
ALTER TABLE cage ADD EXCLUDE (number WITH =) NOT VALID;
ALTER TABLE cage ADD EXCLUDE (number);

-- Deferred checks, and the actions of foreign keys.
CREATE TABLE hall (id int PRIMARY KEY);
CREATE TABLE talk (id int PRIMARY KEY, hall int DEFAULT 1 REFERENCES hall ON DELETE SET DEFAULT, slot int4range,
  CONSTRAINT one_talk EXCLUDE USING gist (hall WITH =, slot WITH &&) DEFERRABLE INITIALLY DEFERRED);
INSERT INTO hall VALUES (1), (2);
INSERT INTO talk VALUES (1, 1, '[1,2)'), (2, 1, '[2,3)'), (3, 2, '[1,3)');
INSERT INTO talk VALUES (4, 1, '[1,2)');
INSERT INTO talk VALUES (4, 1, '[1,2)') ON CONFLICT DO NOTHING;
DELETE FROM hall WHERE id = 2;
UPDATE talk SET slot = int4range(lower(slot) + 1, upper(slot) + 1);
BEGIN;
UPDATE talk SET slot = '[3,4)' WHERE id = 1;
UPDATE talk SET slot = '[2,3)' WHERE id = 2;
COMMIT;
BEGIN;
INSERT INTO talk VALUES (4, 1, '[2,3)');
UPDATE talk SET id = 5 WHERE id = 4;
COMMIT;
BEGIN;
INSERT INTO talk VALUES (4, 1, '[2,3)');
SAVEPOINT s;
DELETE FROM talk WHERE id = 2;
SET CONSTRAINTS one_talk IMMEDIATE;
ROLLBACK TO s;
COMMIT;
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
INSERT INTO talk VALUES (4, 1, '[2,3)');
ROLLBACK;
SELECT * FROM talk ORDER BY id;

-- The detail of an error shows only what the role may read.
CREATE FUNCTION detail_of(statement text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE d text; BEGIN EXECUTE statement; SET CONSTRAINTS ALL IMMEDIATE; RETURN NULL; EXCEPTION WHEN exclusion_violation THEN GET STACKED DIAGNOSTICS d = PG_EXCEPTION_DETAIL; RETURN d; END $$;
CREATE ROLE exclusion_clerk;
GRANT INSERT, SELECT (hall) ON talk TO exclusion_clerk;
GRANT INSERT, SELECT ON folder TO exclusion_clerk;
SELECT detail_of($$INSERT INTO talk VALUES (4, 1, '[1,3)')$$), detail_of($$INSERT INTO shift VALUES (-3, 'w1', NULL, to_timestamp(1))$$);
SET ROLE exclusion_clerk;
SELECT detail_of($$INSERT INTO talk VALUES (4, 1, '[1,3)')$$), detail_of($$INSERT INTO folder VALUES ('a', 1)$$);
RESET ROLE;
ALTER TABLE folder ENABLE ROW LEVEL SECURITY;
CREATE POLICY only_insert ON folder FOR INSERT WITH CHECK (true);
SET ROLE exclusion_clerk;
SELECT detail_of($$INSERT INTO folder VALUES ('a', 1)$$);
INSERT INTO folder VALUES ('a', 1) ON CONFLICT DO NOTHING;
RESET ROLE;

SELECT conname, conkey, condeferrable, condeferred, connoinherit, pg_get_constraintdef(c.oid), pg_get_constraintdef(c.oid, true), pg_get_indexdef(conindid), indisexclusion, indisunique
  FROM pg_constraint c JOIN pg_index ON indexrelid = conindid WHERE contype = 'x' ORDER BY conname;
SELECT conexclop FROM pg_constraint WHERE conname = 'one_talk';
SELECT constraint_type FROM information_schema.table_constraints WHERE table_name = 'talk' ORDER BY 1;
DROP TABLE booking, booking_copy, shift, folder, cage, talk, hall;
DROP FUNCTION detail_of;
DROP ROLE exclusion_clerk;
DROP EXTENSION btree_gist;

-- A column that only an expression or the predicate uses cannot be dropped without CASCADE.
CREATE TABLE slot (rooms int4range, lo int, hi int, firm bool, note text, CONSTRAINT apart EXCLUDE USING gist (rooms WITH &&, int4range(lo, hi) WITH &&) WHERE (firm AND NOT isempty(rooms)));
ALTER TABLE slot DROP lo;
ALTER TABLE slot DROP firm;
ALTER TABLE slot DROP note;
INSERT INTO slot VALUES ('[1,2)', 1, 5, true), ('[1,2)', 2, 3, true);
BEGIN;
ALTER TABLE slot DROP rooms;
ROLLBACK;
ALTER TABLE slot DROP firm CASCADE;
INSERT INTO slot VALUES ('[1,2)', 1, 5), ('[1,2)', 2, 3);
