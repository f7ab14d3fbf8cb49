-- The kinds of statement with which change capture tools check a server, describe its tables and copy them.
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TYPE pair AS (n int, s text);
CREATE TABLE item (shop int, id int, mood mood, pair pair, hours int4range, PRIMARY KEY (id, shop));
CREATE TABLE coded (code int NOT NULL UNIQUE, label text);
CREATE TABLE event (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE event_low PARTITION OF event FOR VALUES FROM (0) TO (10);
ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key;
INSERT INTO item SELECT 1, g FROM generate_series(1, 10) g;

-- Checks of the server and the role
SHOW wal_level;
IDENTIFY_SYSTEM \gset
SELECT current_database(), system_identifier = :systemid FROM pg_control_system();
SELECT name, setting::int >= 2 FROM pg_settings WHERE name IN ('max_wal_senders', 'max_replication_slots') ORDER BY 1;
SELECT rolcanlogin, rolreplication, rolbypassrls, pg_has_role(oid, 'member') FROM pg_roles WHERE rolname = current_user;
SELECT array_position(ARRAY(SELECT roleid::regrole::text FROM pg_auth_members), 'absent')::bool, to_regproc('absent'), to_regtype('absent');
SELECT pg_is_in_recovery(), greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn());

-- A publication and a slot, which are created through the replication connection
SET statement_timeout = 90000 \; CREATE PUBLICATION p WITH (publish_via_partition_root = true);
ALTER PUBLICATION p SET TABLE item, event;
ALTER PUBLICATION p ADD TABLE coded;
SELECT puballtables, pubviaroot, pubinsert, pubtruncate, tablename FROM pg_publication JOIN pg_publication_tables USING (pubname) ORDER BY tablename;
CREATE_REPLICATION_SLOT "tools" LOGICAL pgoutput \gset
SELECT plugin, active, wal_status, restart_lsn <= confirmed_flush_lsn, confirmed_flush_lsn = :'consistent_point'
  FROM pg_replication_slots WHERE slot_name = 'tools' AND database = current_database();
SELECT slot_name, end_lsn >= :'consistent_point' FROM pg_replication_slot_advance('tools', pg_current_wal_lsn());
SELECT pg_logical_emit_message(false, 'heartbeat', '') > :'consistent_point';
SELECT * FROM pg_logical_emit_message(true, 'heartbeat', 'ping') AS emitted WHERE emitted < :'consistent_point';
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'tools';

-- Keys and types
SELECT relname, relreplident, attname FROM pg_class c JOIN pg_index ON indrelid = c.oid AND (indisprimary OR indisreplident)
  JOIN pg_attribute ON attrelid = c.oid AND attnum = ANY (indkey) WHERE relname IN ('item', 'coded') ORDER BY 1, array_position(indkey, attnum);
SELECT inhparent::regclass, inhrelid::regclass FROM pg_inherits WHERE inhparent = 'event'::regclass;
SELECT attname, attstorage, attnotnull, typtype, typcategory, typinput = 'array_in'::regproc,
    (SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid),
    (SELECT json_agg(f.atttypid ORDER BY f.attnum) FROM pg_attribute f WHERE f.attrelid = typrelid),
    (SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid)
  FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = 'item'::regclass AND attnum > 0 ORDER BY attnum;

-- The stream has no changes for the old rows of a table that gets a column.
ALTER TABLE item ADD stock int DEFAULT 7, ADD label text DEFAULT 'a "b"', ADD state mood DEFAULT 'ok', ADD since date DEFAULT '2020-02-03', ADD unset int;
ALTER TABLE coded ADD valid bool DEFAULT true;
ALTER TABLE item ALTER stock SET DEFAULT 8;
SELECT attname, atthasmissing, attmissingval, to_json(attmissingval) ->> 0 FROM pg_attribute WHERE attrelid = 'item'::regclass AND attnum > 4 ORDER BY attnum;
SELECT to_json(attmissingval) ->> 0 FROM pg_attribute WHERE attrelid = 'coded'::regclass AND attname = 'valid';

-- A copy without an exported snapshot
BEGIN;
SET TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE;
SET LOCAL lock_timeout = 10000;
LOCK TABLE item IN ACCESS SHARE MODE;
SELECT pg_current_wal_lsn() > '0/0', CASE WHEN pg_is_in_recovery() THEN '0'::xid8 ELSE pg_current_xact_id() END::text::bigint = txid_current();
SELECT min(id), max(id) FROM (SELECT id, ntile(2) OVER (ORDER BY id) AS part FROM item) parts GROUP BY part ORDER BY 1;
DECLARE rows CURSOR FOR SELECT id, stock FROM item WHERE id BETWEEN 6 AND 10 ORDER BY id;
FETCH 0 FROM rows;
FETCH 2 FROM rows;
COMMIT;
