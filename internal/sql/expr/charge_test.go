package expr

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// charge calls a function and returns the units of work that the call was charged.
func charge(t *testing.T, id uint32, args ...datum.Datum) int64 {
	t.Helper()
	fn := builtins().byID[id]
	params := make([]Expr, len(args))
	for i := range args {
		params[i] = NewParam(i, concrete(fn.Args[i]))
	}
	call, err := newCall(fn, params, concrete(fn.Result), "")
	if err != nil {
		t.Fatal(err)
	}
	const limit = 1 << 50
	env := &Env{Params: args}
	env.LimitWork(limit)
	if _, err := call.Eval(env); err != nil {
		t.Fatalf("%s: %v", fn.Name, err)
	}
	return limit - env.RemainingWork()
}

// A function with quadratic running time is charged four times as much when its arguments double in size.
func TestQuadraticFunctionsAreCharged(t *testing.T) {
	a := func(n int) string { return strings.Repeat("a", n) }
	text, json := datum.NewText, datum.NewJSONB
	list := func(n int, what string) string { return "[" + strings.Repeat(what+", ", n) + what + "]" }
	for name, c := range map[string]struct {
		id   uint32
		args func(n int) []datum.Datum
	}{
		"LIKE with a _ in the middle": {850, func(n int) []datum.Datum { return []datum.Datum{text(a(2 * n)), text("%" + a(n) + "_b%")} }},
		"bytea LIKE": {2005, func(n int) []datum.Datum {
			return []datum.Datum{datum.NewByteString(a(2 * n)), datum.NewByteString("%" + a(n) + "_b%")}
		}},
		"ILIKE": {1633, func(n int) []datum.Datum { return []datum.Datum{text(a(2 * n)), text("%" + a(n) + "_b%")} }},
		"jsonb @>": {4046, func(n int) []datum.Datum {
			return []datum.Datum{json("[" + strings.Repeat("1, ", n) + "3]"), json(list(n, "3"))}
		}},
		"jsonb ?|": {4048, func(n int) []datum.Datum {
			return []datum.Datum{json(list(n, `"b"`)), datum.NewArray(datum.Text, repeated(text("a"), n))}
		}},
		"deep jsonb": {3306, func(n int) []datum.Datum {
			n /= 8
			return []datum.Datum{json(strings.Repeat("[", n) + strings.Repeat("]", n))}
		}},
		"deep jsonb compared": {4043, func(n int) []datum.Datum { return []datum.Datum{json(deep(n/8, "1")), json(deep(n/8, "2"))} }},
		"a back-reference": {3396, func(n int) []datum.Datum {
			return []datum.Datum{text(a(n/10) + "b"), text(`^(a+)a*\1b$`)}
		}},
		"numeric *": {1726, func(n int) []datum.Datum { return []datum.Datum{digits(t, 8*n), digits(t, 8*n)} }},
	} {
		one, two := charge(t, c.id, c.args(1000)...), charge(t, c.id, c.args(2000)...)
		if two < 3*one {
			t.Errorf("%s: %d units, and %d for twice the size", name, one, two)
		}
	}
}

// The numeric ln, exp and power functions compute only as many digits as their results need. A unit of work is
// about a nanosecond.
func TestLogarithmsAreCheap(t *testing.T) {
	number := func(s string) datum.Datum {
		v, err := datum.ParseText(s, datum.Numeric, nil)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for _, c := range []struct {
		name    string
		id      uint32
		args    string
		maximum int64
	}{
		{"ln", 1734, "2.5", 2000},
		{"exp", 1732, "1.5", 2000},
		{"exp", 1732, "5000.5", 1_500_000}, // 2,171 digits before the decimal point
		{"power", 2169, "2.5 0.5", 4000},
		{"log", 1736, "2 64.5", 4000},
		{"power", 2169, "1.0000001 1000000.5", 4000},
	} {
		var args []datum.Datum
		for _, s := range strings.Fields(c.args) {
			args = append(args, number(s))
		}
		if n := charge(t, c.id, args...); n > c.maximum {
			t.Errorf("%s(%s) takes %d units, want %d at most", c.name, c.args, n, c.maximum)
		}
	}
}

func repeated(d datum.Datum, n int) []datum.Datum {
	list := make([]datum.Datum, n)
	for i := range list {
		list[i] = d
	}
	return list
}

func deep(n int, inside string) string {
	return strings.Repeat("[", n) + inside + strings.Repeat("]", n)
}

func digits(t *testing.T, n int) datum.Datum {
	v, err := datum.ParseText(strings.Repeat("7", n), datum.Numeric, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// A call that fails is still charged for its work. This matters because constant folding evaluates expressions that
// fail.
func TestFailuresAreCharged(t *testing.T) {
	call, err := NewOperator("*", NewParam(0, datum.Numeric), NewParam(1, datum.Numeric))
	if err != nil {
		t.Fatal(err)
	}
	env := &Env{Params: []datum.Datum{digits(t, 100_000), digits(t, 100_000)}}
	env.LimitWork(1 << 26)
	for range 1 << 10 {
		if _, err = call.Eval(env); strings.Contains(err.Error(), "exceeds the computation limit") {
			return
		}
	}
	t.Errorf("after many failing calls: %v", err)
}

// Adversarial inputs that would take days with a quadratic algorithm are processed in linear time.
func TestAdversarialInputsTakeLinearTime(t *testing.T) {
	const n = 1 << 20
	for name, units := range map[string]int64{
		"LIKE with a _ near the end": charge(t, 850, datum.NewText(strings.Repeat("x", 2*n)), datum.NewText("%"+strings.Repeat("x", n)+"_b")),
		"btrim with a long set":      charge(t, 884, datum.NewText(strings.Repeat("x", n)), datum.NewText(strings.Repeat("é", n)+"x")),
		"btrim of bytea":             charge(t, 2015, datum.NewByteString(strings.Repeat("x", n)), datum.NewByteString(strings.Repeat("y", n)+"x")),
		"position of a long text":    charge(t, 849, datum.NewText(strings.Repeat("x", 2*n)), datum.NewText(strings.Repeat("x", n)+"y")),
		"@> of long arrays": charge(t, 2748, datum.NewArray(datum.Text, repeated(datum.NewText("a"), n/16)),
			datum.NewArray(datum.Text, repeated(datum.NewText("a"), n/16))),
	} {
		if units > 128*n {
			t.Errorf("%s: %d units", name, units)
		}
	}
}
