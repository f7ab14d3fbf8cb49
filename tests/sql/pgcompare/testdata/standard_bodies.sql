-- A body of the form RETURN or BEGIN ATOMIC refers to objects, not to their names.
CREATE SCHEMA bodies;
CREATE SCHEMA bodies_lib;
SET search_path = bodies, bodies_lib;
CREATE TYPE bodies_lib.state AS ENUM ('new', 'done');
CREATE FUNCTION bodies_lib.twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1 * 2';
CREATE FUNCTION bodies_lib.times(text, int) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT repeat($1, $2)';
CREATE OPERATOR bodies_lib.* (LEFTARG = text, RIGHTARG = int, FUNCTION = times);
CREATE SEQUENCE numbers;
CREATE TABLE task (id int PRIMARY KEY, title text, state state, unused int, remark text);
CREATE TABLE note (id int PRIMARY KEY, body text, unused int);
CREATE VIEW open_task AS SELECT id, title, state FROM task WHERE state = 'new';
INSERT INTO note VALUES (1, 'x', 0), (2, 'y', 0);
CREATE FUNCTION add(label text, state state DEFAULT 'new') RETURNS int BEGIN ATOMIC INSERT INTO task (id, title, state) VALUES (nextval('numbers'), '<' || label * 2 || '>', add.state) RETURNING twice(task.id); END;
CREATE FUNCTION notes(wanted int) RETURNS TABLE (id int, body text, n int) STABLE BEGIN ATOMIC SELECT * FROM note WHERE id <= wanted ORDER BY body; END;
CREATE FUNCTION finish(which int) RETURNS text BEGIN ATOMIC UPDATE task SET state = 'done' FROM (SELECT body FROM note WHERE id = 1) n WHERE task.id = which RETURNING title || n.body; END;
ALTER TABLE task DROP COLUMN unused;
CREATE PROCEDURE upsert(which int) BEGIN ATOMIC INSERT INTO task (id, title) VALUES (which, 'a') ON CONFLICT (id) DO UPDATE SET title = task.title || excluded.title; END;
CREATE PROCEDURE merged() BEGIN ATOMIC MERGE INTO task USING note ON task.id = note.id + 10 WHEN MATCHED THEN UPDATE SET title = task.title || note.body WHEN NOT MATCHED THEN INSERT (id, title) VALUES (note.id + 10, body); END;
CREATE FUNCTION through(which int) RETURNS int BEGIN ATOMIC INSERT INTO open_task (id, title, state) VALUES (which, 'v', 'new'); UPDATE open_task SET title = open_task.title || '!' WHERE id = which; WITH gone AS (DELETE FROM open_task WHERE id = which - 1 RETURNING id) SELECT count(*)::int FROM gone; END;
CREATE FUNCTION grouped() RETURNS text RETURN (SELECT min(body) FROM (SELECT id, body FROM note GROUP BY id) g);
CREATE FUNCTION shout(word text) RETURNS text IMMUTABLE RETURN upper(shout.word::varchar);
CREATE PROCEDURE nothing() BEGIN ATOMIC END;
CREATE FUNCTION two() RETURNS int BEGIN ATOMIC ; SELECT 1;; RETURN 2; END;
CALL nothing();
VALUES (two(), add('a'), finish(1), through(20), grouped(), shout('a'));
CALL upsert(1);
CALL merged();
SELECT * FROM notes(1);

-- The dependencies.
SELECT routine_name, table_name FROM information_schema.routine_table_usage WHERE routine_schema = 'bodies' AND routine_name <> 'merged' ORDER BY 1, 2;
SELECT table_name, column_name FROM information_schema.routine_column_usage WHERE routine_name IN ('notes', 'finish') ORDER BY 1, 2;
SELECT routine_name, sequence_name FROM information_schema.routine_sequence_usage WHERE routine_schema = 'bodies';
SELECT split_part(specific_name, '_', 1), split_part(routine_name, '_', 1) FROM information_schema.routine_routine_usage WHERE specific_schema = 'bodies';
ALTER TABLE note DROP COLUMN unused;
ALTER TABLE note ALTER body TYPE varchar;
ALTER TABLE note DROP CONSTRAINT note_pkey;
DROP VIEW open_task;
DROP OPERATOR * (text, int);

-- Renames, new columns and new overloads do not change the meaning.
ALTER TABLE task RENAME TO job;
ALTER TABLE job RENAME remark TO comment;
ALTER TABLE job ADD which int DEFAULT 0, ADD body text;
ALTER VIEW open_task RENAME TO open_job;
ALTER TABLE note RENAME body TO content;
ALTER TABLE note ADD wanted int DEFAULT 0;
ALTER TABLE note SET SCHEMA bodies_lib;
ALTER SEQUENCE numbers RENAME TO job_numbers;
ALTER TYPE state RENAME VALUE 'done' TO 'closed';
ALTER TYPE state RENAME VALUE 'new' TO 'open';
ALTER TYPE state RENAME TO phase;
ALTER FUNCTION twice RENAME TO doubled;
ALTER FUNCTION add RENAME TO add_job;
ALTER FUNCTION shout RENAME TO yell;
ALTER OPERATOR * (text, int) SET SCHEMA bodies;
ALTER SCHEMA bodies_lib RENAME TO bodies_moved;
CREATE TABLE task (id int);
CREATE FUNCTION upper(varchar) RETURNS text LANGUAGE sql AS 'SELECT ''captured''';
VALUES (add_job('b'), finish(2), through(21), grouped(), yell('a'));
CALL upsert(2);
CALL merged();
SELECT * FROM notes(2);
SELECT id, title, state, which FROM job ORDER BY id;

-- The definitions can be executed again.
DO 'DECLARE d text; BEGIN FOR d IN SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = ''bodies''::regnamespace AND proname NOT IN (''yell'', ''grouped'') LOOP EXECUTE d; END LOOP; END';
VALUES (add_job('c'), finish(3), through(22), two());
CALL upsert(3);
CALL merged();
SELECT * FROM notes(2);
SELECT id, title, state, which FROM job ORDER BY id;

-- The caller needs privileges on the tables, but not on the schemas.
CREATE ROLE bodies_user;
GRANT USAGE ON SCHEMA bodies TO bodies_user;
SET ROLE bodies_user;
SELECT * FROM notes(2);
RESET ROLE;
GRANT SELECT ON bodies_moved.note TO bodies_user;
ALTER TABLE bodies_moved.note ENABLE ROW LEVEL SECURITY;
CREATE POLICY first ON bodies_moved.note USING (id = 1);
SET ROLE bodies_user;
SELECT * FROM notes(2);
RESET ROLE;
ALTER TABLE bodies_moved.note DROP COLUMN unused CASCADE;
SELECT * FROM notes(2);

-- Literals are read when the routine is created.
SET timezone = 'UTC';
CREATE FUNCTION midnight() RETURNS timestamptz RETURN '2020-01-01 00:00'::timestamptz;
SET timezone = 'Asia/Tokyo';
SELECT midnight();
RESET timezone;

-- A column cannot be dropped while a default needs it through a routine.
CREATE FUNCTION last_id() RETURNS int RETURN (SELECT max(id) FROM task);
CREATE TABLE later (n int DEFAULT last_id());
ALTER TABLE task DROP id;
INSERT INTO later DEFAULT VALUES RETURNING n;

-- A view keeps its operators and their precedence.
CREATE FUNCTION same(text, int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT length($1) = $2';
CREATE FUNCTION backwards(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT reverse($1)';
CREATE OPERATOR = (LEFTARG = text, RIGHTARG = int, FUNCTION = same);
CREATE OPERATOR - (RIGHTARG = text, FUNCTION = backwards);
CREATE OPERATOR !! (RIGHTARG = text, FUNCTION = backwards);
CREATE VIEW computed AS SELECT 'a'||t*2||'b' AS a, t || t = 1 | 4 AS b, -t * 2 * 2 || t AS c, !!t || 'z' AS d, (t OPERATOR(bodies.*) 1 + 1) AS e, length(t*3) * 2 AS f FROM (VALUES ('xy'::text)) v(t);
SELECT * FROM computed;
ALTER SCHEMA bodies RENAME TO bodies_renamed;
SELECT * FROM bodies_renamed.computed;
DO 'BEGIN EXECUTE ''CREATE VIEW bodies_renamed.again AS '' || pg_get_viewdef(''bodies_renamed.computed''); END';
SELECT * FROM bodies_renamed.again;
RESET search_path;
DROP SCHEMA bodies_renamed, bodies_moved CASCADE;
DROP ROLE bodies_user;
