-- Every role runs each of these statements outside a transaction block, the superuser last.
UPDATE s.t SET open = 100;
UPDATE s.pair SET b = 1;
UPDATE s.pair SET n = 1;
UPDATE s.pair SET m = 1;
DELETE FROM s.t WHERE open = 1;
VACUUM s.t;
REINDEX SCHEMA s;
REINDEX DATABASE postgres;
CREATE INDEX CONCURRENTLY x ON s.t (open);
DROP INDEX CONCURRENTLY s.x;
CREATE DATABASE x;
DROP DATABASE x;
DROP DATABASE closed;
