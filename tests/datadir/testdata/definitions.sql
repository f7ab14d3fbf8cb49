-- A server of format version 13 ran this script to make definitions-13.tar.gz. It stored the definitions as they were typed.
SET DateStyle = 'ISO, DMY';
SET TimeZone = 'Europe/Oslo';
CREATE SCHEMA other;
CREATE ROLE reader;
CREATE TYPE mood AS ENUM ('calm', 'loud');
CREATE TYPE other.mood AS ENUM ('other');
CREATE TABLE item (id int PRIMARY KEY, name text CONSTRAINT one_name UNIQUE, mood mood, turn bigint DEFAULT nextval('item_n_seq'), n serial);
INSERT INTO item (id, name, mood) VALUES (1, 'a', 'calm'), (2, 'b', 'loud');
CREATE TABLE other.item (id int);
CREATE FUNCTION repeated(t text, n int) RETURNS text IMMUTABLE RETURN repeat(t, n);
CREATE OPERATOR * (LEFTARG = text, RIGHTARG = int, FUNCTION = repeated);
CREATE VIEW watched AS SELECT 'mood'::regtype AS type, '{item}'::regclass[] AS tables, 'item'::regclass AS relation,
  date '03/04/2030' AS day, timestamptz '2030-04-03 12:00' AS instant;
CREATE VIEW loud AS SELECT *, name * 2 || '!' AS twice /* a comment */ FROM item WHERE mood = 'loud';
ALTER TABLE item RENAME name TO label;
ALTER TABLE item ADD name text;
CREATE FUNCTION put(id int, name text) RETURNS text BEGIN ATOMIC
  INSERT INTO item VALUES (id, name, 'calm') ON CONFLICT ON CONSTRAINT one_name DO UPDATE SET mood = 'loud';
  RETURN 'mood'::regtype::text || put.name;
END;
ALTER FUNCTION put RENAME TO store;
CREATE TABLE report (id int PRIMARY KEY);
INSERT INTO report VALUES (1), (2);
ALTER TABLE report ENABLE ROW LEVEL SECURITY;
CREATE POLICY calm ON report USING (id IN (SELECT id FROM item WHERE mood = 'calm' AND 'mood'::regtype = pg_typeof(mood)));
GRANT SELECT ON report, item TO reader;
CREATE TABLE booking (year int, code text) PARTITION BY LIST (year);
CREATE TABLE booking_1 PARTITION OF booking FOR VALUES IN (1);
CREATE INDEX booking_code ON booking (code);
