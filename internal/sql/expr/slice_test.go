package expr

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Code that traverses expressions must handle an array slice with an omitted bound.
func TestArraySliceWithOmittedBound(t *testing.T) {
	array, err := datum.ParseText("{1,2,3}", datum.Int4Array, nil)
	if err != nil {
		t.Fatal(err)
	}
	x, err := NewSlice(NewColumn(0, datum.Int4Array, "a"), nil, NewConst(datum.NewInt(2), datum.Int4))
	if err != nil {
		t.Fatal(err)
	}
	x, err = ParameterizeSession(nil, x, func(part Expr) (Expr, error) { return part, nil })
	if err == nil {
		x, err = Fold(x)
	}
	if err == nil {
		x, err = MapColumns(x, func(i int) int { return i + 1 })
	}
	if err == nil {
		x, err = Decode(Append(nil, x))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, _ = BoundedCost(x); VolatilityOf(x) != Immutable || NeedsSession(x) || HasSubquery(x) || !Same(x, x) {
		t.Error("a slice should be immutable and equal to itself")
	}
	got, err := x.Eval(&Env{Row: []datum.Datum{{}, array}})
	if want := "{1,2}"; err != nil || string(datum.AppendText(nil, got, datum.Int4Array, nil)) != want {
		t.Errorf("%s = %v, %v, want %s", Format(x), got, err, want)
	}
}
