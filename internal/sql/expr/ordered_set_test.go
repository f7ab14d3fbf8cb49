package expr

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TestOrderedSets checks ordered-set aggregates over the values 1, 3, 3, 10 and NULL against PostgreSQL 15's
// results.
func TestOrderedSets(t *testing.T) {
	column := NewColumn(0, datum.Int4, "c")
	number := func(v int64) Expr { return NewConst(datum.NewInt(v), datum.Int4) }
	half := NewConst(datum.NewFloat(0.5), datum.Float8)
	for _, c := range []struct {
		name string
		arg  Expr
		want string
	}{
		{"percentile_cont", half, "3"}, {"percentile_cont", NewConst(datum.NewFloat(0.75), datum.Float8), "4.75"},
		{"percentile_disc", half, "3"}, {"mode", nil, "3"}, {"rank", number(3), "2"}, {"dense_rank", number(5), "3"},
		{"percent_rank", number(3), "0.2"}, {"cume_dist", number(10), "0.8333333333333334"},
	} {
		var direct []Expr
		if c.arg != nil {
			direct = []Expr{c.arg}
		}
		a, err := NewOrderedSet(c.name, direct, []AggregateOrder{{Expr: column}}, nil)
		if err != nil {
			t.Fatal(c.name, err)
		}
		env, acc := &Env{}, a.New(&Env{})
		for _, v := range []datum.Datum{datum.NewInt(10), datum.NewInt(3), datum.Null, datum.NewInt(1), datum.NewInt(3)} {
			env.Row = []datum.Datum{v}
			if _, err := a.Step(acc, env, nil); err != nil {
				t.Fatal(c.name, err)
			}
		}
		v, err := acc.Final()
		if got := datum.TextOf(v, a.Type(), nil); err != nil || got != c.want || a.PartialWidth() != 0 {
			t.Errorf("%s: %s %v, want %s", FormatAggregate(a), got, err, c.want)
		}
	}
}

// Regression aggregates over input that contains infinity return PostgreSQL 15's results. This holds for any
// position of the infinite value, and whether rows are added directly or merged from partial states.
func TestRegressionAggregatesWithInfinity(t *testing.T) {
	args := []Expr{NewColumn(0, datum.Float8, "y"), NewColumn(1, datum.Float8, "x")}
	for name, want := range map[string]string{"corr": "NaN", "regr_syy": "NaN", "regr_avgy": "Infinity", "regr_sxx": "2"} {
		a, err := NewAggregate(name, false, args, nil, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		for at := range 3 {
			whole, merged := a.New(&Env{}), a.New(&Env{})
			for i := range 3 {
				row, part := []datum.Datum{datum.NewFloat(1), datum.NewFloat(float64(i))}, a.New(&Env{})
				if i == at {
					row[0] = datum.NewFloat(math.Inf(1))
				}
				if err := errors.Join(whole.Add(row), part.Add(row), merged.Merge(PartialOf(t, part))); err != nil {
					t.Fatal(name, at, err)
				}
			}
			for _, acc := range []aggfn.Accumulator{whole, merged} {
				if v, _ := acc.Final(); datum.TextOf(v, a.Type(), nil) != want {
					t.Errorf("%s, row %d: %s, want %s", name, at, datum.TextOf(v, a.Type(), nil), want)
				}
			}
		}
	}
}

// A partial state whose sum of squares overflows numeric must be an error, so that no merge silently ignores it.
func TestVariancePartialOverflow(t *testing.T) {
	a, err := NewAggregate("stddev", false, []Expr{NewColumn(0, datum.Numeric, "x")}, nil, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	part := a.New(&Env{})
	if err := part.Add([]datum.Datum{datum.NewNumeric(apd.New(1, 70000))}); err != nil {
		t.Fatal(err)
	}
	if _, err := part.AppendPartial(nil); err == nil || pgerror.As(err).Code != pgerror.NumericValueOutOfRange {
		t.Errorf("got %v, want an overflow", err)
	}
}

// Correlation and regression aggregates do not depend on how the rows are distributed among partitions.
func TestRegressionAggregatesMerge(t *testing.T) {
	rnd := rand.New(rand.NewPCG(5, 6))
	args := []Expr{NewColumn(0, datum.Float8, "y"), NewColumn(1, datum.Float8, "x")}
	for _, name := range []string{"corr", "covar_samp", "regr_slope", "regr_intercept", "regr_r2", "regr_avgx", "regr_count"} {
		a, err := NewAggregate(name, false, args, nil, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		env := &Env{}
		whole, merged := a.New(env), a.New(env)
		for range 5 {
			part := a.New(env)
			for range 20 {
				row := []datum.Datum{datum.NewFloat(rnd.Float64() * 100), datum.NewFloat(rnd.Float64())}
				for _, acc := range []aggfn.Accumulator{whole, part} {
					if err := acc.Add(row); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := merged.Merge(PartialOf(t, part)); err != nil {
				t.Fatal(err)
			}
		}
		x, err1 := whole.Final()
		y, err2 := merged.Final()
		if err1 != nil || err2 != nil || datum.Compare(x, y) != 0 {
			t.Errorf("%s: %v %v, merged %v %v", name, x, err1, y, err2)
		}
	}
}

// PartialOf returns the partial state of an accumulator. It is exported for the tests in package expr_test.
func PartialOf(t *testing.T, acc aggfn.Accumulator) []datum.Datum {
	t.Helper()
	state, err := acc.AppendPartial(nil)
	if err != nil {
		t.Fatal(err)
	}
	return state
}
