-- Statements of the kinds that job queues use. A function in a unique index's predicate decides which jobs conflict.
CREATE TYPE chore_state AS ENUM ('ready', 'taken', 'done');
CREATE FUNCTION chore_blocks(mask bit(2), state chore_state) RETURNS boolean LANGUAGE sql IMMUTABLE
  AS $$ SELECT CASE state WHEN 'ready' THEN get_bit(mask, 0) WHEN 'taken' THEN get_bit(mask, 1) ELSE 0 END = 1 $$;
CREATE TABLE chore_lane (id int PRIMARY KEY, free boolean);
CREATE TABLE chore (id int PRIMARY KEY, lane int, rank int, state chore_state DEFAULT 'ready', tag text, mask bit(2),
  open boolean GENERATED ALWAYS AS (rank < 900) STORED);
CREATE UNIQUE INDEX ON chore (tag) WHERE tag IS NOT NULL AND chore_blocks(mask, state);
CREATE INDEX ON chore (rank) WHERE state = 'ready' AND open = true;
INSERT INTO chore_lane VALUES (1, true), (2, false);
INSERT INTO chore (id, lane, rank) SELECT g, CASE WHEN g <= 3 THEN 1 WHEN g <= 150 THEN 2 END, g * 3 FROM generate_series(1, 400) g;
PREPARE chore_add(int[], text[]) AS INSERT INTO chore (id, tag, rank, mask) SELECT unnest($1), unnest($2), 5000, B'10'
  ON CONFLICT (tag) WHERE tag IS NOT NULL AND chore_blocks(mask, state) DO UPDATE SET rank = chore.rank + 1 RETURNING id, rank, xmax <> 0;
EXECUTE chore_add('{501}', '{a}');
EXECUTE chore_add('{502}', '{a}');
EXECUTE chore_add('{503,504}', '{b,b}');
UPDATE chore SET state = 'taken' WHERE tag = 'a';
EXECUTE chore_add('{505}', '{a}');
UPDATE chore SET state = 'ready' WHERE id = 501;

-- The partial index provides the order only for the values of its predicate.
UPDATE chore SET state = 'done' WHERE id IN (2, 7);
PREPARE chore_first(chore_state, boolean) AS SELECT id FROM chore WHERE state = $1 AND open = $2 ORDER BY rank LIMIT 3;
EXECUTE chore_first('ready', true);
EXECUTE chore_first('done', true);
EXECUTE chore_first('ready', false);
EXECUTE chore_first(NULL, true);
SELECT id FROM chore WHERE state = 'ready' AND open = true ORDER BY rank DESC LIMIT 2 OFFSET 1;
SELECT id FROM chore WHERE state = 'ready' ORDER BY rank DESC LIMIT 2;

-- Workers take the first jobs whose lanes are free. After the first two, those come after many jobs of a busy lane.
PREPARE chore_take(int) AS WITH next AS (
    SELECT id FROM chore WHERE state = 'ready' AND open = true
    AND (lane IS NULL OR lane IN (SELECT id FROM chore_lane WHERE free FOR UPDATE SKIP LOCKED)) ORDER BY rank LIMIT $1 FOR UPDATE SKIP LOCKED),
  taken AS (UPDATE chore SET state = 'taken' FROM next WHERE chore.id = next.id RETURNING chore.id)
  SELECT count(*), min(id), max(id) FROM taken;
EXECUTE chore_take(1);
EXECUTE chore_take(2);
EXECUTE chore_take(0);
BEGIN;
INSERT INTO chore (id, rank) VALUES (600, 0);
UPDATE chore SET rank = 1 WHERE id = 399;
UPDATE chore_lane SET free = true;
EXECUTE chore_take(3);
ROLLBACK;
EXECUTE chore_take(NULL);
EXECUTE chore_take(1);

-- Results arrive as parallel arrays, which may be much longer than the planner assumes.
PREPARE chore_finish(int[], text[]) AS WITH input AS (SELECT unnest($1) AS id, unnest($2)::chore_state AS state),
  changed AS (UPDATE chore SET state = input.state FROM input WHERE chore.id = input.id AND chore.state = 'taken' RETURNING chore.*)
  SELECT c.id, c.state FROM chore c JOIN input USING (id) WHERE NOT EXISTS (SELECT FROM changed WHERE changed.id = c.id)
  UNION ALL SELECT id, state FROM changed ORDER BY id;
EXECUTE chore_finish('{1,3,4,999}', '{done,ready,done,done}');
SELECT count(*), sum(rank) FROM chore JOIN unnest(array_fill(5, '{3000}') || '{6,NULL}') n ON id = n;

-- Keys that are equal only in the part that an index stores are not ties.
CREATE TABLE chore_note (id int PRIMARY KEY, body text);
CREATE INDEX ON chore_note (body);
INSERT INTO chore_note SELECT g, repeat('x', 2000) || 999 - g FROM generate_series(1, 200) g;
SELECT id, body FROM chore_note ORDER BY body LIMIT 2;
