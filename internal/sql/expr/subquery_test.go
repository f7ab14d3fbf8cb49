package expr

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A subquery is evaluated through the Env with its arguments, and only if evaluation reaches it. An expression with
// a subquery cannot be pushed down to a partition.
func TestSubquery(t *testing.T) {
	column := NewColumn(0, datum.Int4, "a")
	q, err := NewSubquery(3, datum.Int4, column)
	if err != nil {
		t.Fatal(err)
	}
	positive, err := NewOperator(">", column, NewConst(datum.NewInt(0), datum.Int4))
	if err != nil {
		t.Fatal(err)
	}
	x, err := NewCase(nil, []When{{Cond: positive, Then: q}}, NewConst(datum.NewInt(-1), datum.Int4))
	if err != nil {
		t.Fatal(err)
	}
	env := &Env{Row: []datum.Datum{datum.NewInt(7)}}
	if _, err := x.Eval(env); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.FeatureNotSupported {
		t.Errorf("without queries: %v", err)
	}
	calls := 0
	env.Subquery = func(q *Subquery, args []datum.Datum) (datum.Datum, error) {
		calls++
		env.Row, env.Params = nil, nil
		return datum.NewInt(int64(10*q.Number) + args[0].Int()), nil
	}
	for _, c := range []struct{ in, want int64 }{{7, 37}, {0, -1}} {
		env.Row = []datum.Datum{datum.NewInt(c.in)}
		if v, err := x.Eval(env); err != nil || v.Int() != c.want || len(env.Row) != 1 {
			t.Errorf("of %d: %v %v, row %v", c.in, v, err, env.Row)
		}
	}
	if calls != 1 {
		t.Errorf("%d calls, but only one row needs the subquery", calls)
	}
	if !HasSubquery(x) || HasSubquery(column) || VolatilityOf(x) != Stable {
		t.Error("the subquery in the expression was not detected")
	}
	if _, err := Decode(Append(nil, x)); err == nil {
		t.Error("a subquery was decoded")
	}
	same, err := MapColumns(x, func(i int) int { return i })
	if err != nil || !Equal(x, same) {
		t.Errorf("over the same columns: %s, %v", Format(same), err)
	}
}
