-- A volatile function sees the rows that its statement has written so far, however the statement finds them.
CREATE TABLE payer (id int PRIMARY KEY);
CREATE TABLE invoice (id int PRIMARY KEY, payer int, number int);
INSERT INTO payer VALUES (1);
INSERT INTO invoice VALUES (1, 1), (2, 1), (3, 1);
CREATE FUNCTION next_number() RETURNS int LANGUAGE sql AS 'SELECT coalesce(max(number), 0) + 1 FROM invoice';
CREATE FUNCTION is_due(int) RETURNS bool STABLE LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
CREATE VIEW numbers AS SELECT array_agg(number ORDER BY number) FROM invoice;
UPDATE invoice SET number = next_number();
TABLE numbers;
UPDATE invoice SET number = next_number() FROM payer WHERE payer.id = invoice.payer;
TABLE numbers;
UPDATE invoice SET number = next_number() WHERE payer IN (SELECT id FROM payer);
TABLE numbers;
UPDATE invoice SET number = next_number() WHERE EXISTS (SELECT FROM payer WHERE payer.id = invoice.payer);
TABLE numbers;
MERGE INTO invoice USING payer ON payer.id = invoice.payer WHEN MATCHED THEN UPDATE SET number = next_number();
TABLE numbers;
UPDATE invoice SET number = next_number() WHERE is_due(id);
TABLE numbers;
BEGIN ISOLATION LEVEL REPEATABLE READ;
UPDATE invoice SET number = next_number() FROM payer WHERE payer.id = invoice.payer;
COMMIT;
BEGIN ISOLATION LEVEL SERIALIZABLE;
WITH done AS (UPDATE invoice SET number = next_number() FROM payer WHERE payer.id = invoice.payer RETURNING number) SELECT sum(number) FROM done;
COMMIT;
TABLE numbers;
CREATE FUNCTION is_not_last() RETURNS bool LANGUAGE sql AS 'SELECT count(*) > 1 FROM invoice';
DELETE FROM invoice WHERE is_not_last();
SELECT count(*) FROM invoice;
DELETE FROM invoice;

-- So does a set-returning function that is called for each row.
CREATE FUNCTION allocate(int) RETURNS TABLE (n int) LANGUAGE sql AS 'SELECT coalesce(max(number), 0) + 1 FROM invoice';
INSERT INTO invoice SELECT g, 1, n FROM generate_series(1, 3) g, allocate(g);
INSERT INTO invoice SELECT g, 1, allocate(0) FROM generate_series(4, 6) g;
TABLE numbers;

CREATE TABLE receipt (id int, number int) PARTITION BY RANGE (id);
CREATE TABLE receipt_low PARTITION OF receipt FOR VALUES FROM (0) TO (3);
CREATE TABLE receipt_rest PARTITION OF receipt DEFAULT;
INSERT INTO receipt VALUES (1), (2), (3), (4);
CREATE FUNCTION next_receipt() RETURNS int LANGUAGE sql AS 'SELECT coalesce(max(number), 0) + 1 FROM receipt';
UPDATE receipt SET number = next_receipt();
SELECT array_agg(number ORDER BY number) FROM receipt;

-- A STABLE function does not see them, even in an AFTER trigger.
CREATE FUNCTION reject_count() RETURNS trigger STABLE LANGUAGE plpgsql AS $$
BEGIN RAISE 'count' USING ERRCODE = 'P000' || (SELECT count(*) FROM payer); END $$;
CREATE TRIGGER counted AFTER INSERT ON payer FOR EACH ROW EXECUTE FUNCTION reject_count();
INSERT INTO payer VALUES (2), (3);
