//go:build integration

package pgcompare

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/planner/plans/rule"
)

// ruleChoice is the value of a session's parameters that select and distort optimizations.
type ruleChoice struct {
	enabled []rule.Rule
	seed    uint32
}

// unoptimized is the choice whose results count as right.
var unoptimized = ruleChoice{}

func randomSeed(r *rand.Rand) uint32 { return 1 + r.Uint32N(1<<20) }

// randomChoice returns a random subset of the rules, with or without distortion. Most plans need several rules together, so
// the subset is usually large.
func randomChoice(r *rand.Rand) ruleChoice {
	share := []float64{0.5, 0.8, 0.9}[r.IntN(3)]
	c := ruleChoice{enabled: slices.DeleteFunc(rule.All(), func(rule.Rule) bool { return r.Float64() > share })}
	if r.IntN(3) > 0 {
		c.seed = randomSeed(r)
	}
	return c
}

// String returns the statements that make the choice.
func (c ruleChoice) String() string {
	var disabled []string
	for _, r := range rule.All() {
		if !slices.Contains(c.enabled, r) {
			disabled = append(disabled, r.String())
		}
	}
	if len(c.enabled) == 0 {
		disabled = []string{"all"}
	}
	return fmt.Sprintf("SET ssmr.disabled_rules = '%s'; SET ssmr.distortion_seed = %d", strings.Join(disabled, ","), c.seed)
}

// ruleSubject is a statement that can be run any number of times from the same state.
type ruleSubject interface {
	fmt.Stringer
	// observe runs the statement. Each call of its result runs the statement again, and describes how the outcome differs,
	// or returns "".
	observe(t *testing.T) (compare func() string)
	// reduce simplifies the statement for as long as fails returns true.
	reduce(fails func() bool)
}

// ruleOracle compares the outcomes of statements under different choices of rules, in one session.
type ruleOracle struct {
	t        *testing.T
	conn     *pgconn.PgConn
	random   *rand.Rand
	round    int
	checked  int
	failures int
}

// maxRuleFailures ends a test, because further failures tend to have the same causes.
const maxRuleFailures = 5

func (o *ruleOracle) must(statements ...string) {
	o.t.Helper()
	for _, sql := range statements {
		if result := rowsOf(o.t, o.conn, own.Replace(sql)); strings.HasPrefix(result, "ERROR") {
			o.t.Fatalf("%s\n%s", sql, result)
		}
	}
}

// check fails the test if a choice of rules changes the outcome of s. origin says how to create the tables of s.
func (o *ruleOracle) check(s ruleSubject, origin string) {
	o.checked++
	o.must(unoptimized.String())
	compare := s.observe(o.t)
	for _, choice := range []ruleChoice{{rule.All(), 0}, {rule.All(), randomSeed(o.random)}, randomChoice(o.random)} {
		o.must(choice.String())
		if difference := compare(); difference != "" {
			o.report(s, choice, origin, difference)
			break
		}
	}
	o.must(ruleChoice{enabled: rule.All()}.String())
}

func (o *ruleOracle) difference(s ruleSubject, choice ruleChoice) string {
	o.must(unoptimized.String())
	compare := s.observe(o.t)
	o.must(choice.String())
	return compare()
}

// report minimizes the statement and the rules of a difference.
func (o *ruleOracle) report(s ruleSubject, choice ruleChoice, origin, difference string) {
	if o.difference(s, choice) == "" {
		difference += "\nThe difference did not recur, so it may depend on caches or on timing."
	} else {
		s.reduce(func() bool { return o.difference(s, choice) != "" })
		choice = minimalChoice(choice, func(c ruleChoice) bool { return o.difference(s, c) != "" })
		difference = cmp.Or(o.difference(s, choice), "The difference has vanished. It was "+difference)
	}
	o.t.Errorf("the rules %v with the distortion seed %d change the outcome of\n%s\n%s\nTo repeat it in a test build:\n%s;\n%s;",
		choice.enabled, choice.seed, s, difference, origin, choice)
	if o.failures++; o.failures == maxRuleFailures {
		o.t.FailNow()
	}
}

// minimalChoice returns a choice for which fails is true, but would not be without any one of its rules.
func minimalChoice(c ruleChoice, fails func(ruleChoice) bool) ruleChoice {
	if plain := (ruleChoice{enabled: c.enabled}); c.seed != 0 && fails(plain) {
		c = plain
	}
	for size := max(len(c.enabled)/2, 1); ; size = max(size/2, 1) {
		before := len(c.enabled)
		for group := range slices.Chunk(c.enabled, size) {
			smaller := c
			smaller.enabled = slices.DeleteFunc(slices.Clone(c.enabled), func(r rule.Rule) bool { return slices.Contains(group, r) })
			if fails(smaller) {
				c = smaller
			}
		}
		if size == 1 && len(c.enabled) == before {
			return c
		}
	}
}

func TestMinimalChoice(t *testing.T) {
	want := []rule.Rule{rule.SubqueryKey, rule.BloomFilter}
	got := minimalChoice(ruleChoice{rule.All(), 7}, func(c ruleChoice) bool {
		return slices.Contains(c.enabled, want[0]) && slices.Contains(c.enabled, want[1])
	})
	if !slices.Equal(got.enabled, want) || got.seed != 0 {
		t.Errorf("got the rules %v and the seed %d, want %v and 0", got.enabled, got.seed, want)
	}
}
