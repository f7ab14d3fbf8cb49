SET client_min_messages = warning;
CREATE SCHEMA defs;
CREATE SCHEMA defs_other;
SET search_path = defs;

-- An ALTER TABLE whose constraint the rows refuse changes nothing.
CREATE TABLE whole (id int PRIMARY KEY, x int, y int, CONSTRAINT k UNIQUE (x));
INSERT INTO whole VALUES (1, 1, 7), (2, 2, 7);
ALTER TABLE whole DROP CONSTRAINT k, ADD CONSTRAINT k UNIQUE (y);
INSERT INTO whole VALUES (3, 1, 3);
ALTER TABLE whole ADD z int DEFAULT 1 UNIQUE;
ALTER TABLE whole ADD z int DEFAULT 9 REFERENCES whole;
ALTER TABLE whole ADD z int UNIQUE NULLS NOT DISTINCT;
ALTER TABLE whole ADD CHECK (y = 7), ADD FOREIGN KEY (y) REFERENCES whole;
ALTER TABLE whole ADD CONSTRAINT later FOREIGN KEY (y) REFERENCES whole NOT VALID;
ALTER TABLE whole DROP x, VALIDATE CONSTRAINT later;
SELECT * FROM whole ORDER BY id;
SELECT conname FROM pg_constraint WHERE conrelid = 'whole'::regclass ORDER BY 1;
ALTER TABLE whole DROP CONSTRAINT k, ADD CONSTRAINT k UNIQUE (x, y), ADD z int DEFAULT 1 REFERENCES whole;
INSERT INTO whole VALUES (3, 1, 1), (4, 1, 1);
INSERT INTO whole VALUES (3, 1, 1);
ALTER TABLE whole RENAME CONSTRAINT k TO whole;

-- Keys that are expressions get the new type of their column.
CREATE TABLE retyped (id int PRIMARY KEY, a int, b int, c int);
CREATE UNIQUE INDEX ON retyped ((a + 1));
CREATE UNIQUE INDEX ON retyped ((b + 1));
CREATE INDEX ON retyped ((c * 1000000));
INSERT INTO retyped SELECT n, n, n, n FROM generate_series(1, 500) n;
ALTER TABLE retyped ALTER a TYPE bigint;
ALTER TABLE retyped ALTER b TYPE numeric, ALTER c TYPE bigint;
INSERT INTO retyped VALUES (0, 5000000000, 1.5, 5000);
INSERT INTO retyped VALUES (-1, 1, NULL, NULL);
SELECT id FROM retyped WHERE a + 1 = 5000000001;
SELECT id FROM retyped WHERE b + 1 = 2.5;
SELECT id FROM retyped WHERE c * 1000000 = 5000000000;

-- So does the sequence of an identity column.
CREATE TABLE counted (id int GENERATED ALWAYS AS IDENTITY (START 2147483647) PRIMARY KEY, s smallint GENERATED ALWAYS AS IDENTITY);
INSERT INTO counted DEFAULT VALUES;
ALTER TABLE counted ALTER id TYPE bigint, ALTER s TYPE int, ALTER s RESTART 40000;
INSERT INTO counted DEFAULT VALUES RETURNING *;

-- Constraints over the same columns are one only where they say the same.
CREATE TABLE twice (a int UNIQUE, b int UNIQUE DEFERRABLE INITIALLY DEFERRED, c int, UNIQUE NULLS NOT DISTINCT (a), UNIQUE (b), UNIQUE (a), UNIQUE (a) INCLUDE (c));
INSERT INTO twice VALUES (NULL), (NULL);
CREATE TABLE twice_like (LIKE twice INCLUDING ALL);
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid IN ('twice'::regclass, 'twice_like'::regclass) ORDER BY 1;
CREATE TABLE covered (a int, b int, PRIMARY KEY (a) INCLUDE (nothing));
CREATE TABLE covered (a int, b text, ts timestamptz, f float8, PRIMARY KEY (a) INCLUDE (b));

-- What depends on the session is no key.
CREATE UNIQUE INDEX ON covered ((ts::date));
CREATE INDEX ON covered (date_trunc('day', ts));
CREATE INDEX ON covered (a) WHERE ts::date = '2020-01-01';
CREATE INDEX ON covered (date_trunc('day', ts AT TIME ZONE 'UTC')) WHERE ts > '2020-01-01';
CREATE INDEX ON covered ((f::text));
CREATE INDEX ON covered ((a || b));

-- Names.
CREATE INDEX ON covered (a) INCLUDE (b);
CREATE INDEX ON covered (pg_catalog.lower(b), lower(b), coalesce(a, 0));
ALTER TABLE covered_a_b_idx RENAME TO covering;
SELECT indexname FROM pg_indexes WHERE tablename = 'covered' ORDER BY 1;
DROP INDEX covered;
DROP INDEX IF EXISTS no_schema.covering;
DROP INDEX covering, retyped_expr_idx, nothing;
DROP INDEX covering, retyped_expr_idx, covered_f_idx;
SELECT indexname FROM pg_indexes WHERE tablename IN ('covered', 'retyped') ORDER BY 1;

-- A table refers to itself by any of its names.
CREATE TABLE defs_other.tree (id int PRIMARY KEY, up int REFERENCES defs_other.tree);
SET search_path = defs, defs_other;
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree);
INSERT INTO tree VALUES (1, 1);
CREATE TEMP TABLE passing (id int PRIMARY KEY, up int REFERENCES tree);
CREATE TEMP TABLE passing (id int PRIMARY KEY, up int REFERENCES passing);
CREATE TABLE staying (up int REFERENCES passing);
DROP TABLE passing;
RESET search_path;
DROP SCHEMA defs, defs_other CASCADE;

-- An index cannot have the name of the table that is made with it.
CREATE TABLE same_name (a int CONSTRAINT same_name UNIQUE);
CREATE TABLE same_name (a int CONSTRAINT same_name PRIMARY KEY);
-- An operator class must exist.
CREATE TABLE classed (n int);
CREATE INDEX ON classed (n "); SELECT (1");
CREATE INDEX classed_n ON classed (n int4_ops);
DROP TABLE classed;
