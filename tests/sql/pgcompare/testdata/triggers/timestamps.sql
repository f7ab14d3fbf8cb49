-- Triggers that store the time. ssmr inlines the simplest ones into an UPDATE, which must make no difference.
CREATE SCHEMA timestamps;
SET search_path = timestamps;
CREATE TABLE item (id int PRIMARY KEY, n int, changed timestamptz DEFAULT '2000-01-01', local timestamp(0) DEFAULT '2000-01-01');
INSERT INTO item SELECT g, 0 FROM generate_series(1, 20) g;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.changed := now();
  NEW.local = CURRENT_TIMESTAMP AT TIME ZONE 'Asia/Tokyo';
  RETURN NEW;
END $$;
CREATE TRIGGER touch BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION touch();
PREPARE bump AS UPDATE item SET n = n + 1 WHERE id = $1 RETURNING n, changed = now(), local = (now() AT TIME ZONE 'Asia/Tokyo')::timestamp(0);
EXECUTE bump(1);
EXECUTE bump(99);
UPDATE item SET changed = '2010-01-01' WHERE id = 2 RETURNING changed = now();
UPDATE item SET changed = 'no date' WHERE id = 2;
UPDATE item SET changed = to_timestamp(1 / n) WHERE id = 3;
UPDATE item SET changed = NULL, n = 5 WHERE id BETWEEN 3 AND 5 RETURNING changed = now();
UPDATE item SET id = 106 WHERE id = 6 RETURNING changed = now();
UPDATE item SET n = g FROM generate_series(7, 7) g WHERE id = g RETURNING changed = now();

-- A prepared statement notices each change that affects the trigger.
SET session_replication_role = replica;
EXECUTE bump(8);
RESET session_replication_role;
EXECUTE bump(8);
ALTER TABLE item DISABLE TRIGGER touch;
EXECUTE bump(9);
ALTER TABLE item ENABLE REPLICA TRIGGER touch;
EXECUTE bump(9);
SET session_replication_role = replica;
EXECUTE bump(9);
RESET session_replication_role;
ALTER TABLE item ENABLE TRIGGER touch;
EXECUTE bump(10);
CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed := now(); RETURN OLD; END $$;
EXECUTE bump(11);
CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed := current_setting('no.such'); RETURN NEW; END $$;
EXECUTE bump(99);
EXECUTE bump(11);
CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.missing := now(); RETURN NEW; END $$;
EXECUTE bump(11);
CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed := now(); RETURN NEW; END $$;
EXECUTE bump(11);
CREATE FUNCTION report() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', NEW.changed = now(); RETURN NULL; END $$;
CREATE TRIGGER report AFTER UPDATE ON item FOR EACH ROW EXECUTE FUNCTION report();
EXECUTE bump(12);
DROP TRIGGER report ON item;

-- Constraints, indexes, generated columns and privileges.
ALTER TABLE item ADD CONSTRAINT unchanged CHECK (id <> 13 OR changed < '2001-01-01');
DO $$ BEGIN UPDATE item SET n = 1 WHERE id = 13; EXCEPTION WHEN check_violation THEN RAISE NOTICE 'rejected'; END $$;
CREATE INDEX ON item (changed);
EXECUTE bump(14);
ALTER TABLE item ALTER n TYPE int USING n + 1, ADD noise float8 DEFAULT random();
SELECT id FROM item WHERE changed < '2001-01-01' ORDER BY id;
ALTER TABLE item ADD recent boolean GENERATED ALWAYS AS (changed > '2001-01-01 00:00+00') STORED;
UPDATE item SET n = 1 WHERE id = 15 RETURNING recent;
ALTER TABLE item DROP recent;
CREATE ROLE timestamps_writer;
GRANT USAGE ON SCHEMA timestamps TO timestamps_writer;
GRANT SELECT, UPDATE (n) ON item TO timestamps_writer;
SET ROLE timestamps_writer;
EXECUTE bump(16);
RESET ROLE;
DROP OWNED BY timestamps_writer;
DROP ROLE timestamps_writer;
DEALLOCATE bump;
