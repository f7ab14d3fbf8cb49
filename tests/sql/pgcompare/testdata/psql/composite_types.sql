CREATE TYPE cx_point AS (x int, label varchar(5));
CREATE COLLATION cx_numeric (provider = icu, locale = 'en-u-kn-true');
CREATE TABLE cx_place (id int PRIMARY KEY, at cx_point DEFAULT '(1,a)', name text COLLATE cx_numeric, city text COLLATE "de-x-icu");
\dT cx_*
\d cx_point
\d cx_place
\dO cx_*
DROP TABLE cx_place;
DROP TYPE cx_point;
DROP COLLATION cx_numeric;
