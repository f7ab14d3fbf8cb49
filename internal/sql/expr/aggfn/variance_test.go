package aggfn

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Variance aggregates must account for the time and memory that squaring long numerics takes.
func TestVarianceOfLongNumericsIsCharged(t *testing.T) {
	long, err := datum.ParseText("1e131000", datum.Numeric, nil)
	if err != nil {
		t.Fatal(err)
	}
	env := &sqlfn.Env{}
	env.LimitWork(20 << 20)
	s := startExactVariance(true, false)(env, nil)
	added := 0
	for ; added < 100 && err == nil; added++ {
		err = s.Add([]datum.Datum{long})
	}
	if err == nil || added < 2 {
		t.Errorf("%d numbers were added: %v", added, err)
	}
	if s.Size() < 100_000 {
		t.Errorf("the sums take %d bytes", s.Size())
	}
}

// AppendPartial reports a sum that is too large for a numeric, unless a NaN has made the sums irrelevant.
func TestPartialVarianceOverflow(t *testing.T) {
	long, err := datum.ParseText("1e131000", datum.Numeric, nil)
	if err != nil {
		t.Fatal(err)
	}
	start := startExactVariance(true, false)
	part, total := start(&sqlfn.Env{}, nil), start(&sqlfn.Env{}, nil)
	if err := part.Add([]datum.Datum{long}); err != nil {
		t.Fatal(err)
	}
	if _, err := part.AppendPartial(nil); err == nil || pgerror.As(err).Code != pgerror.NumericValueOutOfRange {
		t.Errorf("got %v, want an overflow", err)
	}
	if err := part.Add([]datum.Datum{mathfn.NumericNaN()}); err != nil {
		t.Fatal(err)
	}
	partial, err := part.AppendPartial(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := total.Merge(partial); err != nil {
		t.Fatal(err)
	}
	if v, err := total.Final(); err != nil || !mathfn.IsNonFinite(v.Numeric()) {
		t.Errorf("got %v, %v, want NaN", v, err)
	}
}
