package aggfn

import (
	"math"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// floatVarianceAgg computes the average, variance and standard deviation of floats with the Youngs-Cramer
// algorithm, as PostgreSQL does. The state is the count, the sum, and the sum of squared differences from the mean.
// The sums use double-double precision, so that the result depends neither on how the rows are distributed over
// partitions nor on the order in which the partitions answer.
type floatVarianceAgg struct {
	n        float64
	sum, sxx mathfn.DoubleDouble
	name     string
}

func startFloatVariance(_ *sqlfn.Env, a Call) Accumulator {
	return &floatVarianceAgg{name: a.FunctionName()}
}

func (s *floatVarianceAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	x := args[0].Float()
	s.n++
	old := s.sum.Hi
	s.sum = sumOrNonFinite(s.sum, mathfn.DoubleDouble{Hi: x})
	if s.n > 1 {
		d := mathfn.DoubleDouble{Hi: x * s.n}
		if isFinite(d.Hi) {
			d = sumOrNonFinite(mathfn.TwoProduct(x, s.n), mathfn.DoubleDouble{Hi: -s.sum.Hi, Lo: -s.sum.Lo})
		}
		s.sxx = sumOrNonFinite(s.sxx, squared(d, 1, s.n*(s.n-1)))
	} else if math.IsNaN(x) || math.IsInf(x, 0) {
		s.sxx.Hi = math.NaN()
	}
	return s.check(old, x)
}

func (s *floatVarianceAgg) check(inputs ...float64) error {
	if !math.IsInf(s.sum.Hi, 0) && !math.IsInf(s.sxx.Hi, 0) {
		return nil
	}
	for _, x := range inputs {
		if math.IsInf(x, 0) {
			s.sxx = mathfn.DoubleDouble{Hi: math.NaN()}
			return nil
		}
	}
	return mathfn.FloatOverflow()
}

func (s *floatVarianceAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	return append(dst, datum.NewInt(int64(s.n)), datum.NewFloat(s.sum.Hi), datum.NewFloat(s.sum.Lo),
		datum.NewFloat(s.sxx.Hi), datum.NewFloat(s.sxx.Lo)), nil
}

func (s *floatVarianceAgg) Merge(p []datum.Datum) error {
	if len(p) < 5 || p[0].Int() == 0 {
		return nil
	}
	n, sum, sxx := float64(p[0].Int()), mathfn.DoubleDouble{Hi: p[1].Float(), Lo: p[2].Float()}, mathfn.DoubleDouble{Hi: p[3].Float(), Lo: p[4].Float()}
	if s.n == 0 {
		s.n, s.sum, s.sxx = n, sum, sxx
		return nil
	}
	d := sumOrNonFinite(s.sum.Over(s.n), sum.Over(-n))
	old := s.sum.Hi
	s.sxx = sumOrNonFinite(sumOrNonFinite(s.sxx, sxx), squared(d, s.n*n, s.n+n))
	s.n += n
	s.sum = sumOrNonFinite(s.sum, sum)
	return s.check(old, sum.Hi)
}

func (s *floatVarianceAgg) Final() (datum.Datum, error) {
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	if s.name == "avg" {
		return datum.NewFloat(s.sum.Hi / s.n), nil
	}
	n := s.n - 1
	if strings.HasSuffix(s.name, "_pop") {
		n = s.n
	}
	if n == 0 {
		return datum.Datum{}, nil
	}
	v := s.sxx.Hi / n
	if strings.HasPrefix(s.name, "stddev") {
		v = math.Sqrt(v)
	}
	return datum.NewFloat(v), nil
}

func (s *floatVarianceAgg) Size() int { return 64 }

func isFinite(x float64) bool { return !math.IsInf(x, 0) && !math.IsNaN(x) }

// sumOrNonFinite returns a+b, which may be infinite or NaN.
func sumOrNonFinite(a, b mathfn.DoubleDouble) mathfn.DoubleDouble {
	if s := a.Hi + b.Hi; !isFinite(s) {
		return mathfn.DoubleDouble{Hi: s}
	}
	return a.Plus(b)
}

// squared returns d*d*factor/n, which may be infinite or NaN.
func squared(d mathfn.DoubleDouble, factor, n float64) mathfn.DoubleDouble {
	return product(d, d, factor, n)
}

// product returns a*b*factor/n, which may be infinite or NaN.
func product(a, b mathfn.DoubleDouble, factor, n float64) mathfn.DoubleDouble {
	if v := a.Hi * b.Hi * factor / n; !isFinite(v) {
		return mathfn.DoubleDouble{Hi: v}
	}
	return a.Times(b).Times(mathfn.DoubleDouble{Hi: factor}).Over(n)
}
