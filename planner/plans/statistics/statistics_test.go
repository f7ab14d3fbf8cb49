package statistics

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TestCompute checks the estimates from a sample of 2.5 % of the rows. In the second column, four rows share each value.
func TestCompute(t *testing.T) {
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
	s := Sample{Count: rows}
	for i := range rows {
		if r.IntN(40) == 0 {
			s.Rows = append(s.Rows, row(i))
		}
	}
	got, err := Compute(s, 5, func() error { return nil })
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
	if c := got.Columns[1].Common; len(c) > 1 {
		t.Errorf("%v count as common, although all values are equally frequent", c)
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

// TestKeptRowsAreUniform uses periodic rows that are too wide for maxRows of them to be kept.
func TestKeptRowsAreUniform(t *testing.T) {
	const rows = 10_000
	s, wide := Sample{Whole: true}, datum.NewText(strings.Repeat("x", 2000))
	for i := range rows {
		s.Rows = append(s.Rows, []datum.Datum{datum.NewInt(int64(i)), wide})
	}
	got, err := Compute(s, 2, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	var late, even float64
	for _, row := range got.Rows {
		late += float64(row[0].Int() / (rows / 2))
		even += float64(1 - row[0].Int()%2)
	}
	if n := float64(len(got.Rows)); math.Abs(late/n-0.5) > 0.1 || math.Abs(even/n-0.5) > 0.1 {
		t.Errorf("of %v kept rows, %v are in the second half and %v are even", n, late, even)
	}
}

func TestEmptySample(t *testing.T) {
	got, err := Compute(Sample{Whole: true}, 2, func() error { return nil })
	if err != nil || len(got.Columns) != 2 || got.Columns[0].NonCommonFrequency() != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestNarrowRangeFraction(t *testing.T) {
	c := Column{Distinct: 1e6, Bounds: []datum.Datum{datum.NewInt(0), datum.NewInt(1000), datum.NewInt(11000)}}
	for _, r := range []struct {
		low, high datum.Datum
		want      float64
	}{
		{datum.NewInt(10), datum.NewInt(20), 0.005},
		{datum.NewInt(2000), datum.NewInt(2010), 0.0005},
		{datum.NewInt(50000), datum.NewInt(50010), 0.0005},
		{datum.NewInt(20), datum.NewInt(10), 0},
		{datum.NewInt(0), datum.NewInt(1e9), 1},
		{datum.Null, datum.NewInt(10), 1},
		{datum.NewText("a"), datum.NewText("b"), 1},
	} {
		if got := c.NarrowRangeFraction(r.low, r.high); math.Abs(got-r.want) > 2e-6 {
			t.Errorf("from %v to %v: got %g, want %g", r.low, r.high, got, r.want)
		}
	}
}
