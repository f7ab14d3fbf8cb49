-- Which triggers fire, in which order, and what they see. tf_flush returns the calls since its last use.
CREATE TABLE tf_log (n serial PRIMARY KEY, line text);
CREATE FUNCTION tf_flush() RETURNS text LANGUAGE sql AS $$ WITH d AS (DELETE FROM tf_log RETURNING *) SELECT string_agg(line, E'\n' ORDER BY n) FROM d $$;
CREATE FUNCTION tf_note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO tf_log (line) VALUES (concat_ws(' ', TG_NAME, TG_TABLE_NAME, TG_WHEN, TG_LEVEL, TG_OP, TG_ARGV[0], pg_trigger_depth(), OLD::text, NEW::text)); IF TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END $$;
CREATE TABLE tf (id int PRIMARY KEY, a int DEFAULT 7, b text);
CREATE TRIGGER bs BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON tf EXECUTE FUNCTION tf_note('x');
CREATE TRIGGER br BEFORE INSERT OR UPDATE OR DELETE ON tf FOR EACH ROW EXECUTE FUNCTION tf_note();
CREATE TRIGGER ar AFTER INSERT OR UPDATE OR DELETE ON tf FOR EACH ROW EXECUTE FUNCTION tf_note();
CREATE TRIGGER ar_b AFTER UPDATE OF b ON tf FOR EACH ROW WHEN (old.b IS DISTINCT FROM new.b) EXECUTE FUNCTION tf_note();
CREATE TRIGGER "as" AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON tf EXECUTE FUNCTION tf_note();
INSERT INTO tf (id) VALUES (2), (1) RETURNING *;
SELECT tf_flush();
UPDATE tf SET b = 'x' WHERE id = 1;
UPDATE tf SET b = 'x', id = 5 WHERE id = 1;
UPDATE tf SET a = 0 WHERE false;
SELECT tf_flush();
INSERT INTO tf VALUES (3, 3), (2, 2), (4, 4) ON CONFLICT (id) DO UPDATE SET b = 'upserted' RETURNING *;
INSERT INTO tf VALUES (3, 3), (6, 6) ON CONFLICT DO NOTHING;
INSERT INTO tf VALUES (8, 3), (8, 6) ON CONFLICT (id) DO UPDATE SET a = 1;
SELECT tf_flush();
MERGE INTO tf USING (VALUES (6), (4), (7)) v(n) ON id = n WHEN MATCHED AND n = 6 THEN DELETE WHEN MATCHED AND n = 0 THEN UPDATE SET a = 0 WHEN NOT MATCHED AND n = 0 THEN INSERT VALUES (n);
WITH gone AS (DELETE FROM tf WHERE id = 3 RETURNING id) SELECT * FROM gone;
SELECT tf_flush();
ALTER TABLE tf ADD COLUMN s serial;
ALTER TABLE tf ALTER a TYPE bigint;
SET session_replication_role = replica;
DELETE FROM tf WHERE id = 4;
RESET session_replication_role;
TRUNCATE tf;
SELECT tf_flush();

-- A BEFORE trigger changes or skips rows, and sees the earlier rows of its statement.
CREATE TABLE tf_num (id int PRIMARY KEY, place int UNIQUE, twice int GENERATED ALWAYS AS (2 * place) STORED, CHECK (place < 5));
CREATE FUNCTION tf_number() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.id < 0 THEN RETURN NULL; END IF; SELECT coalesce(max(place), 0) + 1 INTO NEW.place FROM tf_num; RETURN NEW; END $$;
CREATE TRIGGER number BEFORE INSERT OR UPDATE ON tf_num FOR EACH ROW EXECUTE FUNCTION tf_number();
INSERT INTO tf_num SELECT g FROM generate_series(-1, 2) g RETURNING *;
UPDATE tf_num SET id = -1 WHERE id = 0;
UPDATE tf_num SET id = id WHERE id = 0 RETURNING *;
INSERT INTO tf_num VALUES (9);
CREATE FUNCTION tf_meddle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN DELETE FROM tf_num; RETURN NEW; END $$;
CREATE OR REPLACE TRIGGER number BEFORE UPDATE ON tf_num FOR EACH ROW EXECUTE FUNCTION tf_meddle();
UPDATE tf_num SET place = 0 WHERE id = 1;
CREATE FUNCTION tf_wrong() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN ROW(1, 'a'::text, 3); END $$;
CREATE OR REPLACE TRIGGER number BEFORE UPDATE ON tf_num FOR EACH ROW EXECUTE FUNCTION tf_wrong();
UPDATE tf_num SET place = 0 WHERE id = 1;
SELECT * FROM tf_num ORDER BY id;

-- Cascades and transition tables.
CREATE TABLE tf_parent (id int PRIMARY KEY);
CREATE TABLE tf_child (id int PRIMARY KEY, parent int REFERENCES tf_parent ON DELETE CASCADE ON UPDATE CASCADE);
INSERT INTO tf_parent VALUES (1), (2), (3);
INSERT INTO tf_child VALUES (10, 1), (20, 2), (30, 3);
DELETE FROM tf_parent WHERE id = 0;
CREATE FUNCTION tf_tables() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO tf_log (line) SELECT 'old table ' || string_agg(o::text, ' ' ORDER BY id) FROM o; RETURN NULL; END $$;
CREATE TRIGGER tables AFTER DELETE ON tf_child REFERENCING OLD TABLE o EXECUTE FUNCTION tf_tables();
CREATE TRIGGER bs BEFORE UPDATE OR DELETE ON tf_child EXECUTE FUNCTION tf_note();
CREATE TRIGGER br BEFORE UPDATE ON tf_child FOR EACH ROW EXECUTE FUNCTION tf_note();
CREATE TRIGGER ar AFTER UPDATE OF parent ON tf_child FOR EACH ROW EXECUTE FUNCTION tf_note();
DELETE FROM tf_parent WHERE id < 3;
UPDATE tf_parent SET id = 4;
SELECT tf_flush();

-- Constraint triggers.
CREATE TABLE tf_entry (id int PRIMARY KEY, amount int);
CREATE FUNCTION tf_balanced() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF (SELECT sum(amount) FROM tf_entry) <> 0 THEN RAISE 'not balanced after %', NEW.id USING ERRCODE = '23514'; END IF; INSERT INTO tf_log (line) VALUES ('checked ' || NEW.id); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER balanced AFTER INSERT ON tf_entry DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION tf_balanced();
INSERT INTO tf_entry VALUES (1, 5);
INSERT INTO tf_entry VALUES (1, 5), (2, -5);
BEGIN;
INSERT INTO tf_entry VALUES (3, 1);
SAVEPOINT s;
INSERT INTO tf_entry VALUES (4, 1);
SET CONSTRAINTS balanced IMMEDIATE;
ROLLBACK TO s;
TRUNCATE tf_entry;
ROLLBACK TO s;
INSERT INTO tf_entry VALUES (5, -1);
COMMIT;
BEGIN;
INSERT INTO tf_entry VALUES (6, 1);
COMMIT;
SELECT tf_flush(), (SELECT count(*) FROM tf_entry);

-- INSTEAD OF.
CREATE VIEW tf_sums AS SELECT amount, count(*) AS n FROM tf_entry GROUP BY amount;
ALTER VIEW tf_sums ALTER n SET DEFAULT 42;
CREATE TRIGGER instead INSTEAD OF INSERT OR UPDATE ON tf_sums FOR EACH ROW EXECUTE FUNCTION tf_note();
CREATE TRIGGER bs BEFORE UPDATE ON tf_sums EXECUTE FUNCTION tf_note();
INSERT INTO tf_sums VALUES (1) RETURNING *;
UPDATE tf_sums SET n = n + 1 WHERE amount = 5 RETURNING *;
DELETE FROM tf_sums;
SELECT tf_flush();

-- Endless recursion.
CREATE FUNCTION tf_again() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO tf_parent VALUES (NEW.id + 1); RETURN NULL; END $$;
CREATE TRIGGER again AFTER INSERT ON tf_parent FOR EACH ROW WHEN (pg_trigger_depth() < 3) EXECUTE FUNCTION tf_again();
INSERT INTO tf_parent VALUES (100);
CREATE OR REPLACE TRIGGER again AFTER INSERT ON tf_parent FOR EACH ROW EXECUTE FUNCTION tf_again();
INSERT INTO tf_parent VALUES (200);
SELECT * FROM tf_parent ORDER BY 1;
