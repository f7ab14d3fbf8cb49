package statistics

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TestSamplingAdjacentRowsIsUnbiased checks that sampling runs of adjacent rows does not bias the estimates, even if adjacent rows
// are correlated. In the second column, every four consecutive rows share a value.
func TestSamplingAdjacentRowsIsUnbiased(t *testing.T) {
	const rows = 400_000
	r := rand.New(rand.NewPCG(1, 1))
	row := func(i int) []datum.Datum {
		skewed := datum.NewInt(0) // half of all rows
		if i%2 == 1 {
			skewed = datum.NewInt(int64(r.IntN(1000)) + 1)
		}
		null := datum.Null
		if i%4 == 0 {
			null = datum.NewText("there")
		}
		return []datum.Datum{datum.NewInt(int64(i)), datum.NewInt(int64(i / 4)), datum.NewInt(int64(r.IntN(7))), skewed, null}
	}
	var s Sample
	for run := range 250 {
		var list [][]datum.Datum
		for i := range 40 {
			list = append(list, row(run*rows/250+i))
		}
		s.Runs = append(s.Runs, list)
	}
	got, err := Compute(s, rows, 5, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []float64{rows, rows / 4, 7, 1001, 1} {
		if d := got.Columns[i].Distinct; math.Abs(d-want) > 0.25*want {
			t.Errorf("column %d has %.0f values, want about %.0f", i, d, want)
		}
	}
	if c := got.Columns[3].Common; len(c) == 0 || c[0].Value.Int() != 0 || math.Abs(c[0].Share-0.5) > 0.05 {
		t.Errorf("the common values are %v, want 0 for half of the rows first", c)
	}
	if n := got.Columns[4].Nulls; math.Abs(n-0.75) > 0.01 {
		t.Errorf("the fraction of NULLs is %v, want 0.75", n)
	}
	if b := got.Columns[0].Bounds; len(b) != maxBounds || math.Abs(float64(b[25].Int())-rows/2) > rows/20 {
		t.Errorf("the bounds are %v", b)
	}
	if len(got.Rows) == 0 || len(got.Rows) > maxRows {
		t.Errorf("%d rows are kept", len(got.Rows))
	}
}

func TestEmptySample(t *testing.T) {
	got, err := Compute(Sample{Whole: true}, 0, 2, func() error { return nil })
	if err != nil || len(got.Columns) != 2 || got.Columns[0].NonCommonFrequency() != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}
