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

-- Conditions and indexes follow the new types of all their columns at once.
CREATE TABLE pair (a int, b int, c int, d int, CHECK (a < b), CHECK (c / d > 0));
CREATE UNIQUE INDEX ON pair ((a + b)) WHERE a < b;
INSERT INTO pair VALUES (1, 2, 3, 2);
ALTER TABLE pair ALTER a TYPE interval USING a * interval '1s', ALTER b TYPE interval USING b * interval '1s';
INSERT INTO pair VALUES ('0s', '3s');
ALTER TABLE pair ALTER c TYPE numeric, ALTER d TYPE real;
SELECT count(*) FROM pg_constraint WHERE conrelid = 'pair'::regclass AND pg_get_constraintdef(oid) LIKE '%(c)::double precision / d%';
DROP TABLE pair;

-- A default is not what the old type has rounded it to.
CREATE TABLE rounded (a int DEFAULT 1.7, b numeric(5, 2) DEFAULT -0.125, c int DEFAULT 3);
ALTER TABLE rounded ALTER a TYPE numeric, ALTER b TYPE numeric(6, 3), ALTER c TYPE text;
INSERT INTO rounded DEFAULT VALUES RETURNING *;
DROP TABLE rounded;

-- A foreign key that the statement drops does not hold the type.
CREATE TABLE referred (id int PRIMARY KEY);
CREATE TABLE referring (id int REFERENCES referred);
ALTER TABLE referred DROP CONSTRAINT referred_pkey CASCADE, ALTER id TYPE text;
DROP TABLE referring, referred;

-- The policy of another table holds the type, too.
CREATE TABLE allowed (id int);
CREATE TABLE guarded (id int);
CREATE POLICY listed ON guarded USING (id IN (SELECT id FROM allowed));
ALTER TABLE allowed ALTER id TYPE text;
DROP TABLE guarded, allowed;
