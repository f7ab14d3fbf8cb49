package aggfn

import (
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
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
