package expr

import (
	"math"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
)

// floatVarianceAgg computes the average, variance and standard deviation of floats with the Youngs-Cramer
// algorithm, as PostgreSQL does. The state is the count, the sum, and the sum of squared differences from the mean.
// The sums use double-double precision, so that the result depends neither on how the rows are distributed over
// partitions nor on the order in which the partitions answer.
type floatVarianceAgg struct {
	n        float64
	sum, sxx doubleDouble
	name     string
}

func startFloatVariance(_ *Env, a *Aggregate) Accumulator { return &floatVarianceAgg{name: a.Fn.Name} }

func (s *floatVarianceAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	x := args[0].Float()
	s.n++
	old := s.sum.hi
	s.sum = sumOrNonFinite(s.sum, doubleDouble{x, 0})
	if s.n > 1 {
		d := doubleDouble{x * s.n, 0}
		if isFinite(d.hi) {
			d = sumOrNonFinite(twoProduct(x, s.n), doubleDouble{-s.sum.hi, -s.sum.lo})
		}
		s.sxx = sumOrNonFinite(s.sxx, squared(d, 1, s.n*(s.n-1)))
	} else if math.IsNaN(x) || math.IsInf(x, 0) {
		s.sxx.hi = math.NaN()
	}
	return s.check(old, x)
}

func (s *floatVarianceAgg) check(inputs ...float64) error {
	if !math.IsInf(s.sum.hi, 0) && !math.IsInf(s.sxx.hi, 0) {
		return nil
	}
	for _, x := range inputs {
		if math.IsInf(x, 0) {
			s.sxx = doubleDouble{math.NaN(), 0}
			return nil
		}
	}
	return floatOverflow()
}

func (s *floatVarianceAgg) AppendPartial(dst []datum.Datum) []datum.Datum {
	return append(dst, datum.NewInt(int64(s.n)), datum.NewFloat(s.sum.hi), datum.NewFloat(s.sum.lo),
		datum.NewFloat(s.sxx.hi), datum.NewFloat(s.sxx.lo))
}

func (s *floatVarianceAgg) Merge(p []datum.Datum) error {
	if len(p) < 5 || p[0].Int() == 0 {
		return nil
	}
	n, sum, sxx := float64(p[0].Int()), doubleDouble{p[1].Float(), p[2].Float()}, doubleDouble{p[3].Float(), p[4].Float()}
	if s.n == 0 {
		s.n, s.sum, s.sxx = n, sum, sxx
		return nil
	}
	d := sumOrNonFinite(s.sum.over(s.n), sum.over(-n))
	old := s.sum.hi
	s.sxx = sumOrNonFinite(sumOrNonFinite(s.sxx, sxx), squared(d, s.n*n, s.n+n))
	s.n += n
	s.sum = sumOrNonFinite(s.sum, sum)
	return s.check(old, sum.hi)
}

func (s *floatVarianceAgg) Final() (datum.Datum, error) {
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	if s.name == "avg" {
		return datum.NewFloat(s.sum.hi / s.n), nil
	}
	n := s.n - 1
	if strings.HasSuffix(s.name, "_pop") {
		n = s.n
	}
	if n == 0 {
		return datum.Datum{}, nil
	}
	v := s.sxx.hi / n
	if strings.HasPrefix(s.name, "stddev") {
		v = math.Sqrt(v)
	}
	return datum.NewFloat(v), nil
}

func (s *floatVarianceAgg) Size() int { return 64 }

func isFinite(x float64) bool { return !math.IsInf(x, 0) && !math.IsNaN(x) }

// sumOrNonFinite returns a+b, which may be infinite or NaN.
func sumOrNonFinite(a, b doubleDouble) doubleDouble {
	if s := a.hi + b.hi; !isFinite(s) {
		return doubleDouble{s, 0}
	}
	return a.plus(b)
}

// squared returns d*d*factor/n, which may be infinite or NaN.
func squared(d doubleDouble, factor, n float64) doubleDouble { return product(d, d, factor, n) }

// product returns a*b*factor/n, which may be infinite or NaN.
func product(a, b doubleDouble, factor, n float64) doubleDouble {
	if v := a.hi * b.hi * factor / n; !isFinite(v) {
		return doubleDouble{v, 0}
	}
	return a.times(b).times(doubleDouble{factor, 0}).over(n)
}
