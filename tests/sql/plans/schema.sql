-- Load replaces :rows by the size of the smaller tables. The values that statements.sql names exist at every size.

CREATE TABLE users (id bigint PRIMARY KEY, email varchar(254) NOT NULL, name text NOT NULL, team_id int NOT NULL,
  manager_id bigint, active boolean NOT NULL, favorites bigint[] NOT NULL, created_at timestamptz NOT NULL);
INSERT INTO users SELECT g, 'user' || g || '@example.com', 'Name ' || g * 7919 % :rows, g % (:rows / 20), nullif(g / 4, 0), g % 10 <> 0,
  ARRAY[g, g + 500], timestamptz '2024-01-01 00:00+00' + g * interval '1 minute' FROM generate_series(1::bigint, :rows) g;
CREATE UNIQUE INDEX ON users (email);
CREATE INDEX ON users (upper(email));
CREATE INDEX ON users (name text_pattern_ops);
CREATE INDEX ON users (team_id);
CREATE INDEX ON users (manager_id);
CREATE INDEX ON users (created_at);

CREATE TABLE posts (id bigint PRIMARY KEY, author_id bigint NOT NULL, editor_id bigint, slug text NOT NULL, status text NOT NULL,
  score int NOT NULL, body text NOT NULL, meta jsonb NOT NULL, created_at timestamptz NOT NULL, deleted_at timestamptz);
INSERT INTO posts SELECT g, 1 + g * 31 % (:rows / 5), CASE WHEN g % 3 = 0 THEN 1 + g * 17 % :rows END, 'post-' || g,
  CASE WHEN g % 1000 = 7 THEN 'flagged' WHEN g % 10 = 3 THEN 'draft' ELSE 'published' END, g * 7919 % 1000, repeat(md5(g::text), 3),
  jsonb_build_object('ref', g), timestamptz '2024-01-01 00:00+00' + g / 2 * interval '1 minute',
  CASE WHEN g % 50 = 49 THEN timestamptz '2025-01-01 00:00+00' END FROM generate_series(1::bigint, 2 * :rows) g;
CREATE INDEX ON posts (author_id, created_at);
CREATE INDEX ON posts (editor_id);
CREATE INDEX ON posts (slug) WHERE deleted_at IS NULL;
CREATE INDEX ON posts (status);
CREATE INDEX ON posts (created_at, id);
CREATE INDEX ON posts USING gin (meta);

CREATE TABLE comments (id bigint PRIMARY KEY, post_id bigint NOT NULL, user_id bigint NOT NULL, body text NOT NULL, created_at timestamp NOT NULL);
INSERT INTO comments SELECT g, 1 + g * 13 % :rows, 1 + g * 7 % :rows, md5(g::text), timestamp '2024-01-01' + g * interval '1 minute'
  FROM generate_series(1::bigint, 3 * :rows) g;
CREATE INDEX ON comments (post_id);
CREATE INDEX ON comments (user_id);
CREATE INDEX ON comments (created_at);

CREATE TABLE tags (id int PRIMARY KEY, name text NOT NULL UNIQUE);
INSERT INTO tags SELECT g, 'tag' || g FROM generate_series(1, :rows) g;
CREATE TABLE post_tags (post_id bigint, tag_id int, PRIMARY KEY (post_id, tag_id));
INSERT INTO post_tags SELECT (g + 1) / 2, 1 + g * 11 % (:rows / 10) FROM generate_series(1, 2 * :rows) g;
CREATE INDEX ON post_tags (tag_id);

CREATE TABLE orders (id bigint PRIMARY KEY, user_id bigint NOT NULL, total numeric(10, 2) NOT NULL, placed_on date NOT NULL);
INSERT INTO orders SELECT :rows + g, 1 + g * 3 % (:rows / 5), g % 9973 / 100.0, date '2024-01-01' + g / 50 FROM generate_series(1, :rows) g;
CREATE INDEX ON orders (user_id, placed_on);
CREATE INDEX ON orders (placed_on);
CREATE TABLE archived_orders (id bigint PRIMARY KEY, user_id bigint NOT NULL, total numeric(10, 2) NOT NULL, placed_on date NOT NULL);
INSERT INTO archived_orders SELECT id - :rows, user_id, total, placed_on - 3000 FROM orders;
CREATE INDEX ON archived_orders (user_id, placed_on);

CREATE TABLE jobs (id bigint PRIMARY KEY, queue text NOT NULL, state text NOT NULL, priority int NOT NULL, run_at timestamptz NOT NULL,
  attempts int NOT NULL DEFAULT 0, locked_by text);
INSERT INTO jobs SELECT g, CASE WHEN g % 100 = 0 THEN 'mail' ELSE 'default' END, CASE WHEN g <= :rows / 2 THEN 'completed' ELSE 'available' END,
  0, timestamptz '2024-01-01 00:00+00' FROM generate_series(1, :rows) g;
CREATE INDEX ON jobs (priority);
CREATE INDEX ON jobs (state, queue, priority, run_at, id);
CREATE INDEX ON jobs (run_at, id) WHERE state = 'available';

CREATE TABLE events (user_id bigint NOT NULL, kind text NOT NULL, at timestamptz NOT NULL);
INSERT INTO events SELECT 1 + g % (:rows / 10), 'login', timestamptz '2024-01-01 00:00+00' + g * interval '1 second' FROM generate_series(1, :rows) g;
CREATE INDEX ON events (at);

CREATE TABLE promotions (id bigint PRIMARY KEY, during tstzrange NOT NULL);
INSERT INTO promotions SELECT g, tstzrange(at, at + interval '90 minutes')
  FROM generate_series(1, :rows) g, LATERAL (SELECT timestamptz '2024-01-01 00:00+00' + g * interval '1 hour') t (at);
CREATE INDEX ON promotions USING gist (during);

-- The first account has half of the invoices.
CREATE TABLE accounts (id int PRIMARY KEY, name text NOT NULL UNIQUE);
INSERT INTO accounts SELECT g, 'account' || g FROM generate_series(1, :rows / 50) g;
CREATE TABLE invoices (id bigint PRIMARY KEY, account_id int NOT NULL, issued_at timestamptz NOT NULL);
INSERT INTO invoices SELECT g, CASE WHEN g % 2 = 0 THEN 1 ELSE 1 + g / 2 % (:rows / 50) END, timestamptz '2024-01-01 00:00+00' - g * interval '1 minute'
  FROM generate_series(1, 2 * :rows) g;
CREATE INDEX ON invoices (account_id);
CREATE INDEX ON invoices (issued_at);

ALTER TABLE posts ADD FOREIGN KEY (author_id) REFERENCES users;
ALTER TABLE comments ADD FOREIGN KEY (post_id) REFERENCES posts ON DELETE CASCADE;
ALTER TABLE post_tags ADD FOREIGN KEY (post_id) REFERENCES posts ON DELETE CASCADE;

CREATE VIEW all_orders AS SELECT *, false AS archived FROM orders UNION ALL SELECT *, true FROM archived_orders;
CREATE VIEW latest_posts AS SELECT DISTINCT ON (author_id) * FROM posts ORDER BY author_id, created_at DESC, id;
CREATE VIEW user_totals AS SELECT user_id, count(*) AS orders, sum(total) AS total FROM orders GROUP BY user_id;
CREATE VIEW post_details AS SELECT p.id, p.slug, p.created_at, a.name AS author, e.name AS editor,
  (SELECT count(*) FROM comments c WHERE c.post_id = p.id) AS comments
  FROM posts p JOIN users a ON a.id = p.author_id LEFT JOIN users e ON e.id = p.editor_id;

ANALYZE users, posts, comments, tags, post_tags, orders, archived_orders, jobs, events, promotions, accounts, invoices
