package aggfn

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// regressionAgg computes correlation, covariance and linear regression with the same algorithm and precision as
// floatVarianceAgg. The first argument is Y and the second is X.
type regressionAgg struct {
	n                     float64
	sx, sxx, sy, syy, sxy mathfn.DoubleDouble
	name                  string
}

// regressionPartial lists the types of regressionAgg's partial state.
const regressionPartial = "int8,float8,float8,float8,float8,float8,float8,float8,float8,float8,float8"

func startRegression(_ *sqlfn.Env, a Call) Accumulator { return &regressionAgg{name: a.FunctionName()} }

func (s *regressionAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() || args[1].IsNull() {
		return nil
	}
	y, x := args[0].Float(), args[1].Float()
	sx, sy := s.sx.Hi, s.sy.Hi
	s.n++
	s.sx, s.sy = sumOrNonFinite(s.sx, mathfn.DoubleDouble{Hi: x}), sumOrNonFinite(s.sy, mathfn.DoubleDouble{Hi: y})
	if s.n == 1 {
		return s.check(sx, x, sy, y)
	}
	away := func(v float64, sum mathfn.DoubleDouble) mathfn.DoubleDouble { // n times the distance of v from the mean
		if !isFinite(v*s.n) || !isFinite(sum.Hi) {
			return mathfn.DoubleDouble{Hi: v*s.n - sum.Hi}
		}
		return sumOrNonFinite(mathfn.TwoProduct(v, s.n), mathfn.DoubleDouble{Hi: -sum.Hi, Lo: -sum.Lo})
	}
	s.addDeviations(away(x, s.sx), away(y, s.sy), 1, s.n*(s.n-1))
	return s.check(sx, x, sy, y)
}

// addDeviations adds dx*dx, dy*dy and dx*dy, each multiplied by factor/n, to the sums of squares and products.
func (s *regressionAgg) addDeviations(dx, dy mathfn.DoubleDouble, factor, n float64) {
	s.sxx = sumOrNonFinite(s.sxx, product(dx, dx, factor, n))
	s.syy = sumOrNonFinite(s.syy, product(dy, dy, factor, n))
	s.sxy = sumOrNonFinite(s.sxy, product(dx, dy, factor, n))
}

// check returns an overflow error if a sum became infinite although the inputs x and y and the previous sums sx and
// sy were finite. If an input or a previous sum was not finite, check sets the affected sums of squares and
// products to NaN.
func (s *regressionAgg) check(sx, x, sy, y float64) error {
	if !isFinite(sx) || !isFinite(x) {
		s.sxx, s.sxy = mathfn.DoubleDouble{Hi: math.NaN()}, mathfn.DoubleDouble{Hi: math.NaN()}
	} else if math.IsInf(s.sx.Hi, 0) {
		return mathfn.FloatOverflow()
	}
	if !isFinite(sy) || !isFinite(y) {
		s.syy, s.sxy = mathfn.DoubleDouble{Hi: math.NaN()}, mathfn.DoubleDouble{Hi: math.NaN()}
	} else if math.IsInf(s.sy.Hi, 0) {
		return mathfn.FloatOverflow()
	}
	if math.IsInf(s.sxx.Hi, 0) || math.IsInf(s.syy.Hi, 0) || math.IsInf(s.sxy.Hi, 0) {
		return mathfn.FloatOverflow()
	}
	return nil
}

func (s *regressionAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	dst = append(dst, datum.NewInt(int64(s.n)))
	for _, v := range []mathfn.DoubleDouble{s.sx, s.sxx, s.sy, s.syy, s.sxy} {
		dst = append(dst, datum.NewFloat(v.Hi), datum.NewFloat(v.Lo))
	}
	return dst, nil
}

func (s *regressionAgg) Merge(p []datum.Datum) error {
	if len(p) < 11 || p[0].Int() == 0 {
		return nil
	}
	at := func(i int) mathfn.DoubleDouble { return mathfn.DoubleDouble{Hi: p[i].Float(), Lo: p[i+1].Float()} }
	n := float64(p[0].Int())
	if s.n == 0 {
		s.n, s.sx, s.sxx, s.sy, s.syy, s.sxy = n, at(1), at(3), at(5), at(7), at(9)
		return nil
	}
	sx, sy := s.sx.Hi, s.sy.Hi
	dx, dy := sumOrNonFinite(s.sx.Over(s.n), at(1).Over(-n)), sumOrNonFinite(s.sy.Over(s.n), at(5).Over(-n))
	s.sxx, s.syy, s.sxy = sumOrNonFinite(s.sxx, at(3)), sumOrNonFinite(s.syy, at(7)), sumOrNonFinite(s.sxy, at(9))
	s.addDeviations(dx, dy, s.n*n, s.n+n)
	s.n += n
	s.sx, s.sy = sumOrNonFinite(s.sx, at(1)), sumOrNonFinite(s.sy, at(5))
	return s.check(sx, at(1).Hi, sy, at(5).Hi)
}

func (s *regressionAgg) Final() (datum.Datum, error) {
	if s.name == "regr_count" {
		return datum.NewInt(int64(s.n)), nil
	}
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	sxx, syy, sxy := s.sxx.Hi, s.syy.Hi, s.sxy.Hi
	var v float64
	switch s.name {
	case "covar_pop":
		v = sxy / s.n
	case "covar_samp":
		if s.n < 2 {
			return datum.Datum{}, nil
		}
		v = sxy / (s.n - 1)
	case "corr":
		if sxx == 0 || syy == 0 {
			return datum.Datum{}, nil
		}
		v = sxy / math.Sqrt(sxx*syy)
	case "regr_avgx":
		v = s.sx.Hi / s.n
	case "regr_avgy":
		v = s.sy.Hi / s.n
	case "regr_sxx":
		v = sxx
	case "regr_syy":
		v = syy
	case "regr_sxy":
		v = sxy
	default: // aggregates that describe the regression line
		return s.line()
	}
	return datum.NewFloat(v), nil
}

func (s *regressionAgg) line() (datum.Datum, error) {
	sxx, syy, sxy := s.sxx.Hi, s.syy.Hi, s.sxy.Hi
	if sxx == 0 {
		return datum.Datum{}, nil
	}
	var v float64
	switch s.name {
	case "regr_slope":
		v = sxy / sxx
	case "regr_intercept":
		v = (s.sy.Hi - s.sx.Hi*sxy/sxx) / s.n
	default: // regr_r2
		v = 1
		if syy != 0 {
			v = sxy * sxy / (sxx * syy)
		}
	}
	return datum.NewFloat(v), nil
}

func (s *regressionAgg) Size() int { return 128 }
