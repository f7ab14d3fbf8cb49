//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

var programQueries = flag.Int("program-queries", 1000, "the number of queries of TestProgramsChangeNoResult")

// TestProgramsChangeNoResult starts a new schema and a new cluster after these numbers of queries and of schemas.
const queriesPerSchema, schemasPerCluster = 100, 20

// TestProgramsChangeNoResult compares the results of random queries with and without programs. Unlike TestRulesChangeNoResult, it
// keeps all other rules, and so runs each query only twice. The client's node is the leader or a follower.
func TestProgramsChangeNoResult(t *testing.T) {
	seed := testrand.Seed(t)
	checked, programs := 0, 0
	for round := uint64(0); checked < *programQueries && !t.Failed(); round++ {
		cluster := ruleCluster{nodes: 1 + 2*int((seed+round)%2), placement: "auto"}
		t.Run(fmt.Sprintf("round=%d", round), func(t *testing.T) {
			runRuleRound(t, cluster, ruleOracle{random: rand.New(rand.NewPCG(seed, round))}, func(o *ruleOracle) {
				for i := 0; i < schemasPerCluster && checked+o.checked < *programQueries; i++ {
					programs += checkPrograms(o)
				}
				checked += o.checked
			})
		})
	}
	t.Logf("%d of %d queries ran as programs", programs, checked)
	if programs < checked/2 {
		t.Errorf("only %d of %d queries ran as programs, want at least half", programs, checked)
	}
}

// checkPrograms checks the queries of one random schema, and returns how many of them ran as programs.
func checkPrograms(o *ruleOracle) (programs int) {
	g := newGenerator(o.random, false)
	g.schema = append(g.schema, "ANALYZE")
	o.must(g.schema...)
	subjects := make([]*textSubject, queriesPerSchema)
	outcomes := make([][]string, queriesPerSchema)
	o.must("SET ssmr.disabled_rules = 'Program'")
	for i := range subjects {
		subjects[i] = &textSubject{conn: o.conn, statement: g.shortStatement(), begin: []string{"", "", "BEGIN"}[o.random.IntN(3)]}
		outcomes[i] = subjects[i].outcome(o.t)
	}
	o.must("RESET ssmr.disabled_rules")
	for i, s := range subjects {
		before := rule.Program.Firings()
		if got := s.outcome(o.t); !slices.Equal(got, outcomes[i]) {
			o.t.Errorf("a program changes the outcome of\n%s\n%s\nTo repeat it:\n%s;", s, describeLines(got, outcomes[i]), own.Replace(strings.Join(g.schema, ";\n")))
		}
		if rule.Program.Firings() > before {
			programs++
		}
	}
	o.checked += len(subjects)
	return programs
}

// shortStatement is like statement, but most of its results have at most one level of subqueries, as an ORM's queries do. They are far
// cheaper to plan.
func (g *generator) shortStatement() *sqlNode {
	if g.IntN(16) == 0 {
		return g.statement()
	}
	g.names, g.with = 0, nil
	q, kinds := g.query(nil, g.IntN(2), "")
	if g.IntN(3) == 0 {
		return g.firstRows(q, kinds)
	}
	return q
}
