package mathfn

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// TestFloatsAreRoundedOnce compares the exponential functions with results computed at 200 bits of precision.
func TestFloatsAreRoundedOnce(t *testing.T) {
	const precision = 200
	r := rand.New(rand.NewPCG(1, 2))
	wide := func(x float64) *big.Float { return new(big.Float).SetPrec(precision).SetFloat64(x) }
	check := func(name string, x, got float64, want *big.Float) {
		if f, _ := want.Float64(); got != f {
			t.Errorf("%s %v: %v, want %v", name, x, got, f)
		}
	}
	for range 2000 {
		x, y := math.Exp(r.Float64()*100-50), r.Float64()*1000-500
		check("exp", y, expFloat(y), expOf(&sqlfn.Env{}, wide(y), precision))
		if math.Abs(x-1) < 0.01 {
			continue
		}
		ln := lnOf(&sqlfn.Env{}, wide(x), precision)
		check("ln", x, lnFloat(x), ln)
		check("power", x, powerFloat(x, y/40), expOf(&sqlfn.Env{}, ln.Mul(ln, wide(y/40)), precision))
	}
}
