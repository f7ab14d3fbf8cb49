-- A whole row in a policy or a constraint has the present columns of its table.
CREATE ROLE wr_reader;
CREATE TABLE doc (id int PRIMARY KEY, kind text, CONSTRAINT not_bad CHECK (NOT to_jsonb(doc) @> '{"state": "bad"}'));
CREATE TABLE memo (id int PRIMARY KEY);
ALTER TABLE doc ALTER kind TYPE varchar(10);
GRANT SELECT ON doc, memo TO wr_reader;
ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
ALTER TABLE memo ENABLE ROW LEVEL SECURITY;
CREATE POLICY live ON doc USING (to_jsonb(doc) ->> 'deleted' IS NULL);
CREATE POLICY live ON memo USING (to_jsonb(memo) ->> 'deleted' IS NULL AND EXISTS (SELECT FROM doc));
ALTER TABLE doc ADD deleted date, ADD status text;
ALTER TABLE memo ADD removed date;
ALTER TABLE memo RENAME removed TO deleted;
ALTER TABLE doc RENAME status TO state;
INSERT INTO doc VALUES (1, 'a', NULL), (2, 'a', '2020-01-01');
INSERT INTO memo VALUES (1, NULL), (2, '2020-01-01');
INSERT INTO doc (id, state) VALUES (3, 'bad');
SET ROLE wr_reader;
SELECT id FROM doc;
SELECT id FROM memo;
RESET ROLE;
ALTER TABLE doc RENAME TO paper;
SELECT pg_get_constraintdef(oid), pg_get_expr(conbin, conrelid) FROM pg_constraint WHERE conname = 'not_bad';
SELECT qual FROM pg_policies WHERE tablename = 'paper';

-- A regclass constant keeps its name if it is compared as a number.
CREATE TABLE ref (target oid CONSTRAINT not_memo CHECK (target <> 'memo'::regclass));
CREATE POLICY not_memo ON ref USING (target <> 'memo'::regclass);
SELECT pg_get_constraintdef(oid) LIKE '%memo%' FROM pg_constraint WHERE conname = 'not_memo';
SELECT qual LIKE '%memo%' FROM pg_policies WHERE tablename = 'ref';
DO $$ BEGIN INSERT INTO ref VALUES ('memo'::regclass); EXCEPTION WHEN check_violation THEN INSERT INTO ref VALUES (1); END $$;
TABLE ref;
DROP TABLE ref, memo, paper;
DROP ROLE wr_reader;
