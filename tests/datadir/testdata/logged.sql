-- The part of the fixture that is only in the log, and is applied when the server starts. Keep it short: once
-- the changes of the catalog fill one block of Pebble's write-ahead log, they reach the stored state too.
INSERT INTO note VALUES ('first row of logged.sql');

-- Writes of one row, of a range, and of several partitions in one transaction.
UPDATE types SET dom = dom + 1 WHERE id = 1;
INSERT INTO types (id, t) VALUES (2, 'upserted') ON CONFLICT (id) DO UPDATE SET t = excluded.t;
DELETE FROM shop.purchase WHERE amount > 190;
BEGIN;
INSERT INTO shop.customer (email, seller) VALUES ('edsger@example.com', 'bob');
UPDATE shop.customer SET credit = credit + 1 WHERE email ~ '^grace';
DELETE FROM hashed WHERE id IN (7, 8);
COMMIT;

-- Catalog changes, on their own and in a transaction.
CREATE ROLE carol LOGIN IN ROLE staff;
CREATE SCHEMA later;
GRANT USAGE ON SCHEMA later TO staff;
CREATE SEQUENCE later.counter;
ALTER SEQUENCE later.counter RESTART WITH 50;
BEGIN;
CREATE TABLE later.event (id integer PRIMARY KEY, what text);
INSERT INTO later.event VALUES (1, 'one'), (2, 'two');
GRANT SELECT ON later.event TO staff;
COMMIT;
CREATE INDEX by_what ON later.event (what);
ALTER TABLE later.event ALTER COLUMN id TYPE bigint;
ALTER TABLE later.event RENAME COLUMN what TO title;
INSERT INTO emptied VALUES (2);
TRUNCATE emptied;
CREATE TABLE dropped (id integer PRIMARY KEY);
DROP TABLE dropped;

-- Entries of inverted indexes.
UPDATE tagged SET tags = '{a}', doc = '{"n": 3}' WHERE id = 2;

-- Placement.
INSERT INTO plugged VALUES (2);
UPDATE reference SET name = 'c' WHERE id = 2;
MOVE ranged WHERE id = 5 TO PARTITION 4;
MOVE GROUP rooms WHERE name = 'b' TO PARTITION 2;
ALTER PLACEMENT GROUP adopted SET (placement = 'least_loaded');
ALTER PARTITION 3 SET (labels = 'region=us');
CREATE TABLE gathered (id integer PRIMARY KEY, name text UNIQUE) WITH (placement = 'auto');
INSERT INTO gathered VALUES (1, 'a'), (2, 'b');
MOVE gathered WHERE id = 2 TO PARTITION 2;

-- A change list.
BEGIN; INSERT INTO outbox VALUES (1), (2); DELETE FROM outbox WHERE id = 1; COMMIT;
