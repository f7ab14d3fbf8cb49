package expr

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "expr")
	g.Constants("expression tags", formattest.Names{
		"const": tagConst, "column": tagColumn, "param": tagParam, "call": tagCall, "and": tagAnd, "or": tagOr,
		"not": tagNot, "case": tagCase, "case test": tagCaseTest, "coalesce": tagCoalesce, "null if": tagNullIf,
		"min max": tagMinMax, "is null": tagIsNull, "bool test": tagBoolTest, "is distinct": tagIsDistinct, "in": tagIn,
		"any all": tagAnyAll, "array": tagArray, "subscript": tagSubscript, "cast": tagCast, "row compare": tagRowCompare,
		"slice": tagSlice, "between": tagBetween, "row in": tagRowIn, "subquery": tagSubquery, "domain": tagDomain,
		"row": tagRow, "field": tagField, "routine": tagRoutine,
	})
	g.Constants("cast contexts", formattest.Names{
		"implicit": Implicit, "assignment": Assignment, "explicit": Explicit, "input": Input,
	})
	g.Constants("boolean tests", formattest.Names{"is true": IsTrue, "is false": IsFalse, "is unknown": IsUnknown})

	ctx := t.Context()
	n, s, b := NewColumn(1, datum.Int4, "n"), NewColumn(2, datum.VarcharOf(10), "s"), NewColumn(3, datum.Bool, "b")
	list := NewColumn(4, datum.Int4Array, "list")
	one, two := NewConst(datum.NewInt(1), datum.Int4), NewConst(datum.NewInt(2), datum.Int4)
	row := must(NewRow([]string{"x", "y"}, []Expr{n, s}, datum.Record))
	positive := must(NewOperator(">", NewColumn(0, datum.Int4, DomainValue), one))
	expressions := map[string]Expr{
		"constant": one, "null": NewConst(datum.Null, datum.Text), "column": s, "parameter": NewParam(300, datum.Text),
		"function": must(NewFunction("abs", n)), "operator": must(NewOperator("+", n, one)),
		"and": must(NewAnd(b, b)), "or": must(NewOr(b, b)), "not": must(NewNot(b)),
		"case":              must(NewCase(nil, []When{{Cond: b, Then: one}}, two)),
		"case with operand": must(NewCase(n, []When{{Cond: one, Then: two}}, n)),
		"coalesce":          must(NewCoalesce(ctx, n, one)), "nullif": must(NewNullIf(n, one)),
		"greatest": must(NewMinMax(ctx, true, n, one)), "is not null": must(NewIsNull(n, true)),
		"is false": must(NewBoolTest(b, IsFalse, false)), "is not true": must(NewBoolTest(b, IsTrue, true)),
		"is not distinct": must(NewIsDistinct(n, one, true)), "not in": must(NewIn(ctx, n, []Expr{one, two}, true)),
		"all": must(NewAnyAll(n, "<", list, true)), "array": must(NewArray(ctx, n, one)),
		"subscript": must(NewSubscript(list, one)), "slice": must(NewSlice(list, nil, two)),
		"cast": must(NewCast(n, datum.NumericOf(10, 2))), "row comparison": must(NewRowCompare("<", []Expr{n, n}, []Expr{one, two})),
		"not between": must(makeBetween(n, one, two, true, false)), "between symmetric": must(makeBetween(n, one, two, false, true)),
		"row not in": must(makeRowIn(ctx, []Expr{n, n}, []Expr{one, two, two, one}, true)),
		"domain":     must(NewDomain(n, 16384, []DomainCheck{{Name: "positive", Cond: positive}})),
		"row":        row, "field": must(NewField(NewColumn(5, datum.Record, "r"), 1, "y", s.Type())),
		"routine":              must(NewRoutineCall(RoutineCall{OID: 16390, Typ: datum.Int4, Volatility: Stable, Omitted: 1}, n, one)),
		"routine with domains": must(NewRoutineCall(RoutineCall{OID: 16390, Typ: datum.Int4, Variadic: true, Domains: "opaque"}, n)),
	}
	tags := map[byte]bool{tagSubquery: true, tagCaseTest: true} // subqueries are never stored; tagCaseTest occurs only inside CASE
	for _, name := range slices.Sorted(maps.Keys(expressions)) {
		e := expressions[name]
		encoded := Append(nil, e)
		tags[encoded[0]] = true
		g.Bytes("expression: "+name, encoded)
		if got, err := Decode(encoded); err != nil || !Equal(got, e) {
			t.Errorf("%s decodes to %v, %v", name, got, err)
		}
		if _, err := Decode(append(encoded, 0)); err == nil {
			t.Errorf("%s: a trailing byte is ignored", name)
		}
	}
	for tag := tagConst; tag <= tagRoutine; tag++ {
		if !tags[tag] {
			t.Errorf("there is no sample of an expression with tag %d", tag)
		}
	}

	a := must(NewAggregate("array_agg", false, []Expr{n}, b, true, []AggregateOrder{{Expr: n, Descending: true}}))
	encoded := AppendAggregate(ctx, nil, a)
	g.Bytes("aggregate", encoded)
	if got, rest, err := DecodeAggregate(ctx, encoded); err != nil || len(rest) > 0 || FormatAggregate(got) != FormatAggregate(a) {
		t.Errorf("the aggregate decodes to %v, %v", got, err)
	}

	// One node builds a Bloom filter and others test values against it.
	filter := make(Bloom, BloomBytes(16))
	for _, v := range []datum.Datum{datum.NewInt(1000), datum.NewText("text"), datum.NewFloat(0.5), datum.NewDate(9)} {
		filter.Add(&Env{}, v)
	}
	g.Bytes("bloom filter", filter)
}

// Stored expressions refer to functions by number, and partitions send the partial states of aggregates.
func TestFormatOfFunctions(t *testing.T) {
	g := formattest.Open(t, "functions")
	var functions, aggregates []string
	for _, id := range slices.Sorted(maps.Keys(builtins().byID)) {
		if fn := builtins().byID[id]; fn.Supported {
			var args []uint32
			for _, arg := range fn.Args {
				args = append(args, arg.OID)
			}
			functions = append(functions, fmt.Sprintf("%d %s%v %d", id, fn.Name, args, fn.Result.OID))
		}
	}
	for _, a := range slices.Concat(allAggregates(), aggfn.OrderedSets[:]) {
		aggregates = append(aggregates, fmt.Sprintf("%d %s(%s) state (%s)", a.ID, a.Name, a.Args, a.Partial))
	}
	g.Lines("functions", functions...)
	g.Lines("aggregates", aggregates...)

	var types []string
	for oid := range uint32(10000) { // the range of PostgreSQL's built-in objects
		if typ, ok := datum.ByOID(oid); ok {
			types = append(types, fmt.Sprint(oid, " ", typ.Name()))
		}
	}
	g.Lines("built-in types", types...)
	checkAdditions(t, "functions", functions, addedBuiltins().functions)
	checkAdditions(t, "aggregates", aggregates, addedBuiltins().functions)
	checkAdditions(t, "built-in types", types, addedBuiltins().types)
}

// checkAdditions checks that each line of an entry, which begins with an OID, is gated by the version that added it.
func checkAdditions(t *testing.T, entry string, lines []string, gates map[uint32]format.Feature) {
	addedIn := formattest.AddedIn(t, entry)
	for _, line := range lines {
		oid, _, _ := strings.Cut(line, " ")
		if got, want := gates[tableNumber(oid)].Version(), addedIn(line); got != want {
			t.Errorf("%s: additions.go has version %d for %q, want %d", entry, got, line, want)
		}
	}
}
