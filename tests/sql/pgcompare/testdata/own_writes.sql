-- Reads in a transaction that has written many rows. They search its writes by index, and must not see the stored
-- rows that it has replaced.
CREATE TABLE own_shelf (id int PRIMARY KEY, parent int REFERENCES own_shelf ON DELETE CASCADE);
CREATE TABLE own_item (id int PRIMARY KEY, shelf int REFERENCES own_shelf ON DELETE SET NULL, kind int, amount text, tags text[]);
CREATE INDEX ON own_shelf (parent);
CREATE INDEX ON own_item (shelf);
CREATE INDEX ON own_item (kind);
CREATE INDEX ON own_item USING gin (tags);
INSERT INTO own_shelf SELECT g, nullif(g / 2, 0) FROM generate_series(1, 200) g;
INSERT INTO own_item SELECT g, g % 200 + 1, g % 2, CASE WHEN g % 10 = 0 THEN 'n/a' ELSE g::text END, ARRAY['t' || g] FROM generate_series(1, 3000) g;

BEGIN;
-- The filter must not fail on a deleted row, even if the partition scans instead of using the index.
DELETE FROM own_item WHERE amount = 'n/a';
SELECT count(*) FROM own_item WHERE amount::int > 2900 AND kind = 1;
SELECT id FROM own_item WHERE amount::int > 50 ORDER BY id LIMIT 2;
UPDATE own_item SET tags = '{big}' WHERE amount::int > 2990 AND kind = 1;
SELECT id FROM own_item WHERE tags && '{big,t2999,t10,t11}' ORDER BY id;
DELETE FROM own_shelf WHERE id = 2;
SELECT count(*), count(shelf), min(shelf), max(shelf) FROM own_item;
SELECT count(*) FROM own_item WHERE shelf = 4;
SELECT id FROM own_item WHERE shelf IS NULL ORDER BY id DESC LIMIT 3;
SAVEPOINT s;
UPDATE own_item SET shelf = 3 WHERE shelf IS NULL AND id < 100;
SELECT count(*) FROM own_item WHERE shelf = 3;
ROLLBACK TO s;
SELECT count(*) FROM own_item WHERE shelf = 3;

-- The rows were written before their columns and indexes existed.
ALTER TABLE own_item ADD grade int DEFAULT 5;
CREATE INDEX ON own_item (grade);
CREATE INDEX ON own_item (md5(amount));
UPDATE own_item SET grade = 6 WHERE id < 4;
SELECT count(*) FROM own_item WHERE grade = 5;
SELECT id FROM own_item WHERE grade = 5 ORDER BY id LIMIT 2;
SELECT id FROM own_item WHERE md5(amount) = md5('7');
ALTER TABLE own_item ALTER kind TYPE text USING 'k' || kind;
SELECT id FROM own_item WHERE kind = 'k1' ORDER BY id DESC LIMIT 2;
COMMIT;
SELECT count(*), count(shelf), sum(grade) FROM own_item;

-- A queue that is filled and partly emptied in one transaction.
-- Each round sorts all rows. With tiny limits that takes hundreds of runs on disk, so one call would exceed the timeout.
CREATE PROCEDURE own_take(rounds int) LANGUAGE plpgsql AS $$ BEGIN FOR i IN 1..rounds LOOP
  DELETE FROM own_item WHERE id = (SELECT id FROM own_item ORDER BY grade, id LIMIT 1 FOR UPDATE SKIP LOCKED); END LOOP; END $$;
BEGIN;
INSERT INTO own_item (id, grade) SELECT -g, -g FROM generate_series(1, 100) g;
CALL own_take(26);
CALL own_take(26);
CALL own_take(26);
CALL own_take(26);
CALL own_take(26);
SELECT min(id), min(grade), count(*) FROM own_item WHERE grade < 6;
ROLLBACK;
DROP PROCEDURE own_take;
DROP TABLE own_item, own_shelf;
