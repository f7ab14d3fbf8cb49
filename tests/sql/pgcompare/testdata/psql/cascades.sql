-- What depends on what is dropped is named, in PostgreSQL's order.
\set VERBOSITY default
CREATE SCHEMA plant;
CREATE TYPE plant.kind AS ENUM ('herb', 'tree');
CREATE SEQUENCE plant.numbers;
CREATE TABLE plant.beds (id serial PRIMARY KEY, kind plant.kind);
CREATE VIEW plant.all_beds AS SELECT id FROM plant.beds;
CREATE DOMAIN sort AS plant.kind;
CREATE TABLE seeds (id int PRIMARY KEY, one plant.kind UNIQUE CHECK (one <> 'tree'), other plant.kind, many plant.kind[], sort sort, bed int REFERENCES plant.beds);
CREATE VIEW herbs AS SELECT id FROM seeds WHERE one IS NULL;
CREATE VIEW few_herbs AS SELECT id FROM herbs;
CREATE VIEW sorted AS SELECT sort IS NULL AS unsorted FROM seeds;
CREATE VIEW both_beds AS SELECT id FROM plant.beds JOIN plant.all_beds USING (id);
CREATE TABLE labels (id int, label text DEFAULT 'No. ' || nextval('plant.numbers'));
DROP SEQUENCE plant.numbers;
DROP TABLE plant.beds;
DROP TABLE labels, plant.beds;
DROP TYPE plant.kind;
DROP SCHEMA plant;
BEGIN;
DROP TYPE plant.kind CASCADE;
\d seeds
ROLLBACK;
DROP SCHEMA plant CASCADE;
\d seeds
\dv
INSERT INTO labels (id) VALUES (1) RETURNING *;
DROP TABLE seeds, labels;
-- All that needs a column is named at once.
CREATE TABLE pots (id serial UNIQUE, size int, twice int GENERATED ALWAYS AS (id * 2) STORED);
CREATE TABLE tags (name text DEFAULT 'T' || nextval('pots_id_seq'), pot int);
CREATE VIEW pot_ids AS SELECT id FROM pots;
CREATE POLICY first_pots ON pots USING (id < 10);
ALTER TABLE tags ADD FOREIGN KEY (pot) REFERENCES pots (id);
INSERT INTO pots (size) VALUES (5);
ALTER TABLE pots DROP id;
ALTER TABLE pots DROP id CASCADE;
INSERT INTO tags (pot) VALUES (77) RETURNING *;
SELECT * FROM pots;
\d tags
DROP TABLE pots, tags;
-- Policies depend on what their subqueries read, directly or through a view.
CREATE TABLE gardeners (name text, bed int, shed int, gate int);
CREATE VIEW sheds AS SELECT shed FROM gardeners;
CREATE VIEW gates AS SELECT gate FROM gardeners;
CREATE TABLE tools (id int PRIMARY KEY, bed int);
CREATE POLICY by_bed ON tools USING (bed IN (SELECT bed FROM gardeners));
CREATE POLICY by_shed ON tools USING (id IN (SELECT shed FROM sheds));
CREATE POLICY by_gate ON tools FOR INSERT WITH CHECK (id IN (SELECT gate FROM gates));
CREATE POLICY by_name ON tools USING (EXISTS (SELECT FROM gardeners WHERE name = 'Ann'));
CREATE POLICY plain ON tools USING (id > 0);
ALTER TABLE gardeners DROP bed;
ALTER TABLE gardeners DROP shed;
DROP VIEW gates;
BEGIN;
DROP TABLE gardeners CASCADE;
SELECT policyname FROM pg_policies WHERE tablename = 'tools' ORDER BY 1;
ROLLBACK;
ALTER TABLE gardeners DROP bed CASCADE, DROP shed CASCADE;
DROP VIEW gates CASCADE;
SELECT policyname FROM pg_policies WHERE tablename = 'tools' ORDER BY 1;
DROP TABLE gardeners;
BEGIN;
CREATE ROLE gardener;
ALTER TABLE gardeners OWNER TO gardener;
ALTER POLICY plain ON tools TO gardener;
DROP OWNED BY gardener CASCADE;
SELECT policyname FROM pg_policies WHERE tablename = 'tools' ORDER BY 1;
ROLLBACK;
DROP TABLE gardeners, tools;
