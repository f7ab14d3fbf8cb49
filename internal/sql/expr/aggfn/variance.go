package aggfn

import (
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// exactVarianceAgg computes the variance and standard deviation of integers and numerics from exact sums.
type exactVarianceAgg struct {
	env              *sqlfn.Env
	n                int64
	sum, squares     mathfn.ScaledInt
	nonFinite        bool // true if an input was NaN or infinite
	population, root bool
}

func startExactVariance(population, root bool) func(*sqlfn.Env, Call) Accumulator {
	return func(env *sqlfn.Env, _ Call) Accumulator {
		return &exactVarianceAgg{env: env, sum: mathfn.ScaledInt{Coef: new(big.Int)}, squares: mathfn.ScaledInt{Coef: new(big.Int)}, population: population, root: root}
	}
}

func (s *exactVarianceAgg) Add(args []datum.Datum) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	s.n++
	x := mathfn.ScaledInt{Coef: big.NewInt(v.Int())}
	if d := v.Numeric(); d != nil {
		if mathfn.IsNonFinite(d) {
			s.nonFinite = true
			return nil
		}
		if err := s.env.Spend(sqlfn.Weight(&v)); err != nil {
			return err
		}
		x = mathfn.ScaledOf(d)
	}
	s.sum = plus(s.sum, x)
	s.squares = plus(s.squares, mathfn.ScaledInt{Coef: new(big.Int).Mul(x.Coef, x.Coef), Scale: 2 * x.Scale})
	return nil
}

func plus(a, b mathfn.ScaledInt) mathfn.ScaledInt {
	if a.Scale != b.Scale {
		a, b = mathfn.Align(a, b)
	}
	return mathfn.ScaledInt{Coef: a.Coef.Add(a.Coef, b.Coef), Scale: a.Scale}
}

func (s *exactVarianceAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	if s.nonFinite { // the result is NaN, however large the sums are
		return append(dst, datum.NewInt(s.n), mathfn.NumericNaN(), mathfn.NumericNaN()), nil
	}
	sum, err := s.sum.Datum()
	if err != nil {
		return dst, err
	}
	squares, err := s.squares.Datum()
	return append(dst, datum.NewInt(s.n), sum, squares), err
}

func (s *exactVarianceAgg) Merge(p []datum.Datum) error {
	if len(p) < 3 || p[0].Int() == 0 {
		return nil
	}
	if p[1].Numeric() == nil || p[2].Numeric() == nil {
		return pgerror.New(pgerror.InternalError, "partial state of a variance is malformed")
	}
	s.n += p[0].Int()
	if mathfn.IsNonFinite(p[1].Numeric()) {
		s.nonFinite = true
		return nil
	}
	s.sum = plus(s.sum, mathfn.ScaledOf(p[1].Numeric()))
	s.squares = plus(s.squares, mathfn.ScaledOf(p[2].Numeric()))
	return nil
}

// Final computes the variance as (n*squares - sum^2) / d, where d is n*n for a population and n*(n-1) for a sample.
// For the standard deviation it returns the square root. The result has the same scale as in PostgreSQL.
func (s *exactVarianceAgg) Final() (datum.Datum, error) {
	if s.n == 0 || s.n == 1 && !s.population {
		return datum.Datum{}, nil
	}
	if s.nonFinite {
		return mathfn.NumericNaN(), nil
	}
	n := big.NewInt(s.n)
	scale := 2 * s.sum.Scale
	a := mathfn.ScaledInt{Coef: new(big.Int).Mul(s.squares.Round(scale).Coef, n), Scale: scale}
	b := new(big.Int).Mul(s.sum.Coef, s.sum.Coef)
	a.Coef.Sub(a.Coef, b)
	if a.Coef.Sign() <= 0 {
		return datum.NewNumeric(apd.New(0, 0)), nil
	}
	m := new(big.Int).Set(n)
	if !s.population {
		m.Sub(m, big.NewInt(1))
	}
	d := mathfn.ScaledInt{Coef: m.Mul(m, n)}
	digits := mathfn.DivScale(a, d)
	v := mathfn.Quotient(a, d, digits)
	if s.root {
		v = mathfn.SqrtTo(v, digits)
	}
	return v.Datum()
}

func (s *exactVarianceAgg) Size() int { return 128 + (s.sum.Coef.BitLen()+s.squares.Coef.BitLen())/8 }
