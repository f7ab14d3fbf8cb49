CREATE ROLE reader;
CREATE TABLE shelf (id bigserial PRIMARY KEY, name text NOT NULL DEFAULT 'x', price numeric(12,2) DEFAULT 0 CHECK (price >= 0), made timestamptz DEFAULT now(), code char(3), label varchar(20) DEFAULT 'l', list int[], "Odd name" boolean, CHECK (name IN ('a', 'b') OR price * 2 + 1 < 10));
CREATE TABLE pair (a int, b int GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (b, a));
CREATE TABLE late (id int, pair int);
ALTER TABLE late ADD PRIMARY KEY (id);
GRANT SELECT, UPDATE ON shelf TO reader;
ALTER TABLE pair ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON pair FOR SELECT TO reader USING (a > 0);
\d
\d shelf
\d+ shelf
\d pair
\d late
\d late_pkey
\d shelf_pkey
\d shelf_id_seq
\dt
\di
\ds
\dv
\dp
\df
\dT
\dC "char"
\du reader
\db
\dD
\dRp
\dP
\des
\ir mask_descriptions.psql
\dL
\dLS
\o \a
\dn+ public
CREATE DATABASE listed OWNER reader TEMPLATE template0 LOCALE 'C';
\l listed
DROP DATABASE listed;
DROP TABLE shelf, pair, late;
DROP ROLE reader;
