-- A subtable's index is attached only if a statement has attached it.
CREATE SCHEMA attached;
SET search_path = attached;
CREATE VIEW links AS SELECT inhparent::regclass::text AS above, inhrelid::regclass::text AS below, indisvalid
  FROM pg_inherits JOIN pg_index ON indexrelid = inhparent JOIN pg_class c ON c.oid = inhrelid WHERE relnamespace = 'attached'::regnamespace;
CREATE TABLE booking (year int, code text) PARTITION BY LIST (year);
CREATE TABLE booking_1 PARTITION OF booking FOR VALUES IN (1);
ALTER TABLE booking_1 ADD CONSTRAINT own UNIQUE (year, code);

CREATE UNIQUE INDEX alone ON ONLY booking (year, code);
SELECT * FROM links ORDER BY 1, 2;
INSERT INTO booking VALUES (1, 'a') ON CONFLICT (year, code) DO NOTHING;
DROP INDEX alone;
INSERT INTO booking VALUES (1, 'x'), (1, 'x');

CREATE UNIQUE INDEX adopting ON booking (year, code);
SELECT * FROM links ORDER BY 1, 2;
DROP INDEX adopting;
INSERT INTO booking VALUES (1, 'x'), (1, 'x');
ALTER INDEX adopting RENAME TO renamed;
ALTER TABLE booking_1 RENAME CONSTRAINT own TO mine;
SELECT * FROM links ORDER BY 1, 2;
INSERT INTO booking VALUES (1, 'x'), (1, 'x') ON CONFLICT (year, code) DO NOTHING;
DROP INDEX renamed CASCADE;
SELECT indexname FROM pg_indexes WHERE schemaname = 'attached';

CREATE INDEX first ON ONLY booking (code);
CREATE INDEX second ON ONLY booking (code);
CREATE INDEX one ON booking_1 (code);
CREATE INDEX two ON booking_1 (code);
ALTER INDEX first ATTACH PARTITION two;
ALTER INDEX first ATTACH PARTITION two;
ALTER INDEX first ATTACH PARTITION one;
ALTER INDEX second ATTACH PARTITION two;
CREATE TABLE booking_2 PARTITION OF booking FOR VALUES IN (2) PARTITION BY LIST (code);
CREATE TABLE booking_2a PARTITION OF booking_2 FOR VALUES IN ('a');
SELECT * FROM links ORDER BY 1, 2;
DROP INDEX two;
DROP INDEX first;
SELECT indexname FROM pg_indexes WHERE schemaname = 'attached' ORDER BY 1;

ALTER TABLE booking ADD PRIMARY KEY (year, code);
ALTER TABLE ONLY booking RENAME CONSTRAINT booking_pkey TO booking_key;
ALTER INDEX booking_1_pkey RENAME TO booking_1_key;
ALTER TABLE booking DETACH PARTITION booking_2;
SELECT * FROM links ORDER BY 1, 2;
ALTER TABLE booking ATTACH PARTITION booking_2 FOR VALUES IN (2);
SELECT * FROM links ORDER BY 1, 2;
ALTER TABLE booking DROP CONSTRAINT booking_key;
SELECT indexname FROM pg_indexes WHERE schemaname = 'attached' ORDER BY 1;
DROP SCHEMA attached CASCADE;
