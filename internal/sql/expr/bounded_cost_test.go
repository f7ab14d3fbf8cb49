package expr

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

var freeze = flag.Bool("freeze", false, "regenerate testdata/frozen.txt; use only after adding an operator")

// frozenValues lists, by type, the operands with which the operators in boundedOperators are tested.
var frozenValues = map[string][]string{
	"int2": {"0", "7", "-3", "32767"}, "int4": {"0", "1", "-3", "2147483647"}, "int8": {"0", "7", "-9223372036854775808"},
	"float4": {"0", "1.1", "-3e38", "NaN"}, "float8": {"0", "0.1", "-2.5e300", "Infinity"},
	"numeric": {"0", "1.10", "-99999999999999999999.5", "0.00001", "NaN"}, "bool": {"t", "f"},
	"text": {"", "a", "Ä", "a "}, "bytea": {"", `\x00ff`}, "oid": {"0", "4294967295"},
	"uuid":      {"00000000-0000-0000-0000-000000000001", "ffffffff-ffff-ffff-ffff-ffffffffffff"},
	"date":      {"2024-02-29", "0044-03-15 BC", "infinity"},
	"timestamp": {"2024-01-31 23:59:59.999999", "1969-07-20 20:17:40", "-infinity"}, "timestamptz": {"2024-03-31 02:30:00+00", "infinity"},
	"time": {"00:00:00", "23:59:59.999999"}, "interval": {"1 mon", "-1 day 02:03:04.5", "1 year -1 mon"},
	"anyenum": {"a", "b"},
	"inet":    {"10.0.0.1/8", "10.0.0.0/16", "::1"}, "macaddr": {"00:00:00:00:00:01", "ff:00:00:00:00:00"},
	"timetz": {"10:00+02", "09:00+01", "23:59:59.5-03:30"}, "bit": {"", "1", "01", "0100000000"}, "varbit": {"", "1", "01", "0100000000"},
}

// Operators that are evaluated when a log entry is applied must return the same results in every version.
func TestApplyTimeOperatorResultsAreStable(t *testing.T) {
	var lines []string
	of := func(typ string) datum.Type {
		if typ == "anyenum" {
			return anEnum
		}
		return tableType(typ)
	}
	value := func(typ, text string) datum.Datum {
		if typ == "anyenum" {
			return datum.NewEnum(int64(text[0]), text)
		}
		v, err := datum.ParseText(text, tableType(typ), nil)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	name := func(oid uint32) string {
		for n := range frozenValues {
			if tableType(n).OID == oid {
				return n
			}
		}
		t.Fatalf("no values of type %d", oid)
		return ""
	}
	report := func(what string, e Expr, err error) {
		var v datum.Datum
		if err == nil {
			v, err = e.Eval(&Env{})
		}
		if err != nil {
			lines = append(lines, fmt.Sprintf("%s: %v", what, err))
			return
		}
		lines = append(lines, fmt.Sprintf("%s: %s", what, datum.AppendText(nil, v, e.Type(), nil)))
	}
	for key, candidates := range builtins().operators {
		for _, c := range candidates {
			if !boundedTables().functions[c.fn.ID] {
				continue
			}
			left := name(c.args[0].OID)
			for _, a := range frozenValues[left] {
				x := NewConst(value(left, a), of(left))
				if key.arity == 1 {
					e, err := NewOperator(key.op, nil, x)
					report(fmt.Sprintf("%s %s %q", key.op, left, a), e, err)
					continue
				}
				right := name(c.args[1].OID)
				for _, b := range frozenValues[right] {
					e, err := NewOperator(key.op, x, NewConst(value(right, b), of(right)))
					report(fmt.Sprintf("%s %q %s %s %q", left, a, key.op, right, b), e, err)
				}
			}
		}
	}
	for _, c := range boundedCasts {
		for _, a := range frozenValues[c[0]] {
			e, err := Coerce(NewConst(value(c[0], a), tableType(c[0])), tableType(c[1]), Explicit)
			report(fmt.Sprintf("%s %q :: %s", c[0], a, c[1]), e, err)
		}
	}
	slices.Sort(lines)
	lines = slices.Compact(lines)
	const file = "testdata/frozen.txt"
	if *freeze {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")
	for i := range max(len(want), len(lines)) {
		if i >= len(want) || i >= len(lines) || want[i] != lines[i] {
			t.Fatalf("line %d of %s (%d lines) differs from the current result (%d lines): %q", i+1, file, len(want), len(lines), lines[min(i, len(lines)-1)])
		}
	}
}

func TestBounded(t *testing.T) {
	n, money, long := NewColumn(0, datum.Int4, "n"), NewColumn(1, datum.Type{OID: datum.Numeric.OID, Mod: 12<<16 | 2 + 4}, "money"), NewColumn(2, datum.Numeric, "long")
	text := NewColumn(3, datum.Text, "text")
	one := NewConst(datum.NewInt(1), datum.Int4)
	must := func(e Expr, err error) Expr {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	for _, c := range []struct {
		e    Expr
		want bool
	}{
		{must(NewOperator("+", n, one)), true},
		{must(NewOperator("-", money, NewParam(0, datum.Numeric))), true},
		{must(Coerce(must(NewOperator("*", money, one)), money.Typ, Assignment)), true},
		{must(NewCase(nil, []When{{must(NewOperator(">", n, one)), n}}, one)), true},
		{must(NewIn(context.Background(), n, []Expr{one, n}, false)), true},
		{must(NewBetween(n, one, n, false, false)), true},
		{must(NewBetween(n, one, n, false, true)), true},
		{must(NewBetween(long, one, n, false, false)), false},
		{must(NewRowIn(context.Background(), []Expr{n, text}, [][]Expr{{one, text}}, false)), true},
		{must(NewRowIn(context.Background(), []Expr{n, long}, [][]Expr{{one, long}}, false)), false},
		{long, true},
		{must(NewOperator("+", long, one)), false},
		{must(NewOperator("*", must(NewCoalesce(nil, long, money)), money)), false},
		{must(NewOperator("||", text, text)), false},
		{must(NewOperator("~~", text, text)), false},
		{must(NewOperator("~", text, text)), false},
		{must(Coerce(n, datum.Text, Explicit)), false},
		{must(Coerce(text, datum.Type{OID: datum.Char.OID, Mod: 10485764}, Explicit)), false},
		{must(NewFunction("repeat", text, n)), false},
	} {
		if nodes, ok := BoundedCost(c.e); ok != c.want || nodes == 0 {
			t.Errorf("%s: bounded is %v, of %d nodes", Format(c.e), ok, nodes)
		}
	}
}

// BoundedCost must not traverse the operands of a row-valued IN list again for each comparison.
func TestBoundedCostIsLinear(t *testing.T) {
	n := NewColumn(0, datum.Int4, "n")
	sum, err := NewOperator("+", n, n)
	if err != nil {
		t.Fatal(err)
	}
	in, err := NewRowIn(t.Context(), []Expr{sum, n}, slices.Repeat([][]Expr{{n, n}}, 1000), false)
	if err != nil {
		t.Fatal(err)
	}
	if lists := testing.AllocsPerRun(1, func() { BoundedCost(in) }); lists > 100 {
		t.Errorf("%v operand lists were allocated", lists)
	}
}

// BoundedCost assigns a high cost to slow expressions and a low cost to those that applications typically use.
func TestBoundedCostEstimates(t *testing.T) {
	numeric := func(precision int32) Expr { return NewColumn(0, datum.Numeric.WithMod(precision<<16+4), "n") }
	chain := func(op string, n int, x Expr) Expr {
		e := x
		for range n {
			var err error
			if e, err = NewOperator(op, e, x); err != nil {
				t.Fatal(err)
			}
		}
		return e
	}
	tiny, err := datum.ParseText("1e-16000", datum.Numeric, nil)
	if err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string]struct {
		e                Expr
		minimum, maximum int
	}{
		"a product of prices":     {chain("*", 2, numeric(12)), 5, 5},
		"a sum of long numbers":   {chain("+", 10, numeric(1000)), 1000, 2000},
		"a product of them":       {chain("*", 20, numeric(1000)), 200000, maxCostNodes},
		"a sum with a long scale": {chain("+", 1, NewConst(tiny, datum.Numeric)), 20000, 30000},
		"a text comparison":       {chain("=", 1, NewColumn(0, datum.Text, "s")), longNodes, 2 * longNodes},
	} {
		if nodes, ok := BoundedCost(c.e); !ok || nodes < c.minimum || nodes > c.maximum {
			t.Errorf("%s: %d nodes, %v", what, nodes, ok)
		}
	}
}
