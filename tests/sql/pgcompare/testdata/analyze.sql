-- ANALYZE and what it is about.
CREATE TABLE analyzed (id integer PRIMARY KEY, kind text, n integer);
INSERT INTO analyzed SELECT g, CASE WHEN g % 4 = 0 THEN NULL ELSE 'k' || g % 2 END, 7 FROM generate_series(1, 400) g;
ANALYZE analyzed;
ANALYZE analyzed (kind, n);
VACUUM ANALYZE analyzed;
ANALYZE no_such_table;
VACUUM no_such_table;
SELECT attname, null_frac, avg_width, n_distinct, most_common_vals::text, most_common_freqs FROM pg_stats WHERE tablename = 'analyzed' AND attname <> 'id' ORDER BY attname;
SELECT reltuples FROM pg_class WHERE relname = 'analyzed';
SELECT a.kind, count(*), sum(b.n) FROM analyzed a JOIN analyzed b ON a.id = b.id + 1 WHERE a.kind = 'k1' OR b.kind IS NULL GROUP BY a.kind ORDER BY a.kind;
SELECT count(*) FROM analyzed a WHERE a.id > (SELECT avg(b.id) FROM analyzed b WHERE b.kind = a.kind);
SELECT count(*) FROM analyzed a WHERE a.id > (SELECT count(b.id) FROM analyzed b WHERE b.kind = a.kind);
SELECT a.id FROM analyzed a, analyzed b WHERE a.id = b.id AND a.id < 5 AND b.kind = 'k1' OR a.id = b.id AND a.id > 396 AND b.kind IS NULL ORDER BY 1;
DROP TABLE analyzed;
