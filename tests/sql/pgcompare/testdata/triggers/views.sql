-- Writes through views.
CREATE SCHEMA views;
SET search_path = views;
CREATE FUNCTION trace() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '% on %: % % % old % new %', TG_NAME, TG_TABLE_NAME, TG_WHEN, TG_LEVEL, TG_OP, OLD, NEW;
  RETURN coalesce(NEW, OLD);
END $$;
CREATE TABLE person (id serial PRIMARY KEY, name text, age int DEFAULT 30);
CREATE TABLE pet (id serial PRIMARY KEY, person int REFERENCES person, name text);

-- An automatically updatable view fires the triggers of its table, and not its own.
CREATE VIEW adult AS SELECT age AS years, id FROM person WHERE age >= 18 WITH CHECK OPTION;
CREATE TRIGGER unused BEFORE INSERT OR UPDATE OR DELETE ON adult EXECUTE FUNCTION trace();
CREATE FUNCTION younger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.age := NEW.age - 1; RETURN NEW; END $$;
CREATE TRIGGER younger BEFORE INSERT OR UPDATE OF age ON person FOR EACH ROW EXECUTE FUNCTION younger();
CREATE TRIGGER ar AFTER INSERT OR UPDATE OR DELETE ON person FOR EACH ROW EXECUTE FUNCTION trace();
INSERT INTO adult VALUES (20) RETURNING *;
INSERT INTO adult VALUES (18);
UPDATE adult SET years = years RETURNING *;
UPDATE adult SET years = years;
INSERT INTO adult VALUES (40, 1) ON CONFLICT (id) DO UPDATE SET years = excluded.years RETURNING *;
DELETE FROM adult RETURNING *;
DROP TRIGGER younger ON person;
DROP TRIGGER ar ON person;

-- INSTEAD OF.
CREATE VIEW owner AS SELECT person.id, person.name, pet.name AS pet FROM person LEFT JOIN pet ON pet.person = person.id;
CREATE FUNCTION write_owner() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF coalesce(NEW.name, OLD.name) = 'skip' THEN RETURN NULL; END IF;
  IF TG_OP = 'INSERT' THEN
    INSERT INTO person (name) VALUES (NEW.name) RETURNING id INTO NEW.id;
    INSERT INTO pet (person, name) VALUES (NEW.id, NEW.pet);
  ELSIF TG_OP = 'UPDATE' THEN
    UPDATE person SET name = NEW.name WHERE id = OLD.id;
    UPDATE pet SET name = NEW.pet WHERE person = OLD.id;
  ELSE
    DELETE FROM pet WHERE person = OLD.id;
    DELETE FROM person WHERE id = OLD.id;
    OLD.name := 'changed';
    RETURN OLD;
  END IF;
  RETURN NEW;
END $$;
INSERT INTO owner VALUES (1);
CREATE TRIGGER a INSTEAD OF INSERT OR UPDATE OR DELETE ON owner FOR EACH ROW EXECUTE FUNCTION write_owner();
CREATE TRIGGER b INSTEAD OF INSERT OR UPDATE ON owner FOR EACH ROW EXECUTE FUNCTION trace();
CREATE TRIGGER bs BEFORE INSERT OR UPDATE OF pet OR DELETE ON owner EXECUTE FUNCTION trace();
CREATE TRIGGER zs AFTER INSERT OR UPDATE OR DELETE ON owner EXECUTE FUNCTION trace();
ALTER VIEW owner ALTER pet SET DEFAULT 'cat';
INSERT INTO owner (name) VALUES ('ann'), ('skip'), ('bob') RETURNING *, upper(name);
INSERT INTO owner (name, pet) SELECT name || '2', 'dog' FROM owner ORDER BY id;
INSERT INTO owner DEFAULT VALUES RETURNING owner;
UPDATE owner SET pet = 'fish' WHERE name = 'ann' RETURNING *, (SELECT count(*) FROM pet WHERE name = 'fish');
UPDATE owner o SET name = v.name, pet = DEFAULT FROM (VALUES ('ann', 'anna')) v(was, name) WHERE o.name = v.was RETURNING o.*, v.was;
UPDATE owner SET name = 'skip' WHERE name = 'bob';
UPDATE owner SET (name, pet) = (SELECT 'rob', 'rat') WHERE id = (SELECT id FROM person WHERE name = 'bob');
DELETE FROM owner WHERE name = 'anna' RETURNING *;
WITH d AS (DELETE FROM owner WHERE name = 'ann2' RETURNING pet) INSERT INTO owner (name, pet) SELECT 'heir', pet FROM d RETURNING name, pet;
INSERT INTO owner (name) VALUES ('conflict') ON CONFLICT DO NOTHING;
INSERT INTO owner (name) VALUES ('conflict') ON CONFLICT (id) DO UPDATE SET name = 'x';
MERGE INTO owner USING (VALUES (1)) s(id) ON owner.id = s.id WHEN MATCHED THEN DELETE;
SELECT name, pet FROM owner ORDER BY id;
SET session_replication_role = replica;
INSERT INTO owner (name) VALUES ('nobody') RETURNING *;
DELETE FROM owner WHERE name = 'rob';
RESET session_replication_role;
SELECT pg_relation_is_updatable('owner', true), pg_relation_is_updatable('owner', false), pg_column_is_updatable('owner', 1::int2, true);

-- A view on such a view.
CREATE VIEW dog_owner AS SELECT name AS who, pet FROM owner WHERE pet = 'dog';
INSERT INTO dog_owner VALUES ('dan', 'dog') RETURNING *;
UPDATE dog_owner SET who = 'daniel' WHERE who = 'dan' RETURNING *;
DELETE FROM dog_owner WHERE who = 'daniel' RETURNING *;
CREATE OR REPLACE VIEW dog_owner AS SELECT name AS who, pet FROM owner WHERE pet = 'dog' WITH CHECK OPTION;
INSERT INTO dog_owner VALUES ('eve', 'eel');
UPDATE dog_owner SET pet = 'eel' WHERE who = 'heir';

-- A trigger takes precedence over an automatic update, for its operations only.
CREATE VIEW named AS SELECT id, name FROM person;
CREATE TRIGGER instead INSTEAD OF DELETE ON named FOR EACH ROW EXECUTE FUNCTION trace();
DELETE FROM named WHERE name = 'rob';
SELECT pg_column_is_updatable('named', 2::int2, false), pg_column_is_updatable('named', 0::int2, true);
UPDATE named SET name = 'robert' WHERE name = 'rob' RETURNING name;

-- The privileges on the view suffice to fire its triggers, which run as the current role.
CREATE ROLE view_writer;
GRANT USAGE ON SCHEMA views TO view_writer;
GRANT SELECT ON named TO view_writer;
GRANT INSERT ON owner TO view_writer;
GRANT USAGE ON person_id_seq TO view_writer;
SET ROLE view_writer;
DELETE FROM named;
INSERT INTO owner (name) VALUES ('denied');
RESET ROLE;
CREATE VIEW robert AS SELECT name FROM named WHERE name = 'robert';
GRANT DELETE ON named, robert TO view_writer;
SET ROLE view_writer;
DELETE FROM named WHERE name = 'robert';
DELETE FROM robert;
DELETE FROM robert RETURNING *;
RESET ROLE;
DROP OWNED BY view_writer;
DROP ROLE view_writer;
