package regex

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
)

// TestMatchesPostgres compares matches and capture groups with the results of regexp_matches(text, pattern, 'g') in
// PostgreSQL 15. Each line of the file has a pattern, a text and the expected result.
func TestMatchesPostgres(t *testing.T) {
	lines, err := os.ReadFile("testdata/postgres.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(lines)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if got := matches(t, "("+f[0]+")", f[1]); got != f[2] {
			t.Errorf("%q in %q:\n got %s\nwant %s", f[0], f[1], got, f[2])
		}
	}
}

// matches formats each match as an array of its capture groups.
func matches(t *testing.T, pattern, text string) string {
	re, err := Compile(pattern, "")
	if err != nil {
		return "error"
	}
	all, err := re.All(&workBudget{left: 1 << 30}, text, 0)
	if err != nil {
		t.Fatalf("%q in %q: %v", pattern, text, err)
	}
	out := make([]string, len(all))
	for i, m := range all {
		groups := make([]string, re.Groups)
		for g := range groups {
			switch from, to := m[2*g+2], m[2*g+3]; {
			case from < 0:
				groups[g] = "NULL"
			case from == to || strings.Contains(text[from:to], " "):
				groups[g] = strconv.Quote(text[from:to])
			default:
				groups[g] = text[from:to]
			}
		}
		out[i] = "{" + strings.Join(groups, ",") + "}"
	}
	if len(out) == 0 {
		return "none"
	}
	return strings.Join(out, " ")
}

// Matching a long text costs about the same for large and small patterns. Automaton states that do not fit in the
// cache are rebuilt.
func TestLongTexts(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		want          bool
	}{
		{"(a|b)+c", strings.Repeat("ab", 1<<20), false},
		{"(a|b|ab){1,200}$", strings.Repeat("ab", 1<<20), true},
		{"(é|b|éb){1,200}c", strings.Repeat("éb", 1<<20), false},
		{"(?<=c)b", strings.Repeat("ab", 1<<12), false},
	} {
		re, err := Compile(c.pattern, "")
		if err != nil {
			t.Fatal(err)
		}
		units := 16 * int64(len(c.text))
		if re.root.prog.hasLookaround {
			units *= 200
		}
		if got, err := re.Matches(&workBudget{left: units}, c.text); got != c.want || err != nil {
			t.Errorf("%s: %t, %v, want %t", c.pattern, got, err, c.want)
		}
	}
	re, err := Compile("a(a|b){14}c", "")
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for i := range 1 << 15 {
		text.WriteByte("ab"[i*i/7%11%2])
	}
	m := re.search(&workBudget{left: 1 << 40}, text.String())
	if _, last := m.findEarliestEnd(0); last >= 0 || m.err != nil {
		t.Error("a match", last, m.err)
	}
	if a := m.anywhere; a.size > maxStateCacheBytes+2*stateBytes || len(a.states) > maxStateCacheBytes/stateBytes {
		t.Errorf("%d states of %d bytes are cached", len(a.states), a.size)
	}
}

// A search with catastrophic backtracking fails when its work budget is exhausted.
func TestBacktrackingStopsAtWorkLimit(t *testing.T) {
	for _, pattern := range []string{`^(a+)(a+)(a+)\1\2\3$`, `^(a|aa)*\1(a*)\2(a*)\3$`} {
		re, err := Compile(pattern, "")
		if err != nil {
			t.Fatal(pattern, err)
		}
		if m, err := re.First(&workBudget{left: 1 << 24}, strings.Repeat("a", 3001)); m != nil || err == nil {
			t.Errorf("%s: %v, %v", pattern, m, err)
		}
	}
}

// Compile rejects an overly complex pattern before it uses much memory.
func TestTooComplex(t *testing.T) {
	for _, pattern := range []string{
		strings.Repeat("(", 300) + "a" + strings.Repeat(")", 300),
		strings.Repeat("(a{200}", 4) + strings.Repeat("){200}", 4),
		"(a{255})" + strings.Repeat(`\1`, 2000),
		"(" + strings.Repeat("a", 2000) + ")" + strings.Repeat(`(\1)`, 400),
		strings.Repeat("(a)", 1300) + strings.Repeat("b", 100),
		strings.Repeat("a", maxPattern+1),
	} {
		if re, err := Compile(pattern, ""); err == nil && re.Size() > maxInstructions {
			t.Errorf("%.40s... has %d instructions", pattern, re.Size())
		}
	}
}

// FuzzCompile checks that no pattern or text causes a panic.
func FuzzCompile(f *testing.F) {
	f.Add(`^(a|b)*?\1(?<=x)[[:alpha:]]{2,3}$`, "abx")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if re, err := Compile(pattern, ""); err == nil {
			_, _ = re.All(&workBudget{left: 1 << 22}, text, 0)
		}
	})
}

// workBudget is a work meter with a fixed budget.
type workBudget struct{ left int64 }

func (a *workBudget) Spend(units int64) error {
	if a.left -= units; a.left < 0 {
		return errors.New("the search takes too long")
	}
	return nil
}

func (a *workBudget) Reserve(int64) error { return nil }

func (a *workBudget) Index(s, sub string) int { return strings.Index(s, sub) }
