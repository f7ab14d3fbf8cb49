-- Publications omit unlogged tables.
CREATE SCHEMA staging;
CREATE UNLOGGED TABLE staging.scratch (id int PRIMARY KEY);
CREATE UNLOGGED TABLE staging.copied AS SELECT 1 AS n;
CREATE TABLE staging.kept (LIKE staging.scratch INCLUDING ALL);
CREATE PUBLICATION of_schema FOR TABLES IN SCHEMA staging;
CREATE PUBLICATION of_all FOR ALL TABLES;
CREATE PUBLICATION of_table FOR TABLE staging.scratch;
CREATE PUBLICATION of_table FOR TABLE staging.kept;
ALTER TABLE staging.kept SET UNLOGGED;
TRUNCATE staging.scratch;
SELECT relname, relpersistence FROM pg_class WHERE relnamespace = 'staging'::regnamespace ORDER BY 1;
SELECT pubname, tablename FROM pg_publication_tables WHERE schemaname = 'staging' ORDER BY 1, 2;
DROP PUBLICATION of_table;
ALTER TABLE staging.kept SET UNLOGGED;
ALTER TABLE staging.scratch SET LOGGED;
SELECT pubname, tablename FROM pg_publication_tables WHERE schemaname = 'staging' ORDER BY 1, 2;
DROP PUBLICATION of_schema, of_all;
DROP SCHEMA staging CASCADE;
