-- The trigger functions that come with the server.
CREATE SCHEMA builtin;
SET search_path = builtin;
CREATE DOMAIN words AS tsvector;
CREATE TABLE page (id int PRIMARY KEY, gone int, title varchar(50), body text, config regconfig DEFAULT 'simple', fixed words, chosen tsvector, code char(3));
ALTER TABLE page DROP gone;
CREATE INDEX ON page USING gin (chosen);
CREATE TRIGGER fixed BEFORE INSERT OR UPDATE ON page FOR EACH ROW EXECUTE PROCEDURE tsvector_update_trigger(fixed, 'pg_catalog.english', title, body);
CREATE TRIGGER chosen BEFORE INSERT OR UPDATE ON page FOR EACH ROW EXECUTE FUNCTION pg_catalog.tsvector_update_trigger_column(chosen, config, body);
INSERT INTO page (id, title, body) VALUES (1, 'Running with the', 'the cats ran'), (2, NULL, NULL), (3, '<b', 'bold> words') RETURNING *;
UPDATE page SET body = 'Sleeping dogs', config = 'english' WHERE id = 1 RETURNING *;
UPDATE page SET fixed = 'kept', config = 'simple' WHERE id = 1 RETURNING *;
INSERT INTO page (id, title) VALUES (1, 'Other titles') ON CONFLICT (id) DO UPDATE SET title = excluded.title RETURNING *;
SELECT id FROM page WHERE chosen @@ 'dog';
INSERT INTO page (id, config) VALUES (4, NULL);
SELECT tgfoid::regproc, proname, prorettype::regtype, pg_get_triggerdef(t.oid, true) FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid WHERE tgrelid = 'page'::regclass ORDER BY tgname;
DROP TRIGGER fixed ON page;
DROP TRIGGER chosen ON page;

CREATE PROCEDURE misuse(definition text, VARIADIC calls text[]) LANGUAGE plpgsql AS $$
DECLARE call text;
BEGIN
  FOREACH call IN ARRAY calls LOOP
    BEGIN
      EXECUTE format('CREATE TRIGGER x %s EXECUTE FUNCTION %s', definition, call);
      INSERT INTO page (id) VALUES (9);
      UPDATE page SET body = 'x' WHERE id = 9;
      DELETE FROM page WHERE id = 9;
      RAISE 'accepted';
    EXCEPTION WHEN OTHERS THEN
      RAISE NOTICE '%: % %', call, SQLSTATE, SQLERRM;
    END;
  END LOOP;
END $$;
CALL misuse('BEFORE UPDATE ON page FOR EACH ROW', 'moddatetime(id)');
CREATE EXTENSION moddatetime;
CALL misuse('BEFORE UPDATE ON page FOR EACH ROW', 'tsvector_update_trigger(fixed, ''pg_catalog.simple'')',
  'tsvector_update_trigger(none, ''pg_catalog.simple'', body)', 'tsvector_update_trigger(body, ''pg_catalog.simple'', body)',
  'tsvector_update_trigger(fixed, simple, body)', 'tsvector_update_trigger(fixed, ''pg_catalog.none'', body)',
  'tsvector_update_trigger(fixed, ''pg_catalog.simple'', none)', 'tsvector_update_trigger(fixed, ''pg_catalog.simple'', code)',
  'tsvector_update_trigger_column(fixed, none, body)', 'tsvector_update_trigger_column(fixed, title, body)',
  'builtin.tsvector_update_trigger()', 'moddatetime()', 'moddatetime(none)', 'builtin.moddatetime(id)');
CALL misuse('BEFORE UPDATE ON page', 'tsvector_update_trigger()', 'suppress_redundant_updates_trigger()', 'moddatetime()');
CALL misuse('AFTER UPDATE ON page FOR EACH ROW', 'tsvector_update_trigger()', 'suppress_redundant_updates_trigger()', 'moddatetime()');
CALL misuse('BEFORE INSERT ON page FOR EACH ROW', 'suppress_redundant_updates_trigger()', 'moddatetime()');
CALL misuse('BEFORE DELETE ON page FOR EACH ROW', 'tsvector_update_trigger()', 'suppress_redundant_updates_trigger()', 'moddatetime()');

CREATE TABLE price (id int PRIMARY KEY, amount numeric, note json, changed timestamptz, local timestamp);
CREATE INDEX ON price ((amount::text));
INSERT INTO price VALUES (1, 1.0, '{}'), (2, NULL, NULL), (3, 3, '[]');
CREATE TRIGGER a BEFORE UPDATE ON price FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
UPDATE price SET amount = amount, note = note;
UPDATE price SET amount = 1.00 WHERE id = 1 RETURNING amount;
UPDATE price SET amount = 3 RETURNING 1;
INSERT INTO price VALUES (1, 3) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount;
CREATE TRIGGER b BEFORE UPDATE ON price FOR EACH ROW EXECUTE FUNCTION moddatetime(changed);
CREATE TRIGGER c BEFORE UPDATE ON price FOR EACH ROW EXECUTE FUNCTION moddatetime('local');
SET TIME ZONE 'Asia/Tokyo';
UPDATE price SET amount = 4 WHERE id = 1 RETURNING changed = now(), local = localtimestamp;
RESET TIME ZONE;
RESET search_path;
SELECT tgfoid::regproc, pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'builtin.price'::regclass ORDER BY tgname;
DO $$ BEGIN DROP EXTENSION moddatetime; EXCEPTION WHEN dependent_objects_still_exist THEN RAISE NOTICE '%', SQLERRM; END $$;
DROP EXTENSION moddatetime CASCADE;
UPDATE builtin.price SET amount = 5 WHERE id = 2 RETURNING changed;
