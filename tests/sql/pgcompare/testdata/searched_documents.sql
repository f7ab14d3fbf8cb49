-- Documents as feed readers and wikis store them: search vectors that statements or triggers maintain, ranked
-- pages of results, and tombstones for deleted rows.
SET default_text_search_config = 'english';
CREATE TYPE sd_status AS ENUM ('unread', 'read');
CREATE TABLE sd_item (id bigserial PRIMARY KEY, feed int NOT NULL, hash text NOT NULL, title text, body text, status sd_status DEFAULT 'unread', day date, UNIQUE (feed, hash));
CREATE TABLE sd_tombstone (feed int, hash text, PRIMARY KEY (feed, hash));
INSERT INTO sd_item (feed, hash, title, body, day) VALUES (1, 'a', 'Gardening', 'Sow the beans', '2024-03-01'), (1, 'b', 'Tomatoes', 'Dry gardens need a garden hose', '2024-03-02'), (2, 'a', 'Trains', NULL, '2024-03-03');

-- A migration adds the vectors to existing rows, and later replaces the index with a partial one.
BEGIN;
ALTER TABLE sd_item ADD COLUMN words tsvector;
UPDATE sd_item SET words = setweight(to_tsvector(substring(coalesce(title, '') FOR 1000)), 'A') || setweight(to_tsvector(coalesce(body, '')), 'B');
CREATE INDEX sd_words ON sd_item USING gin (words);
COMMIT;
BEGIN;
DROP INDEX sd_words;
CREATE INDEX sd_words ON sd_item USING gin (words) WHERE status <> 'read';
COMMIT;

PREPARE sd_add AS INSERT INTO sd_item (feed, hash, title, day, words) SELECT $1, $2, $3, $4, setweight(to_tsvector($3), 'A')
  WHERE NOT EXISTS (SELECT FROM sd_tombstone WHERE feed = $1 AND hash = $2) RETURNING words;
EXECUTE sd_add(2, 'b', 'Garden birds', '2024-03-04');
PREPARE sd_search AS SELECT title, count(*) OVER () FROM sd_item WHERE status <> 'read' AND words @@ websearch_to_tsquery($1)
  ORDER BY ts_rank(words, websearch_to_tsquery($1)) - extract(epoch FROM timestamp '2024-04-01' - day)::float * 0.0000001 DESC LIMIT 2;
EXECUTE sd_search('gardens');
EXECUTE sd_search('garden -bird -hose');
EXECUTE sd_search('"garden hose" or train');
-- Only PostgreSQL sends a notice for a query that consists of stop words.
SET client_min_messages = warning;
EXECUTE sd_search('the');
RESET client_min_messages;
UPDATE sd_item SET status = 'read' WHERE feed = 2;
EXECUTE sd_search('gardens');

-- Deleted rows leave tombstones, which keep them from being added again.
WITH old AS (SELECT id FROM sd_item WHERE status = 'read' ORDER BY day DESC FOR UPDATE SKIP LOCKED LIMIT 1),
  gone AS (DELETE FROM sd_item USING old WHERE sd_item.id = old.id RETURNING feed, hash)
  INSERT INTO sd_tombstone SELECT * FROM gone ON CONFLICT (feed, hash) DO NOTHING;
EXECUTE sd_add(2, 'b', 'Garden birds', '2024-03-04');
SELECT feed, hash FROM sd_item ORDER BY 1, 2;

-- A trigger that is created with its table maintains the vectors. It has the name of its function and of an index.
BEGIN;
CREATE TABLE sd_text (id serial PRIMARY KEY, body text);
CREATE TABLE sd_revision (page int, address text);
ALTER TABLE sd_text ADD words tsvector;
CREATE FUNCTION sd_index() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF TG_OP = 'INSERT' OR NEW.body != OLD.body THEN NEW.words = to_tsvector(replace(NEW.body, '/', ' ')); END IF; RETURN NEW; END $$;
CREATE TRIGGER sd_index BEFORE INSERT OR UPDATE ON sd_text FOR EACH ROW EXECUTE PROCEDURE sd_index();
CREATE INDEX sd_index ON sd_text USING gin (words);
INSERT INTO sd_text (body) VALUES ('robins/eat beetles'), ('robins eat worms and sing'), ('wrens sing and sing');
SELECT lastval();
INSERT INTO sd_revision VALUES (1, 'text:1'), (1, 'text:2'), (2, 'text:3'), (3, 'elsewhere');
COMMIT;

-- The trigger leaves alone a vector that a statement clears, and follows a change of the text.
UPDATE sd_text SET words = NULL WHERE words IS NOT NULL AND id IN
  (SELECT DISTINCT substring(address FROM '^text:([0-9]+)$')::int AS n FROM sd_revision WHERE page = 1 ORDER BY n DESC OFFSET 1);
SELECT page, ts_rank(words, to_tsquery('sing | beetle'), 5) AS score FROM sd_revision, sd_text
  WHERE id = substring(address FROM '^text:([0-9]+)$')::int AND words @@ to_tsquery('sing | beetle') ORDER BY score DESC, page;
UPDATE sd_text SET body = 'wrens eat spiders' WHERE id = 3;
SELECT id, words FROM sd_text ORDER BY id;
SELECT id FROM sd_text WHERE words @@ to_tsquery('eating & !worm') ORDER BY id;
SELECT to_tsquery('one two');

DEALLOCATE ALL;
DROP TABLE sd_item, sd_tombstone, sd_text, sd_revision;
DROP FUNCTION sd_index;
DROP TYPE sd_status;
