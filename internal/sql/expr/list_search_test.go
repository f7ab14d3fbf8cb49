package expr_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	. "github.com/ssmr/ssmr/internal/sql/expr"
)

// longConditions returns conditions on two columns. They read n integer parameters and an array parameter that follows those.
func longConditions(t *testing.T, n int) map[string]Expr {
	built := func(x Expr, err error) Expr {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	a, b := NewColumn(0, datum.Int4, "a"), NewColumn(1, datum.Int4, "b")
	three := NewConst(datum.NewInt(3), datum.Int4)
	var params, pairs, ranges, mixed []Expr
	for i := range n {
		p := NewParam(i, datum.Int4)
		params = append(params, p)
		pairs = append(pairs, built(NewRowCompare("=", []Expr{b, a}, []Expr{three, p})))
		ranges = append(ranges, built(NewAnd(built(NewOperator("<", p, a)), built(NewOperator("<=", a, built(NewOperator("+", p, three)))))))
		mixed = append(mixed, built(NewOperator("=", []Expr{a, b}[i%2], p)))
	}
	array := built(NewCast(NewParam(n, datum.Int4Array), datum.Int8Array))
	return map[string]Expr{
		"IN":           built(NewIn(context.Background(), a, params, false)),
		"NOT IN":       built(NewIn(context.Background(), a, params, true)),
		"= ANY":        built(NewAnyAll(a, "=", array, false)),
		"<> ALL":       built(NewAnyAll(a, "<>", array, true)),
		"constructor":  built(NewAnyAll(a, "=", built(NewArray(nil, params...)), false)),
		"OR of pairs":  built(NewOr(pairs...)),
		"OR of ranges": built(NewOr(ranges...)),
		"mixed OR":     built(NewOr(append(mixed, built(NewOperator("<", b, three)))...)),
	}
}

func listParams(n int, value func() datum.Datum) []datum.Datum {
	list := make([]datum.Datum, n)
	for i := range list {
		list[i] = value()
	}
	return append(list[:n:n], datum.NewArray(datum.Int4, list))
}

// An Env that has prepared a search returns the same values as a fresh one, also after the parameters have changed.
func TestSearchAgreesWithScan(t *testing.T) {
	const n = 40
	rng := rand.New(rand.NewPCG(1, 2))
	value := func() datum.Datum {
		if rng.IntN(n) == 0 {
			return datum.Null
		}
		return datum.NewInt(rng.Int64N(5 * n))
	}
	for name, x := range longConditions(t, n) {
		env := &Env{}
		for round := range 20 {
			if params := listParams(n, value); round%2 == 0 {
				env.Params = params
			} else {
				copy(env.Params, params)
				env.SetParams(env.Params)
			}
			for i := range 100 {
				env.Row = []datum.Datum{value(), value()}
				if i%2 == 0 {
					env.Row[1] = datum.NewInt(3)
				}
				want, err := x.Eval(&Env{Row: env.Row, Params: env.Params})
				got, failure := x.Eval(env)
				if err != nil || failure != nil || !datum.Equal(got, want) {
					t.Fatalf("%s of %v with %v is %v, %v; want %v, %v", name, env.Row, env.Params[n], got, failure, want, err)
				}
			}
		}
	}
}

// countingInterrupter counts how often an evaluation polls it, which long loops do at fixed intervals.
type countingInterrupter struct{ polls int }

func (c *countingInterrupter) Err() error {
	c.polls++
	return nil
}

func TestLongListsAreNotScannedForEachRow(t *testing.T) {
	const n, rows = 4096, 200
	next := int64(0)
	params := listParams(n, func() datum.Datum { next += 10; return datum.NewInt(next) })
	for name, x := range longConditions(t, n) {
		var counter countingInterrupter
		env := &Env{Params: params, Row: []datum.Datum{datum.NewInt(15), datum.NewInt(3)}}
		env.Interrupt = &counter
		for i := range 2 * rows {
			if i == rows {
				counter.polls = 0
			}
			if _, err := x.Eval(env); err != nil {
				t.Fatal(err)
			}
		}
		if counter.polls > rows/10 {
			t.Errorf("%s: %d rows polled for cancellation %d times", name, rows, counter.polls)
		}
	}
}

// A value that fails is an error only for the rows that reach it.
func TestFailingValueInLongList(t *testing.T) {
	var list []Expr
	for i := range 10 {
		list = append(list, NewParam(i, datum.Int4))
	}
	failing, err := NewOperator("/", list[1], list[0])
	if err != nil {
		t.Fatal(err)
	}
	x, err := NewIn(context.Background(), NewColumn(0, datum.Int4, "a"), append(list, failing), false)
	if err != nil {
		t.Fatal(err)
	}
	env := &Env{Params: listParams(10, func() datum.Datum { return datum.NewInt(0) })}
	for i := range int64(20) {
		env.Row = []datum.Datum{datum.NewInt(i % 2)}
		if _, err := x.Eval(env); (err != nil) != (i%2 == 1) {
			t.Fatalf("row %d returned the error %v", i, err)
		}
	}
}
