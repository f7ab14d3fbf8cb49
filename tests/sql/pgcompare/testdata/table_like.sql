-- CREATE TABLE (LIKE ...): columns, and what else is asked for.
CREATE TABLE pattern (id serial, a int CHECK (a > 0), b text NOT NULL DEFAULT 'x', gone int, c int GENERATED ALWAYS AS (a * 2) STORED, PRIMARY KEY (id), CONSTRAINT ab UNIQUE (a, b));
ALTER TABLE pattern DROP gone;
CREATE INDEX ON pattern (b DESC) WHERE a > 5;
CREATE INDEX ON pattern (lower(b));
CREATE TABLE bare (LIKE pattern);
CREATE TABLE full_copy (before int, LIKE pattern INCLUDING ALL, behind int DEFAULT 7);
CREATE TABLE some (LIKE pattern INCLUDING ALL EXCLUDING INDEXES EXCLUDING CONSTRAINTS);
CREATE TABLE twice (LIKE pattern, LIKE pattern);
CREATE TABLE twice (a int, LIKE pattern);
CREATE TABLE none (LIKE missing);
CREATE TABLE none (LIKE pattern INCLUDING nothing);
INSERT INTO bare (id, a, b) VALUES (1, -1, 'q') RETURNING *;
INSERT INTO bare (a) VALUES (1);
INSERT INTO full_copy (before, a) VALUES (1, 3) RETURNING before, a, b, c, behind;
INSERT INTO full_copy (before, a) VALUES (1, -3);
INSERT INTO full_copy (before, a) VALUES (1, 3);
INSERT INTO some (a) VALUES (-3), (-3) RETURNING a, b, c;
SELECT column_name, data_type, is_nullable, column_default, is_generated FROM information_schema.columns WHERE table_name IN ('bare', 'full_copy', 'some') ORDER BY table_name, ordinal_position;
SELECT indexname, indexdef FROM pg_indexes WHERE tablename IN ('bare', 'full_copy', 'some') ORDER BY indexname;
SELECT conname, contype, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid IN ('bare'::regclass, 'full_copy'::regclass, 'some'::regclass) ORDER BY conname;
CREATE TABLE person (id int GENERATED ALWAYS AS IDENTITY (START 5 INCREMENT 5), n text);
CREATE TABLE person2 (LIKE person INCLUDING IDENTITY);
INSERT INTO person2 (n) VALUES ('a'), ('b') RETURNING *;
CREATE TEMPORARY TABLE staged (LIKE pattern INCLUDING DEFAULTS);
INSERT INTO staged (a) VALUES (1) RETURNING a, b;
DROP TABLE staged, person, person2, bare, full_copy, some, pattern;

-- Copies of indexes over the same columns get different names.
CREATE TABLE like_twice (a int, b int);
CREATE INDEX ON like_twice (a);
CREATE UNIQUE INDEX ON like_twice (a) WHERE b > 0;
CREATE TABLE like_twice_copy (LIKE like_twice INCLUDING INDEXES);
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'like_twice_copy' ORDER BY 1;
DROP TABLE like_twice, like_twice_copy;

-- Comments are copied with what they are about. That on the table is not.
CREATE TABLE like_told (gone int, a int CONSTRAINT like_small CHECK (a < 9), b text);
ALTER TABLE like_told DROP gone;
CREATE INDEX like_by_b ON like_told (b);
COMMENT ON TABLE like_told IS 'table';
COMMENT ON COLUMN like_told.b IS 'column';
COMMENT ON CONSTRAINT like_small ON like_told IS 'check';
COMMENT ON INDEX like_by_b IS 'index';
BEGIN;
CREATE TABLE like_told_all (x int, y int, LIKE like_told INCLUDING ALL);
SELECT col_description('like_told_all'::regclass, 4);
COMMIT;
CREATE TABLE like_told_only (LIKE like_told INCLUDING COMMENTS);
CREATE TABLE like_told_not (LIKE like_told INCLUDING ALL EXCLUDING COMMENTS);
SELECT relname, objsubid, description FROM pg_description JOIN pg_class c ON c.oid = objoid WHERE relname LIKE 'like_told%' ORDER BY 1, 2;
SELECT conrelid::regclass::text, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'like_small' ORDER BY 1;
DROP TABLE like_told, like_told_all, like_told_only, like_told_not;
