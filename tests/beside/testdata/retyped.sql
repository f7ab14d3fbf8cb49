-- Columns get another type that have a domain, a generation expression or a foreign key.
CREATE DOMAIN small AS int CHECK (VALUE < 10);
CREATE DOMAIN given AS text NOT NULL;
CREATE TABLE parent (id bigint PRIMARY KEY, code bigint UNIQUE, n int, t text, twice int GENERATED ALWAYS AS (id * 2) STORED);
CREATE TABLE child (id int PRIMARY KEY, parent bigint REFERENCES parent ON DELETE CASCADE, code bigint REFERENCES parent (code));
INSERT INTO parent VALUES (1, 11, 5, 'a'), (2, 12, 50, NULL);
INSERT INTO child VALUES (1, 1, 11), (2, 2, NULL);
ALTER TABLE parent ALTER n TYPE small;
ALTER TABLE parent ALTER n TYPE small USING n / 10;
UPDATE parent SET n = 10;
ALTER TABLE parent ALTER t TYPE given;
ALTER TABLE parent ALTER t TYPE given USING coalesce(t, '');
UPDATE parent SET t = NULL WHERE id = 1;
ALTER TABLE parent ALTER twice TYPE numeric(6, 2);
ALTER TABLE parent ALTER twice TYPE uuid;
INSERT INTO parent VALUES (3, 13, 1, 'c');
SELECT * FROM parent ORDER BY id;
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'parent'::regclass AND attnum > 0 ORDER BY attnum;
ALTER TABLE child ALTER parent TYPE int;
ALTER TABLE child ALTER parent TYPE int USING parent + 5;
ALTER TABLE child ALTER parent TYPE int USING parent + 1;
ALTER TABLE child ALTER parent TYPE text;
ALTER TABLE parent ALTER code TYPE smallint;
ALTER TABLE parent DROP twice;
ALTER TABLE parent ALTER id TYPE int;
INSERT INTO child VALUES (3, 9, NULL);
INSERT INTO child VALUES (3, 1, 19);
INSERT INTO child VALUES (3, 1, 13);
DELETE FROM parent WHERE id = 3;
DELETE FROM parent WHERE id = 2;
SELECT * FROM child ORDER BY id;
SELECT conname, convalidated FROM pg_constraint WHERE conrelid = 'child'::regclass ORDER BY 1;
CREATE DOMAIN seven AS int DEFAULT 7;
CREATE TABLE halves (a numeric, g int GENERATED ALWAYS AS (a / 2) STORED, plain int, was seven, own seven DEFAULT 8);
ALTER TABLE halves ALTER g TYPE numeric, ALTER plain TYPE seven, ALTER was TYPE int, ALTER own TYPE bigint;
INSERT INTO halves (a) VALUES (3) RETURNING *;
DROP TABLE halves;
DROP DOMAIN seven;
DROP TABLE child, parent;
DROP DOMAIN small, given;

-- The two ends of a table's reference to itself have to fit, when the statement is done.
CREATE TABLE own_parent (id int PRIMARY KEY, parent int REFERENCES own_parent);
ALTER TABLE own_parent ALTER parent TYPE text;
ALTER TABLE own_parent ALTER parent TYPE numeric;
INSERT INTO own_parent VALUES (1, NULL), (2, 1);
ALTER TABLE own_parent ALTER parent TYPE bigint, ALTER id TYPE bigint;
INSERT INTO own_parent VALUES (3, 9);
DELETE FROM own_parent WHERE id = 1;
DROP TABLE own_parent;

-- A statement changes the type of a column once.
CREATE TABLE twice (n int UNIQUE);
INSERT INTO twice VALUES (1);
ALTER TABLE twice ALTER n TYPE text, ALTER n TYPE numeric;
ALTER TABLE twice ALTER n TYPE bigint, ALTER n TYPE text USING n + 1;
SELECT * FROM twice;
DROP TABLE twice;
