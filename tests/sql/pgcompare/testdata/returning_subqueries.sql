-- A subquery in RETURNING runs before the next row is computed, and does not see the inserted rows.
CREATE TABLE numbered (id serial PRIMARY KEY, n int);
INSERT INTO numbered (n) VALUES (1), (2), (3) RETURNING (SELECT currval('numbered_id_seq') + 0 * n);
INSERT INTO numbered (n) SELECT generate_series(4, 6) RETURNING currval('numbered_id_seq') + (SELECT count(*) FROM numbered o WHERE o.n <= numbered.n);
INSERT INTO numbered (n) VALUES (7), (8) RETURNING (SELECT currval('numbered_id_seq'));
INSERT INTO numbered (n) VALUES (9), (10) RETURNING id, (SELECT nextval('numbered_id_seq') + count(*) FROM numbered o WHERE o.n <= numbered.n);
WITH i AS (INSERT INTO numbered (n) VALUES (11), (12) RETURNING (SELECT currval('numbered_id_seq') WHERE n > 0) AS c) SELECT c FROM i ORDER BY c;
INSERT INTO numbered VALUES (1, 0), (50, 0) ON CONFLICT (id) DO UPDATE SET n = 9 RETURNING (SELECT nextval('numbered_id_seq') + n);
DROP TABLE numbered;
