//go:build integration

package compositions

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/compose"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	statements  = flag.Int("statements", 2000, "the number of statements on one node; six nodes get an eighth of it")
	only        = flag.Int("statement", -1, "runs only the statement with this number, and logs its schema")
	maxFailures = flag.Int("failures", 5, "the number of failed statements after which a test stops")
)

// statementsPerSchema is the number of consecutive statements that share a schema.
const statementsPerSchema = 500

func TestOneNode(t *testing.T) {
	t.Parallel()
	compare(t, harness.Start(t, 1), 0, *statements)
}

// A statement costs about eight times as much on six nodes.
func TestSixNodes(t *testing.T) {
	t.Parallel()
	compare(t, harness.Start(t, 6), 1, *statements/8)
}

// compare runs statements on the cluster and on PostgreSQL. The series, 0 or 1, gives each test its own schemas.
func compare(t *testing.T, cluster *harness.Cluster, series uint64, count int) {
	seed := testrand.Seed(t)
	// A parallel plan runs the subqueries of its workers in advance, even those that no row needs.
	postgres := harness.StartPostgres(t, 1, "fsync = off", "jit = off", "max_parallel_workers_per_gather = 0")
	first, end := 0, count
	if *only >= 0 {
		first, end = *only, *only+1
	}
	tally := tally{unsupported: map[string]int{}}
	start := time.Now()
	for n := first; n < end && tally.failed < *maxFailures; {
		schemaSeed := seed<<21 | uint64(n/statementsPerSchema)<<1 | series
		p := newPair(t, cluster, postgres, schemaSeed)
		if *only >= 0 {
			t.Logf("the schema:\n%s;", strings.Join(p.schema.Script(compose.SSMR), ";\n"))
		}
		for last := min(end, (n/statementsPerSchema+1)*statementsPerSchema); n < last && tally.failed < *maxFailures; n++ {
			st := p.schema.Statement(n)
			v := p.judge(st)
			tally.add(v)
			if v.failed() {
				st, v = p.reduce(st, v)
				t.Errorf("statement %d: %s\n%s\nrepeat it with:\nTEST_SEED=%d go test -tags integration ./tests/sql/compositions -run '^%s$' -statement %d",
					n, v.detail, st, seed, t.Name(), n)
			}
		}
		p.close()
		t.Logf("%d statements, %.0f per second", tally.total, float64(tally.total)/time.Since(start).Seconds())
	}
	t.Log(&tally)
	tally.checkShares(t)
}

// tally counts the verdicts of a test.
type tally struct {
	total, failed int
	raised        int            // both servers raised an error that the rows cause
	unsupported   map[string]int // by message
}

func (c *tally) add(v verdict) {
	c.total++
	switch {
	case v.failed():
		c.failed++
	case v.kind == unsupported:
		c.unsupported[v.detail]++
	case v.kind == raised:
		c.raised++
	}
}

func (c *tally) totalUnsupported() (n int) {
	for _, count := range c.unsupported {
		n += count
	}
	return n
}

// checkShares fails if so many statements end with errors that the comparison says little. The limits are several
// times the usual shares, and have a constant part for short runs, so that no seed exceeds them by chance.
func (c *tally) checkShares(t *testing.T) {
	const slack = 20
	if got, limit := c.totalUnsupported(), slack+c.total/100; got > limit {
		t.Errorf("ssmr does not support %d of %d statements, want at most %d", got, c.total, limit)
	}
	if limit := slack + c.total/4; c.raised > limit {
		t.Errorf("%d of %d statements fail on both servers, want at most %d", c.raised, c.total, limit)
	}
}

func (c *tally) String() string {
	report := fmt.Sprintf("of %d statements, %d differ, %d fail on both servers, and %d are not supported",
		c.total, c.failed, c.raised, c.totalUnsupported())
	for _, message := range slices.Sorted(maps.Keys(c.unsupported)) {
		report += fmt.Sprintf("\n%6d %s", c.unsupported[message], message)
	}
	return report
}
