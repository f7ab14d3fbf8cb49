-- Changes of the tables in schema.sql. Each statement outside a block is a transaction.
INSERT INTO "Odd Schema"."All ""Types""" VALUES
    ('Key', 'a', 1.500, 0.1, 'NaN', true, '{"b": 1,  "a": 2}', '{"b": [1.0], "a": null}', '2024-02-29 12:00:00.123456+05:30', 'infinity',
     '1 year -2 days 3.5 s', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '10.0.0.1', '101', '{{1,2},{3,NULL}}', '{"a,b","\"",NULL,"NULL",""}', '(1,"a b")', 7, 'fat:1A cat', 'x'),
    (E'tab\there \\ é', '', NULL, '-Infinity', 1e-30, NULL, 'null', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, '(,)', 1, NULL, NULL);
UPDATE "Odd Schema"."All ""Types""" SET n = 2.0, "a key" = upper("a key");
INSERT INTO outline VALUES ('top', 'a=>NULL'), ('top.a', 'b=>"x\"y"'), ('gone', '');
UPDATE outline SET path = 'new' || path, attrs = attrs || 'c=>1' WHERE path <@ 'top';
DELETE FROM outline WHERE path = 'gone';
SELECT nextval('ticket'), setval('unused', 7, false);

-- Unchanged TOAST values, with a different set of them in each row.
UPDATE author SET mood = 'fine', moods = '{sad,fine}';
UPDATE post SET body = repeat('z', 4000) WHERE id % 2 = 0;
UPDATE post SET title = 'new ' || id WHERE id % 3 = 0;
UPDATE post SET attachment = repeat('w', 5000)::bytea WHERE id % 4 = 0;

-- Unique values change hands.
BEGIN;
UPDATE author SET email = 'spare' WHERE id = 1;
UPDATE author SET email = 'a1' WHERE id = 2;
UPDATE author SET email = 'a2', biography = repeat('c', 4000) WHERE id = 1;
COMMIT;
UPDATE post SET rank = rank + 1;

-- Keys and identity columns change, and foreign keys cascade.
UPDATE author SET id = DEFAULT WHERE id = 3;
UPDATE post SET serial_number = DEFAULT WHERE id = 5;
UPDATE post SET id = id + 1000 WHERE id = 6;
DELETE FROM author WHERE id = 4;
INSERT INTO author (email, biography) VALUES ('a4', repeat('d', 4000));
UPDATE author SET mood = 'sad' WHERE email = 'a4';
UPDATE tag SET name = name;
UPDATE tag SET post = 2;
UPDATE by_index SET code = code || 'x' WHERE n = 1;
UPDATE by_index SET n = n + 1;

-- Equal rows without a key.
DELETE FROM audit WHERE ctid IN (SELECT ctid FROM audit WHERE what = 'INSERT' LIMIT 3);
UPDATE audit SET n = NULL WHERE ctid IN (SELECT ctid FROM audit WHERE what = 'INSERT' LIMIT 5);
UPDATE audit SET n = n;
INSERT INTO no_columns SELECT FROM generate_series(1, 3);
DELETE FROM no_columns WHERE ctid IN (SELECT ctid FROM no_columns LIMIT 1);

BEGIN;
INSERT INTO scratch VALUES (2, 2);
TRUNCATE scratch;
INSERT INTO scratch VALUES (1, 3), (2, 3);
DELETE FROM scratch WHERE id = 2;
INSERT INTO scratch VALUES (2, 4);
COMMIT;

-- A row moves to another partition.
UPDATE reading SET day = day + 100 WHERE day < 3;
UPDATE reading SET n = 0 WHERE day > 15;
DELETE FROM alarm WHERE day = 12;
DELETE FROM reading WHERE day = 12;

-- A partition is truncated, and then a table that a partitioned one references.
TRUNCATE job_mail;
TRUNCATE queue CASCADE;
INSERT INTO queue VALUES ('mail'), ('scan');
INSERT INTO job VALUES ('mail'), ('mail'), ('scan');
UPDATE job SET queue = 'scan' WHERE id = 3;

-- The changes of a parent must not reach its children.
UPDATE ONLY animal SET name = 'cat' WHERE id = 1;
UPDATE ONLY animal SET id = id WHERE id = 2;
UPDATE ONLY animal SET id = 4 WHERE id = 3;
DELETE FROM ONLY parrot WHERE id = 1;
UPDATE animal SET name = upper(name) WHERE id = 2;
TRUNCATE ONLY bird;
INSERT INTO bird VALUES (1, 'owl');

-- A transaction of several batches.
BEGIN;
INSERT INTO scratch SELECT i, i FROM generate_series(10, 6000) i;
UPDATE scratch SET n = n + 1 WHERE id % 3 = 0;
DELETE FROM scratch WHERE id % 7 = 0;
DELETE FROM audit WHERE n IS NULL AND ctid IN (SELECT ctid FROM audit WHERE n IS NULL LIMIT 2);
COMMIT;
UPDATE booking SET hours = 'empty' WHERE id = 1;
UPDATE booking SET hours = '[1,2)' WHERE id = 2;
UPDATE booking SET hours = '[2,3)' WHERE id = 1;
