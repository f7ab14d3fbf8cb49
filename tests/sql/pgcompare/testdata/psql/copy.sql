-- COPY of enough rows to be a bulk load under tiny limits, with indexes, constraints and savepoints.
CREATE SCHEMA copying;
SET search_path = copying;
CREATE TABLE parent (id int PRIMARY KEY, code text GENERATED ALWAYS AS ('c' || id) STORED UNIQUE, note text DEFAULT repeat('n', 40));
CREATE TABLE child (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, parent int NOT NULL REFERENCES parent, CHECK (parent <> 13));
CREATE INDEX ON child (parent);
\copy parent (id) FROM PROGRAM 'seq 2 2 600'
-- These rows lie between the existing ones, and arrive in descending order.
\copy parent (id) FROM PROGRAM 'seq 599 -2 1'
SELECT count(*), sum(id), count(DISTINCT code) FROM parent;
SELECT id FROM parent WHERE code IN ('c1', 'c300', 'c601') ORDER BY id;
-- A failure in the last row leaves nothing behind.
\copy parent (id) FROM PROGRAM 'seq 900 -1 600'
\copy parent (id) FROM PROGRAM 'seq 601 900; echo 601'
\copy parent (id) FROM PROGRAM 'seq 601 900; echo x'
\copy child (parent) FROM PROGRAM 'seq 300 601'
\copy child (parent) FROM PROGRAM 'seq 300 -1 13'
SELECT (SELECT count(*) FROM parent), (SELECT count(*) FROM child), (SELECT count(*) FROM parent WHERE code = 'c700');
BEGIN;
\copy parent (id) FROM PROGRAM 'seq 601 900'
SAVEPOINT loaded;
\copy parent (id) FROM PROGRAM 'seq 901 1200'
ROLLBACK TO loaded;
\copy child (parent) FROM PROGRAM 'seq 500 900' WHERE parent % 10 <> 0
DELETE FROM parent WHERE id > 600 AND id % 10 = 0;
COMMIT;
SELECT count(*), max(p.id), count(c.id) FROM parent p LEFT JOIN child c ON c.parent = p.id;
BEGIN;
TRUNCATE parent, child;
\copy parent (id) FROM PROGRAM 'seq 1 300'
SELECT count(*) FROM parent;
ROLLBACK;
COPY (SELECT p.id, p.code FROM parent p JOIN child c ON c.parent = p.id WHERE p.id % 97 = 0 ORDER BY p.id) TO STDOUT (FORMAT csv, HEADER);
SET client_min_messages = warning;
DROP SCHEMA copying CASCADE;
