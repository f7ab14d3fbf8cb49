//go:build integration

package applications

import (
	"cmp"
	"flag"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

var timedRuns = flag.Int("timed-runs", 0, "how often TestWork times each statement on each server; it asserts nothing about the times")

const (
	// untimedRuns lets both systems settle on a plan.
	untimedRuns = 6
	// reportedStatements is the length of the list of the slowest statements.
	reportedStatements = 5
)

// stopwatch times the statements of one application as prepared statements.
type stopwatch struct {
	t        *testing.T
	postgres *pgx.Conn
	nodes    []*pgx.Conn
	list     []*measurement
}

// timing holds the median latencies of one statement.
type timing struct {
	statement
	postgres time.Duration
	// nearest is the lowest of all nodes, which is usually the leader's. typical is that of the median node.
	nearest, typical time.Duration
}

func (x timing) excess() time.Duration { return x.nearest + x.typical - 2*x.postgres }

// newStopwatch returns nil unless the flag -timed-runs is set.
func newStopwatch(t *testing.T, source string, nodes []*harness.Node, database string, list []*measurement) *stopwatch {
	if *timedRuns == 0 {
		return nil
	}
	s := &stopwatch{t: t, postgres: connect(t, source), list: list}
	for _, n := range nodes {
		s.nodes = append(s.nodes, connect(t, "postgres://postgres@"+n.SQL+"/"+database))
	}
	for _, conn := range []*pgx.Conn{s.postgres, s.nodes[0]} { // the inserts would otherwise reach the IDs of the copied rows
		harness.MustExec(t, conn, "SELECT setval(oid, 2000000000) FROM pg_class WHERE relkind = 'S'")
	}
	return s
}

// report logs the total times, the statements that exceed PostgreSQL's time most, and the share of short queries.
func (s *stopwatch) report(placed bool) {
	if s == nil {
		return
	}
	var timings []timing
	var total timing
	local, short := 0, 0
	for _, m := range s.list {
		before := s.shortQueries()
		var times []time.Duration
		for _, conn := range s.nodes {
			times = append(times, s.median(conn, m.statement))
		}
		shortRuns := s.shortQueries() - before
		slices.Sort(times)
		x := timing{m.statement, s.median(s.postgres, m.statement), times[0], times[len(times)/2]}
		timings = append(timings, x)
		total = timing{postgres: total.postgres + x.postgres, nearest: total.nearest + x.nearest, typical: total.typical + x.typical}
		if !m.isQuery() || !onePartition.MatchString(s.explain(m.statement)) {
			continue
		}
		local++
		if 2*shortRuns > len(s.nodes)*(untimedRuns+*timedRuns) {
			short++
		} else {
			s.t.Logf("placed %v: %d short runs of %s", placed, shortRuns, m.statement)
		}
	}
	s.t.Logf("placed %v: %d of %d queries of one partition run as programs or directly", placed, short, local)
	s.t.Logf("placed %v: %d statements take %v on PostgreSQL, %v from the nearest node, %v from a typical one", placed, len(timings), total.postgres, total.nearest, total.typical)
	slices.SortFunc(timings, func(a, b timing) int { return cmp.Compare(b.excess(), a.excess()) })
	for _, x := range timings[:min(len(timings), reportedStatements)] {
		s.t.Logf("placed %v: %v, %v and %v: %s\n%s", placed, x.postgres, x.nearest, x.typical, x.statement, s.explain(x.statement))
	}
}

// median returns the latency of a statement. It rolls a write back, and so omits its commit.
func (s *stopwatch) median(conn *pgx.Conn, x statement) time.Duration {
	prepared, err := conn.PgConn().Prepare(s.t.Context(), "timed", x.sql, nil)
	if err != nil {
		s.t.Fatalf("%s\n%v", x, err)
	}
	defer harness.MustExec(s.t, conn, "DEALLOCATE timed")
	times := make([]time.Duration, untimedRuns+*timedRuns)
	for i := range times {
		if !x.isQuery() {
			harness.MustExec(s.t, conn, "BEGIN")
		}
		began := time.Now()
		if _, err := conn.PgConn().ExecPrepared(s.t.Context(), prepared.Name, x.args, nil, nil).Close(); err != nil {
			s.t.Fatalf("%s\n%v", x, err)
		}
		times[i] = time.Since(began)
		if !x.isQuery() {
			harness.MustExec(s.t, conn, "ROLLBACK")
		}
	}
	times = times[untimedRuns:]
	slices.Sort(times)
	return times[len(times)/2]
}

// shortQueries returns how many statements have run as programs or directly, on all nodes.
func (s *stopwatch) shortQueries() (total int) {
	for _, conn := range s.nodes {
		var n int
		const query = "SELECT sum(value)::bigint FROM ssmr.counters WHERE name IN ('programs_run', 'direct_requests')"
		if err := conn.QueryRow(s.t.Context(), query).Scan(&n); err != nil {
			s.t.Fatal(err)
		}
		total += n
	}
	return total
}

var onePartition = regexp.MustCompile(`(?m)^Partition IDs: \d+$`)

func (s *stopwatch) explain(x statement) string {
	if !x.isQuery() {
		harness.MustExec(s.t, s.nodes[0], "BEGIN")
		defer harness.MustExec(s.t, s.nodes[0], "ROLLBACK")
	}
	return planOf(s.t, s.nodes[0], "EXPLAIN ANALYZE ", x)
}
