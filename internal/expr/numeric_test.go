package expr

import (
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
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
			t.Fatalf("of a number of %d bits: %d too much", c.BitLen(), got.Sub(got, want))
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
		if got := datum.TextOf(floatToNumeric(c.f, c.single), datum.Numeric, nil); got != c.want {
			t.Errorf("%v is %s, want %s", c.f, got, c.want)
		}
	}
}
