package expr_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	. "github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// IN finds exactly the values in a long list, even if an earlier evaluation was interrupted while it sorted the
// list.
func TestLongInList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{6, 4096, 4097, 50_000} {
		list, exists := make([]Expr, n), map[int64]bool{}
		for i := range list {
			v := 2 * rng.Int64N(int64(4*n))
			list[i], exists[v] = NewConst(datum.NewInt(v), datum.Int4), true
		}
		e, err := NewIn(context.Background(), NewColumn(0, datum.Int4, "a"), list, false)
		if err != nil {
			t.Fatal(err)
		}
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		if _, err := e.Eval(&Env{Row: []datum.Datum{datum.NewInt(1)}, Env: sqlfn.Env{Interrupt: ended}}); !errors.Is(err, context.Canceled) {
			t.Errorf("%d values: an interrupted evaluation returned %v", n, err)
		}
		for range 2000 {
			v := rng.Int64N(int64(8 * n))
			if got, _, err := EvalBool(e, &Env{Row: []datum.Datum{datum.NewInt(v)}}); err != nil || got != exists[v] {
				t.Fatalf("%d values: %d is in the list: %v, %v", n, v, got, err)
			}
		}
	}
}

// Comparing many rows with the same array using ANY or ALL has the same results as evaluating each row in a fresh
// Env.
func TestAnyAllReusesArrayAcrossRows(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	column, param := NewColumn(0, datum.Int4, "a"), NewColumn(1, datum.Int4Array, "list")
	some, err := NewAnyAll(column, "=", param, false)
	if err != nil {
		t.Fatal(err)
	}
	none, err := NewAnyAll(column, "<>", param, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, null := range []bool{false, true} {
		var lists []datum.Datum
		for range 6 { // more arrays than an Env caches
			elems := make([]datum.Datum, 1000)
			for i := range elems {
				elems[i] = datum.NewInt(rng.Int64N(2000))
			}
			if null {
				elems[5] = datum.Null
			}
			lists = append(lists, datum.NewArray(datum.Int4, elems))
		}
		env := &Env{}
		for i := range effort.Pick(500, 5000) {
			list := lists[i/7%len(lists)]
			v := datum.NewInt(rng.Int64N(2000))
			if i%100 == 0 {
				v = datum.Null
			}
			env.Row = []datum.Datum{v, list}
			for _, e := range []Expr{some, none} {
				once := &Env{Row: env.Row} // a fresh Env scans the array linearly
				want, err := e.Eval(once)
				got, failure := e.Eval(env)
				if err != nil || failure != nil || datum.Compare(got, want) != 0 {
					t.Fatalf("%v in a list (with NULL: %v) is %v, %v; by itself %v, %v", v, null, got, failure, want, err)
				}
			}
		}
	}
}

// TestLargeArrayIsSortedOnce looks up many values in a large array. It finishes quickly only if the array is sorted once
// instead of being scanned for each row.
func TestLargeArrayIsSortedOnce(t *testing.T) {
	const n = 1 << 18
	elems := make([]datum.Datum, n)
	for i := range elems {
		elems[i] = datum.NewInt(int64(2 * i))
	}
	list := datum.NewArray(datum.Int4, elems)
	e, err := NewAnyAll(NewColumn(0, datum.Int4, "a"), "=", NewConst(list, datum.Int4Array), false)
	if err != nil {
		t.Fatal(err)
	}
	env, found := &Env{}, 0
	for i := range n {
		env.Row = []datum.Datum{datum.NewInt(int64(i))}
		if ok, _, err := EvalBool(e, env); err != nil {
			t.Fatal(err)
		} else if ok {
			found++
		}
	}
	if found != n/2 {
		t.Errorf("%d values are found, want %d", found, n/2)
	}
}
