-- What programs that browse a server ask beside its tables: settings, its log, time zones, views of statistics.
SHOW log_destination;
SELECT name, setting, vartype FROM pg_settings
  WHERE name IN ('archive_mode', 'log_destination', 'logging_collector', 'listen_addresses', 'ssl', 'superuser_reserved_connections',
    'timezone_abbreviations', 'track_commit_timestamp') ORDER BY name COLLATE "C";
SELECT name, vartype FROM pg_settings
  WHERE name IN ('autovacuum', 'data_checksums', 'fsync', 'hot_standby', 'max_replication_slots', 'max_wal_senders') ORDER BY name COLLATE "C";
SELECT current_setting('port')::int = inet_server_port(), pg_size_bytes(current_setting('shared_buffers')) >= 8 * 1024 * 1024;
SET shared_buffers = '1GB';
SET log_destination = 'csvlog';
SET autovacuum = on;
SELECT set_config('port', '1', false);
SELECT pg_current_logfile(), pg_current_logfile('csvlog');
SELECT count(*) FROM pg_timezone_abbrevs;
SELECT * FROM pg_timezone_abbrevs WHERE abbrev IN ('UTC', 'CET', 'CEST', 'PDT', 'NPT', 'MSK', 'MSD', 'SGT') ORDER BY abbrev;
SELECT abbrev FROM pg_timezone_abbrevs WHERE now() AT TIME ZONE abbrev <> now() AT TIME ZONE 'UTC' + utc_offset;
CREATE TABLE browsed (id int PRIMARY KEY);
SELECT schemaname, relid::regclass FROM pg_stat_xact_user_tables WHERE relname IN ('browsed', 'pg_class');
SELECT schemaname, relid::regclass FROM pg_stat_xact_sys_tables WHERE relname IN ('browsed', 'pg_class');
SELECT count(*) FROM pg_stat_xact_all_tables WHERE relname IN ('browsed', 'pg_class');
SELECT * FROM pg_ident_file_mappings;
SELECT * FROM pg_config, pg_shmem_allocations, pg_backend_memory_contexts LIMIT 0;
DROP TABLE browsed;

-- Rules of access, and the sizes of values, whose numbers are each server's own.
SELECT * FROM pg_hba_file_rules WHERE line_number < 0;
SELECT DISTINCT type, database, user_name, auth_method, options, error FROM pg_hba_file_rules WHERE type = 'host' AND auth_method = 'trust' AND database = '{all}';
CREATE ROLE browsing;
SET ROLE browsing;
SELECT * FROM pg_hba_file_rules;
RESET ROLE;
DROP ROLE browsing;
SELECT * FROM pg_stat_progress_copy;
SELECT pg_column_size(true), pg_column_size(NULL::text), pg_column_size(repeat('x', 1000)) BETWEEN 1000 AND 1004, pg_column_size('abc') BETWEEN 4 AND 7;
SELECT pg_column_size(v) > pg_column_size(a), pg_column_size(a) > pg_column_size(a[1]) FROM (VALUES (ARRAY[1, 2], 'text')) v (a, b);
