CREATE ROLE admin SUPERUSER;
CREATE ROLE author;
SET ROLE admin;
CREATE SCHEMA s;
CREATE TABLE t (id int PRIMARY KEY, a text, b int NOT NULL, g int GENERATED ALWAYS AS (id + 1) STORED);
CREATE TABLE u (id int PRIMARY KEY, n int NOT NULL, m int);
CREATE TABLE s.x (id int);
CREATE VIEW v AS SELECT 1;
CREATE TEMPORARY TABLE scratch ();

CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert, truncate');
CREATE PUBLICATION listed FOR TABLE t (b, id, a), ONLY u, u;
CREATE PUBLICATION mixed FOR TABLES IN SCHEMA s, TABLE u, s.x WITH (publish_via_partition_root);
CREATE PUBLICATION empty WITH (publish = '');
COMMENT ON PUBLICATION listed IS 'two tables';
CREATE PUBLICATION listed;
CREATE PUBLICATION bad FOR TABLE v;
CREATE PUBLICATION bad FOR TABLE scratch;
CREATE PUBLICATION bad FOR TABLE pg_class;
CREATE PUBLICATION bad FOR TABLE missing;
CREATE PUBLICATION bad FOR t;
CREATE PUBLICATION bad FOR TABLE t (g);
CREATE PUBLICATION bad FOR TABLE t (a, a);
CREATE PUBLICATION bad FOR TABLE t (z);
CREATE PUBLICATION bad FOR TABLE t (a), t;
CREATE PUBLICATION bad FOR TABLE t (a), TABLES IN SCHEMA s;
CREATE PUBLICATION bad FOR TABLES IN SCHEMA pg_catalog;
CREATE PUBLICATION bad FOR TABLES IN SCHEMA missing;
CREATE PUBLICATION bad WITH (publish = 'select');
CREATE PUBLICATION bad WITH (colour = 'red');
ALTER PUBLICATION everything ADD TABLE t;
ALTER PUBLICATION listed ADD TABLE t;
ALTER PUBLICATION listed DROP TABLE s.x;
ALTER PUBLICATION listed RENAME TO mixed;
ALTER PUBLICATION mixed ADD TABLES IN SCHEMA s;
DROP PUBLICATION missing;
DROP PUBLICATION IF EXISTS missing;
\dRp
\dRp+
\d t
SELECT * FROM pg_publication_tables ORDER BY 1, 2, 3;
SELECT relid::regclass, attrs, qual FROM pg_get_publication_tables('listed') ORDER BY relid;
SELECT * FROM pg_get_publication_tables('missing');
SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = 'listed';

-- Transactions and dependencies
BEGIN;
ALTER PUBLICATION empty SET TABLES IN SCHEMA CURRENT_SCHEMA;
ALTER PUBLICATION empty RENAME TO filled;
SELECT tablename FROM pg_publication_tables WHERE pubname = 'filled' ORDER BY 1;
ROLLBACK;
CREATE SCHEMA gone CREATE TABLE y (id int);
CREATE TABLE z (id int, extra int);
CREATE PUBLICATION shrinking FOR TABLES IN SCHEMA gone, TABLE z;
ALTER PUBLICATION empty ADD TABLE z (id, extra);
ALTER TABLE z DROP extra;
ALTER TABLE z DROP extra CASCADE;
DROP SCHEMA gone CASCADE;
\dRp+ empty
\dRp+ shrinking
DROP TABLE z;
SELECT count(*) FROM pg_publication_rel;

-- Privileges
ALTER TABLE u OWNER TO author;
SET ROLE author;
CREATE PUBLICATION own;
SET ROLE admin;
GRANT CREATE ON DATABASE statements TO author;
SET ROLE author;
CREATE PUBLICATION own FOR ALL TABLES;
CREATE PUBLICATION own FOR TABLES IN SCHEMA public;
CREATE PUBLICATION own FOR TABLE t;
CREATE PUBLICATION own FOR TABLE u;
ALTER PUBLICATION listed SET (publish = 'insert');
ALTER PUBLICATION own OWNER TO admin;
DROP PUBLICATION listed;
SET ROLE admin;
ALTER PUBLICATION shrinking OWNER TO author;
REASSIGN OWNED BY author TO admin;
ALTER PUBLICATION own OWNER TO author;
DROP ROLE author;
DROP OWNED BY author;
DROP ROLE author;
\dRp

-- Replica identities
CREATE UNIQUE INDEX u_n ON u (n);
CREATE UNIQUE INDEX u_m ON u (m);
CREATE UNIQUE INDEX u_partial ON u (n) WHERE n > 0;
CREATE INDEX u_plain ON u (n);
ALTER TABLE u REPLICA IDENTITY USING INDEX u_m;
ALTER TABLE u REPLICA IDENTITY USING INDEX u_partial;
ALTER TABLE u REPLICA IDENTITY USING INDEX u_plain;
ALTER TABLE u REPLICA IDENTITY USING INDEX missing;
DROP INDEX u_m, u_partial, u_plain;
ALTER TABLE u REPLICA IDENTITY USING INDEX u_n;
ALTER TABLE u ALTER n DROP NOT NULL;
ALTER TABLE t REPLICA IDENTITY USING INDEX t_pkey;
ALTER TABLE s.x REPLICA IDENTITY FULL;
\d u
SELECT relname, relreplident, pg_get_replica_identity_index(oid) FROM pg_class WHERE relname IN ('t', 'u', 'x') ORDER BY 1;

-- pg_lsn
SELECT '16/b374d848'::pg_lsn, '1/0'::pg_lsn - '0/1', pg_wal_lsn_diff('0/0', 'FFFFFFFF/FFFFFFFF'), '0/1'::pg_lsn + 16.5, 1 + '0/1'::pg_lsn, '1/0'::pg_lsn - 1;
SELECT min(l), max(l), count(*) FILTER (WHERE l > '0/FF') FROM unnest('{0/FF,FFFFFFFF/0,1/0}'::pg_lsn[]) l;
SELECT '0/1'::pg_lsn - 2;
SELECT '0/1'::pg_lsn + 'NaN';
SELECT '1/123456789'::pg_lsn;
SHOW wal_level;
