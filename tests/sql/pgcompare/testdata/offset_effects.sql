-- The select list is computed for the rows that OFFSET skips too, in the order of ORDER BY.
CREATE TABLE skipped (id int PRIMARY KEY, v int);
INSERT INTO skipped SELECT i, 10 - i FROM generate_series(1, 6) i;
CREATE SEQUENCE skipped_calls;
CREATE FUNCTION skipped_next() RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN nextval('skipped_calls'); END$$;
SELECT id, nextval('skipped_calls') FROM skipped ORDER BY v OFFSET 3 LIMIT 1;
SELECT id, skipped_next() FROM skipped ORDER BY v OFFSET 2 LIMIT 2;
SELECT id, skipped_next() FROM skipped ORDER BY v OFFSET 4;
SELECT id, skipped_next() FROM skipped ORDER BY id OFFSET 1 LIMIT (SELECT 2);
SELECT a.id, skipped_next(), (SELECT count(*) FROM skipped c WHERE c.v = a.v) FROM skipped a JOIN skipped b USING (id) ORDER BY b.v OFFSET 1 LIMIT 1;
SELECT nextval('skipped_calls');
DROP FUNCTION skipped_next;
DROP SEQUENCE skipped_calls;
DROP TABLE skipped;
