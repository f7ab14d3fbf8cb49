CREATE TABLE account (id int PRIMARY KEY, code int UNIQUE, balance int) WITH (placement = 'hash', 'placement.group' = 'id');
CREATE TABLE document (id int PRIMARY KEY, account int NOT NULL REFERENCES account ON UPDATE CASCADE ON DELETE CASCADE, state text) WITH ('placement.follow' = 'document_account_fkey');
CREATE TABLE page (id int PRIMARY KEY, document int NOT NULL REFERENCES document ON DELETE CASCADE) WITH ('placement.follow' = 'page_document_fkey');
CREATE TABLE rate (id int PRIMARY KEY, value int) WITH (placement = 'replicated');
CREATE TABLE event (kind int);
CREATE TABLE slot (id int PRIMARY KEY, hours int4range, EXCLUDE USING gist (hours WITH &&));
CREATE TABLE seat (id int PRIMARY KEY, number int UNIQUE DEFERRABLE);
CREATE TABLE backfilled (id int PRIMARY KEY);
CREATE TABLE retyped (n numeric, label text);
CREATE TABLE bulk (id int PRIMARY KEY, code int UNIQUE) WITH (placement = 'hash');
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TYPE pair AS (n int, s text);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE sample (
  id int PRIMARY KEY, flag bool, exact numeric(5, 2), approximate float8, padded char(3), bytes bytea, day date, instant timestamptz,
  span interval, document jsonb, token uuid, matrix int[], mood mood, moods mood[], pair pair, count positive, address inet, bits varbit,
  words tsvector, position pg_lsn, large text, doubled int GENERATED ALWAYS AS (id * 2) STORED
);
