package server

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// startOwnWritesTest creates a table with indexes of all kinds and the given number of rows.
func startOwnWritesTest(t *testing.T, rows int) referenceSession {
	s := startIndexTest(t)
	s.exec("CREATE TABLE w (id int PRIMARY KEY, k int, state int, name text, tags int[])")
	for _, index := range []string{"(k)", "(state)", "(state, name)", "(lower(name))", "((k + id)) WHERE id % 3 = 1", "USING gin (tags)"} {
		s.exec("CREATE INDEX ON w " + index)
	}
	s.exec(insertOwnRows(1, rows))
	return s
}

func insertOwnRows(from, to int) string {
	return fmt.Sprintf("INSERT INTO w SELECT g, nullif(g, g / 50 * 50), g %% 3, 'N' || g, ARRAY[0, g] FROM generate_series(%d, %d) g ON CONFLICT DO NOTHING", from, to)
}

func TestReadsDoNotScanOwnWrites(t *testing.T) {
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
	const size = 900
	s := startOwnWritesTest(t, size/2)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(list ...string) string {
		n := r.IntN(size)
		return strings.NewReplacer("$a", strconv.Itoa(n), "$b", strconv.Itoa(n+r.IntN(1<<r.IntN(8))), "$s", strconv.Itoa(r.IntN(3))).Replace(list[r.IntN(len(list))])
	}
	condition := func() string {
		return pick("true", "k = $a", "k BETWEEN $a AND $b", "k > $a", "k IS NULL", "state = $s", "state = $s AND id > $a", "k < $a AND id % 7 = $s",
			"state = $s AND name > 'N$a'", "lower(name) = 'n$a'", "id % 3 = 1 AND k + id > $a", "tags && '{$a,$b}'", "tags @> '{0,$a}'",
			"(k = $a OR id = $b)", "k IN ($a, $b)", "id BETWEEN $a AND $b")
	}
	scanned := func(where string) string {
		return "(SELECT * FROM w ORDER BY id + 0 LIMIT 1e6) w WHERE " + where
	}
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; UPDATE w SET k = k + 1 WHERE id % 3 > 0; SAVEPOINT s")
		for range 250 {
			switch where, from := condition(), r.IntN(size); r.IntN(12) {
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
			default:
				order := pick("id", "id DESC", "k", "k DESC", "k NULLS FIRST", "k DESC NULLS LAST", "k, id", "k DESC, id", "k, id DESC", "state, id DESC",
					"name, id", "state, name", "lower(name)", "k + id")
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
