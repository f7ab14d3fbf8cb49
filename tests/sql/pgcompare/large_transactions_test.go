//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var largeTransactions = flag.Int("large", 12, "the number of random transactions that spill to disk")

// largePlacements has the options of the parent table and of the child table.
var largePlacements = [][2]string{
	{"placement = 'hash'", "placement = 'hash'"},
	{"placement = 'least_loaded'", "placement = 'least_loaded'"},
	{"placement = 'hash', 'placement.group' = 'bucket'", "'placement.follow' = 'c_p_fkey'"},
	{"placement = 'replicated'", "placement = 'least_loaded', 'placement.group' = 'p'"},
}

const largeSchema = `DROP SCHEMA public CASCADE; CREATE SCHEMA public;
CREATE TABLE p (id int PRIMARY KEY, bucket int NOT NULL) /*ssmr WITH (%s) ssmr*/;
CREATE TABLE c (id int PRIMARY KEY, p int NOT NULL REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, u int UNIQUE, v int, tags int[], note text)
  /*ssmr WITH (%s) ssmr*/;
CREATE INDEX ON c (p); CREATE INDEX ON c (v); CREATE INDEX ON c USING gin (tags);
CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree INITIALLY DEFERRED, rank int UNIQUE DEFERRABLE, stamp int);
CREATE TABLE log (id int, rank int);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN IF NEW.id > 0 THEN NEW.stamp := NEW.rank + 1; END IF; RETURN NEW; END';
CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (NEW.id, NEW.rank); RETURN NULL; END';
CREATE FUNCTION bump(k int) RETURNS int LANGUAGE sql AS 'UPDATE c SET v = v + 1 WHERE id = k RETURNING v';
CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON tree FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TRIGGER log AFTER UPDATE ON tree FOR EACH ROW EXECUTE FUNCTION log();
INSERT INTO p SELECT g, g %% 7 FROM generate_series(0, 99) g;
INSERT INTO c SELECT g, g %% 100, g, g %% 50, ARRAY[g %% 60], 'note' FROM generate_series(1, 400) g;
INSERT INTO tree SELECT g, least(g + 100, 200), g FROM generate_series(1, 200) g`

// In the statements below, $k is a number from 2 to 5, $n is a number below 60, and $f is greater than all earlier keys. No result
// depends on the order in which rows are processed.
var largeWrites = []string{
	"UPDATE c SET v = v + $k",
	"UPDATE c SET v = id % 40, tags = ARRAY[v, $n] WHERE id % $k <> 0 RETURNING id, v",
	"UPDATE c SET note = repeat('x', 900) WHERE v = $n",
	"UPDATE c SET v = 1000 / (id - 390)",
	"UPDATE c SET u = u + $f WHERE id > $n AND u < 1000",
	"UPDATE c SET id = id + $f WHERE id % $k = 0 AND id < 1000",
	"UPDATE c SET p = id % 10 WHERE id % $k = 0",
	"UPDATE c SET v = o.v FROM c o WHERE o.id = c.id - $n RETURNING c.id, o.u",
	"UPDATE c SET v = (SELECT count(*) FROM c o WHERE o.v = c.v) WHERE id % 4 = 0",
	"UPDATE c SET v = v + 1 FROM generate_series(1, 2) g",
	"UPDATE p SET bucket = (bucket + $k) % 7",
	"UPDATE p SET id = id + $f WHERE id BETWEEN 10 AND 99 AND id % $k = 0",
	"DELETE FROM c WHERE id % $k = 0 RETURNING id, u",
	"DELETE FROM c USING p WHERE p.id = c.p AND bucket < $k",
	"DELETE FROM p WHERE id >= 10 AND id % $k = 0",
	"DELETE FROM c; INSERT INTO c SELECT g, g % 10, g, $n FROM generate_series($n, 400) g",
	"INSERT INTO c SELECT $f + g, g % 10, $f + g, g % 50 FROM generate_series(1, 200) g",
	"INSERT INTO c SELECT $f + id, p, NULL, (SELECT count(*) FROM c o WHERE o.id = $f + c.id / 2) FROM c WHERE id < 200 RETURNING id, v",
	"INSERT INTO c SELECT g, g % 10, NULL, $n FROM generate_series(200, 500) g ON CONFLICT (id) DO UPDATE SET v = c.v + 1 RETURNING id, v",
	"INSERT INTO c SELECT $f + g, g % 10, g, $n FROM generate_series(200, 500) g ON CONFLICT (u) DO UPDATE SET v = excluded.v",
	"INSERT INTO c SELECT g % 300, 1 FROM generate_series(1, 301) g ON CONFLICT (id) DO UPDATE SET v = 0",
	"INSERT INTO c SELECT 300 + g % 200, 1 FROM generate_series(1, 400) g ON CONFLICT DO NOTHING",
	"INSERT INTO c SELECT $f + g % 200, 1 FROM generate_series(1, 201) g RETURNING id",
	"MERGE INTO c USING generate_series(200, 500) g ON id = g WHEN MATCHED AND v < 9 THEN DELETE WHEN MATCHED THEN UPDATE SET v = $n WHEN NOT MATCHED THEN INSERT VALUES (g, 1)",
	"WITH gone AS (DELETE FROM c WHERE id % $k = 1 RETURNING id) INSERT INTO log SELECT id, (SELECT v FROM c WHERE c.id = gone.id) FROM gone",
	"SELECT id, v, bump(id), (SELECT v FROM c o WHERE o.id = c.id / 2) FROM c WHERE id < 250",
	"UPDATE c SET note = bump(401 - id)",
	"DO 'BEGIN FOR i IN 1..200 LOOP BEGIN UPDATE c SET v = v + 1 WHERE id IN (i, 7); PERFORM 1 / (i % $k); EXCEPTION WHEN division_by_zero THEN NULL; END; END LOOP; END'",
	"UPDATE tree SET rank = rank + 1",
	"INSERT INTO tree SELECT $f + g, $f + 150, $f + g FROM generate_series(1, 150) g",
	"ALTER TABLE c ALTER v TYPE int USING v + 1",
	"CREATE UNIQUE INDEX ON c (id, v)",
	"CREATE INDEX ON c (md5(note))",
}

var largeReads = []string{
	"SELECT * FROM c",
	"SELECT v, count(*), sum(u) FROM c GROUP BY v",
	"SELECT DISTINCT v FROM c",
	"SELECT * FROM c WHERE v = $n",
	"SELECT * FROM c WHERE v = $n OR p = $k OR id = 300",
	"SELECT * FROM c WHERE tags @> ARRAY[$n]",
	"SELECT * FROM c WHERE u IN ($n, 3$n) OR id = 2$n",
	"SELECT * FROM c WHERE id > 1$n ORDER BY id LIMIT $n",
	"SELECT * FROM c WHERE v % $k = 0 ORDER BY id DESC LIMIT $n",
	"SELECT * FROM c ORDER BY v, id LIMIT $k",
	"SELECT min(id), max(id), max(v) FROM c",
	"SELECT id FROM c WHERE v > $n FOR UPDATE",
	"SELECT c.id, bucket FROM c JOIN p ON p.id = c.p ORDER BY c.id LIMIT 1$n",
}

// TestLargeTransactionsMatchPostgres runs random transactions whose writes spill to disk, at each isolation level and with each kind
// of placement. They read their own writes in many ways, and roll back to savepoints.
func TestLargeTransactionsMatchPostgres(t *testing.T) {
	t.Parallel()
	s := startServers(t, tiny)
	ours, theirs := dial(t, s.ours()), dial(t, s.theirs())
	from := testrand.Seed(t)
	for n := from; n < from+uint64(*largeTransactions); n++ {
		var history []string
		for _, sql := range largeTransaction(n) {
			history = append(history, own.Replace(sql))
			got, want := rowsOf(t, ours, own.Replace(sql)), rowsOf(t, theirs, sql)
			if got != want {
				t.Fatalf("TEST_SEED=%d -large=1:\n%s;\n  ssmr:       %.400s\n  PostgreSQL: %.400s", n, strings.Join(history, ";\n"), got, want)
			}
			if theirs.TxStatus() == 'E' {
				history = append(history, "ROLLBACK TO s")
				same(t, ours, theirs, "ROLLBACK TO s")
			}
		}
		if o, err := run(ours, "SELECT x.* FROM unnest('{p,c,tree}'::text[]) t, ssmr.check_table(t) x"); err != nil || o.Code != "" || o.Rows != nil {
			t.Fatalf("TEST_SEED=%d -large=1: %v %v", n, o, err)
		}
	}
	if spills := counter(t, harness.Connect(t, s.node), "transaction_spills"); spills < 10*int64(*largeTransactions) {
		t.Errorf("the transactions spilled only %d times", spills)
	}
}

// largeTransaction returns the statements of one transaction, with those that precede and follow it.
func largeTransaction(seed uint64) []string {
	g, placement := writer{rand.New(rand.NewPCG(seed, 0))}, largePlacements[seed%4]
	list := []string{fmt.Sprintf(largeSchema, placement[0], placement[1])}
	add := func(choices ...string) {
		values := strings.NewReplacer("$k", fmt.Sprint(2+g.IntN(4)), "$n", fmt.Sprint(g.IntN(60)), "$f", fmt.Sprint(1000*len(list)))
		list = append(list, values.Replace(g.pick(choices...)))
	}
	add(largeWrites...)
	list = append(list, "BEGIN ISOLATION LEVEL "+[]string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}[seed%3], "SAVEPOINT s")
	for range 10 {
		add(largeWrites...)
		add(largeReads...)
		add("SAVEPOINT s", "SAVEPOINT s", "RELEASE s; SAVEPOINT s", "ROLLBACK TO s", "SELECT")
		add(largeReads...)
	}
	return append(list, "COMMIT", "TABLE p", "TABLE c", "TABLE tree", "TABLE log")
}
