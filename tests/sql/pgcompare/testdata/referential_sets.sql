-- Referential actions and checks for many parent rows at once.
CREATE DOMAIN rs_code AS varchar(8) NOT NULL CHECK (VALUE <> '');
CREATE TABLE rs_parent (id int PRIMARY KEY, a int, b text, code rs_code UNIQUE, amount numeric UNIQUE, UNIQUE (a, b));
CREATE TABLE rs_by_id (id int PRIMARY KEY, parent smallint REFERENCES rs_parent ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE rs_one (id int PRIMARY KEY REFERENCES rs_parent ON DELETE CASCADE ON UPDATE CASCADE, was int);
CREATE TABLE rs_by_pair (id int PRIMARY KEY, a bigint, b varchar, FOREIGN KEY (a, b) REFERENCES rs_parent (a, b) ON DELETE SET NULL (b) ON UPDATE CASCADE);
CREATE TABLE rs_by_code (id int PRIMARY KEY, code text DEFAULT 'c1' REFERENCES rs_parent (code) ON DELETE SET DEFAULT ON UPDATE CASCADE);
CREATE TABLE rs_by_amount (id int PRIMARY KEY, amount numeric REFERENCES rs_parent (amount) ON DELETE SET NULL ON UPDATE CASCADE);
CREATE INDEX ON rs_by_id (parent);
CREATE INDEX ON rs_by_pair (a, b);
INSERT INTO rs_parent SELECT g, g / 7, 'b' || g % 7, 'c' || g, g FROM generate_series(1, 150) g;
INSERT INTO rs_by_id SELECT g, g % 140 + 1 FROM generate_series(1, 200) g;
INSERT INTO rs_one SELECT id, id FROM rs_parent;
INSERT INTO rs_by_pair SELECT id, a, b FROM rs_parent;
INSERT INTO rs_by_code SELECT id, code FROM rs_parent;
INSERT INTO rs_by_amount SELECT id, amount FROM rs_parent;
-- Each parent takes over the key of another.
UPDATE rs_parent SET id = id - 1;
SELECT * FROM rs_by_id ORDER BY id;
SELECT * FROM rs_one ORDER BY id;
-- A new key must fit the child's type only if it has children.
UPDATE rs_parent SET id = id + CASE WHEN id >= 140 THEN 100000 ELSE 1000 END WHERE id >= 135;
UPDATE rs_parent SET id = id + 200000 WHERE id < 5;
UPDATE rs_parent SET a = nullif(a + 100, 103), b = b || id, code = 'x' || code, amount = amount * 1.0 WHERE id % 3 = 1;
SELECT * FROM rs_by_pair JOIN rs_by_code USING (id) JOIN rs_by_amount USING (id) ORDER BY id;
-- The keys of a batch match as pairs, and not column by column.
DELETE FROM rs_parent WHERE id % 4 = 1;
SELECT * FROM rs_by_pair JOIN rs_by_code USING (id) JOIN rs_by_amount USING (id) ORDER BY id;
SELECT * FROM rs_by_id ORDER BY id;
-- The default is one of the deleted keys.
DELETE FROM rs_parent WHERE id < 20;
MERGE INTO rs_parent USING generate_series(30, 60) g ON id = g WHEN MATCHED AND id % 3 = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET id = -id;
SELECT * FROM rs_one ORDER BY id;
DROP TABLE rs_parent, rs_by_id, rs_one, rs_by_pair, rs_by_code, rs_by_amount;
DROP DOMAIN rs_code;
-- NO ACTION accepts a key that another parent has taken over. RESTRICT does not.
CREATE TABLE rs_parent (id int PRIMARY KEY);
CREATE TABLE rs_checked (parent int REFERENCES rs_parent DEFERRABLE);
CREATE TABLE rs_restricted (parent int REFERENCES rs_parent ON UPDATE RESTRICT);
INSERT INTO rs_parent SELECT generate_series(1, 100);
INSERT INTO rs_checked SELECT generate_series(41, 99);
DELETE FROM rs_parent WHERE id <= 41;
UPDATE rs_parent SET id = id - 1;
UPDATE rs_parent SET id = id - 1;
DELETE FROM rs_checked WHERE parent = 99;
INSERT INTO rs_restricted VALUES (17);
UPDATE rs_parent SET id = id - 1;
DROP TABLE rs_restricted;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
DELETE FROM rs_parent;
INSERT INTO rs_checked SELECT generate_series(200, 220);
DELETE FROM rs_checked WHERE parent > 60;
INSERT INTO rs_parent SELECT generate_series(41, 59);
SAVEPOINT s;
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK TO s;
INSERT INTO rs_parent VALUES (60);
COMMIT;
SELECT count(*) FROM rs_parent;
DROP TABLE rs_parent, rs_checked;
