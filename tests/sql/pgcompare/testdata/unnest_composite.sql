-- unnest with several arrays expands composite elements, as ROWS FROM does.
CREATE TYPE uc_pair AS (a int, b text);
CREATE TABLE uc (id int PRIMARY KEY, pairs uc_pair[]);
INSERT INTO uc VALUES (1, ARRAY[(1, 'a')::uc_pair, NULL, (3, 'c')::uc_pair]), (2, '{}');
SELECT * FROM unnest(ARRAY[(1, 'a')::uc_pair], ARRAY[5, 6]);
SELECT x, y FROM unnest(ARRAY[(1, 'a')::uc_pair], ARRAY[5]) u (x, y);
SELECT * FROM unnest(ARRAY[5], ARRAY[(1, 'a')::uc_pair], ARRAY[(2, 'b')::uc_pair]) WITH ORDINALITY;
SELECT * FROM ROWS FROM (generate_series(1, 2), unnest(ARRAY[5], ARRAY[(1, 'a')::uc_pair]));
SELECT id, to_jsonb(u), u.b FROM uc, unnest(pairs, ARRAY[4, 5, 6]) u ORDER BY id, u.unnest;
CREATE VIEW uc_all AS SELECT id, u.* FROM uc, unnest(pairs, ARRAY[id]) u;
SELECT * FROM uc_all ORDER BY 1, 2, 4;
DROP VIEW uc_all;
DROP TABLE uc;
DROP TYPE uc_pair;
