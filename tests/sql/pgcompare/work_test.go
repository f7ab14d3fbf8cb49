//go:build integration

package pgcompare

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	workQueries = flag.Int("work", 150, "the number of random queries whose rows read are compared")
	minimize    = flag.Bool("minimize", false, "minimize the queries that read too many rows")
)

const (
	// A query is flagged if ssmr reads workFactor times as many rows as PostgreSQL. PostgreSQL counts as reading at
	// least minRowsRead, because ssmr reads a first batch from each partition.
	workFactor  = 100
	minRowsRead = 20
	// maxFlaggedPercent bounds the share of flagged queries for the default seed. The share varies with the schemas, so
	// other seeds have a wider bound. docs/reference/performance.md lists the kinds of flagged queries.
	maxFlaggedPercent           = 3
	maxFlaggedPercentOtherSeeds = 10
	// maxPostgresCost excludes queries that PostgreSQL expects to read most of a table, or more.
	maxPostgresCost = largeRows / 40
	perLargeSchema  = 75
)

// TestRandomQueriesWork runs random queries that are cheap for PostgreSQL over large tables. It compares their results,
// and logs the queries for which ssmr reads far more rows, the worst first.
func TestRandomQueriesWork(t *testing.T) {
	t.Parallel()
	c := workComparison{t: t, ours: dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN())}
	c.theirs = dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable&max_parallel_workers_per_gather=0&jit=off", harness.StartPostgres(t, 1)))
	seed := testrand.Seed(t)
	r := rand.New(rand.NewPCG(seed, 2))
	var flagged []work
	var g *generator
	for i := range *workQueries {
		if i%perLargeSchema == 0 {
			g = newGenerator(r, true)
			for _, sql := range append(g.schema, "ANALYZE") {
				same(t, c.ours, c.theirs, sql)
			}
			t.Logf("schema %d:\n%s;", i/perLargeSchema, strings.Join(g.schema, ";\n"))
		}
		q, w := c.cheapQuery(g)
		if differs := func() bool { return c.resultsDiffer(q.String()) }; w.ours != timedOut && differs() {
			shrink(q, differs)
			t.Fatalf("%s;\n  ssmr:       %s\n  PostgreSQL: %s", q, rowsOf(t, c.ours, q.String()), rowsOf(t, c.theirs, q.String()))
		}
		if w.ratio() < workFactor {
			continue
		}
		if *minimize && w.ours != timedOut {
			w = c.minimize(q, w)
		}
		w.schema = i / perLargeSchema
		flagged = append(flagged, w)
	}
	slices.SortStableFunc(flagged, func(a, b work) int { return cmp.Compare(b.ratio(), a.ratio()) })
	for _, w := range flagged {
		t.Log(w)
	}
	t.Logf("%d of %d queries were flagged", len(flagged), *workQueries)
	bound := maxFlaggedPercent
	if seed != 1 {
		bound = maxFlaggedPercentOtherSeeds
	}
	if 100*len(flagged) > bound**workQueries {
		t.Errorf("more than %d percent of the queries were flagged", bound)
	}
}

// work is the number of rows that each system reads for a query.
type work struct {
	sql          string
	schema       int
	ours, theirs int
}

// timedOut is the value of work.ours for a query that ssmr did not finish.
const timedOut = math.MaxInt

func (w work) ratio() float64 { return float64(w.ours) / float64(max(w.theirs, minRowsRead)) }

func (w work) String() string {
	ours := fmt.Sprintf("read %d rows", w.ours)
	if w.ours == timedOut {
		ours = "timed out"
	}
	return fmt.Sprintf("in schema %d, PostgreSQL read %d rows and ssmr %s:\n%s;", w.schema, w.theirs, ours, w.sql)
}

type workComparison struct {
	t            *testing.T
	ours, theirs *pgconn.PgConn
}

// cheapQuery generates queries until PostgreSQL finds one cheap.
func (c workComparison) cheapQuery(g *generator) (*sqlNode, work) {
	for range 1000 {
		q := g.statement()
		if w, ok := c.measure(q.String()); ok {
			return q, w
		}
	}
	c.t.Fatal("no query was cheap for PostgreSQL")
	return nil, work{}
}

// measure counts the rows that both systems read for a query. It returns false if the query is invalid, or not cheap for
// PostgreSQL.
func (c workComparison) measure(sql string) (work, bool) {
	w, ok := work{sql: sql}, false
	if w.theirs, ok = c.postgresRowsRead(sql); !ok {
		return w, false
	}
	rowsOf(c.t, c.ours, "SET statement_timeout = '2s'")
	defer rowsOf(c.t, c.ours, "RESET statement_timeout")
	var err error
	w.ours, err = harness.RowsRead(c.t.Context(), c.ours, sql, nil)
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "57014" {
		w.ours = timedOut
	} else if err != nil {
		c.t.Fatalf("%s;\n%v", sql, err)
	}
	return w, true
}

// minimize omits parts of a flagged query, whose work is w, for as long as it stays flagged.
func (c workComparison) minimize(q *sqlNode, w work) work {
	shrink(q, func() bool {
		smaller, ok := c.measure(q.String())
		if ok = ok && smaller.ratio() >= workFactor && smaller.ours != timedOut; ok {
			w = smaller
		}
		return ok
	})
	return w
}

var totalCost = regexp.MustCompile(`\(cost=[0-9.]+\.\.([0-9.]+) `)

// postgresRowsRead returns the number of rows that PostgreSQL reads for a query, and whether the query is valid and cheap.
func (c workComparison) postgresRowsRead(sql string) (int, bool) {
	plan, err := run(c.theirs, "EXPLAIN "+sql)
	if err != nil {
		c.t.Fatal(err)
	}
	if plan.Code != "" {
		return 0, false
	}
	if cost, _ := strconv.ParseFloat(totalCost.FindStringSubmatch(plan.Rows[0])[1], 64); cost > maxPostgresCost {
		return 0, false
	}
	rowsOf(c.t, c.theirs, "BEGIN; SET LOCAL statement_timeout = '1s'") // the estimate can be far too low
	defer rowsOf(c.t, c.theirs, "ROLLBACK")
	read, err := harness.PostgresRowsRead(c.t.Context(), c.theirs, sql, nil)
	return read, err == nil && read < largeRows/2
}

func (c workComparison) resultsDiffer(sql string) bool {
	_, cheap := c.postgresRowsRead(sql)
	return cheap && rowsOf(c.t, c.ours, sql) != rowsOf(c.t, c.theirs, sql)
}
