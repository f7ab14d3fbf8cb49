package textfn

import (
	"strings"
	"testing"

	"golang.org/x/text/language"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// TestICUCase checks that a character keeps its context in a long string, and the corrections of package cases.
func TestICUCase(t *testing.T) {
	root := icuMapping(language.Und)
	for _, tt := range []struct {
		convert  sqlfn.MeteredFn1
		in, want string
	}{
		{root.lower, "ΑΣΑΣ ß ", "ασας ß "},
		{root.upper, "ßΐ", "SSΙ\u0308\u0301"},
		{root.initcap, "ΑΣΑΣ ßx 1st o'neil foo_bar ", "Ασας Ssx 1st O'neil Foo_bar "},
		{icuMapping(language.Lithuanian).lower, "İz Ì ", "i\u0307z i\u0307\u0300 "},
		{icuMapping(language.Greek).upper, "Μάιος οδός προϊόν ", "ΜΑΪΟΣ ΟΔΟΣ ΠΡΟΪΟΝ "},
		{icuMapping(language.Turkish).lower, "Iİ", "ıi"},
		{icuMapping(language.Dutch).initcap, "ijssel ", "IJssel "},
	} {
		for _, n := range []int{1, 100, 30000} {
			got, err := tt.convert(&sqlfn.Env{}, datum.NewText(strings.Repeat(tt.in, n)))
			if err != nil || got.Text() != strings.Repeat(tt.want, n) {
				t.Errorf("%d times %q: got %.40q and %v, want %q", n, tt.in, got.Text(), err, tt.want)
			}
		}
	}
}
