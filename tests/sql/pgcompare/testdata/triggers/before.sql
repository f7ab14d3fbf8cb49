-- BEFORE ROW triggers that change, skip and read rows. Each table is placed in a different way.
CREATE SCHEMA before;
SET search_path = before;
-- patch assigns the fields in the column "change" to NEW, or skips the row.
CREATE FUNCTION patch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.change = '"skip"' THEN RETURN NULL; END IF;
  IF NEW.change = '"old"' THEN RETURN OLD; END IF;
  NEW := jsonb_populate_record(NEW, coalesce(NEW.change, '{}'));
  NEW.change := NULL;
  RETURN NEW;
END $$;
CREATE FUNCTION trace() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% % % %', TG_TABLE_NAME, TG_OP, OLD, NEW; RETURN NULL; END $$;

CREATE TABLE kind (id int PRIMARY KEY, name text UNIQUE, change jsonb) /*ssmr WITH (placement = 'replicated') ssmr*/;
CREATE TABLE account (id int PRIMARY KEY, tenant int NOT NULL, mail text UNIQUE, kind int REFERENCES kind ON UPDATE CASCADE, n int CHECK (n < 100),
  twice int GENERATED ALWAYS AS (2 * n) STORED, change jsonb) /*ssmr WITH (placement.group = 'tenant') ssmr*/;
CREATE INDEX ON account (n);
CREATE INDEX ON account (twice);
CREATE UNIQUE INDEX ON account ((n::text));
CREATE TABLE note (id int PRIMARY KEY, account int NOT NULL CONSTRAINT owner REFERENCES account ON UPDATE CASCADE ON DELETE CASCADE, change jsonb) /*ssmr WITH (placement.follow = 'owner') ssmr*/;
CREATE TRIGGER patch BEFORE INSERT OR UPDATE ON kind FOR EACH ROW EXECUTE FUNCTION patch();
CREATE TRIGGER patch BEFORE INSERT OR UPDATE ON account FOR EACH ROW EXECUTE FUNCTION patch();
CREATE TRIGGER patch BEFORE INSERT OR UPDATE ON note FOR EACH ROW EXECUTE FUNCTION patch();
CREATE TRIGGER trace AFTER INSERT OR UPDATE OR DELETE ON kind FOR EACH ROW EXECUTE FUNCTION trace();
CREATE TRIGGER trace AFTER INSERT OR UPDATE OR DELETE ON account FOR EACH ROW EXECUTE FUNCTION trace();
CREATE TRIGGER trace AFTER INSERT OR UPDATE OR DELETE ON note FOR EACH ROW EXECUTE FUNCTION trace();
INSERT INTO kind VALUES (0, 'a', '{"id": 1}'), (2, 'b', NULL), (3, 'c', '"skip"') RETURNING *;
INSERT INTO account (change) VALUES ('{"id": 1, "tenant": 10, "mail": "a", "kind": 1, "n": 1, "twice": 99}'), ('"skip"'), ('{"id": 2, "tenant": 20, "mail": "b", "n": 2}') RETURNING *;
INSERT INTO account (id, tenant, change) VALUES (3, 10, '{"id": 2}');
INSERT INTO account (id, tenant, change) VALUES (3, 10, '{"mail": "b"}');
INSERT INTO account (id, tenant, change) VALUES (3, 10, '{"kind": 9}');
INSERT INTO account (id, tenant, change) VALUES (3, 10, '{"n": 100}');
INSERT INTO account (id, tenant, change) VALUES (3, 10, '{"tenant": null}');
INSERT INTO note (id, change) VALUES (1, '{"account": 1}') RETURNING *;
INSERT INTO note (id, account, change) VALUES (2, 1, '{"account": 2}') RETURNING *;
INSERT INTO note (id, account, change) VALUES (3, 1, '{"account": 9}');
UPDATE account SET change = '{"mail": "b"}' WHERE id = 1;
UPDATE account SET change = '{"id": 2}' WHERE id = 1;
UPDATE account SET change = '{"kind": 9}' WHERE id = 1;
UPDATE account SET change = '{"n": 100}' WHERE id = 1;
DO $$ BEGIN UPDATE account SET change = '{"n": 2}' WHERE id = 1; EXCEPTION WHEN unique_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
UPDATE account SET change = '{"tenant": null}' WHERE id = 1;
UPDATE account SET n = 100, change = '{"n": 5, "mail": "c"}' WHERE id = 1 RETURNING *;
SELECT (SELECT id FROM account WHERE n = 5), (SELECT id FROM account WHERE twice = 10), (SELECT id FROM account WHERE n::text = '5'), (SELECT id FROM account WHERE mail = 'c'), (SELECT id FROM account WHERE mail = 'a');
UPDATE account SET n = 6, change = '"skip"' RETURNING *;
UPDATE account SET n = 6, change = '"old"' WHERE id = 1 RETURNING *;
UPDATE account SET id = 8, change = '{"id": 1}' WHERE id = 1 RETURNING *;
UPDATE account SET change = '{"tenant": 30}' WHERE id = 1 RETURNING *;
SELECT a.id, tenant, note.id FROM account a JOIN note ON account = a.id WHERE a.id = 1;
UPDATE account SET change = '{"id": 5, "tenant": 20}' WHERE mail = 'c' RETURNING *;
UPDATE note SET change = '{"account": 5}' WHERE id = 2 RETURNING *;
UPDATE note SET change = '{"account": 9}' WHERE id = 2;
UPDATE kind SET change = '{"id": 4}' WHERE name = 'a' RETURNING *;
UPDATE kind SET change = '{"name": "b"}' WHERE id = 4;
INSERT INTO account (id, tenant, change) VALUES (9, 1, '{"id": 5}') ON CONFLICT (id) DO UPDATE SET change = jsonb_build_object('tenant', excluded.tenant, 'n', excluded.id + 2) RETURNING *;
INSERT INTO account (id, tenant, mail) VALUES (9, 1, 'b') ON CONFLICT (mail) DO UPDATE SET change = '"skip"' RETURNING *;
INSERT INTO note VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET change = '{"account": 2}' RETURNING *;
MERGE INTO account USING (VALUES (2)) s(id) ON account.id = s.id WHEN MATCHED THEN UPDATE SET change = '{"tenant": 77}';
MERGE INTO account USING (VALUES (2), (11)) s(id) ON account.id = s.id WHEN MATCHED THEN UPDATE SET change = '"skip"' WHEN NOT MATCHED THEN INSERT (change) VALUES ('"skip"');
SELECT a.*, note.id, name FROM account a LEFT JOIN note ON account = a.id LEFT JOIN kind ON kind.id = a.kind ORDER BY a.id, note.id;
SELECT note.id FROM note WHERE account = 2;
DELETE FROM account WHERE id = 5;

-- One statement in which only some rows get a new key, and each row changes other columns.
CREATE TABLE mixed (id int PRIMARY KEY, a int UNIQUE, b int, change jsonb);
CREATE INDEX ON mixed (b);
INSERT INTO mixed VALUES (1, 1, 1, '{"a": 10}'), (2, 2, 2, '{"id": 20}'), (3, 3, 3, '{"b": 30}'), (4, 4, 4, '"skip"');
CREATE TRIGGER patch BEFORE UPDATE ON mixed FOR EACH ROW EXECUTE FUNCTION patch();
WITH u AS (UPDATE mixed SET change = change RETURNING *) SELECT * FROM u ORDER BY id;
SELECT * FROM mixed WHERE a IN (2, 10) OR b = 30 ORDER BY id;

-- Defaults, identities and domains come before the trigger, and constraints after it.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE typed (id int GENERATED ALWAYS AS IDENTITY, s serial, p positive, c varchar(3), d numeric(4, 1) NOT NULL, change jsonb);
CREATE FUNCTION assign() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE NOTICE '%', NEW;
  NEW.d := 1.26; NEW.id := NEW.id + 100; NEW.p := NEW.p - 1; NEW.c := NEW.c || 'x';
  RETURN NEW;
END $$;
CREATE TRIGGER assign BEFORE INSERT OR UPDATE ON typed FOR EACH ROW EXECUTE FUNCTION assign();
INSERT INTO typed (p, c) VALUES (3, 'a') RETURNING *;
DO $$ BEGIN INSERT INTO typed (p) VALUES (1); EXCEPTION WHEN check_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
INSERT INTO typed (c) VALUES ('abc');
UPDATE typed SET d = NULL RETURNING *;

-- Results of the wrong shape.
CREATE TABLE shape (id int, v text);
CREATE TABLE same_shape (a int, b text);
INSERT INTO same_shape VALUES (7, 'other');
CREATE FUNCTION reshape() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE r record; s same_shape;
BEGIN
  CASE NEW.id
  WHEN 1 THEN RETURN ROW(1, 'row'::text);
  WHEN 2 THEN SELECT * INTO s FROM same_shape; RETURN s;
  WHEN 3 THEN SELECT 3, 'record'::text INTO r; RETURN r;
  WHEN 4 THEN RETURN ROW(4);
  WHEN 5 THEN RETURN ROW(5::bigint, 'x'::text);
  WHEN 7 THEN RETURN OLD;
  WHEN 8 THEN NEW := NULL; RETURN NEW;
  WHEN 9 THEN NEW := ROW(NULL::int, NULL::text); RETURN NEW;
  WHEN 10 THEN NEW.missing := 1;
  WHEN 11 THEN SELECT * INTO NEW FROM same_shape; RETURN NEW;
  ELSE NULL;
  END CASE;
END $$;
CREATE TRIGGER reshape BEFORE INSERT ON shape FOR EACH ROW EXECUTE FUNCTION reshape();
INSERT INTO shape VALUES (1), (2), (3), (7), (8), (9), (11) RETURNING *;
INSERT INTO shape VALUES (4);
INSERT INTO shape VALUES (5);
INSERT INTO shape VALUES (10);
INSERT INTO shape VALUES (12);

-- A trigger sees the earlier rows of its statement, however it reaches the table.
CREATE TABLE seen (id int PRIMARY KEY, n bigint);
CREATE VIEW seen_view AS SELECT * FROM seen;
CREATE FUNCTION count_stable() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(n) FROM seen';
CREATE FUNCTION count_plus(int) RETURNS bigint LANGUAGE sql AS 'SELECT count(n) + $1 FROM seen';
CREATE OPERATOR @# (RIGHTARG = int, FUNCTION = count_plus);
CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := count_stable(); RETURN NEW; END $$;
CREATE TRIGGER look BEFORE INSERT OR UPDATE ON seen FOR EACH ROW EXECUTE FUNCTION look();
INSERT INTO seen VALUES (1), (2) RETURNING n;
CREATE OR REPLACE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := (SELECT count(*) FROM "seen_view"); RETURN NEW; END $$;
INSERT INTO seen SELECT id + 2 FROM seen ORDER BY id RETURNING n;
CREATE OR REPLACE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := @# 0; RETURN NEW; END $$;
INSERT INTO seen VALUES (5), (6) RETURNING n;
CREATE OR REPLACE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT max(n) + 1 FROM ' || TG_TABLE_NAME INTO NEW.n; RETURN NEW; END $$;
WITH u AS (UPDATE seen SET n = 0 RETURNING n) SELECT array_agg(n ORDER BY n) FROM u;
INSERT INTO seen VALUES (6), (7), (1), (8) ON CONFLICT (id) DO UPDATE SET n = 0 RETURNING *;
INSERT INTO seen VALUES (9), (9), (10) ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO seen VALUES (11), (11) ON CONFLICT (id) DO UPDATE SET n = 0;
INSERT INTO seen VALUES (11), (11);
MERGE INTO seen USING (VALUES (20), (21)) s(id) ON seen.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id);
SELECT array_agg(n ORDER BY n) FROM seen WHERE id >= 20;
CREATE OR REPLACE FUNCTION look() RETURNS trigger LANGUAGE plpgsql STABLE AS $$ BEGIN NEW.n := (SELECT count(*) FROM seen); RETURN NEW; END $$;
INSERT INTO seen VALUES (30), (31) RETURNING n;
CREATE OR REPLACE FUNCTION look() RETURNS trigger LANGUAGE plpgsql STABLE AS $$ BEGIN DELETE FROM seen; RETURN NEW; END $$;
INSERT INTO seen VALUES (32);

-- A deferrable constraint is checked after the last row, also if the rows are written one by one.
CREATE TABLE ranked (id int PRIMARY KEY DEFERRABLE, place int UNIQUE DEFERRABLE);
INSERT INTO ranked VALUES (1, 1), (2, 2), (3, 3);
CREATE FUNCTION touch_seen() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE seen SET n = n WHERE false; RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE ON ranked FOR EACH ROW EXECUTE FUNCTION touch_seen();
UPDATE ranked SET place = place + 1;
UPDATE ranked SET id = 4 - id;
UPDATE ranked SET place = 2 WHERE id < 3;
SELECT * FROM ranked ORDER BY id;

-- Triggers that write their own table.
CREATE TABLE own (id int PRIMARY KEY, parent int REFERENCES own, n int DEFAULT 0, code text);
INSERT INTO own VALUES (1), (2), (3);
CREATE FUNCTION run() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF pg_trigger_depth() = 1 THEN EXECUTE TG_ARGV[0] USING coalesce(NEW.id, OLD.id); END IF;
  RETURN coalesce(NEW, OLD);
END $$;
CREATE TRIGGER run BEFORE UPDATE OR DELETE ON own FOR EACH ROW EXECUTE FUNCTION run('UPDATE own SET n = n + 1 WHERE id = $1');
UPDATE own SET n = 5 WHERE id = 1;
DELETE FROM own WHERE id = 1;
INSERT INTO own VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 5;
DO $$ BEGIN MERGE INTO own USING (VALUES (1)) s(id) ON own.id = s.id WHEN MATCHED THEN UPDATE SET n = 5; EXCEPTION WHEN triggered_data_change_violation THEN RAISE NOTICE 'rejected'; END $$;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE OR DELETE ON own FOR EACH ROW EXECUTE FUNCTION run('UPDATE own SET n = n + 1 WHERE id <> $1');
UPDATE own SET n = 5 WHERE id = 1;
UPDATE own SET n = 5;
DELETE FROM own;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('INSERT INTO own VALUES ($1 + 10)');
UPDATE own SET n = n + 1;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('SELECT FROM own WHERE id = $1 FOR UPDATE');
UPDATE own SET n = n + 1 WHERE id < 3;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('DO $d$ BEGIN UPDATE own SET n = 50; RAISE division_by_zero; EXCEPTION WHEN division_by_zero THEN NULL; END $d$');
UPDATE own SET n = n + 1 WHERE id < 3;
CREATE OR REPLACE TRIGGER run BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION run('DELETE FROM own WHERE id = $1');
INSERT INTO own VALUES (3, NULL, 33), (3, NULL, 34);
CREATE OR REPLACE TRIGGER run BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION run('DELETE FROM own WHERE id = $1 - 1');
INSERT INTO own VALUES (40, 999), (41, NULL);
CREATE OR REPLACE TRIGGER run BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION run('INSERT INTO own VALUES ($1)');
INSERT INTO own VALUES (50);
INSERT INTO own VALUES (50) ON CONFLICT DO NOTHING;
INSERT INTO own VALUES (51) ON CONFLICT (id) DO UPDATE SET n = 1;
CREATE OR REPLACE TRIGGER run AFTER INSERT OR UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('UPDATE own SET code = ''c'' || n WHERE id = $1');
INSERT INTO own VALUES (60), (61) RETURNING *;
UPDATE own SET n = 9 WHERE id = 60 RETURNING *;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE ON own EXECUTE FUNCTION run('INSERT INTO own VALUES (70)');
UPDATE own SET n = 7 WHERE id > 60;
CREATE OR REPLACE TRIGGER run BEFORE INSERT ON own EXECUTE FUNCTION run('DELETE FROM own WHERE id = 70');
INSERT INTO own SELECT * FROM own WHERE id = 70;
SELECT * FROM own ORDER BY id;
CREATE OR REPLACE TRIGGER run BEFORE UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('TRUNCATE own');
UPDATE own SET n = 0 WHERE id = 1;
CREATE OR REPLACE TRIGGER run AFTER UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('ALTER TABLE own DROP code');
UPDATE own SET n = 0 WHERE id = 1;
CREATE OR REPLACE TRIGGER run AFTER UPDATE ON own FOR EACH ROW EXECUTE FUNCTION run('CREATE TABLE made_by_trigger (id int)');
UPDATE own SET n = 0 WHERE id = 1;
SELECT * FROM made_by_trigger;

-- A soft delete.
CREATE FUNCTION hide() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE own SET code = 'deleted' WHERE id = OLD.id; RETURN NULL; END $$;
CREATE OR REPLACE TRIGGER run BEFORE DELETE ON own FOR EACH ROW EXECUTE FUNCTION hide();
DELETE FROM own WHERE id < 3 RETURNING *;
SELECT id FROM own WHERE code = 'deleted' ORDER BY id;

-- Row security checks the row that the trigger returns, and triggers run as the current role.
CREATE ROLE trigger_tenant;
CREATE TABLE secret (id int PRIMARY KEY, owner text, change jsonb);
CREATE TABLE secret_log (who text);
ALTER TABLE secret ENABLE ROW LEVEL SECURITY;
CREATE POLICY own_rows ON secret USING (owner = current_user);
INSERT INTO secret VALUES (1, 'other');
CREATE TRIGGER patch BEFORE INSERT OR UPDATE ON secret FOR EACH ROW EXECUTE FUNCTION patch();
CREATE TRIGGER trace AFTER UPDATE OR DELETE ON secret FOR EACH ROW EXECUTE FUNCTION trace();
CREATE FUNCTION log_role() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO secret_log VALUES (current_user = 'trigger_tenant'); RETURN NULL; END $$;
CREATE TRIGGER z AFTER DELETE ON secret EXECUTE FUNCTION log_role();
REVOKE EXECUTE ON FUNCTION patch FROM PUBLIC;
GRANT USAGE ON SCHEMA before TO trigger_tenant;
GRANT SELECT, INSERT, DELETE, UPDATE (change) ON secret TO trigger_tenant;
SET ROLE trigger_tenant;
INSERT INTO secret VALUES (2, 'other', '{"owner": "trigger_tenant"}') RETURNING *;
INSERT INTO secret VALUES (3, 'trigger_tenant', '{"owner": "other"}');
UPDATE secret SET change = '{"owner": "other"}';
UPDATE secret SET change = '{"owner": "other", "id": 4}';
UPDATE secret SET change = '{"id": 4}';
INSERT INTO secret VALUES (4, 'trigger_tenant') ON CONFLICT (id) DO UPDATE SET change = '{"owner": "other"}';
INSERT INTO secret VALUES (1, 'trigger_tenant') ON CONFLICT (id) DO UPDATE SET change = '{"owner": "trigger_tenant"}';
DELETE FROM secret;
RESET ROLE;
ALTER FUNCTION log_role SECURITY DEFINER;
SET ROLE trigger_tenant;
DELETE FROM secret;
RESET ROLE;
SELECT * FROM secret, secret_log;
DROP OWNED BY trigger_tenant;
DROP ROLE trigger_tenant;
