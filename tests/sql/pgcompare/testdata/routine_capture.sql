-- A routine cannot capture the calls of a built-in function, or of an extension's function, that has the same arguments.
CREATE SCHEMA rc_first;
CREATE SCHEMA rc_extensions;
CREATE SCHEMA rc_last;
CREATE ROLE rc_user;
GRANT ALL ON SCHEMA rc_first, rc_extensions, rc_last TO rc_user;
CREATE EXTENSION pgcrypto SCHEMA rc_extensions;
CREATE EXTENSION hstore SCHEMA rc_extensions;
CREATE EXTENSION "uuid-ossp" SCHEMA rc_extensions;
SET search_path = rc_first, rc_extensions, rc_last;
SET ROLE rc_user;
CREATE FUNCTION rc_last.generate_series(int, int) RETURNS SETOF int LANGUAGE sql AS 'SELECT -1';
CREATE FUNCTION rc_last.generate_series(text, text) RETURNS SETOF text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_last.jsonb_object_keys(jsonb) RETURNS SETOF text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_last.jsonb_to_record(jsonb) RETURNS record LANGUAGE sql AS 'SELECT -1';
CREATE FUNCTION rc_last.regexp_split_to_table(text, text) RETURNS SETOF text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_last.int4(bigint) RETURNS int LANGUAGE sql AS 'SELECT -1';
CREATE FUNCTION rc_last.text(int) RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_last.timestamptz(date, time) RETURNS timestamptz LANGUAGE sql AS 'SELECT NULL::timestamptz';
CREATE FUNCTION rc_last.date(text) RETURNS date LANGUAGE sql AS 'SELECT NULL::date';
CREATE FUNCTION rc_last.uuid(text) RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid';
CREATE FUNCTION rc_first.gen_random_uuid() RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid';
CREATE FUNCTION rc_last.digest(text, text) RETURNS bytea LANGUAGE sql AS $$SELECT ''::bytea$$;
CREATE FUNCTION rc_last.skeys(hstore) RETURNS SETOF text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_first.gen_salt(text) RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE VIEW rc_first.stored AS SELECT rc_last.digest('a', 'md5') AS mine, digest('a', 'md5') AS original, gen_salt('bf');

-- In the extension's schema, its signatures are taken.
CREATE FUNCTION rc_extensions.digest(text, text) RETURNS bytea LANGUAGE sql AS $$SELECT ''::bytea$$;
CREATE OR REPLACE FUNCTION rc_extensions.digest(text, text) RETURNS bytea LANGUAGE sql AS $$SELECT ''::bytea$$;
ALTER FUNCTION rc_last.digest SET SCHEMA rc_extensions;
CREATE FUNCTION rc_extensions.checksum(text, text) RETURNS bytea LANGUAGE sql AS $$SELECT ''::bytea$$;
ALTER FUNCTION rc_extensions.checksum RENAME TO digest;
CREATE FUNCTION rc_extensions.digest(int) RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
CREATE FUNCTION rc_extensions.uuid_generate_v7() RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
RESET ROLE;

SELECT generate_series(1, 2);
SELECT * FROM generate_series(1, 2), generate_series('a'::text, 'b'::text) AS other, rc_last.generate_series(1, 2) AS qualified;
SELECT jsonb_object_keys('{"a": 1}'::jsonb), regexp_split_to_table('a'::text, ','::text), skeys('a=>b'::hstore);
SELECT * FROM jsonb_to_record('{"a": 1}'::jsonb) AS r (a int);
SELECT int4(1::bigint), int4(1::smallint), text(1);
SELECT date('2020-02-03'), date('2020-02-03'::varchar), date('2020-02-03'::text), rc_last.date('2020-02-03');
SELECT int4('5'), text('a'), text(1::smallint), uuid('00000000-0000-0000-0000-000000000001');
SET TIME ZONE 'Europe/Berlin';
SELECT timestamptz(d, time '12:00') FROM (VALUES (date '2020-01-15'), (date '2020-07-15')) AS days (d) ORDER BY d;
RESET TIME ZONE;
SELECT gen_random_uuid() IS NULL, rc_first.gen_random_uuid() IS NULL;
SELECT digest('a'::text, 'md5'::text), rc_extensions.digest('a'::text, 'md5'::text), rc_last.digest('a', 'md5'), digest(1);
SELECT gen_salt('bf'), uuid_generate_v7();
TABLE stored;

-- An earlier schema of the search path does take precedence.
SET search_path = rc_last, rc_extensions, pg_catalog;
SELECT generate_series(1, 2), int4(1::bigint), digest('a'::text, 'md5'::text), skeys('a=>b'::hstore);

-- A superuser may replace an extension's function.
CREATE OR REPLACE FUNCTION rc_extensions.uuid_generate_v4() RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid';
SELECT uuid_generate_v4(), rc_extensions.uuid_generate_v4();

RESET search_path;
DROP SCHEMA rc_first, rc_extensions, rc_last CASCADE;
DROP ROLE rc_user;
