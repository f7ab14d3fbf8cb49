-- A domain depends on the type below it.
CREATE TYPE hue AS ENUM ('red', 'blue');
CREATE DOMAIN warm AS hue CHECK (VALUE = 'red');
CREATE DOMAIN hues AS hue[];
DROP TYPE hue;
CREATE TABLE wall (id int PRIMARY KEY, paint warm);
INSERT INTO wall VALUES (1, 'red');
DROP TYPE hue CASCADE;
SELECT * FROM wall;
SELECT typname FROM pg_type WHERE typname IN ('hue', 'warm', 'hues');
CREATE SCHEMA paints;
CREATE TYPE paints.hue AS ENUM ('red');
CREATE DOMAIN warm AS paints.hue;
DROP SCHEMA paints CASCADE;
SELECT typname FROM pg_type WHERE typname IN ('hue', 'warm');
-- OWNER TO beside other actions: all of them, or none.
CREATE ROLE painter;
CREATE TABLE brush (id serial PRIMARY KEY, width int);
INSERT INTO brush (width) VALUES (NULL);
ALTER TABLE brush OWNER TO painter, ALTER width SET NOT NULL;
SELECT relname FROM pg_class WHERE relowner = 'painter'::regrole ORDER BY 1;
ALTER TABLE brush ADD COLUMN n int, OWNER TO painter, DROP COLUMN width;
SELECT relname FROM pg_class WHERE relowner = 'painter'::regrole ORDER BY 1;
SELECT * FROM brush;
DROP TABLE brush;
DROP ROLE painter;
-- Installers ask for the language before they begin.
SELECT lanname, lanispl, lanpltrusted FROM pg_language WHERE lanname IN ('sql', 'plpgsql') ORDER BY 1;
-- Expressions depend on the types in them, and views on what is below their domains.
CREATE TYPE shade AS ENUM ('a');
CREATE DOMAIN shaded AS text CHECK (CASE VALUE WHEN 'x' THEN 'a'::shade END IS NOT NULL);
DROP TYPE shade;
DROP DOMAIN shaded;
CREATE TABLE shades (name text CHECK (CASE name WHEN 'x' THEN 'a'::shade END IS NOT NULL));
DROP TYPE shade;
DROP TABLE shades;
CREATE DOMAIN shaded AS shade;
CREATE VIEW one_shade AS SELECT 'a'::shaded::text AS a;
DROP TYPE shade CASCADE;
SELECT * FROM one_shade;
-- A member who does not inherit can give a table away.
CREATE ROLE apprentice NOINHERIT;
CREATE ROLE master;
CREATE ROLE stranger;
GRANT master TO apprentice;
CREATE SCHEMA workshop;
GRANT ALL ON SCHEMA workshop TO apprentice, master, stranger;
SET ROLE apprentice;
CREATE TABLE workshop.easel (id int PRIMARY KEY);
ALTER TABLE workshop.easel OWNER TO stranger;
ALTER TABLE workshop.easel OWNER TO master;
SELECT * FROM workshop.easel;
RESET ROLE;
DROP SCHEMA workshop CASCADE;
DROP ROLE apprentice, master, stranger;
-- Columns that are gone, or of another type, need it no more.
CREATE TYPE shade AS ENUM ('a', 'b');
ALTER TABLE wall ADD one shade DEFAULT 'a' CHECK (one <> 'b'), ADD two shade DEFAULT 'b';
CREATE INDEX ON wall (id) WHERE one = 'a';
ALTER TABLE wall DROP one, ALTER two DROP DEFAULT, ALTER two TYPE text;
DROP TYPE shade;
DROP TABLE wall;
-- A default knows its sequence under any name, also within an expression.
CREATE TABLE tickets (id serial, n int);
ALTER TABLE tickets ADD label text DEFAULT 'T' || nextval('tickets_id_seq');
ALTER SEQUENCE tickets_id_seq RENAME TO ticket_numbers;
INSERT INTO tickets (n) VALUES (1) RETURNING *;
ALTER TABLE tickets DROP id;
ALTER TABLE tickets DROP id CASCADE;
INSERT INTO tickets (n) VALUES (2) RETURNING *;
DROP TABLE tickets;
-- A sequence that goes with a column, or with its identity, is still needed.
CREATE TABLE counted (id int GENERATED ALWAYS AS IDENTITY, n serial);
CREATE TABLE drawing (v int DEFAULT nextval('counted_id_seq') + 1, w bigint DEFAULT setval('counted_id_seq', 50));
CREATE DOMAIN drawn AS int DEFAULT nextval('counted_n_seq');
ALTER TABLE counted ALTER id DROP IDENTITY;
ALTER TABLE counted DROP n;
ALTER SEQUENCE counted_id_seq RENAME TO counted_ids;
INSERT INTO drawing DEFAULT VALUES RETURNING *;
ALTER TABLE drawing ALTER v DROP DEFAULT;
ALTER TABLE counted ALTER id DROP IDENTITY;
DROP TABLE drawing;
DROP DOMAIN drawn;
ALTER TABLE counted ALTER id DROP IDENTITY, DROP n;
DROP TABLE counted;
