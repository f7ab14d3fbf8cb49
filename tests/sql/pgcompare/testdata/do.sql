-- DO as migration tools use it: so that a step can be done again.
DO $$ BEGIN CREATE TYPE feeling AS ENUM ('sad', 'ok'); EXCEPTION WHEN duplicate_object THEN null; END $$;
DO $$ BEGIN CREATE TYPE feeling AS ENUM ('sad', 'ok'); EXCEPTION WHEN duplicate_object THEN null; END $$;
CREATE TABLE felt (id int PRIMARY KEY, f feeling);
CREATE TABLE parts (id int PRIMARY KEY, felt int);
DO $$ BEGIN
 ALTER TABLE "parts" ADD CONSTRAINT "parts_fk" FOREIGN KEY ("felt") REFERENCES "public"."felt"("id") ON DELETE no action;
EXCEPTION
 WHEN duplicate_object THEN null;
END $$;
DO $$ BEGIN ALTER TABLE parts ADD CONSTRAINT parts_fk FOREIGN KEY (felt) REFERENCES felt; EXCEPTION WHEN duplicate_object OR duplicate_table THEN null; END $$;
SELECT conname FROM pg_constraint WHERE conrelid = 'parts'::regclass ORDER BY 1;
DO $$ BEGIN INSERT INTO felt VALUES (1, 'ok'); INSERT INTO felt VALUES (1, 'sad'); END $$;
SELECT count(*) FROM felt;
DO $$ BEGIN INSERT INTO felt VALUES (1, 'ok'); INSERT INTO felt VALUES (1, 'sad'); EXCEPTION WHEN unique_violation THEN INSERT INTO felt VALUES (2, 'sad'); END $$;
SELECT * FROM felt ORDER BY id;
DO $body$
BEGIN
  IF NOT EXISTS (SELECT 1 FROM information_schema.columns WHERE table_name = 'felt' AND column_name = 'why') THEN
    ALTER TABLE felt ADD COLUMN why text DEFAULT 'x;y';
  ELSIF (CASE WHEN true THEN false ELSE true END) THEN
    RAISE EXCEPTION 'no';
  ELSE
    UPDATE felt SET why = 'again';
  END IF;
END
$body$;
SELECT * FROM felt ORDER BY id;
DO 'BEGIN IF (SELECT count(*) FROM felt) > 5 THEN DELETE FROM felt; ELSE UPDATE felt SET why = ''few''; END IF; PERFORM 1/1; END' LANGUAGE plpgsql;
SELECT why FROM felt;
DO $$ BEGIN RAISE EXCEPTION 'bad 100%%'; END $$;
DO $$ BEGIN BEGIN PERFORM 1/0; EXCEPTION WHEN SQLSTATE '22012' THEN UPDATE felt SET why = 'zero'; END; EXECUTE 'UPDATE felt SET id = id'; END; $$;
SELECT DISTINCT why FROM felt;
DO $$ BEGIN DELETE FROM felt; PERFORM 1/0; EXCEPTION WHEN unique_violation THEN null; END $$;
SELECT count(*) FROM felt;
DO $$ BEGIN PERFORM 1/0; EXCEPTION WHEN others THEN RAISE NOTICE 'caught'; END $$;
DO $$ BEGIN SET LOCAL client_min_messages = 'ERROR'; RAISE WARNING USING ERRCODE = 'undefined_table', MESSAGE = 'none yet', DETAIL = 'It is made now.'; END; $$;
SHOW client_min_messages;
DO $$ BEGIN RAISE 'too old' USING HINT = 'Upgrade first.'; END $$;
DO $$ BEGIN RAISE EXCEPTION USING ERRCODE := 'AB123'; END $$;
DO $$ BEGIN RAISE USING MESSAGE = '5%', ERRCODE = 'check_violation'; END $$;
DO $$ BEGIN RAISE 'a' USING ERRCODE = '23505'; EXCEPTION WHEN unique_violation THEN null; END $$;
DO $$ BEGIN RAISE 'a' USING ERRCODE = '00000'; END $$;
DO $$ BEGIN RAISE 'a' USING ERRCODE = 'others'; END $$;
DO $$ BEGIN RAISE 'a' USING MESSAGE = 'b'; END $$;
DO $$ BEGIN RAISE 'a' USING COLOUR = 'b'; END $$;
DO $$ BEGIN RAISE USING; END $$;
DO $$ BEGIN SELECT 1; END $$;
DO $$ BEGIN PERFORM nothing; END $$;
DO $$ BEGIN UPDATE felt SET why = 1 END $$;
DO $$ BEGIN null; EXCEPTION WHEN nonsense THEN null; END $$;
DO $$ BEGN null; END $$;
BEGIN;
DO $$ BEGIN INSERT INTO felt VALUES (7, 'ok'); END $$;
ROLLBACK;
SELECT count(*) FROM felt;
BEGIN;
DO $$ BEGIN INSERT INTO felt VALUES (7, 'ok'); PERFORM 1/0; EXCEPTION WHEN division_by_zero THEN INSERT INTO felt VALUES (8, 'ok'); END $$;
COMMIT;
SELECT id FROM felt ORDER BY id;
DROP TABLE parts, felt;
DROP TYPE feeling;
