package execution

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startBuildTest adds the table big, whose partitions are large enough to build their indexes by sorting.
func startBuildTest(t *testing.T) session {
	s := startIndexTest(t)
	s.exec(`CREATE TABLE big (id int PRIMARY KEY, code int, parent bigint, tags text[]);
		INSERT INTO big SELECT g, g * 7919 % 10007, 1 + g % 1000, ARRAY['all', 't' || g] FROM generate_series(1, 10000) g`)
	s.slowDownSyncs()
	return s
}

func (s session) wantConsistent(table string) {
	s.Helper()
	s.awaitIndexBuilds()
	s.want("SELECT * FROM ssmr.check_table('"+table+"')", "")
}

// logEntriesOf returns the number of log entries that a statement takes.
func (s session) logEntriesOf(sql string) int {
	s.Helper()
	before := testcluster.Server(s.node).Partitions()[0].Applied
	s.exec(sql)
	return int(testcluster.Server(s.node).Partitions()[0].Applied - before)
}

// The log entries of a build carry thousands of sorted entries each. Unsorted steps and small transactions take 1,000 or
// 2,000 rows.
func TestBuildsTakeFewLogEntries(t *testing.T) { testcluster.Run(t, testBuildsTakeFewLogEntries) }

func testBuildsTakeFewLogEntries(t *testing.T) {
	s := startIndexTest(t)
	s.exec(`CREATE TABLE big (id int PRIMARY KEY, code int);
		INSERT INTO big SELECT g, g * 7919 % 100003 FROM generate_series(1, 100000) g`)
	for sql, limit := range map[string]int{
		"CREATE INDEX ON big (code)":                         70,
		"CREATE INDEX ON big (code) WITH (scope = 'global')": 52,
	} {
		if n := s.logEntriesOf(sql); n > limit {
			t.Errorf("%s took %d log entries", sql, n)
		}
	}
}

func TestIndexBuildsDuringWrites(t *testing.T) { testcluster.Run(t, testIndexBuildsDuringWrites) }

func testIndexBuildsDuringWrites(t *testing.T) {
	s := startBuildTest(t)
	var writers sync.WaitGroup
	var stop atomic.Bool
	for _, sql := range []string{
		"UPDATE big SET code = -code, tags = ARRAY['all', 'u' || id] WHERE id BETWEEN %[1]d AND %[1]d + 5",
		"WITH gone AS (DELETE FROM big WHERE id = %[1]d RETURNING *) INSERT INTO big SELECT -id, code, parent, tags FROM gone",
		"MOVE big WHERE id = %[1]d TO PARTITION 2",
	} {
		writer := s.another()
		writers.Go(func() {
			for id := 2; !stop.Load(); id = 2 + (id+4999)%9973 {
				_, _ = writer.query(fmt.Sprintf(sql, id)) // conflicts are allowed
			}
		})
	}
	for _, sql := range []string{
		"CREATE INDEX code ON big (code) INCLUDE (parent)", "CREATE INDEX tags ON big USING gin (tags)",
		"CREATE INDEX ON big ((code + 1)) WHERE parent > 500", "CREATE UNIQUE INDEX ON big (parent, code)",
	} {
		s.want(sql, "")
	}
	stop.Store(true)
	writers.Wait()
	s.wantConsistent("big")
	s.wantLookup("SELECT id FROM big WHERE code = 7919", "1", "code", 1)
	s.wantLookup("SELECT id FROM big WHERE tags @> '{t1}'", "1", "tags", 1)
}

// The writers' transactions lock index entries in several batches of the build, and in another order. They share no row, so
// any wait cycle includes the build, which must give way.
func TestIndexBuildDoesNotDeadlockWriters(t *testing.T) {
	testcluster.Run(t, testIndexBuildDoesNotDeadlockWriters)
}

func testIndexBuildDoesNotDeadlockWriters(t *testing.T) {
	s := startBuildTest(t)
	const clients = 4
	var writers sync.WaitGroup
	var stop atomic.Bool
	for client := range clients {
		writer := s.another()
		writers.Go(func() {
			for n := 0; !stop.Load() && !t.Failed(); {
				writer.want("BEGIN", "")
				for range 4 {
					n = (n + 1543) % (10000 / clients)
					writer.want(fmt.Sprintf("UPDATE big SET code = -code WHERE id = %d", n*clients+client), "")
				}
				writer.want("COMMIT", "")
			}
		})
	}
	s.exec("SET statement_timeout = '2min'")
	s.want("CREATE UNIQUE INDEX CONCURRENTLY ON big (code)", "")
	stop.Store(true)
	writers.Wait()
	s.wantConsistent("big")
}

// A transaction writes a row during the scan of a unique index build, and commits after the scan. The build's bulk load
// cannot see that write, so it must not store an entry that contradicts it.
func TestBulkLoadedIndexWithOpenTransaction(t *testing.T) {
	testcluster.Run(t, testBulkLoadedIndexWithOpenTransaction)
}

func testBulkLoadedIndexWithOpenTransaction(t *testing.T) {
	s := startBuildTest(t)
	builder := s.another()
	for i, level := range isolationLevels {
		if testing.Short() && i > 0 {
			break
		}
		for _, write := range []string{"DELETE FROM big WHERE id = 1%d", "UPDATE big SET code = -code WHERE id = 2%d", "INSERT INTO big VALUES (-%d, 7919)"} {
			built := make(chan string, 1)
			go func() {
				code, _ := builder.query("CREATE UNIQUE INDEX u ON big (code)")
				built <- code
			}()
			poll.Until(t, "the build has begun", func() bool {
				return len(built) > 0 || s.exec("SELECT count(*) FROM pg_class WHERE relname = 'u'") != "0"
			})
			written, _ := s.query("BEGIN ISOLATION LEVEL " + level + ";" + fmt.Sprintf(write, i) + "; SELECT pg_sleep(0.2); COMMIT")
			s.exec("ROLLBACK")
			if code := <-built; strings.HasPrefix(write, "INSERT") && (code == "") == (written == "") || code != "" && code != "23505" {
				t.Errorf("%s, %s: the write returned %q and the build %q", level, write, written, code)
			}
			s.wantConsistent("big")
			s.exec("DROP INDEX IF EXISTS u; DELETE FROM big WHERE id <= 0")
		}
	}
}

// A bulk load finds duplicates by the ids of the entries, which must therefore be equal for all equal keys.
func TestBulkLoadedIndexFindsEqualKeys(t *testing.T) {
	testcluster.Run(t, testBulkLoadedIndexFindsEqualKeys)
}

func testBulkLoadedIndexFindsEqualKeys(t *testing.T) {
	s := startBuildTest(t)
	s.exec(`CREATE TABLE twins (id int PRIMARY KEY, n int, m numeric, z int);
		INSERT INTO twins SELECT id, id, id, nullif(id, 1) FROM big UNION ALL VALUES (0, 9000, 9000.00, NULL::int)`)
	for _, key := range []string{"(n) DEFERRABLE", "(n) DEFERRABLE INITIALLY DEFERRED", "(n) INCLUDE (z)", "(m)", "NULLS NOT DISTINCT (z)"} {
		s.want("ALTER TABLE twins ADD UNIQUE "+key, "23505")
		s.want("BEGIN; ALTER TABLE twins ADD UNIQUE "+key, "23505")
		s.exec("ROLLBACK")
	}
}

func TestIndexBuildsDuringSplitsAndAfterCancellation(t *testing.T) {
	testcluster.Run(t, testIndexBuildsDuringSplitsAndAfterCancellation)
}

func testIndexBuildsDuringSplitsAndAfterCancellation(t *testing.T) {
	s := startBuildTest(t)
	for _, timeout := range []int{5, 20, 60} {
		_, _ = s.query(fmt.Sprintf("SET statement_timeout = %d", timeout))
		_, _ = s.query("CREATE INDEX tags ON big USING gin (tags)") // it may finish in time
		s = s.another()
		s.exec("DROP INDEX IF EXISTS tags")
	}
	s.exec("ALTER CLUSTER SET (partitions = 3)")
	s.exec("CREATE INDEX tags ON big USING gin (tags)")
	s.exec("CREATE INDEX code ON big (code)")
	s.addPartitions(3)
	s.wantConsistent("big")
	s.want("SELECT count(*) FROM generate_series(1, 10006) g, LATERAL (SELECT FROM big WHERE code = g LIMIT 1) b WHERE g % 10 = 0",
		s.exec("SELECT count(*) FROM big WHERE code % 10 = 0"))
}

func TestBulkLoadedGlobalIndexes(t *testing.T) { testcluster.Run(t, testBulkLoadedGlobalIndexes) }

func testBulkLoadedGlobalIndexes(t *testing.T) {
	s := startBuildTest(t)
	s.exec(`CREATE TABLE grouped (parent bigint, id int, code int, PRIMARY KEY (parent, id)) WITH (placement = 'least_loaded', 'placement.group' = 'parent');
		INSERT INTO grouped SELECT parent % 10, id, code FROM big`)
	for table, level := range map[string]string{"big": "BEGIN ISOLATION LEVEL SERIALIZABLE", "grouped": "BEGIN"} {
		for _, begin := range []string{"", level} {
			if testing.Short() && (table == "big") != (begin == "") { // one variant of each table
				continue
			}
			on := func(sql string) string { return strings.ReplaceAll(sql, "@", table) }
			s.exec(begin + ";SELECT")
			if _, err := s.query(on("CREATE UNIQUE INDEX failed ON @ ((code % 10000))")); err == nil || !strings.Contains(err.Error(), `could not create unique index "failed"`) {
				t.Errorf("%s, %q: %v", table, begin, err)
			}
			s.exec("ROLLBACK;" + begin)
			s.exec(on("UPDATE @ SET code = code + 20000 WHERE id = 2"))
			s.exec(on("CREATE UNIQUE INDEX a ON @ (code)"))
			s.exec(on("CREATE UNIQUE INDEX b ON @ (parent, code) WHERE id > 5"))
			s.exec(on("CREATE UNIQUE INDEX dropped ON @ (code, id)"))
			s.exec("DROP INDEX dropped")
			if begin == "BEGIN" {
				s.exec(on("UPDATE @ SET code = code + 40000 WHERE id = 3"))
			}
			s.exec("COMMIT")
			s.want(on("INSERT INTO @ (id, parent, code) VALUES (-1, 1, 7919)"), "23505")
			s.wantConsistent(table)
			s.exec("DROP INDEX a, b")
		}
	}
}

func TestForeignKeyValidationByJoin(t *testing.T) { testcluster.Run(t, testForeignKeyValidationByJoin) }

func testForeignKeyValidationByJoin(t *testing.T) {
	s := startBuildTest(t)
	s.exec("CREATE UNIQUE INDEX ON t (id, k); ALTER TABLE big ADD k int")
	const add = "ALTER TABLE big ADD CONSTRAINT fk FOREIGN KEY "
	for _, begin := range []string{"", "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"} {
		if testing.Short() && begin != "BEGIN" {
			continue
		}
		for _, c := range []struct{ set, key, want string }{
			{"parent = NULL", "(parent) REFERENCES t", ""},
			{"parent = 1001", "(parent) REFERENCES t", "23503"},
			{"parent = 1e15", "(parent) REFERENCES t", "23503"},
			{"parent = 10000", "(parent) REFERENCES big", ""},
			{"parent = 7, k = 1", "(parent, k) REFERENCES t (id, k)", ""},
			{"parent = 7, k = 0", "(parent, k) REFERENCES t (id, k)", "23503"},
			{"parent = 7, k = 1", "(parent, k) REFERENCES t (id, k) MATCH FULL", "23503"},
		} {
			s.exec(begin + ";UPDATE big SET " + c.set + " WHERE id = 9000")
			s.want(add+c.key, c.want)
			s.exec("COMMIT")
			s.exec("ALTER TABLE big DROP CONSTRAINT IF EXISTS fk")
		}
	}
	s.want("BEGIN; DELETE FROM t WHERE id = 500;"+add+"(parent) REFERENCES t", "23503")
	s.exec("ROLLBACK")
	s.want("BEGIN; INSERT INTO t (id) VALUES (1001); UPDATE big SET parent = 1001 WHERE id = 1;"+add+"(parent) REFERENCES t; COMMIT", "")
	s.wantConsistent("big")
}

// Rows that fit into memory become a bulk load if they fill an empty table.
func TestBulkLoadOfFewRows(t *testing.T) { testcluster.Run(t, testBulkLoadOfFewRows) }

func testBulkLoadOfFewRows(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE TABLE few (id int PRIMARY KEY, code int UNIQUE)")
	s.want("INSERT INTO few SELECT g, g % 8999 FROM generate_series(1, 9000) g", "23505")
	const rows = " SELECT g, g FROM t, generate_series(id * 9, id * 9 + 8) g"
	s.exec("INSERT INTO few" + rows)
	s.want("INSERT INTO few"+rows, "23505")
	s.exec("CREATE TABLE copied AS TABLE few")
	s.exec("ALTER TABLE copied ADD PRIMARY KEY (id)")
	s.want("SELECT count(*) FROM few JOIN copied USING (id, code)", "9000")
	s.wantConsistent("few")
}

// A bulk load into an empty table returns once it has built the indexes.
func TestBulkLoadBuildsIndexesAfterwards(t *testing.T) {
	testcluster.Run(t, testBulkLoadBuildsIndexesAfterwards)
}

func testBulkLoadBuildsIndexesAfterwards(t *testing.T) {
	s := startIndexTest(t)
	const create = "CREATE TABLE loaded (id int PRIMARY KEY, code int, filler text); CREATE INDEX code ON loaded (code)"
	const load = "INSERT INTO loaded SELECT g, -g, repeat('x', 3000) FROM generate_series(1, 7000) g"
	variants := [][]string{{create, load}, {create + ";" + load}, {create, "BEGIN", load, "ROLLBACK", load}}
	if testing.Short() {
		variants = variants[:1]
	}
	for _, statements := range variants {
		for _, sql := range statements {
			s.exec(sql)
		}
		s.wantLookup("SELECT id FROM loaded WHERE code = -77", "77", "code", 1)
		s.wantConsistent("loaded")
		s.exec("DROP TABLE loaded")
	}
}
