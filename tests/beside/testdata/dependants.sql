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
