package index

import (
	"bytes"
	"strings"
	"testing"
	"unicode"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Queries compute their bounds with package unicode. If a Go release changes its mappings, do not change caseRanges. Make lower(),
// upper() and citext use the frozen mappings too, because their stored keys depend on them as well.
func TestFrozenCaseMappings(t *testing.T) {
	for r := range unicode.MaxRune + 1 {
		if lower(r) != unicode.ToLower(r) || upper(r) != unicode.ToUpper(r) {
			t.Fatalf("%U has the cases %U and %U, but %U and %U in Unicode %s", r, lower(r), upper(r), unicode.ToLower(r), unicode.ToUpper(r), unicode.Version)
		}
	}
}

// TestUnicodeKeys compares the keys that partitions fold with those that a query computes.
func TestUnicodeKeys(t *testing.T) {
	// The Kelvin sign and the dotless i become shorter, and U+023A becomes longer.
	texts := []string{"", "Zoë", "ǅß中😀", strings.Repeat("\u212aı", MaxBytes), strings.Repeat("\u212a", MaxBytes/2), strings.Repeat("Ⱥ", MaxBytes/2-1)}
	for _, name := range []string{"lower", "upper"} {
		call := function(t, name, column(0))
		x := on(call)
		x.Keys[0].FoldsUnicode = MayFoldUnicode(&x.Keys[0])
		for _, text := range texts {
			env := &expr.Env{Row: []datum.Datum{datum.NewText(text)}}
			v, err := call.Eval(env)
			if err != nil {
				t.Fatal(err)
			}
			want, _ := datum.AppendKey(nil, v, datum.Text)
			if got, _ := New(table, x).Append(nil, env); !bytes.Equal(got, want[:min(len(want), MaxBytes)]) {
				t.Errorf("%s(%.10q) has the key %.20q of %d bytes, want %.20q", name, text, got, len(got), want)
			}
		}
	}
}
