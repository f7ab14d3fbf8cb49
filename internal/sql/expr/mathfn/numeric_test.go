package mathfn

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestIntSqrt(t *testing.T) {
	rnd := rand.New(rand.NewPCG(7, 8))
	for i := range 300 {
		c := new(big.Int)
		for range 1 + rnd.IntN(400) {
			c.Lsh(c, 64).Or(c, new(big.Int).SetUint64(rnd.Uint64()))
		}
		switch i % 3 { // also test perfect squares and values just below them
		case 1:
			c.Mul(c, c)
		case 2:
			c.Mul(c, c).Sub(c, big.NewInt(1))
		}
		if got, want := intSqrt(c), new(big.Int).Sqrt(c); got.Cmp(want) != 0 {
			t.Fatalf("for a number of %d bits: off by %d", c.BitLen(), got.Sub(got, want))
		}
	}
}

// A cast to numeric keeps 15 significant digits of a double precision value, and 6 of a real.
func TestFloatToNumeric(t *testing.T) {
	for _, c := range []struct {
		f      float64
		single bool
		want   string
	}{
		{0.1, false, "0.1"}, {1e20, false, "100000000000000000000"}, {123456.789, true, "123457"}, {1.0 / 3, false, "0.333333333333333"},
	} {
		if got := datum.TextOf(FloatToNumeric(c.f, c.single), datum.Numeric, nil); got != c.want {
			t.Errorf("%v is %s, want %s", c.f, got, c.want)
		}
	}
}

func TestNumericNeighbours(t *testing.T) {
	const seed = 9
	rnd := rand.New(rand.NewPCG(seed, seed))
	draw := func() datum.Datum {
		s := fmt.Sprintf("%d.%0*d", rnd.IntN(1000)-500, 1+rnd.IntN(6), rnd.IntN(10))
		v, err := datum.ParseText(s, datum.Numeric, nil)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for range 5000 {
		a, b := draw(), draw()
		if SignOf(b.Numeric()) == 0 {
			continue
		}
		sum, _ := NumericAdd(a, b)
		back, _ := NumericSub(sum, b)
		if datum.Compare(back, a) != 0 {
			t.Fatalf("seed %d: (a+b)-b: %v %v", seed, a, b)
		}
		q, _ := numericDivTrunc(a, b)
		r, _ := NumericMod(a, b)
		p, _ := NumericMul(q, b)
		whole, _ := NumericAdd(p, r)
		if datum.Compare(whole, a) != 0 {
			t.Fatalf("seed %d: div*b+mod: %v %v", seed, a, b)
		}
		d, _ := NumericDiv(a, b)
		if f := NumericFloat(a.Numeric()) / NumericFloat(b.Numeric()); math.Abs(f-NumericFloat(d.Numeric())) > 1e-9*math.Abs(f)+1e-12 {
			t.Fatalf("seed %d: division", seed)
		}
	}
}
