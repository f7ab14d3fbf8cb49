-- A schema with the features that make logical replication difficult. The role app owns the database.
CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION hstore;
CREATE EXTENSION ltree;
SET ROLE app;
CREATE SCHEMA "Odd Schema";
CREATE TYPE mood AS ENUM ('sad', 'fine');
CREATE TYPE point2 AS (x int, y text);
CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0);
CREATE SEQUENCE ticket START 100;
CREATE SEQUENCE unused;

CREATE TABLE author (
    id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    email citext NOT NULL UNIQUE,
    dropped int,
    mood mood,
    moods mood[],
    biography text
);
ALTER TABLE author DROP COLUMN dropped, ALTER biography SET STORAGE EXTERNAL;
CREATE TABLE post (
    id serial PRIMARY KEY,
    author int NOT NULL REFERENCES author ON DELETE CASCADE ON UPDATE CASCADE,
    serial_number bigint GENERATED ALWAYS AS IDENTITY,
    rank int UNIQUE DEFERRABLE,
    title varchar(40),
    length int GENERATED ALWAYS AS (length(title)) STORED,
    body text,
    attachment bytea
);
ALTER TABLE post ALTER body SET STORAGE EXTERNAL, ALTER attachment SET STORAGE EXTERNAL;
CREATE INDEX ON post (author);
CREATE INDEX ON post USING gin (title gin_trgm_ops);
CREATE INDEX ON post (lower(title)) WHERE rank > 0;
CREATE TABLE "Odd Schema"."All ""Types""" (
    "a key" citext, part char(3), n numeric, f float8, r real, b boolean, j json, jb jsonb, ts timestamptz, d date, i interval, u uuid,
    ip inet, bits bit(3), grid int[][], words text[], p point2, pos positive DEFAULT 1, v tsvector, c "char",
    PRIMARY KEY ("a key", part) INCLUDE (n)
);
CREATE TABLE outline (path ltree PRIMARY KEY, attrs hstore);
CREATE INDEX ON outline USING gist (path);
CREATE TABLE tag (post int, name text, PRIMARY KEY (post, name));
CREATE TABLE audit (what text, detail json, n int);
ALTER TABLE audit REPLICA IDENTITY FULL;
CREATE TABLE by_index (code text NOT NULL, n int);
CREATE UNIQUE INDEX by_index_code ON by_index (code);
ALTER TABLE by_index REPLICA IDENTITY USING INDEX by_index_code;
CREATE TABLE no_columns ();
ALTER TABLE no_columns REPLICA IDENTITY FULL;
CREATE TABLE scratch (id int PRIMARY KEY, n int);
CREATE TABLE reading (day int, sensor int, n int, PRIMARY KEY (day, sensor)) PARTITION BY RANGE (day);
CREATE TABLE reading_old PARTITION OF reading FOR VALUES FROM (0) TO (10);
CREATE TABLE reading_new PARTITION OF reading DEFAULT PARTITION BY HASH (sensor);
CREATE TABLE reading_new_0 PARTITION OF reading_new FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE reading_new_1 (n int, sensor int NOT NULL, day int NOT NULL);
ALTER TABLE reading_new ATTACH PARTITION reading_new_1 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON reading (n);
CREATE UNIQUE INDEX ON reading_old (sensor);
CREATE INDEX incomplete ON ONLY reading (sensor, n);
CREATE TABLE alarm (day int, sensor int, FOREIGN KEY (day, sensor) REFERENCES reading);
ALTER TABLE alarm REPLICA IDENTITY FULL;
CREATE TABLE queue (name text PRIMARY KEY);
CREATE TABLE job (queue text REFERENCES queue, id serial) PARTITION BY LIST (queue);
CREATE TABLE job_mail PARTITION OF job FOR VALUES IN ('mail');
CREATE TABLE job_other PARTITION OF job (PRIMARY KEY (id)) DEFAULT;
ALTER TABLE job_mail REPLICA IDENTITY FULL;
CREATE TABLE animal (id int PRIMARY KEY, name text, photo text);
CREATE TABLE bird (wings int, PRIMARY KEY (id)) INHERITS (animal);
CREATE TABLE parrot () INHERITS (bird);
CREATE TABLE pet_parrot () INHERITS (parrot);
ALTER TABLE animal ALTER photo SET STORAGE EXTERNAL;
ALTER TABLE parrot REPLICA IDENTITY FULL;
ALTER TABLE pet_parrot REPLICA IDENTITY FULL;

CREATE FUNCTION log_post() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
--
-- Name: forged; Type: TABLE; Schema: public; Owner: app
--
    INSERT INTO public.audit VALUES (TG_OP, '{"it''s":  1}', 1);
    RETURN NULL;
END $$;
CREATE TRIGGER log_post AFTER INSERT OR DELETE ON post FOR EACH ROW EXECUTE FUNCTION log_post();
CREATE TRIGGER log_job AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION log_post();
ALTER TABLE job_other DISABLE TRIGGER log_job;
CREATE TABLE booking (id int PRIMARY KEY, hours int4range, prices nummultirange, EXCLUDE USING gist (hours WITH &&));
CREATE VIEW titles AS SELECT title FROM post;
CREATE MATERIALIZED VIEW post_count AS SELECT count(*) AS n FROM post;
CREATE UNIQUE INDEX ON post_count (n);
ALTER MATERIALIZED VIEW post_count ALTER n SET STATISTICS 10, CLUSTER ON post_count_n_idx;
COMMENT ON TABLE post IS 'it''s; a -- table';
COMMENT ON TRIGGER log_post ON post IS 'logs';
ALTER TABLE tag ENABLE ROW LEVEL SECURITY;
CREATE POLICY visible ON tag USING (name <> 'secret');
GRANT SELECT ON titles, tag TO readers;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO readers;

INSERT INTO author (email, biography) SELECT 'a' || i, repeat('b', 3000 + i) FROM generate_series(1, 10) i;
INSERT INTO post (author, rank, title, body, attachment)
    SELECT 1 + i % 10, i, 'post ' || i, repeat('x', 3000 + i), repeat('y', 3000)::bytea FROM generate_series(1, 40) i;
INSERT INTO tag VALUES (1, 'secret'), (1, 'open');
INSERT INTO by_index VALUES ('a', 1), ('b', 2);
INSERT INTO scratch VALUES (1, 1);
INSERT INTO reading SELECT i, i, i FROM generate_series(1, 20) i;
INSERT INTO alarm VALUES (5, 5), (12, 12);
INSERT INTO queue VALUES ('mail'), ('print');
INSERT INTO job VALUES ('mail'), ('print');
-- The parents and their children have the same keys.
INSERT INTO pet_parrot SELECT i, 'parrot' FROM generate_series(1, 3) i;
INSERT INTO parrot TABLE pet_parrot;
INSERT INTO bird SELECT i, 'bird', repeat('b', 3000), 2 FROM generate_series(1, 3) i;
INSERT INTO animal SELECT i, 'animal', repeat('a', 3000) FROM generate_series(1, 3) i;
INSERT INTO booking SELECT i, int4range(i, i + 1), '{[1.5,2)}' FROM generate_series(1, 20) i;
