SELECT current_database() AS back \gset
SET client_min_messages = warning; -- ssmr explains the cost of a locale in a notice
CREATE DATABASE ascii TEMPLATE template0 LC_COLLATE 'C' LC_CTYPE 'C';
CREATE DATABASE letters TEMPLATE template0 LC_COLLATE 'C' LC_CTYPE 'C.UTF-8';
CREATE DATABASE turkish TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'tr';
CREATE DATABASE ascii_copy TEMPLATE ascii;
SELECT datname, datcollate, datctype FROM pg_database WHERE datname IN ('ascii', 'ascii_copy', 'letters') ORDER BY 1;
\set VERBOSITY sqlstate
CREATE DATABASE mixed TEMPLATE ascii LC_CTYPE 'C.UTF-8';
\set QUIET on
\set probe 'SELECT upper(w), lower(w), initcap(w), w ILIKE ''ÉI%'', w ~ ''^\\w'', upper(w COLLATE "en-x-icu") FROM (VALUES (''éiß I'')) v (w)'
\c ascii_copy
SHOW lc_ctype;
:probe;
CREATE TABLE word (w text);
CREATE UNIQUE INDEX ON word (lower(w));
INSERT INTO word VALUES ('É'), ('é'), ('E'), ('e') ON CONFLICT (lower(w)) DO NOTHING;
SELECT w FROM word ORDER BY w;
\c letters
SHOW lc_ctype;
:probe;
\c turkish
:probe;
\c :back
DROP DATABASE ascii;
DROP DATABASE ascii_copy;
DROP DATABASE letters;
DROP DATABASE turkish;
