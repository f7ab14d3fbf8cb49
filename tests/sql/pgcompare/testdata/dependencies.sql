-- What pg_depend, pg_shdepend and pg_rewrite tell of objects, as the tabs of a graphical tool ask for one of them.
CREATE ROLE dep_owner;
CREATE ROLE dep_reader;
CREATE SCHEMA dep AUTHORIZATION dep_owner;
CREATE TYPE dep.mood AS ENUM ('sad', 'glad');
CREATE DOMAIN dep.amount AS int CONSTRAINT positive CHECK (VALUE > 0);
CREATE SEQUENCE dep.ticket;
CREATE TABLE dep.person (id int PRIMARY KEY, mood dep.mood, moods dep.mood[], gone dep.mood, age int CHECK (age < 200));
ALTER TABLE dep.person DROP COLUMN gone;
CREATE TABLE dep.visit (person int REFERENCES dep.person, n dep.amount, ticket bigint DEFAULT nextval('dep.ticket'));
CREATE VIEW dep.adult AS SELECT id FROM dep.person WHERE age > 17;
CREATE POLICY few ON dep.visit TO dep_reader USING (ticket < 10);
CREATE POLICY known ON dep.visit USING (EXISTS (SELECT FROM dep.person p WHERE p.age = 1));
GRANT USAGE ON SCHEMA dep TO dep_reader;
GRANT SELECT ON dep.visit TO dep_reader, PUBLIC;
GRANT UPDATE (age) ON dep.person TO dep_reader;
ALTER SEQUENCE dep.ticket OWNER TO dep_owner;
ALTER TYPE dep.mood OWNER TO dep_owner;

-- What other tables and views need of a table is found by its number.
SELECT c.conname, d.refobjsubid, d.deptype FROM pg_depend d JOIN pg_constraint c ON c.oid = d.objid WHERE d.refobjid = 'dep.person'::regclass ORDER BY 1, 2, 3;
SELECT r.ev_class::regclass, d.refobjsubid FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid WHERE d.refobjid = 'dep.person'::regclass ORDER BY 2;
SELECT classid::regclass, deptype FROM pg_depend WHERE refobjid = 'dep.person_pkey'::regclass;
SELECT classid::regclass, deptype FROM pg_depend WHERE refobjid = 'dep.ticket'::regclass;
SELECT p.polname, d.refobjid::regclass, d.refobjsubid, d.deptype FROM pg_depend d JOIN pg_policy p ON p.oid = d.objid WHERE p.polrelid = 'dep.visit'::regclass ORDER BY 1, 3;

-- Types.
SELECT pg_describe_object(classid, objid, objsubid), deptype FROM pg_depend WHERE refobjid = 'dep.mood'::regtype ORDER BY 1;
SELECT objsubid, refobjid::regtype FROM pg_depend WHERE objid = 'dep.person'::regclass AND refclassid = 'pg_type'::regclass ORDER BY 1;
SELECT classid::regclass::text, objsubid, deptype FROM pg_depend WHERE refobjid = 'dep.amount'::regtype ORDER BY 1;
SELECT pg_describe_object(classid, objid, objsubid) FROM pg_depend WHERE refobjid = 'dep'::regnamespace ORDER BY 1;

-- Roles.
SELECT pg_describe_object(classid, objid, objsubid), deptype FROM pg_shdepend WHERE refobjid = 'dep_owner'::regrole ORDER BY 1;
SELECT classid::regclass::text, objsubid, refclassid::regclass, deptype, dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) FROM pg_shdepend WHERE refobjid = 'dep_reader'::regrole ORDER BY 1, 2;
SELECT refobjid::regrole, deptype FROM pg_shdepend WHERE objid = 'dep.visit'::regclass;
CREATE DATABASE dep_other OWNER dep_owner;
SELECT dbid, deptype FROM pg_shdepend WHERE refobjid = 'dep_owner'::regrole AND classid = 'pg_database'::regclass;
DROP DATABASE dep_other;

-- Every view has a rule.
SELECT pg_get_ruledef(oid, true) FROM pg_rewrite WHERE ev_class = 'dep.adult'::regclass;
SELECT split_part(pg_get_ruledef(oid), 'INSTEAD', 1) FROM pg_rewrite WHERE ev_class = 'dep.adult'::regclass;
SELECT pg_get_ruledef(0), pg_get_ruledef('dep.adult'::regclass);
SELECT rulename, ev_type FROM pg_rewrite WHERE ev_class = 'pg_tables'::regclass;
SELECT count(*) FROM pg_class c WHERE relhasrules AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid);

DROP SCHEMA dep CASCADE;
SELECT count(*) FROM pg_shdepend WHERE refobjid IN ('dep_owner'::regrole, 'dep_reader'::regrole);
DROP ROLE dep_owner, dep_reader;
