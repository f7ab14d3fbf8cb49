-- What administration tools ask when they connect, and the scripts that they write.
SELECT set_config('bytea_output', 'hex', false) FROM pg_show_all_settings() WHERE name = 'bytea_output';
SELECT gss_authenticated, encrypted FROM pg_stat_gssapi WHERE pid = pg_backend_pid();
SELECT ssl, version FROM pg_stat_ssl WHERE pid = pg_backend_pid();
SELECT CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END;
SELECT client_addr, client_addr = inet_client_addr(), client_port = inet_client_port(), pg_blocking_pids(pid) FROM pg_stat_activity WHERE pid = pg_backend_pid();
SELECT inet_server_addr(), inet_server_port() > 0, pg_trigger_depth(), oidvectortypes('23 25'), pg_stat_clear_snapshot();
SELECT * FROM pg_timezone_names WHERE name IN ('UTC', 'Asia/Kolkata', 'Europe/Berlin') ORDER BY name;
SELECT current_setting('max_connections')::int > 0, current_setting('max_prepared_transactions');
SELECT name, version, installed FROM pg_available_extension_versions WHERE name = 'uuid-ossp';
SELECT age(datfrozenxid) >= 0 FROM pg_database WHERE datname = current_database();
SET deadlock_timeout = '2s';
SET default_with_oids = false;

CREATE SCHEMA tool;
CREATE TABLE tool.t (
    id int NOT NULL, a text COMPRESSION pglz COLLATE pg_catalog."default", b int, twice int GENERATED ALWAYS AS (b * 2) STORED,
    CONSTRAINT t_pkey PRIMARY KEY (id) USING INDEX TABLESPACE pg_default, UNIQUE (a) INCLUDE (b)) USING heap WITH (OIDS = FALSE) TABLESPACE pg_default;
CREATE INDEX ON tool.t (b) INCLUDE (a) TABLESPACE pg_default;
ALTER TABLE tool.t SET TABLESPACE pg_default, SET WITHOUT OIDS, ALTER b SET (n_distinct = 5);
ALTER INDEX tool.t_b_a_idx SET (fillfactor = 50);
ALTER INDEX tool.t_b_a_idx RESET (fillfactor);
ALTER INDEX tool.t_b_a_idx SET TABLESPACE pg_default;
CREATE INDEX t_lower ON tool.t (lower(a));
ALTER INDEX tool.t_lower ALTER COLUMN 1 SET STATISTICS 50;
ALTER INDEX tool.none SET (fillfactor = 50);
ALTER TABLE tool.t_b_a_idx RENAME TO by_b;
ALTER TABLE tool.none RENAME TO by_b;
SELECT indexdef FROM pg_indexes WHERE schemaname = 'tool' ORDER BY 1;
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'tool.t'::regclass ORDER BY 1;
INSERT INTO tool.t VALUES (1, 'a', 1), (2, 'a', 2);
DROP FUNCTION IF EXISTS tool.f(int) CASCADE;
DROP TRIGGER IF EXISTS none ON tool.t;
BEGIN;
DROP PROCEDURE IF EXISTS none;
COMMIT;

CREATE ROLE tool_user;
ALTER DEFAULT PRIVILEGES IN SCHEMA tool GRANT EXECUTE ON FUNCTIONS TO tool_user;
ALTER DEFAULT PRIVILEGES IN SCHEMA tool GRANT SELECT ON FUNCTIONS TO tool_user;
CREATE DATABASE tool_db;
ALTER DATABASE tool_db OWNER TO tool_user;
SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'tool_db';
CREATE ROLE tool_other;
GRANT tool_other TO tool_user WITH ADMIN OPTION;
SET ROLE tool_other;
ALTER DATABASE tool_db OWNER TO tool_other;
SET ROLE tool_user;
ALTER DATABASE tool_db OWNER TO tool_other;
SELECT * FROM information_schema.administrable_role_authorizations;
RESET ROLE;
DROP DATABASE tool_db;

-- information_schema
CREATE DOMAIN tool.small AS int CHECK (VALUE < 9);
CREATE TABLE tool.d (id serial, n tool.small);
CREATE VIEW tool.v AS SELECT a FROM tool.t WHERE b > 0;
GRANT SELECT, DELETE ON tool.v TO tool_user;
GRANT UPDATE (a) ON tool.t TO tool_user WITH GRANT OPTION;
GRANT ALL ON SEQUENCE tool.d_id_seq TO tool_user;
SELECT table_name, privilege_type FROM information_schema.table_privileges WHERE grantee = 'tool_user' ORDER BY 1, 2;
SELECT table_name, column_name, privilege_type, is_grantable FROM information_schema.column_privileges WHERE grantee = 'tool_user' ORDER BY 1, 2, 3;
SELECT count(*) FROM information_schema.role_column_grants WHERE table_schema = 'tool';
SELECT object_name, object_type, privilege_type FROM information_schema.usage_privileges WHERE grantee = 'tool_user';
SELECT table_name, column_name, dependent_column FROM information_schema.column_column_usage WHERE table_schema = 'tool';
SELECT domain_name, table_name, column_name FROM information_schema.column_domain_usage WHERE table_schema = 'tool';
SELECT udt_name, domain_name FROM information_schema.domain_udt_usage WHERE domain_schema = 'tool';
SELECT view_name, table_name, column_name FROM information_schema.view_column_usage WHERE view_schema = 'tool' ORDER BY 3;
SELECT object_name, object_type, dtd_identifier FROM information_schema.data_type_privileges WHERE object_schema = 'tool' ORDER BY 1, 3;
SELECT constraint_name, check_clause FROM information_schema.check_constraints WHERE constraint_name = 'small_check';
SELECT constraint_name, nulls_distinct FROM information_schema.table_constraints WHERE table_schema = 'tool' AND constraint_type <> 'CHECK' ORDER BY 1;
SELECT character_set_name, character_repertoire, form_of_use FROM information_schema.character_sets;
SELECT collation_name, pad_attribute FROM information_schema.collations WHERE collation_name = 'C';
SELECT count(*) FROM information_schema.foreign_servers;
CREATE DOMAIN tool.code AS varchar(7);
CREATE TABLE tool.measured (a tool.code, b text, c char(3), d bit(4), e smallint, f real, g numeric(6,2), h numeric, i date, j time(2), k interval, l interval day to second(1), m int[]);
SELECT attname, id, mod, information_schema._pg_char_max_length(id, mod), information_schema._pg_char_octet_length(id, mod),
    information_schema._pg_numeric_precision(id, mod), information_schema._pg_numeric_precision_radix(id, mod), information_schema._pg_numeric_scale(id, mod),
    information_schema._pg_datetime_precision(id, mod), information_schema._pg_interval_type(id, mod)
    FROM (SELECT attname, information_schema._pg_truetypid(a.*, t.*) AS id, information_schema._pg_truetypmod(a, t) AS mod
        FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = 'tool.measured'::regclass AND attnum > 0) c ORDER BY 1;
SELECT _pg_char_max_length(1043, 14);
DROP TABLE tool.measured;
DROP DOMAIN tool.code;

-- The types in a view or a policy are those that it was made with, whatever they are called now, and whoever reads it.
CREATE TYPE tool.mood AS ENUM ('sad', 'ok');
SELECT typinput FROM pg_type WHERE oid = 'tool.mood'::regtype;
SET search_path = tool;
CREATE VIEW moody AS SELECT 'ok'::mood > CAST('sad' AS "mood") AS a, mood 'ok' || '{sad}'::tool . mood [] IS NULL AS b, 1::small + 1 AS c;
CREATE POLICY moody ON t USING (b IN (SELECT n FROM d WHERE 'ok'::mood IS NOT NULL));
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
GRANT SELECT ON t, d TO tool_user;
GRANT USAGE ON SCHEMA tool TO tool_user;
RESET search_path;
SELECT * FROM tool.moody;
ALTER TYPE tool.mood RENAME TO temper;
SELECT * FROM tool.moody;
SET ROLE tool_user;
SELECT count(*) FROM tool.t;
RESET ROLE;
DROP POLICY moody ON tool.t;
DROP TYPE tool.temper;
DROP TYPE tool.temper CASCADE;
SELECT count(*) FROM pg_views WHERE viewname = 'moody';
DROP SCHEMA tool CASCADE;
DROP ROLE tool_user, tool_other;
