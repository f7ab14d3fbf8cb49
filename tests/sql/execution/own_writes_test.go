package execution

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startOwnWritesTest creates a table with indexes of all kinds and the given number of rows.
func startOwnWritesTest(t *testing.T, rows int) session {
	s := startIndexTest(t).createOwnWritesTable("", rows)
	s.wantScanned("BEGIN", "SELECT id FROM w WHERE k = 7", 1) // waits until the rows are indexed
	return s
}

func (s session) createOwnWritesTable(options string, rows int) session {
	s.exec("CREATE TABLE w (id int PRIMARY KEY, k int, state int, name text, tags int[]) " + options)
	for _, index := range []string{"(k)", "(state)", "(state, name)", "(lower(name))", "((k + id)) WHERE id % 3 = 1", "USING gin (tags)"} {
		s.exec("CREATE INDEX ON w " + index)
	}
	s.exec(insertOwnRows(1, rows))
	return s
}

func insertOwnRows(from, to int) string {
	return fmt.Sprintf("INSERT INTO w SELECT g, nullif(g, g / 50 * 50), g %% 3, 'N' || g, ARRAY[0, g] FROM generate_series(%d, %d) g ON CONFLICT DO NOTHING", from, to)
}

func TestReadsDoNotScanOwnWrites(t *testing.T) { testcluster.Run(t, testReadsDoNotScanOwnWrites) }

func testReadsDoNotScanOwnWrites(t *testing.T) {
	s := startOwnWritesTest(t, 1000)
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level)
		s.exec(insertOwnRows(1001, 2000))
		s.exec("UPDATE w SET k = -k WHERE id BETWEEN 101 AND 500; DELETE FROM w WHERE id BETWEEN 501 AND 900 OR id BETWEEN 1001 AND 1400")
		for _, c := range [][2]string{
			{"SELECT id FROM w WHERE k = 1501", "1501"},
			{"SELECT id FROM w WHERE k IN (7, 101, -102, 501, 1001) ORDER BY id", "7,102"},
			{"SELECT count(*) FROM w WHERE k BETWEEN 1501 AND 1503", "3"},
			{"SELECT id FROM w WHERE lower(name) = 'n1501'", "1501"},
			{"SELECT id FROM w WHERE id % 3 = 1 AND k + id = 3002", "1501"},
			{"SELECT id FROM w WHERE tags @> '{0,1501}'", "1501"},
			{"SELECT id FROM w WHERE k = 1501 OR id = 1502 ORDER BY id", "1501,1502"},
			{"SELECT max(id) FROM w", "2000"},
			{"SELECT max(k) FROM w", "1999"},
			{"SELECT id FROM w WHERE id > 1000 ORDER BY id LIMIT 2", "1401,1402"},
			{"SELECT id FROM w WHERE k > 1000 ORDER BY k LIMIT 2", "1401,1402"},
			{"SELECT id FROM w WHERE k = 1501 FOR UPDATE", "1501"},
			{"UPDATE w SET name = name WHERE k = 1501 RETURNING id", "1501"},
		} {
			s.want(c[0], c[1])
			plan := s.exec("EXPLAIN ANALYZE " + c[0])
			if scanned, _ := strconv.Atoi(rowsScanned.FindStringSubmatch(plan)[1]); scanned > 20 {
				t.Errorf("%s, %s: %s", level, c[0], plan)
			}
		}
		s.exec("ROLLBACK")
	}
}

// TestOwnWritesAgainstScans compares reads that search a transaction's writes with reads that scan them all.
func TestOwnWritesAgainstScans(t *testing.T) {
	t.Run("hash placement", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			compareWithScans(startOwnWritesTest(t, 450), nil)
		})
	})
	t.Run("concurrent moves and writes", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			s := startIndexTest(t).createOwnWritesTable("WITH (placement = 'least_loaded')", 450)
			other, moved := s.another(), 0
			other.exec("SET statement_timeout = 300; SET lock_timeout = 5")
			compareWithScans(s, func(level string, n int) {
				if _, err := other.query(fmt.Sprintf("MOVE w WHERE id = %d TO PARTITION %d", n/6*3, 1+n%2)); err == nil {
					moved++
				}
				if level == "READ COMMITTED" { // these fail if the row is locked
					_, _ = other.query(fmt.Sprintf("UPDATE w SET k = %d WHERE id = %d", n%20, n/6*3))
					_, _ = other.query(fmt.Sprintf("INSERT INTO w (id, k, state) VALUES (-1 - %[1]d, %[1]d, 0)", n))
				}
			})
			if moved == 0 {
				t.Error("no move has succeeded")
			}
		})
	})
}

// compareWithScans runs random transactions on table w. If interfere is not nil, it is called with a random number between
// some of their statements.
func compareWithScans(s session, interfere func(level string, n int)) {
	const size = 900
	r := testrand.New(s)
	pick := func(list ...string) string {
		n := r.IntN(size)
		return strings.NewReplacer("$a", strconv.Itoa(n), "$b", strconv.Itoa(n+r.IntN(1<<r.IntN(8))), "$s", strconv.Itoa(r.IntN(3))).Replace(list[r.IntN(len(list))])
	}
	condition := func() string {
		return pick("true", "k = $a", "k BETWEEN $a AND $b", "k > $a", "k IS NULL", "state = $s", "state = $s AND id > $a", "k < $a AND id % 7 = $s",
			"state = $s AND name > 'N$a'", "lower(name) = 'n$a'", "id % 3 = 1 AND k + id > $a", "tags && '{$a,$b}'", "tags @> '{0,$a}'",
			"(k = $a OR id = $b)", "k IN ($a, $b)", "state IN (0, 2)", "lower(name) = 'É1'", "id BETWEEN $a AND $b")
	}
	scanned := func(where string) string {
		return "(SELECT * FROM w ORDER BY id + 0 LIMIT 1e6) w WHERE " + where
	}
	for _, level := range isolationLevels {
		begin := "BEGIN ISOLATION LEVEL " + level + "; UPDATE w SET k = k + 1 WHERE id % 3 > 0; SAVEPOINT s"
		s.exec(begin)
		for range 120 {
			switch where, from := condition(), r.IntN(size); r.IntN(15) {
			case 0:
				s.exec(insertOwnRows(from, from+r.IntN(100)))
			case 1:
				s.exec(pick("SAVEPOINT s", "ROLLBACK TO s", "DELETE FROM w WHERE id BETWEEN $a AND $b"))
			case 2, 3:
				set := pick("k = $a", "k = k + 3", "k = NULL", "state = $s", "tags = '{$a}'", "name = 'É' || id % 2", "name = repeat('N', 1100) || id % 5")
				where += pick(" AND id % 4 = $s", " AND id < $a")
				want := s.exec("SELECT count(*) FROM " + scanned(where))
				s.want("WITH u AS (UPDATE w SET "+set+" WHERE "+where+" RETURNING 1) SELECT count(*) FROM u", want)
			case 4: // the query must not see the statement's own update
				want := s.exec("SELECT id FROM " + scanned(where) + " ORDER BY id")
				s.want("WITH u AS (UPDATE w SET k = k + 1 WHERE id % 9 = 0 RETURNING 1) SELECT id FROM w WHERE (SELECT count(*) FROM u) >= 0 AND "+where+" ORDER BY id", want)
			case 5:
				if interfere == nil {
					continue
				}
				interfere(level, from)
				// A move conflicts with serializable reads, and the replays that hide such conflicts are limited in time.
				if code, err := s.query("SELECT count(*) FROM w WHERE id + 0 > 0"); code == "40001" && level == "SERIALIZABLE" {
					s.exec("ROLLBACK; " + begin)
				} else if err != nil {
					s.Fatal(err)
				}
			case 6: // the same query is repeated, so it uses its resume point
				where, order := pick("true", "state = 1", "k > 5"), pick(" ORDER BY id", " ORDER BY id DESC", " ORDER BY k, id", " ORDER BY k DESC, id")+" LIMIT 2"
				for range 4 {
					first := s.exec("SELECT id FROM " + scanned(where) + order)
					s.want("SELECT id FROM w WHERE "+where+order, first)
					if first != "" {
						s.exec(pick("DELETE FROM w", "UPDATE w SET state = $s, k = $a") + " WHERE id IN (" + first + ")")
					}
				}
			default:
				order := pick("id", "id DESC", "k", "k DESC", "k NULLS FIRST", "k DESC NULLS LAST", "k, id", "k DESC, id", "k, id DESC", "state, id DESC",
					"name, id", "state, name", "state, name DESC", "state DESC, name NULLS FIRST, id", "lower(name)", "lower(name), id DESC", "k + id")
				columns := strings.NewReplacer(" DESC", "", " NULLS FIRST", "", " NULLS LAST", "").Replace(order) // rows that tie look the same
				order = " ORDER BY " + order + pick(" LIMIT 1", " LIMIT 3 OFFSET $s", " LIMIT 20", "")
				s.want("SELECT "+columns+" FROM w WHERE "+where+order, s.exec("SELECT "+columns+" FROM "+scanned(where)+order))
				s.want("SELECT count(*) FROM (SELECT FROM w WHERE "+where+" LIMIT 4) l", s.exec("SELECT least(count(*), 4) FROM "+scanned(where)))
			}
		}
		want := s.exec("SELECT md5(string_agg(w::text, '' ORDER BY id)) FROM w")
		s.want("COMMIT; SELECT md5(string_agg(w::text, '' ORDER BY id)) FROM w", want)
	}
}

// TestTakingFirstRowsInOneTransaction checks that a read does not pass the stored rows that earlier statements have
// taken, and that it still notices rollbacks and the changes of other transactions.
func TestTakingFirstRowsInOneTransaction(t *testing.T) {
	testcluster.Run(t, testTakingFirstRowsInOneTransaction)
}

func testTakingFirstRowsInOneTransaction(t *testing.T) {
	if testing.Short() {
		t.Skip("thousands of statements in one session")
	}
	s := startOwnWritesTest(t, 600)
	other := s.another()
	s.exec("UPDATE w SET k = id")
	for _, level := range isolationLevels {
		for _, c := range []struct{ order, take, after10, after200 string }{
			{"id", "DELETE FROM w", "11", "201"},
			{"id DESC", "UPDATE w SET state = -1", "590", "400"},
			{"k", "UPDATE w SET k = k + 1000", "11", "201"},
			{"k DESC", "DELETE FROM w", "590", "400"},
		} {
			first := "SELECT id FROM w WHERE state + 0 >= 0 AND k + 0 IS NOT NULL ORDER BY " + c.order + " LIMIT 1"
			take := func(n int) { s.exec(strings.Repeat(c.take+" WHERE id = ("+first+");", n)) }
			s.exec("BEGIN ISOLATION LEVEL " + level + "; INSERT INTO w (id, k, state) SELECT g, 300, -1 FROM generate_series(1001, 1020) g")
			take(10)
			s.exec("SAVEPOINT s")
			take(190)
			s.want(first, c.after200)
			plan := s.exec("EXPLAIN ANALYZE " + first)
			if scanned, _ := strconv.Atoi(rowsScanned.FindStringSubmatch(plan)[1]); scanned > 20 {
				t.Errorf("%s, %s: %s", level, first, plan)
			}
			other.exec("UPDATE w SET name = name || 'x' WHERE id = 300") // makes the partition validate the skipped rows
			s.want(first, c.after200)
			s.exec("ROLLBACK TO s")
			s.want(first, c.after10)
			other.exec("INSERT INTO w (id, k, state) VALUES (-1, -1, 0), (2000, 2000, 0)")
			if got, _ := s.query(first); level == "SERIALIZABLE" && got != "40001" || level != "SERIALIZABLE" && got != "-1" && got != "2000" {
				t.Errorf("%s, %s: got %s after a concurrent insert", level, first, got)
			}
			s.exec("ROLLBACK; DELETE FROM w WHERE id IN (-1, 2000)")
		}
	}
}

// The indexes on the writes would exceed the limit of the transaction, but the writes do not.
func TestOwnWritesWithLittleMemory(t *testing.T) { testcluster.Run(t, testOwnWritesWithLittleMemory) }

func testOwnWritesWithLittleMemory(t *testing.T) {
	s := startIndexTest(t, "--limits-transaction", "1MiB").createOwnWritesTable("", 100)
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; DELETE FROM w WHERE id <= 50")
		s.want("SELECT id FROM w WHERE k > 0 ORDER BY k LIMIT 1", "51")
		s.exec("SAVEPOINT s; INSERT INTO w (id, k, tags) SELECT g, -g, ARRAY(SELECT generate_series(g, g + 19)) FROM generate_series(1001, 1500) g")
		const query = "SELECT count(*) FROM w WHERE tags @> '{1001}'"
		s.want(query, "1")
		if scanned, _ := strconv.Atoi(rowsScanned.FindStringSubmatch(s.exec("EXPLAIN ANALYZE " + query))[1]); scanned < 500 {
			t.Errorf("%s: the indexes were kept", level)
		}
		s.want("SELECT id FROM w ORDER BY k LIMIT 2", "1500,1499")
		s.want("UPDATE w SET k = 7 WHERE k = -1200 RETURNING id", "1200")
		s.want("SELECT id FROM w WHERE k > 0 ORDER BY k LIMIT 2", "1200,51")
		s.want("ROLLBACK TO s; SELECT id FROM w ORDER BY k LIMIT 2", "51,52")
		s.exec("ROLLBACK")
	}
}

// A transaction reads the rows of its bulk load together with its buffered writes.
func TestOwnWritesAfterBulkLoad(t *testing.T) { testcluster.Run(t, testOwnWritesAfterBulkLoad) }

func testOwnWritesAfterBulkLoad(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE TABLE loaded (id int PRIMARY KEY, k int); CREATE INDEX ON loaded (k)")
	var rows strings.Builder
	for id := 1; id <= 9000; id++ {
		fmt.Fprintf(&rows, "%d\t%d\n", id, -id)
	}
	const first = "SELECT id FROM loaded ORDER BY k LIMIT 2"
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; SAVEPOINT empty")
		for range 2 {
			if err := harness.CopyFrom(t.Context(), s.conn, strings.NewReader(rows.String()), "COPY loaded FROM STDIN"); err != nil {
				t.Fatal(err)
			}
			s.want("SAVEPOINT s; "+first, "9000,8999")
			s.want("DELETE FROM loaded WHERE k = -9000 RETURNING id", "9000")
			s.want(first, "8999,8998")
			s.want("ROLLBACK TO s; "+first, "9000,8999")
			s.want("SELECT id FROM loaded WHERE k = -77", "77")
			s.want("ROLLBACK TO empty; "+first, "")
		}
		s.exec("ROLLBACK")
	}
}

func TestOwnWritesAcrossSchemaChanges(t *testing.T) {
	testcluster.Run(t, testOwnWritesAcrossSchemaChanges)
}

func testOwnWritesAcrossSchemaChanges(t *testing.T) {
	s := startOwnWritesTest(t, 100)
	s.exec("BEGIN ISOLATION LEVEL SERIALIZABLE; " + insertOwnRows(101, 200) + "; SAVEPOINT s")
	for _, value := range []string{"5", "6"} {
		s.exec("ALTER TABLE w ADD grade int DEFAULT " + value + "; CREATE INDEX ON w (grade)")
		s.want("SELECT id FROM w WHERE grade = "+value+" ORDER BY id DESC LIMIT 2", "200,199")
		s.exec("ROLLBACK TO s")
	}
	s.exec("CREATE INDEX ON w (md5(name))")
	const lookup = "SELECT id FROM w WHERE md5(name) = md5('N7')"
	s.want(lookup, "7")
	s.exec("SELECT pg_sleep(1.2)") // the partitions build the index, from rows that lack its value column
	s.want(lookup, "7")
	s.want("COMMIT", "")
	s.wantConsistent("w")
}

// Lookups see all or none of a large transaction while it is being committed.
func TestLookupsDuringLargeCommit(t *testing.T) { testcluster.Run(t, testLookupsDuringLargeCommit) }

func testLookupsDuringLargeCommit(t *testing.T) {
	s := startIndexTest(t, "--raft-groups", "2").createOwnWritesTable("", 6000)
	s.awaitIndexBuilds()
	s.slowDownSyncs()
	writer, done := s.another(), make(chan error, 1)
	go func() {
		_, err := writer.query("BEGIN; UPDATE w SET k = 6001 - id, tags = ARRAY[0, 6001 - id]; COMMIT")
		done <- err
	}()
	const query = `SELECT (SELECT string_agg(id::text, '+' ORDER BY id) FROM w WHERE k IN (7, 4001)), (SELECT id FROM w WHERE tags @> '{0,7}'),
		(SELECT id FROM w WHERE k > 4001 ORDER BY k LIMIT 1)`
	const before, after = "7+4001 7 4002", "2000+5994 5994 1999"
	for want := before; len(done) == 0; {
		if got := s.exec(query); got == after {
			want = after
		} else if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	for range 50 {
		s.want(query, after)
	}
}
