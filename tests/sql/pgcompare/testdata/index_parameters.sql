-- The storage parameters of indexes are validated, stored and shown.
CREATE SCHEMA tuned;
SET search_path = tuned;
CREATE VIEW shown AS SELECT relname, reloptions, pg_get_indexdef(oid) FROM pg_class WHERE relnamespace = 'tuned'::regnamespace AND relkind = 'i';
CREATE TABLE t (id int PRIMARY KEY WITH (fillfactor = 90), a int UNIQUE WITH (fillfactor = 80, deduplicate_items = off), list int[], r int4range,
  EXCLUDE USING gist (r WITH &&) WITH (buffering = auto) WHERE (a > 0));
CREATE INDEX t_a_idx ON t (a) WITH (fillfactor = '70', deduplicate_items) WHERE a > 0;
CREATE INDEX ON t USING gin (list) WITH (fastupdate = ON, gin_pending_list_limit = 128);
-- ssmr sends a notice that queries do not use this index.
SET client_min_messages = warning;
CREATE INDEX t_id_idx ON t USING brin (id) WITH (pages_per_range = 16, autosummarize = false);
RESET client_min_messages;
TABLE shown ORDER BY 1;
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't'::regclass ORDER BY 1;
ALTER INDEX t_a_idx SET (fillfactor = 50, vacuum_cleanup_index_scale_factor = 0.5);
ALTER INDEX t_id_idx RESET (pages_per_range, autosummarize);
ALTER INDEX t_a_key RESET (fillfactor, fastupdate);
ALTER INDEX t_pkey SET (deduplicate_items = 0);
ALTER TABLE t ALTER a TYPE bigint;
CREATE TABLE copied (LIKE t INCLUDING INDEXES);
SELECT relname, reloptions FROM shown ORDER BY 1;
DROP TABLE copied;
-- A primary key that is added later
CREATE TABLE late (id int);
ALTER TABLE late ADD PRIMARY KEY (id) WITH (fillfactor = 60);
SELECT * FROM shown WHERE relname = 'late_pkey';
ALTER TABLE late DROP CONSTRAINT late_pkey, ADD PRIMARY KEY (id);
SELECT * FROM shown WHERE relname = 'late_pkey';
BEGIN;
ALTER INDEX late_pkey SET (fillfactor = 10);
SELECT * FROM shown WHERE relname = 'late_pkey';
ROLLBACK;
SELECT * FROM shown WHERE relname = 'late_pkey';
-- Invalid parameters
CREATE INDEX ON t (a) WITH (fillfactor = 9);
CREATE INDEX ON t (a) WITH (fillfactor = full);
CREATE INDEX ON t (a) WITH (fillfactor);
CREATE INDEX ON t (a) WITH (fillfactor = 50, fillfactor = 60);
CREATE INDEX ON t (a) WITH (fastupdate = off);
CREATE INDEX ON t USING gin (list) WITH (fastupdate = maybe);
CREATE INDEX ON t USING gist (r) WITH (buffering = maybe);
ALTER INDEX t_id_idx SET (fillfactor = 50);
CREATE TABLE bad (id int PRIMARY KEY WITH (fillfactor = 101));
RESET search_path;
DROP SCHEMA tuned CASCADE;
