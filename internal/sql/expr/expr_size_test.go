package expr

import (
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Repeatedly using one subexpression twice doubles an expression's size each time. The expression must be rejected
// before it becomes too large to traverse.
func TestSharedSubexpressionsCountTowardSizeLimit(t *testing.T) {
	x, err := Expr(NewColumn(0, datum.Int4, "n")), error(nil)
	for n := 0; n < 64 && err == nil; n++ {
		if Size(x) != 2<<n-1 {
			t.Fatalf("the size is %d at level %d", Size(x), n)
		}
		x, err = NewOperator("+", x, x)
	}
	wantState(t, "doubled", err, "54001")
	if size := Size(NewString(strings.Repeat("x", 100*constantBytes))); size < 100 {
		t.Errorf("a large constant has the size %d", size)
	}
}

// A node is charged work for each of its arguments, even for arguments that call no function.
func TestEachArgumentIsCharged(t *testing.T) {
	const many = 1000
	column := NewColumn(0, datum.Bool, "b")
	args := slices.Repeat([]Expr{column}, many)
	for name, build := range map[string]func() (Expr, error){
		"AND":      func() (Expr, error) { return NewAnd(args...) },
		"OR":       func() (Expr, error) { return NewOr(args...) },
		"COALESCE": func() (Expr, error) { return NewCoalesce(nil, args...) },
		"GREATEST": func() (Expr, error) { return NewMinMax(nil, true, args...) },
		"CASE": func() (Expr, error) {
			return NewCase(nil, slices.Repeat([]When{{Cond: column, Then: column}}, many), nil)
		},
	} {
		x, err := build()
		if err != nil {
			t.Fatal(err)
		}
		env := &Env{Row: []datum.Datum{datum.Null}}
		env.LimitWork(many / 2)
		_, _, err = EvalBool(x, env)
		wantState(t, name, err, "54000")
	}
}
