-- A small table is read in insertion order, if that is also the order of its key.
CREATE TABLE steps (name text, phase int);
INSERT INTO steps VALUES ('wash', 1);
INSERT INTO steps VALUES ('peel', 1), ('cut', 2), ('boil', 1), ('drain', 2), ('mash', 2), ('serve', 1);
INSERT INTO steps SELECT 'rest ' || g, 3 FROM generate_series(1, 40) g;
SELECT string_agg(name, ','), json_agg(name)::text, json_object_agg(name, phase)::text FROM steps;
SELECT phase, array_agg(name) FROM steps GROUP BY phase ORDER BY phase;
SELECT ARRAY(SELECT name FROM steps WHERE phase < 3);
SELECT ARRAY(SELECT name FROM steps LIMIT 4 OFFSET 3);
SELECT name, row_number() OVER (), lag(name) OVER () FROM steps ORDER BY name;
SELECT ARRAY(SELECT name || (SELECT count(*) FROM steps o WHERE o.phase = s.phase) FROM steps s);
SELECT p, (SELECT string_agg(name, ',') FROM steps WHERE phase = p) FROM generate_series(1, 3) p ORDER BY p;
CREATE VIEW early_steps AS SELECT upper(name) AS name FROM steps WHERE phase < 3;
SELECT array_agg(name) FROM early_steps;
CREATE TABLE copied_steps AS SELECT name FROM steps;
SELECT array_agg(name) FROM copied_steps;
CREATE TABLE numbered_steps (id serial PRIMARY KEY, name text, place bigint);
INSERT INTO numbered_steps (name) SELECT name FROM steps;
CREATE SEQUENCE places;
UPDATE numbered_steps SET place = nextval('places');
SELECT * FROM numbered_steps ORDER BY id;

-- New columns number the rows in that order.
ALTER TABLE copied_steps ADD COLUMN place bigint DEFAULT 10 * nextval('places');
ALTER TABLE copied_steps ALTER COLUMN name TYPE varchar(20) USING lower(name);
ALTER TABLE copied_steps ADD COLUMN id serial PRIMARY KEY;
SELECT * FROM copied_steps ORDER BY id;
ALTER TABLE copied_steps DROP CONSTRAINT copied_steps_pkey;
SELECT array_agg(id) FROM copied_steps;
DROP VIEW early_steps;
DROP TABLE steps, copied_steps, numbered_steps;
DROP SEQUENCE places;
