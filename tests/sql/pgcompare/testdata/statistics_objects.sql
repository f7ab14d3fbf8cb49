-- CREATE, ALTER and DROP STATISTICS, and what their objects depend on.
CREATE SCHEMA stx;
CREATE ROLE stx_other;
CREATE TABLE address (id int PRIMARY KEY, city text, zip text, street text, extra json);
CREATE VIEW address_view AS SELECT id, city FROM address;
CREATE VIEW listed AS SELECT stxname, stxnamespace::regnamespace, stxrelid::regclass, stxstattarget, stxkeys, stxkind, stxexprs,
    pg_get_statisticsobjdef(oid), pg_get_statisticsobjdef_columns(oid), pg_statistics_obj_is_visible(oid),
    obj_description(oid, 'pg_statistic_ext')
  FROM pg_statistic_ext;
CREATE STATISTICS by_place ON zip, city FROM address;
CREATE STATISTICS stx.by_street (mcv, ndistinct) ON city, street, id FROM address;
CREATE STATISTICS address (dependencies) ON id, zip FROM address;
CREATE STATISTICS by_place ON zip, street FROM address;
CREATE STATISTICS IF NOT EXISTS by_place ON zip, street FROM address;
CREATE STATISTICS wrong ON zip FROM address;
CREATE STATISTICS wrong ON zip, zip FROM address;
CREATE STATISTICS wrong ON zip, missing FROM address;
CREATE STATISTICS wrong ON zip, extra FROM address;
CREATE STATISTICS wrong ON id, id, id, id, id, id, id, id, id FROM address;
CREATE STATISTICS wrong (histogram) ON zip, city FROM address;
CREATE STATISTICS wrong ON id, city FROM address_view;
CREATE STATISTICS wrong ON id, city FROM missing;
CREATE STATISTICS missing.wrong ON id, city FROM address;
COMMENT ON STATISTICS by_place IS 'a city has few codes';
ALTER STATISTICS by_place SET STATISTICS 500;
ALTER STATISTICS address SET STATISTICS 20000;
ALTER STATISTICS address SET STATISTICS -2;
ALTER STATISTICS IF EXISTS missing SET STATISTICS 1;
ALTER STATISTICS missing RENAME TO other;
SELECT * FROM listed ORDER BY stxname;
SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend
  WHERE classid = 'pg_statistic_ext'::regclass ORDER BY 1, 2;
ALTER STATISTICS address SET STATISTICS -1;
ALTER STATISTICS address RENAME TO by_place;
ALTER STATISTICS address RENAME TO by_street;
ALTER STATISTICS by_street SET SCHEMA stx;
ALTER STATISTICS by_place SET SCHEMA stx;
ALTER STATISTICS stx.by_place SET STATISTICS -1; -- PostgreSQL forgets the target when a column changes its type
ALTER TABLE address RENAME zip TO "Code";
INSERT INTO address VALUES (1, 'a', '1', 's');
ALTER TABLE address ALTER "Code" TYPE int USING "Code"::int;
ANALYZE address;
SELECT * FROM listed ORDER BY stxname, stxkeys::text;
-- Only the owner of the table can create one, and only its own owner can change it.
GRANT ALL ON SCHEMA stx TO stx_other;
SET ROLE stx_other;
CREATE STATISTICS stx.foreign_one ON id, city FROM public.address;
ALTER STATISTICS stx.by_place RENAME TO taken;
DROP STATISTICS stx.by_place;
RESET ROLE;
ALTER STATISTICS stx.by_place OWNER TO stx_other;
SELECT stxname FROM pg_statistic_ext WHERE stxowner = 'stx_other'::regrole;
DROP OWNED BY stx_other;
DROP ROLE stx_other;
-- They go with their columns and tables, without CASCADE.
BEGIN;
ALTER TABLE address DROP street;
SELECT stxname, stxkeys FROM listed ORDER BY stxname;
ROLLBACK;
SELECT stxname, stxkeys FROM listed ORDER BY stxname, stxkeys::text;
DROP SCHEMA stx;
DROP SCHEMA stx CASCADE;
DROP STATISTICS IF EXISTS missing, by_street;
DROP STATISTICS by_street;
CREATE STATISTICS by_code ON "Code", street FROM address;
CREATE STATISTICS by_id ON id, city FROM address;
ALTER TABLE address DROP street;
SELECT stxname FROM listed;
DROP VIEW address_view;
DROP TABLE address;
SELECT stxname FROM listed;
DROP VIEW listed;
