-- COPY fires triggers, and \d lists them.
CREATE SCHEMA copy_triggers;
SET search_path = copy_triggers;
\set VERBOSITY default
CREATE TABLE loaded (id int PRIMARY KEY, n bigint DEFAULT 7);
CREATE FUNCTION trace() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% % % %', TG_WHEN, TG_LEVEL, TG_OP, NEW;
  IF NEW.id = 9 THEN RAISE 'not nine'; END IF;
  RETURN CASE WHEN NEW.id <> 3 THEN NEW END;
END $$;
CREATE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := (SELECT count(*) FROM loaded); RETURN NEW; END $$;
CREATE FUNCTION total() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'total %', (SELECT sum(n) FROM added); RETURN NULL; END $$;
CREATE TRIGGER bs BEFORE INSERT ON loaded EXECUTE FUNCTION trace();
CREATE TRIGGER br BEFORE INSERT ON loaded FOR EACH ROW EXECUTE FUNCTION trace();
CREATE TRIGGER ar AFTER INSERT ON loaded FOR EACH ROW EXECUTE FUNCTION trace();
CREATE TRIGGER total AFTER INSERT ON loaded REFERENCING NEW TABLE added EXECUTE FUNCTION total();
\copy loaded (id) FROM PROGRAM 'printf "2\n3\n1\n"'
\copy loaded FROM PROGRAM 'printf "4\t1\n9\t2\n"'
\copy loaded FROM PROGRAM 'printf "4\t1\n5\t2\n"' WHERE id > 4
\copy loaded FROM PROGRAM 'printf ""'
ALTER TABLE loaded DISABLE TRIGGER br;
CREATE TRIGGER number BEFORE INSERT ON loaded FOR EACH ROW EXECUTE FUNCTION number();
\copy loaded (id) FROM PROGRAM 'printf "6\n7\n"'
\copy loaded (id) FROM PROGRAM 'printf "9\n"'
COPY (DELETE FROM loaded WHERE id = 7 RETURNING *) TO STDOUT;
CREATE VIEW distinct_rows AS SELECT DISTINCT * FROM loaded;
\copy distinct_rows FROM PROGRAM 'printf ""'
CREATE TRIGGER instead INSTEAD OF INSERT ON distinct_rows FOR EACH ROW EXECUTE FUNCTION trace();
\copy distinct_rows FROM PROGRAM 'printf "10\t1\n11\t2\n"'
SELECT * FROM loaded ORDER BY id;
ALTER TABLE loaded ENABLE REPLICA TRIGGER bs, ENABLE ALWAYS TRIGGER ar;
CREATE CONSTRAINT TRIGGER later AFTER UPDATE OF n ON loaded INITIALLY DEFERRED FOR EACH ROW WHEN (new.n > 0) EXECUTE FUNCTION trace('a', 1);
\d loaded
\d distinct_rows
SET client_min_messages = warning;
DROP SCHEMA copy_triggers CASCADE;
