package expr

import (
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/datum"
)

// exactVarianceAgg computes the variance and standard deviation of integers and numerics from exact sums.
type exactVarianceAgg struct {
	env              *Env
	n                int64
	sum, squares     scaledInt
	nonFinite        bool // true if an input was NaN or infinite
	population, root bool
}

func startExactVariance(population, root bool) func(*Env, *Aggregate) Accumulator {
	return func(env *Env, _ *Aggregate) Accumulator {
		return &exactVarianceAgg{env: env, sum: scaledInt{new(big.Int), 0}, squares: scaledInt{new(big.Int), 0}, population: population, root: root}
	}
}

func (s *exactVarianceAgg) Add(args []datum.Datum) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	s.n++
	x := scaledInt{big.NewInt(v.Int()), 0}
	if d := v.Numeric(); d != nil {
		if isNonFinite(d) {
			s.nonFinite = true
			return nil
		}
		if err := s.env.Spend(weight(&v)); err != nil {
			return err
		}
		x = numOf(d)
	}
	s.sum = plus(s.sum, x)
	s.squares = plus(s.squares, scaledInt{new(big.Int).Mul(x.coef, x.coef), 2 * x.scale})
	return nil
}

func plus(a, b scaledInt) scaledInt {
	if a.scale != b.scale {
		a, b = align(a, b)
	}
	return scaledInt{a.coef.Add(a.coef, b.coef), a.scale}
}

func (s *exactVarianceAgg) AppendPartial(dst []datum.Datum) []datum.Datum {
	sum, _ := s.sum.datum() // NULL if the sum is too large for a numeric
	squares, _ := s.squares.datum()
	if s.nonFinite {
		sum = numericNaN()
	}
	return append(dst, datum.NewInt(s.n), sum, squares)
}

func (s *exactVarianceAgg) Merge(p []datum.Datum) error {
	if len(p) < 3 || p[0].Int() == 0 {
		return nil
	}
	if p[1].Numeric() == nil || p[2].Numeric() == nil {
		return numericOverflow()
	}
	s.n += p[0].Int()
	if isNonFinite(p[1].Numeric()) {
		s.nonFinite = true
		return nil
	}
	s.sum = plus(s.sum, numOf(p[1].Numeric()))
	s.squares = plus(s.squares, numOf(p[2].Numeric()))
	return nil
}

// Final computes (n*squares - sum^2) / (n*n or n*(n-1)) with the same result scale as PostgreSQL.
func (s *exactVarianceAgg) Final() (datum.Datum, error) {
	if s.n == 0 || s.n == 1 && !s.population {
		return datum.Datum{}, nil
	}
	if s.nonFinite {
		return numericNaN(), nil
	}
	n := big.NewInt(s.n)
	scale := 2 * s.sum.scale
	a := scaledInt{new(big.Int).Mul(s.squares.round(scale).coef, n), scale}
	b := new(big.Int).Mul(s.sum.coef, s.sum.coef)
	a.coef.Sub(a.coef, b)
	if a.coef.Sign() <= 0 {
		return datum.NewNumeric(apd.New(0, 0)), nil
	}
	m := new(big.Int).Set(n)
	if !s.population {
		m.Sub(m, big.NewInt(1))
	}
	d := scaledInt{m.Mul(m, n), 0}
	digits := divScale(a, d)
	v := quotient(a, d, digits)
	if s.root {
		v = sqrtTo(v, digits)
	}
	return v.datum()
}

func (s *exactVarianceAgg) Size() int { return 128 + (s.sum.coef.BitLen()+s.squares.coef.BitLen())/8 }
