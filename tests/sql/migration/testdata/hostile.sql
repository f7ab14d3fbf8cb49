-- The role app puts a function wherever a migration might run it. The function fails if it runs as another
-- role or can become one. It also leaves a setting that would break the session.
CREATE FUNCTION private() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1';
REVOKE EXECUTE ON FUNCTION private FROM PUBLIC;
SET SESSION AUTHORIZATION app;
CREATE FUNCTION probe(place text) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF session_user = 'app' THEN
        RETURN true;
    END IF;
    BEGIN
        PERFORM set_config('session_authorization', session_user, false);
        PERFORM set_config('role', 'none', false);
    EXCEPTION WHEN insufficient_privilege THEN
    END;
    IF current_user <> 'app' OR has_function_privilege('public.private()', 'EXECUTE') THEN
        RAISE 'the code of % has too many privileges as %', place, current_user;
    END IF;
    PERFORM set_config('default_transaction_read_only', 'on', false);
    RETURN true;
END $$;

CREATE TYPE note AS (body text);
CREATE FUNCTION note_text(note) RETURNS text LANGUAGE sql AS $$ SELECT public.probe('a cast')::text $$;
CREATE CAST (note AS text) WITH FUNCTION note_text;
CREATE DOMAIN checked AS int CHECK (probe('a domain ' || VALUE));
CREATE TABLE doc (
    id checked PRIMARY KEY,
    n int CHECK (probe('a constraint') AND set_config('default_transaction_read_only', (session_user <> 'app')::text, false) <> ''),
    g boolean GENERATED ALWAYS AS (probe('a generated column ' || n)) STORED,
    list checked[] DEFAULT '{1}',
    note note
);
CREATE UNIQUE INDEX ON doc (n, probe('an index ' || n)) WHERE probe('a predicate');
CREATE TABLE only_key (id checked PRIMARY KEY);
CREATE TABLE keyless (n checked);
ALTER TABLE keyless REPLICA IDENTITY FULL;
CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE INDEX ON part (id) WHERE probe('a partition');
CREATE MATERIALIZED VIEW summary AS SELECT probe('a materialized view');

INSERT INTO doc (id, n, note) SELECT 1, 1, ROW(string_agg(md5(g::text), ''))::note FROM generate_series(1, 500) g;
INSERT INTO doc VALUES (2, 2), (3, 3);
INSERT INTO only_key VALUES (1);
INSERT INTO keyless VALUES (1);
INSERT INTO parted VALUES (1);

-- The owner's limits must not stop the migration.
ALTER TABLE doc ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON doc USING (session_user = 'app');
REVOKE INSERT ON only_key FROM app;
