-- Functions that applications commonly define.
CREATE TABLE item (id int PRIMARY KEY);
CREATE FUNCTION count_estimate(query text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE plan jsonb;
BEGIN
    EXECUTE 'EXPLAIN (FORMAT JSON) ' || query INTO plan;
    RETURN plan -> 0 -> 'Plan' -> 'Plan Rows';
END $$;
SELECT count_estimate('SELECT * FROM item') >= 0;
CREATE FUNCTION ordered_uuid(millis bigint, random uuid) RETURNS uuid LANGUAGE sql
    RETURN encode(overlay(uuid_send(random) PLACING substring(int8send(millis) FROM 3) FROM 1 FOR 6), 'hex')::uuid;
SELECT ordered_uuid(1700000000000, 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11');
DO $$ BEGIN PERFORM pg_advisory_xact_lock(hashtext('nightly report')); END $$;
