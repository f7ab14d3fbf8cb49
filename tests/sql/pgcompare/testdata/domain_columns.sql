-- What is made of a column has its domain.
CREATE DOMAIN even AS int DEFAULT 2 CHECK (VALUE % 2 = 0);
CREATE TABLE evens (id int PRIMARY KEY, n even, list even[], name text COLLATE "C");
INSERT INTO evens (id) VALUES (1);
CREATE VIEW evens_seen AS SELECT id, n, list, name, n + 2 AS next FROM evens;
CREATE MATERIALIZED VIEW evens_kept AS SELECT n FROM evens_seen;
CREATE TABLE evens_copied AS SELECT * FROM (SELECT n FROM evens) e;
SELECT attrelid::regclass, attname, format_type(atttypid, atttypmod), attcollation FROM pg_attribute
    WHERE attrelid::regclass::text LIKE 'evens\_%' AND attnum > 0 ORDER BY attrelid::regclass::text, attnum;
SELECT pg_typeof(n), pg_typeof(e.list), pg_typeof(n + 1), pg_typeof(4::even), (SELECT pg_typeof(n)), pg_typeof(id) FROM evens e;
SELECT pg_typeof(n), pg_typeof(next) FROM evens_seen;
INSERT INTO evens_seen (id) VALUES (2) RETURNING n;
INSERT INTO evens_seen (id, n) VALUES (3, 3);
INSERT INTO evens_copied VALUES (3);
DROP VIEW evens_seen CASCADE;
ALTER TABLE evens DROP list;
CREATE VIEW evens_seen AS SELECT n FROM evens;
CREATE MATERIALIZED VIEW evens_kept AS SELECT n FROM evens_seen;
ALTER DOMAIN even ADD CHECK (VALUE < 10);
INSERT INTO evens_copied VALUES (10);
REFRESH MATERIALIZED VIEW evens_kept;
SELECT * FROM evens_kept;
CREATE VIEW evens_later AS SELECT NULL::even AS n;
CREATE OR REPLACE VIEW evens_later AS SELECT n FROM evens;
SELECT DISTINCT pg_typeof(n) FROM evens_later;
DROP DOMAIN even CASCADE;
SELECT * FROM evens_seen;
DROP TABLE evens, evens_copied;
