//go:build integration

package pgcompare

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// grammar maps each nonterminal to its alternatives. Within an alternative, <name> expands to a random alternative
// of the nonterminal name.
type grammar map[string][]string

// readGrammar parses a file whose lines have the form "name: alternative".
func readGrammar(t *testing.T, file string) grammar {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	g := grammar{}
	for line := range strings.Lines(string(text)) {
		name, alternative, found := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		if !found || strings.HasPrefix(line, "#") {
			continue
		}
		g[name] = append(g[name], alternative)
	}
	return g
}

// make expands a random alternative of the nonterminal name. Beyond a depth limit it always chooses the first
// alternative, whose expansion must therefore terminate.
func (g grammar) make(r *rand.Rand, name string, depth int) string {
	list := g[name]
	if len(list) == 0 {
		panic("the grammar has no " + name)
	}
	rest := list[r.IntN(len(list))]
	if depth > 12 {
		rest = list[0]
	}
	return placeholder.ReplaceAllStringFunc(rest, func(name string) string {
		return g.make(r, name[1:len(name)-1], depth+1)
	})
}

var placeholder = regexp.MustCompile(`<[a-z0-9_]+>`)

// TestGeneratedExpressions compares ssmr with PostgreSQL on statements generated from a grammar, which combines
// types, type modifiers, settings, functions and edge-case values.
func TestGeneratedExpressions(t *testing.T) {
	t.Parallel()
	seed := testrand.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	g := readGrammar(t, "testdata/generated.grammar")
	cluster := harness.Start(t, 1)
	ours := dial(t, cluster.Nodes[0].DSN())
	theirs := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", harness.StartPostgres(t, 1)))
	failed := 0
	for range *generated {
		sql := g.make(r, "statement", 0)
		got, err := run(ours, sql)
		if err != nil {
			t.Fatalf("ssmr: %s\n%v", sql, err)
		}
		want, err := run(theirs, sql)
		if err != nil {
			t.Fatalf("PostgreSQL: %s\n%v", sql, err)
		}
		if got.Code != "" && want.Code != "" {
			failed++ // the two systems may report different errors first
			continue
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s\n  ssmr:       %v\n  PostgreSQL: %v", sql, got, want)
		}
	}
	t.Logf("%d statements, %d of which failed", *generated, failed)
}
