package analyzer

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

var unlimited textsearch.Unlimited

func configNamed(name string) *Config { return ConfigByOID(dictionaries()[name].ConfigOID) }

func describeTokens(text string) string {
	var b strings.Builder
	for t := range Tokens(unlimited, text) {
		fmt.Fprintf(&b, "%s[%s]", t.Type, t.Text)
	}
	return b.String()
}

func TestTokens(t *testing.T) {
	for text, want := range map[string]string{
		"foo-bar1":        "numhword[foo-bar1]hword_asciipart[foo]blank[-]hword_numpart[bar1]",
		"http://x.org/a":  "protocol[http://]url[x.org/a]host[x.org]url_path[/a]",
		"a.b@x.org 1.2.3": "email[a.b@x.org]blank[ ]version[1.2.3]",
		"<b>-1e5&amp;é":   "tag[<b>]sfloat[-1e5]entity[&amp;]word[é]",
	} {
		if got := describeTokens(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

// Stored vectors hold these lexemes, so a new version of the stemmers must not change them.
func TestStemmers(t *testing.T) {
	for _, c := range [][3]string{
		{"simple", "The Rats", "'rats':2 'the':1"},
		{"english", "The generously added universities", "'ad':3 'generous':2 'univers':4"},
		{"german", "die Häuser", "'haus':2"},
		{"russian", "и кошками running", "'run':3 'кошк':2"},
	} {
		v, err := configNamed(c[0]).ToVector(unlimited, c[1])
		if got := string(v.AppendText(nil)); err != nil || got != c[2] {
			t.Errorf("%s %q: got %s (%v), want %s", c[0], c[1], got, err, c[2])
		}
	}
	for name, d := range dictionaries() {
		if (d.stem == nil) != (name == textsearch.Simple) {
			t.Errorf("wrong stemmer for %s", name)
		}
	}
}

var errSpent = errors.New("budget spent")

// limited is a Budget with limits on work and memory.
type limited struct{ work, memory int64 }

func (l *limited) Spend(units int64) error {
	if l.work -= units; l.work < 0 {
		return errSpent
	}
	return nil
}

func (l *limited) ReserveValue(bytes int64) error {
	if l.memory -= bytes; l.memory < 0 {
		return errSpent
	}
	return nil
}

func TestBudget(t *testing.T) {
	english := configNamed("english")
	for _, piece := range []string{"a_", "<!--", "a@", "<a '"} { // each needs quadratic look-ahead or many tokens
		if _, err := english.ToVector(&limited{1 << 20, 1 << 30}, strings.Repeat(piece, 1<<18)); err != errSpent {
			t.Errorf("repeated %q: %v", piece, err)
		}
	}
	options, _ := ParseHeadlineOptions("")
	if err := english.Headline(&limited{1 << 40, 1 << 20}, strings.Repeat("a ", 1<<16), nil, options, func(string) {}); err != errSpent {
		t.Errorf("headline of a long text: %v", err)
	}
}

func FuzzAnalyze(f *testing.F) {
	f.Add("The fat-cat <b>x.org/a</b> ../é 1.5e3", `"fat cat" or -x`, "MaxFragments=2, MinWords=1, MaxWords=2", uint8(4))
	f.Fuzz(func(t *testing.T, text, search, list string, language uint8) {
		if all := text + " " + search + " " + list; !utf8.ValidString(all) || strings.Contains(all, "\x00") {
			return
		}
		var joined strings.Builder
		for token := range Tokens(unlimited, text) {
			if !token.Type.compound() {
				joined.WriteString(token.Text)
			}
		}
		if joined.String() != text {
			t.Fatalf("the tokens add up to %q", joined.String())
		}
		languages := textsearch.Languages()
		c := ConfigByOID(languages[int(language)%len(languages)].ConfigOID)
		q, _ := c.WebSearchQuery(unlimited, search)
		if options, err := ParseHeadlineOptions(list); err == nil {
			if err := c.Headline(unlimited, text, q.Tree(), options, func(string) {}); err != nil {
				t.Fatal(err)
			}
		}
	})
}
