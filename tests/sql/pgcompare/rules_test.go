//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var ruleRounds = flag.Int("rule-rounds", 1, "the number of rounds of TestRulesChangeNoResult, each with new tables and statements")

// ruleSources generate the statements of one round.
var ruleSources = []struct {
	name  string
	check func(o *ruleOracle)
}{
	{"shapes", checkShapes},
	{"queries", checkRandomQueries},
	{"writes", checkRandomWrites},
	{"compositions", checkCompositions},
}

type ruleCluster struct {
	nodes     int
	placement string
}

// With the placement auto, all tables are in one partition, so most queries run as programs on its leader or a follower.
var ruleClusters = []ruleCluster{{1, "hash"}, {6, "hash"}, {3, "auto"}}

// TestRulesChangeNoResult checks that generated statements have the same rows, errors and effects without any optimization, with
// all of them, and with a random subset; see package rule. It also checks that every rule has fired. It does not need PostgreSQL.
func TestRulesChangeNoResult(t *testing.T) {
	seed := testrand.Seed(t)
	before := map[rule.Rule]int64{}
	for _, r := range rule.All() {
		before[r] = r.Firings()
	}
	subtests := 0
	for _, c := range ruleClusters {
		for i, source := range ruleSources {
			t.Run(fmt.Sprintf("%s/nodes=%d,%s", source.name, c.nodes, c.placement), func(t *testing.T) {
				subtests++
				for round := range *ruleRounds {
					random := rand.New(rand.NewPCG(seed, uint64(round<<16|c.nodes<<8|i)))
					runRuleRound(t, c, ruleOracle{random: random, round: round}, source.check)
				}
			})
		}
	}
	if subtests < len(ruleClusters)*len(ruleSources) || t.Failed() {
		return
	}
	for _, r := range rule.All() {
		if r.Firings() == before[r] {
			t.Errorf("the rule %s never fired; add a statement for it to %s", r, shapesFile)
		}
	}
}

// runRuleRound runs one round on a new cluster. The nodes are in this process, so that the test sees which rules fire.
func runRuleRound(t *testing.T, cluster ruleCluster, o ruleOracle, check func(*ruleOracle)) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, cluster.nodes, "--default-placement", cluster.placement)
		o.t, o.conn = t, harness.Connect(t, c.Nodes[o.random.IntN(cluster.nodes)]).PgConn()
		check(&o)
		t.Logf("checked %d statements", o.checked)
	})
}

// randomBegin returns textSubject.begin.
func (o *ruleOracle) randomBegin() string {
	return []string{"", "", "", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", beginSerializable}[o.random.IntN(6)]
}

// checkRandomQueries checks the queries of TestRandomQueries on plain and on partitioned tables.
func checkRandomQueries(o *ruleOracle) {
	for _, partitioned := range []bool{false, true} {
		g := newGenerator(o.random, false)
		if partitioned {
			g.partitionTables()
		}
		g.schema = append(g.schema, "ANALYZE")
		o.must(g.schema...)
		for range perSchema {
			o.check(&textSubject{conn: o.conn, statement: g.statement(), begin: o.randomBegin()}, own.Replace(strings.Join(g.schema, ";\n")))
		}
	}
}

// checkRandomWrites checks the statements of TestRandomWrites. Each is committed afterwards, so that the rows change.
func checkRandomWrites(o *ruleOracle) {
	g := writer{o.random}
	for _, history := range [][]string{g.schema(), g.partitionedSchema()} {
		o.must(history...)
		for range perSchema / 2 {
			sql := g.statement()
			s := &textSubject{conn: o.conn, statement: word("%s", sql), begin: "BEGIN", contents: "SET CONSTRAINTS ALL IMMEDIATE; " + allWritten}
			o.check(s, own.Replace(strings.Join(history, ";\n")))
			if !strings.HasPrefix(rowsOf(o.t, o.conn, sql), "ERROR") {
				history = append(history, sql)
			}
		}
	}
}
