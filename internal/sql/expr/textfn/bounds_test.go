package textfn

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/regex"
)

func TestRegexBounds(t *testing.T) {
	re, err := regex.Compile("(a|b|ab){1,200}$", "")
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("ab", 1<<20)
	env := &sqlfn.Env{}
	env.LimitWork(1 << 24)
	_, err = re.First(RegexMeter{env}, long)
	wantState(t, "groups of an expression of many instructions", err, "54000")
	if found, err := re.Matches(RegexMeter{&sqlfn.Env{}}, "ab"); err != nil || !found {
		t.Errorf("a short text: %v %v", found, err)
	}
	if re, err = regex.Compile("a(a|b){200}c", ""); err != nil {
		t.Fatal(err)
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	mixed := make([]byte, 1<<16)
	for i := range mixed {
		mixed[i] = "ab"[rnd.IntN(2)]
	}
	env.LimitWork(1 << 24)
	_, err = re.Matches(RegexMeter{env}, string(mixed))
	wantState(t, "an expression of many states", err, "54000")
	if re, err = regex.Compile("a", ""); err != nil {
		t.Fatal(err)
	}
	_, err = re.All(RegexMeter{&sqlfn.Env{}}, long+long, 0)
	wantState(t, "many matches", err, "54000")
	if list, err := re.All(RegexMeter{&sqlfn.Env{}}, long[:2000], 0); err != nil || len(list) != 1000 {
		t.Errorf("%d matches, %v", len(list), err)
	}
}

func TestValueBounds(t *testing.T) {
	half := datum.NewText(strings.Repeat("'", sqlfn.MaxValueBytes/2+1))
	_, err := quoteLiteral(&sqlfn.Env{}, half)
	wantState(t, "quote_literal", err, "54000")
	_, err = overlay(&sqlfn.Env{}, half.Text(), half.Text(), sqlfn.MaxValueBytes/2, 0)
	wantState(t, "overlay", err, "54000")
}

func TestTranslate(t *testing.T) {
	for _, c := range [][4]string{
		{"12345", "143", "ax", "a2x5"}, {"aabb", "aa", "xy", "xxbb"}, {"héé", "é", "e", "hee"}, {"abc", "", "x", "abc"}, {"abc", "abc", "", ""},
	} {
		got, err := translate(&sqlfn.Env{}, datum.NewText(c[0]), datum.NewText(c[1]), datum.NewText(c[2]))
		if err != nil || got.Text() != c[3] {
			t.Errorf("translate(%q, %q, %q) is %q %v, want %q", c[0], c[1], c[2], got.Text(), err, c[3])
		}
	}
}

func wantState(t *testing.T, what string, err error, state string) {
	t.Helper()
	var e *pgerror.Error
	if !errors.As(err, &e) || string(e.Code) != state {
		t.Errorf("%s: %v, want SQLSTATE %s", what, err, state)
	}
}
