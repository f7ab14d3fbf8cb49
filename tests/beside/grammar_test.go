//go:build integration

package beside

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/harness"
)

// grammar has the alternatives of each of its names. In an alternative, <name> stands for
// one of those of another name, chosen at random.
type grammar map[string][]string

// readGrammar reads lines "name: alternative".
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

// make writes one of a name's alternatives out. Deep down it takes the first one, which
// must have an end.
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

// TestGeneratedExpressions compares statements that a grammar makes: types, modifiers,
// settings, functions and odd values in combinations that nobody has thought of. They are the
// same in every run, so that one fails by what was changed alone; -seed=0 looks for new ones.
func TestGeneratedExpressions(t *testing.T) {
	seed := *seed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-seed %d", seed)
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
			failed++ // which of several errors comes first is not compared
			continue
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s\n  ssmr:       %v\n  PostgreSQL: %v", sql, got, want)
		}
	}
	t.Logf("%d statements, %d of which failed", *generated, failed)
}
