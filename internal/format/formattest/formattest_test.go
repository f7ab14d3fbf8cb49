package formattest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
)

// recorder collects the failures that a File reports.
type recorder struct {
	testing.TB
	failures strings.Builder
}

func (r *recorder) Errorf(text string, args ...any) { fmt.Fprintf(&r.failures, text+"\n", args...) }

type lenient struct {
	N int `json:"n"`
}

func (l *lenient) UnmarshalJSON(b []byte) error {
	type plain lenient
	return json.Unmarshal(b, (*plain)(l))
}

type pair struct {
	a byte
	// The tests check that a field which the codec forgets is reported.
	b byte
}

func TestMistakesAreDetected(t *testing.T) {
	type untagged struct {
		N int `json:",omitempty"`
	}
	type outer struct {
		Map map[string][]*untagged `json:"map"`
	}
	type hasLenient struct {
		Inner lenient `json:"inner"`
	}
	encodeA := func(p pair) []byte { return []byte{p.a} }
	decodeA := func(b []byte) (pair, error) { return pair{a: b[0]}, nil }
	for want, check := range map[string]func(*File){
		"untagged.N has no explicit JSON key": func(g *File) { JSON[outer](g, "x") },
		"an unknown field is ignored":         func(g *File) { JSON[hasLenient](g, "x") },
		"at value.b: got 0, want 1":           func(g *File) { Binary(g, "x", Fill[pair](g), encodeA, decodeA) },
		"ignores a trailing byte":             func(g *File) { Binary(g, "x", pair{a: 1}, encodeA, decodeA) },
		"pair.b is zero in every entry":       func(g *File) { Binary(g, "x", pair{a: 1}, encodeA, decodeA); g.checkCoverage() },
		`the format "x" has changed`: func(g *File) {
			path := filepath.Join(t.TempDir(), "x.golden")
			if err := os.WriteFile(path, []byte("== x\n\told\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			g.Bytes("x", []byte("new"))
			g.compare(path)
		},
	} {
		r := &recorder{TB: t}
		check(newFile(r))
		if !strings.Contains(r.failures.String(), want) {
			t.Errorf("got the failures %q, want %q", r.failures.String(), want)
		}
	}
}

func TestSwappedBooleansChangeTheEntry(t *testing.T) {
	type flags struct{ a, b bool }
	entry := func(order string) string {
		g := newFile(&recorder{TB: t})
		Binary(g, "x", Fill[flags](g), func(f flags) []byte { return fmt.Appendf(nil, order, f.a, f.b) }, func([]byte) (flags, error) { return flags{}, nil })
		return g.text.String()
	}
	if entry("%[1]t %[2]t") == entry("%[2]t %[1]t") {
		t.Error("two encodings have the same entry")
	}
}

func TestLedger(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	check := func(version int, extend bool, want string) {
		t.Helper()
		if err := CheckLedger(dir, format.Range{Min: 2, Max: version}, extend); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	write(ledgerFile, "# comment\n")
	write("a.golden", "== one\n\t1\n== two\n\t2\n")
	check(1, false, "lacks format version 1")
	check(1, true, "")

	write("a.golden", "== two\n\t2\n") // an entry moves to another file
	write("b.golden", "== one\n\t1\n")
	check(1, false, "")

	write("b.golden", "== one\n\tchanged\n")
	check(1, false, "format.Version is still 1")
	check(1, true, "format.Version is still 1")
	check(2, true, "")
	check(2, false, "")
	check(1, true, "already has version 2")

	// Version 2 is the baseline.
	for text, want := range map[string]string{
		"== one\n\tother\n":     `"one" of version 2 has lost "changed"`,
		"== one\n\tchanged2\n":  `"one" of version 2 has lost "changed"`,
		"== other\n\tchanged\n": `"one" of version 2 has lost "one"`,
	} {
		write("b.golden", text)
		check(3, true, want)
	}
	write("b.golden", "== one\n\tbefore\n\tchanged,\n\tafter\n== new\n\t3\n")
	check(3, true, "")
	write("b.golden", "== one\n\tbefore\n\tchanged,\n\tafter\n")
	check(4, true, `"new" of version 3 has lost`)
	write("version-2.txt", "== two\n\t2\n")
	check(4, true, "must never change")
}
