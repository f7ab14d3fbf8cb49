package jsonpath

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// FuzzParse checks that no input causes a panic, and that a formatted path parses to the same path.
func FuzzParse(f *testing.F) {
	for _, s := range []string{`$.a[*] ? (@.b > 1 && !(@.c == "x")).d.size()`, `strict $.**{2 to last}[1, 2 to last - 1]`, `($."a" + 1) * -2.50`,
		`$ ? (exists (@.x) || (@ < 2) is unknown || @ like_regex "^a" flag "i" || @ starts with $v)`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, err := Parse(s)
		if err != nil {
			return
		}
		written := p.String()
		again, err := Parse(written)
		if err != nil {
			t.Fatalf("%q is written %q: %v", s, written, err)
		}
		if twice := again.String(); twice != written {
			t.Fatalf("%q is formatted as %q, which is formatted as %q", s, written, twice)
		}
	})
}

// The regular expressions in one path are limited in total, so that compiling them is fast.
func TestRegexesAreBounded(t *testing.T) {
	const filter = ` ? (@ like_regex "(a{200}){4}")`
	if _, err := Parse("$" + strings.Repeat(filter, 10)); err != nil {
		t.Error(err)
	}
	if _, err := Parse("$" + strings.Repeat(filter, 100)); err == nil {
		t.Error("a path with a hundred large regular expressions was accepted")
	}
}

// Parse rejects a path that would take too long to parse or too much memory to format.
func TestLargePathsAreRejected(t *testing.T) {
	for _, text := range []string{
		"$" + strings.Repeat("+1", maxTokens),
		"$[" + strings.Repeat("1e10000,", 100) + "1]",
		"$[" + strings.Repeat("1e-20000,", 100) + "1]",
		strings.Repeat("9", 100_000),
	} {
		if _, err := Parse(text); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
			t.Errorf("%.20s...: %v", text, err)
		}
	}
	if _, err := Parse("$ ? (@ == 1e1000" + strings.Repeat(" || @ == 123456", 2000) + ")"); err != nil {
		t.Error(err)
	}
}
