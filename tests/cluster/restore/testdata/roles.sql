CREATE ROLE staff;
CREATE ROLE alice LOGIN PASSWORD 'wonderland' CONNECTION LIMIT 5 IN ROLE staff;
CREATE ROLE auditor NOINHERIT;
COMMENT ON ROLE staff IS 'everyone';
ALTER ROLE alice SET work_mem = '7MB';
ALTER PARTITION 1 SET (labels = 'region=us');
ALTER PARTITION 2 SET (labels = 'region=eu', capacity = '10GB');
