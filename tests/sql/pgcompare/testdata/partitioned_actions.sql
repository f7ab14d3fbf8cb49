-- Referential actions, triggers and constraints that reach subtables from their parent.
CREATE TABLE author (id int PRIMARY KEY);
CREATE TABLE post (author int DEFAULT 9 REFERENCES author ON DELETE CASCADE ON UPDATE CASCADE, n int, twice int GENERATED ALWAYS AS (2 * author) STORED, UNIQUE (author, n)) PARTITION BY RANGE (author);
CREATE TABLE post_low PARTITION OF post FOR VALUES FROM (0) TO (10) PARTITION BY LIST (n);
CREATE TABLE post_low_rest PARTITION OF post_low DEFAULT;
CREATE TABLE post_high (gone int, twice int GENERATED ALWAYS AS (2 * author) STORED, n int, author int);
ALTER TABLE post_high DROP COLUMN gone;
ALTER TABLE post ATTACH PARTITION post_high FOR VALUES FROM (10) TO (100);
INSERT INTO author VALUES (1), (2), (3), (11), (12), (13);
INSERT INTO post SELECT id, n FROM author, generate_series(1, 2) n;

-- An action moves rows to other subtables.
UPDATE author SET id = 21 WHERE id = 1;
UPDATE author SET id = CASE id WHEN 2 THEN 22 ELSE 4 END WHERE id IN (2, 12);
UPDATE author SET id = 200 WHERE id = 3;
SELECT tableoid::regclass, * FROM post ORDER BY author, n;
CREATE TABLE draft (author int DEFAULT 13 REFERENCES author ON DELETE SET NULL ON UPDATE SET DEFAULT) PARTITION BY LIST (author);
CREATE TABLE draft_few PARTITION OF draft FOR VALUES IN (3, 4);
CREATE TABLE draft_rest PARTITION OF draft DEFAULT;
INSERT INTO draft VALUES (3), (4);
DELETE FROM author WHERE id = 3;
UPDATE author SET id = 5 WHERE id = 4;
SELECT tableoid::regclass, * FROM draft ORDER BY author;
DROP TABLE draft;

-- Only the parent's statement triggers fire, and they see the rows of all subtables.
CREATE TABLE seen (event text, who text, author int, n int);
CREATE FUNCTION note_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen SELECT TG_OP || ' statement', TG_TABLE_NAME, author, n FROM changed; RETURN NULL; END $$;
CREATE FUNCTION note_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen VALUES (TG_OP || ' ' || TG_NAME, TG_TABLE_NAME, coalesce(NEW.author, OLD.author), coalesce(NEW.n, OLD.n)); RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER arrival AFTER INSERT ON post_high FOR EACH ROW EXECUTE FUNCTION note_row();
UPDATE author SET id = 25 WHERE id = 5;
CREATE TRIGGER deleted AFTER DELETE ON post REFERENCING OLD TABLE changed FOR EACH STATEMENT EXECUTE FUNCTION note_rows();
CREATE TRIGGER updated AFTER UPDATE ON post REFERENCING NEW TABLE changed FOR EACH STATEMENT EXECUTE FUNCTION note_rows();
CREATE TRIGGER deleted AFTER DELETE ON post_high REFERENCING OLD TABLE changed FOR EACH STATEMENT EXECUTE FUNCTION note_rows();
UPDATE author SET id = 6 WHERE id = 11;
UPDATE author SET id = 14 WHERE id = 13;
DELETE FROM author WHERE id IN (6, 14);
SELECT * FROM seen ORDER BY 1, 2, 3, 4;
TRUNCATE seen;

-- ENABLE and DISABLE reach subtables that are in another state, and RENAME keeps their states.
CREATE TRIGGER early BEFORE INSERT ON post FOR EACH ROW EXECUTE FUNCTION note_row();
CREATE VIEW states AS SELECT tgrelid::regclass::text, tgname, tgenabled FROM pg_trigger WHERE tgrelid::regclass::text LIKE 'post%' AND NOT tgisinternal;
ALTER TABLE post_low_rest DISABLE TRIGGER early;
ALTER TABLE post ENABLE TRIGGER early;
SELECT * FROM states ORDER BY 1, 2;
ALTER TABLE post_low_rest DISABLE TRIGGER early;
ALTER TRIGGER early ON post RENAME TO first;
SELECT * FROM states ORDER BY 1, 2;
ALTER TABLE post DISABLE TRIGGER USER;
ALTER TABLE post_high ENABLE TRIGGER first;
ALTER TABLE ONLY post DISABLE TRIGGER first;
SELECT * FROM states ORDER BY 1, 2;
ALTER TABLE post DISABLE TRIGGER USER;
SELECT * FROM states ORDER BY 1, 2;
DROP VIEW states;

-- The row of a subtable converts to the types of the tables above it.
CREATE FUNCTION label(p post) RETURNS text LANGUAGE sql AS $$ SELECT p.author || '/' || p.n $$;
CREATE FUNCTION note_label() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen (event) VALUES (label(NEW)); RETURN NEW; END $$;
CREATE TRIGGER labelled BEFORE INSERT ON post FOR EACH ROW EXECUTE FUNCTION note_label();
INSERT INTO author VALUES (7);
INSERT INTO post VALUES (7, 3), (21, 3);
SELECT event FROM seen ORDER BY 1;
SELECT h, h::post, label(h) FROM post_high h ORDER BY author, n;
SELECT NULL::post_low_rest::post IS NULL, (NULL::post_high::post)::text IS NULL;
SELECT h::post_low FROM post_high h;
DROP FUNCTION label;
DROP TABLE post, seen;
DROP FUNCTION note_rows, note_row, note_label;

-- SET CONSTRAINTS takes the parent's names.
CREATE TABLE seat (author int CONSTRAINT seated REFERENCES author DEFERRABLE, CONSTRAINT one_seat UNIQUE (author) DEFERRABLE) PARTITION BY LIST (author);
CREATE TABLE seat_rest PARTITION OF seat DEFAULT;
ALTER TABLE seat RENAME CONSTRAINT seated TO known;
BEGIN;
SET CONSTRAINTS one_seat, known DEFERRED;
INSERT INTO seat VALUES (7), (7), (8);
DELETE FROM seat WHERE author = 8;
SET CONSTRAINTS known IMMEDIATE;
SET CONSTRAINTS one_seat IMMEDIATE;
ROLLBACK;
DROP TABLE seat, author;

-- An action runs the parent's code as the parent's owner, whoever owns the subtable.
CREATE ROLE action_owner;
CREATE SCHEMA action AUTHORIZATION action_owner;
SET ROLE action_owner;
CREATE TABLE action.seen (event text, who name);
CREATE FUNCTION action.is_owner(int) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN current_user = 'action_owner'; END $$;
CREATE FUNCTION action.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO action.seen VALUES (TG_WHEN || TG_OP, current_user); RETURN coalesce(NEW, OLD); END $$;
CREATE TABLE action.author (id int PRIMARY KEY);
CREATE TABLE action.post (author int REFERENCES action.author ON DELETE CASCADE ON UPDATE CASCADE CHECK (action.is_owner(author)), n int) PARTITION BY LIST (n);
RESET ROLE;
CREATE TABLE action.post_rest PARTITION OF action.post DEFAULT;
SET ROLE action_owner;
INSERT INTO action.author VALUES (1);
INSERT INTO action.post VALUES (1, 1);
UPDATE action.author SET id = 2;
RESET ROLE;
CREATE TRIGGER note BEFORE UPDATE OR DELETE ON action.post FOR EACH ROW EXECUTE FUNCTION action.note();
SET ROLE action_owner;
UPDATE action.author SET id = 3;
DELETE FROM action.author;
SELECT * FROM action.seen ORDER BY 1;
RESET ROLE;
DROP SCHEMA action CASCADE;
DROP ROLE action_owner;

-- The first rows in the order of the ranges.
CREATE TABLE event (note text, at int, kind int) PARTITION BY RANGE (at);
CREATE TABLE event_1 PARTITION OF event FOR VALUES FROM (10) TO (20);
CREATE TABLE event_3 PARTITION OF event FOR VALUES FROM (40) TO (50);
CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (20) TO (30) PARTITION BY HASH (kind);
CREATE TABLE event_2a PARTITION OF event_2 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE event_2b PARTITION OF event_2 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE event_rest PARTITION OF event DEFAULT;
CREATE INDEX ON event (at);
INSERT INTO event SELECT 'n' || i, nullif(i / 2, 0), i FROM generate_series(1, 110) i;
SELECT kind FROM event ORDER BY at, kind LIMIT 9 OFFSET 35;
SELECT at, kind FROM event ORDER BY at DESC, kind LIMIT 50 OFFSET 8;
SELECT at FROM event WHERE at BETWEEN 10 AND 29 AND kind % 5 = 0 ORDER BY at DESC NULLS LAST LIMIT 6;
SELECT note FROM event WHERE at > 17 ORDER BY at, kind DESC LIMIT 7 FOR UPDATE SKIP LOCKED;
SELECT at FROM event ORDER BY kind DESC, at LIMIT 3;
SELECT min(at), max(at) FROM event WHERE at BETWEEN 12 AND 27;
SELECT max(at) FROM event WHERE at < 45;

-- The partitions aggregate each subtable.
SELECT count(*), count(at), sum(kind), avg(at), min(note), bool_or(at IS NULL), count(*) FILTER (WHERE kind > 50) FROM event;
SELECT count(*), sum(kind) FROM event WHERE kind < 0;
SELECT tableoid::regclass, kind % 2, count(*), max(at) FROM event GROUP BY ROLLUP (1, 2) HAVING count(*) > 5 ORDER BY 1, 2;
SELECT at / 10 FROM event GROUP BY 1 ORDER BY 1;
SELECT n, (SELECT count(*) FROM event WHERE kind = n), EXISTS (SELECT FROM event WHERE kind = n) FROM generate_series(104, 116, 3) n;
CREATE TABLE wanted (at int);
INSERT INTO wanted VALUES (3), (12), (25), (25), (99), (NULL);
ANALYZE event, wanted;
SELECT at FROM wanted w WHERE EXISTS (SELECT FROM event e WHERE e.at = w.at AND kind % 2 = 1) ORDER BY 1;
SELECT at FROM wanted w WHERE NOT EXISTS (SELECT FROM event e WHERE e.at = w.at) ORDER BY 1;
DROP TABLE event, wanted;

-- A default subtable without siblings has no bounds.
CREATE TABLE shelf (id int PRIMARY KEY);
CREATE TABLE jar (id int, shelf int REFERENCES shelf ON UPDATE CASCADE ON DELETE CASCADE) PARTITION BY LIST (shelf);
CREATE TABLE any_jar PARTITION OF jar DEFAULT;
INSERT INTO shelf VALUES (1), (2);
INSERT INTO jar VALUES (1, 1), (2, 2);
UPDATE shelf SET id = 3 WHERE id = 1;
DELETE FROM shelf WHERE id = 2;
SELECT * FROM jar;
DROP TABLE jar, shelf;
