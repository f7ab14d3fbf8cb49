package expr

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/regex"
)

// The tests in this file check that the cost of a single function call is limited. An expression can be part of a
// command, which every replica executes and which cannot be canceled.

func wantState(t *testing.T, what string, err error, state string) {
	t.Helper()
	var e *pgerror.Error
	if !errors.As(err, &e) || string(e.Code) != state {
		t.Errorf("%s: %v, want SQLSTATE %s", what, err, state)
	}
}

func TestRegexBounds(t *testing.T) {
	re, err := regex.Compile("(a|b|ab){1,200}$", "")
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("ab", 1<<20)
	env := &Env{}
	env.LimitWork(1 << 24)
	_, err = re.First(regexMeter{env}, long)
	wantState(t, "groups of an expression of many instructions", err, "54000")
	if found, err := re.Matches(regexMeter{&Env{}}, "ab"); err != nil || !found {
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
	_, err = re.Matches(regexMeter{env}, string(mixed))
	wantState(t, "an expression of many states", err, "54000")
	if re, err = regex.Compile("a", ""); err != nil {
		t.Fatal(err)
	}
	_, err = re.All(regexMeter{&Env{}}, long+long, 0)
	wantState(t, "many matches", err, "54000")
	if list, err := re.All(regexMeter{&Env{}}, long[:2000], 0); err != nil || len(list) != 1000 {
		t.Errorf("%d matches, %v", len(list), err)
	}
}

func TestTemplateBounds(t *testing.T) {
	_, err := dateToChar(&Env{}, &Call{}, []datum.Datum{datum.NewTimestamp(0), datum.NewText(strings.Repeat("Month ", maxTemplate))})
	wantState(t, "a long template", err, "54000")
}

func TestValueBounds(t *testing.T) {
	half := datum.NewText(strings.Repeat("'", MaxValueBytes/2+1))
	_, err := quoteLiteral(&Env{}, half)
	wantState(t, "quote_literal", err, "54000")
	_, err = overlay(&Env{}, half.Text(), half.Text(), MaxValueBytes/2, 0)
	wantState(t, "overlay", err, "54000")
	_, err = stringToArray(&Env{}, nil, []datum.Datum{half, datum.NewText("'")})
	wantState(t, "string_to_array", err, "54000")
}

func TestContainmentBounds(t *testing.T) {
	up, down := make([]string, 10_000), make([]string, 10_000)
	for i := range up {
		up[i], down[len(down)-1-i] = strings.Repeat("1", i%300+1), strings.Repeat("1", i%300+1)
	}
	a := datum.NewJSONB("[" + strings.Join(up, ", ") + "]")
	b := datum.NewJSONB("[" + strings.Repeat("2, ", 1) + strings.Join(down, ", ") + "]")
	env := &Env{}
	env.LimitWork(1 << 26)
	if v, err := jsonContains(env, a, b); err != nil || v.Bool() {
		t.Errorf("what is missing at once: %v %v", v, err)
	}
	objects := func(n int, last string) datum.Datum {
		return datum.NewJSONB("[" + strings.Repeat(`{"a": 1}, `, n) + last + "]")
	}
	_, err := jsonContains(env, objects(20_000, `{"b": 1}`), datum.NewJSONB("["+strings.Repeat(`{"b": 1}, `, 20_000)+"1]"))
	wantState(t, "all with all", err, "54000")
}

// The membership test returns the same results for a long list, which it sorts, as for a short one.
func TestArrayFinder(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		list := make([]datum.Datum, 16+rnd.IntN(40))
		for i := range list {
			if list[i] = datum.NewInt(rnd.Int64N(60)); rnd.IntN(10) == 0 {
				list[i] = datum.Datum{}
			}
		}
		before := slices.Clone(list)
		env := &Env{}
		one, err := env.membershipTest(list, 1)
		if err != nil {
			t.Fatal(err)
		}
		many, err := env.membershipTest(list, 1000)
		if err != nil {
			t.Fatal(err)
		}
		for x := range int64(60) {
			if d := datum.NewInt(x); one(d) != many(d) {
				t.Fatalf("%d in %v: %v and %v", x, list, one(d), many(d))
			}
		}
		if one(datum.Datum{}) || many(datum.Datum{}) {
			t.Fatal("NULL is found")
		}
		if !slices.EqualFunc(before, list, datum.Equal) {
			t.Fatal("the list was changed")
		}
	}
}

func TestTranslate(t *testing.T) {
	for _, c := range [][4]string{
		{"12345", "143", "ax", "a2x5"}, {"aabb", "aa", "xy", "xxbb"}, {"héé", "é", "e", "hee"}, {"abc", "", "x", "abc"}, {"abc", "abc", "", ""},
	} {
		got, err := translate(&Env{}, datum.NewText(c[0]), datum.NewText(c[1]), datum.NewText(c[2]))
		if err != nil || got.Text() != c[3] {
			t.Errorf("translate(%q, %q, %q) is %q %v, want %q", c[0], c[1], c[2], got.Text(), err, c[3])
		}
	}
}
