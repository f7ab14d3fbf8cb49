-- The type xid8, and the functions that change capture tools call before they start.
CREATE TABLE event (id xid8 PRIMARY KEY, others xid8[]);
INSERT INTO event VALUES ('18446744073709551615', '{1,2}'), (' 12', NULL), ('9223372036854775808', '{}'), ('0', '{NULL}');
SELECT * FROM event ORDER BY id;
SELECT min(id), max(id), count(*) FILTER (WHERE id > '12'), bool_or(id = '0'), bool_and(id <> '1') FROM event;
SELECT id::text::numeric FROM event WHERE id >= '12' AND id <= '9223372036854775808' AND id < '18446744073709551615' ORDER BY 1;
DROP TABLE event;
SELECT pg_current_xact_id()::text::bigint = txid_current(), pg_current_xact_id_if_assigned() = pg_current_xact_id();
SELECT CASE pg_is_in_recovery() WHEN 't' THEN '0'::xid8 ELSE pg_current_xact_id() END > '0';
SELECT pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(), pg_last_xact_replay_timestamp();
-- A transaction has no ID until it writes, locks a row or asks for one.
CREATE TABLE written (id int PRIMARY KEY);
SELECT txid_current_if_assigned(), pg_current_xact_id_if_assigned();
BEGIN;
SELECT count(*), txid_current_if_assigned() FROM written;
INSERT INTO written VALUES (1) RETURNING txid_current_if_assigned() IS NULL;
SELECT txid_current_if_assigned() = txid_current();
COMMIT;
BEGIN;
SELECT txid_current_if_assigned();
SELECT id FROM written FOR UPDATE;
SELECT pg_current_xact_id_if_assigned() IS NULL;
COMMIT;
DROP TABLE written;
