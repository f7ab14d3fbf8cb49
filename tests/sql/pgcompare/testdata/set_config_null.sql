-- set_config with a NULL value resets the parameter.
SET lock_timeout = '5s';
SELECT set_config('lock_timeout', NULL, false);
SET search_path = pg_catalog;
BEGIN;
SELECT set_config('search_path', NULL, true);
COMMIT;
SHOW search_path;
SELECT set_config('search_path', NULL, false);
SELECT set_config('null_test.fresh', NULL, false);
SELECT current_setting('null_test.fresh');
RESET null_test.other;
SELECT current_setting('null_test.other');
SELECT set_config('no_such_parameter', NULL, false);
