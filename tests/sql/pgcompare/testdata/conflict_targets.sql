-- ON CONFLICT names unique indexes over expressions, and partial ones.
CREATE TABLE member (id int PRIMARY KEY, email text, team int, gone bool NOT NULL DEFAULT false, state text DEFAULT 'new', note text);
CREATE UNIQUE INDEX member_email ON member (lower(email));
CREATE UNIQUE INDEX member_team ON member (team, state) WHERE NOT gone;
INSERT INTO member VALUES (1, 'Ada@x', 1, false, 'a', 'first'), (2, 'Bob@x', 2, true, 'a', 'second');
INSERT INTO member VALUES (3, 'ADA@X', 3) ON CONFLICT (lower(email)) DO NOTHING;
INSERT INTO member VALUES (3, 'ADA@X', 3) ON CONFLICT (lower(email)) DO UPDATE SET note = excluded.email || member.note RETURNING *;
INSERT INTO member AS m VALUES (3, 'ADA@X', 3) ON CONFLICT (lower(m.email)) DO UPDATE SET email = excluded.email WHERE m.id = 1 RETURNING *;
INSERT INTO member VALUES (3, 'ADA@X', 3) ON CONFLICT (lower(email), lower(email)) DO UPDATE SET team = 9 RETURNING *;
INSERT INTO member VALUES (3, 'c@x', 3) ON CONFLICT (upper(email)) DO NOTHING;
INSERT INTO member VALUES (3, 'c@x', 3) ON CONFLICT (lower(email), team) DO NOTHING;
INSERT INTO member VALUES (3, 'c@x', 3) ON CONFLICT (lower(email) DESC) DO NOTHING;
INSERT INTO member VALUES (3, 'c@x', 3) ON CONFLICT (email) DO NOTHING;
INSERT INTO member VALUES (4, 'd@x', 9, false, 'a') ON CONFLICT (team, state) WHERE NOT gone DO UPDATE SET note = 'met' RETURNING *;
INSERT INTO member VALUES (4, 'd@x', 9, false, 'a') ON CONFLICT (state, team) WHERE gone = false AND team > 0 DO UPDATE SET note = 'again' RETURNING *;
INSERT INTO member VALUES (5, 'e@x', 2, false, 'a') ON CONFLICT (team, state) WHERE NOT gone DO UPDATE SET note = 'met' RETURNING *;
INSERT INTO member VALUES (6, 'f@x', 2, true, 'a') ON CONFLICT (team, state) WHERE NOT gone DO UPDATE SET note = 'met' RETURNING *;
INSERT INTO member VALUES (7, 'f@x', 2) ON CONFLICT (team, state) DO NOTHING;
INSERT INTO member VALUES (7, 'f@x', 2) ON CONFLICT (team, state) WHERE gone DO NOTHING;
INSERT INTO member VALUES (7, 'f@x', 2) ON CONFLICT (team, state) WHERE gone = false OR team = 1 DO NOTHING;
INSERT INTO member VALUES (7, 'F@x', 8, false, 'a') ON CONFLICT (team, state) WHERE NOT gone DO NOTHING;
INSERT INTO member VALUES (7, 'h@x', 8, false, 'a') ON CONFLICT (coalesce(team, 0)) DO NOTHING;
CREATE UNIQUE INDEX member_note ON member (coalesce(note, ''), id);
INSERT INTO member VALUES (7, 'h@x', 8, false, 'a') ON CONFLICT (coalesce(note, ''), id) DO NOTHING;
CREATE UNIQUE INDEX member_open ON member (id, team) WHERE state = 'open';
INSERT INTO member VALUES (8, 'i@x', 8, false, 'open') ON CONFLICT (id, team) WHERE state = 'open' DO NOTHING;
INSERT INTO member VALUES (8, 'j@x', 8, false, 'open') ON CONFLICT (id, team) WHERE state = 'open' DO UPDATE SET email = excluded.email RETURNING *;
INSERT INTO member VALUES (8, 'k@x', 8, false, 'open') ON CONFLICT (id, team) WHERE state = 'shut' DO NOTHING;
SELECT * FROM member ORDER BY id;
DROP TABLE member;

-- Rows of one statement with the same primary key, where another key decides which of them are new.
CREATE TABLE twice (id int PRIMARY KEY, u int UNIQUE, v int);
INSERT INTO twice VALUES (1, 1, 0), (2, 2, 0);
INSERT INTO twice VALUES (5, 1, 0), (5, 9, 0), (5, 10, 0) ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO twice VALUES (6, 10, 0), (6, 11, 0) ON CONFLICT (u) DO NOTHING RETURNING *;
INSERT INTO twice VALUES (7, 1, 0), (7, 2, 0) ON CONFLICT (u) DO UPDATE SET v = 1 RETURNING *;
INSERT INTO twice VALUES (7, 1, 0), (7, 7, 0) ON CONFLICT (u) DO UPDATE SET v = 2 RETURNING *;
INSERT INTO twice VALUES (8, 20, 0), (8, 21, 0) ON CONFLICT (u) DO UPDATE SET v = 1 RETURNING *;
INSERT INTO twice VALUES (8, 20, 0), (8, 20, 0) ON CONFLICT (u) DO UPDATE SET v = 1 RETURNING *;
INSERT INTO twice VALUES (8, 20, 0), (8, 20, 0) ON CONFLICT (u) DO NOTHING RETURNING *;
INSERT INTO twice VALUES (9, NULL, 0), (9, NULL, 1) ON CONFLICT (u) DO NOTHING RETURNING *;
SELECT * FROM twice ORDER BY id;
DROP TABLE twice;

-- A target means all indexes that fit it.
CREATE TABLE several (id int PRIMARY KEY, a int, b int, c bool, n int UNIQUE, UNIQUE NULLS NOT DISTINCT (n));
CREATE UNIQUE INDEX ON several (a) WHERE c;
CREATE UNIQUE INDEX ON several (a) WHERE b > 0;
INSERT INTO several VALUES (1, 1, 0, true, NULL), (2, 2, 1, false, 2);
INSERT INTO several VALUES (3, 1, 0, true, 3), (4, 2, 1, false, 4) ON CONFLICT (a) WHERE c AND b > 0 DO NOTHING;
INSERT INTO several VALUES (3, 1, 1, true, 3), (4, 1, 1, false, 4) ON CONFLICT (a) WHERE c AND b > 0 DO UPDATE SET b = -1 RETURNING *;
INSERT INTO several VALUES (5, 5, 0, true, NULL) ON CONFLICT (n) DO UPDATE SET a = 7 RETURNING *;
CREATE UNIQUE INDEX ON several (b);
ALTER TABLE several ADD UNIQUE (b) DEFERRABLE;
INSERT INTO several VALUES (6, 6, 6, true, 6) ON CONFLICT (b) DO NOTHING;
DROP TABLE several;
