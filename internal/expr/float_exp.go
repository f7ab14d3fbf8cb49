package expr

import "math"

// The exponential functions of floats are computed in double-double precision and rounded once. The versions in
// package math are inexact in the last digits, and their results differ between processors.

// doubleDouble represents a number with twice the precision of a float64, as the unevaluated sum hi + lo. lo is
// much smaller than hi.
type doubleDouble struct{ hi, lo float64 }

func twoSum(a, b float64) doubleDouble {
	s := a + b
	t := s - a
	return doubleDouble{s, (a - (s - t)) + (b - t)}
}

func twoProduct(a, b float64) doubleDouble {
	p := a * b
	return doubleDouble{p, math.FMA(a, b, -p)}
}

func (a doubleDouble) plus(b doubleDouble) doubleDouble {
	s := twoSum(a.hi, b.hi)
	return twoSum(s.hi, s.lo+(a.lo+b.lo))
}

func (a doubleDouble) times(b doubleDouble) doubleDouble {
	p := twoProduct(a.hi, b.hi)
	return twoSum(p.hi, p.lo+math.FMA(a.hi, b.lo, float64(a.lo*b.hi)))
}

func (a doubleDouble) over(n float64) doubleDouble {
	q := a.hi / n
	return twoSum(q, (math.FMA(-q, n, a.hi)+a.lo)/n)
}

// ln(2), split into three parts. The first part has so few bits that its product with an exponent is exact.
const (
	ln2Head = 0x1.62e42fefa38p-1
	ln2Mid  = 0x1.ef35793c7673p-45
	ln2Tail = 0x1.f97b57a079a19p-103
)

// expDoubleDouble returns t and k such that e^x = (1+t) * 2^k.
func expDoubleDouble(x doubleDouble) (t doubleDouble, k int) {
	n := math.Round(x.hi / math.Ln2)
	r := twoSum(x.hi-n*ln2Head, x.lo).plus(twoProduct(-n, ln2Mid)).plus(doubleDouble{-n * ln2Tail, 0})
	const halvings = 8
	r.hi, r.lo = r.hi/(1<<halvings), r.lo/(1<<halvings)
	t = r
	for i := 10.0; i > 1; i-- { // r + r^2/2 + r^3/6 + ...
		t = r.plus(r.times(t.over(i)))
	}
	for range halvings { // (1+t)^2 = 1 + 2t + t^2
		t = doubleDouble{2 * t.hi, 2 * t.lo}.plus(t.times(t))
	}
	return t, int(n)
}

// normal reports whether x is a normal float: finite, nonzero and not subnormal.
func normal(x float64) bool { return math.Abs(x) >= 0x1p-1022 && math.Abs(x) <= math.MaxFloat64 }

// expFloat returns e^x.
func expFloat(x float64) float64 { return roundExp(doubleDouble{x, 0}) }

// roundExp returns e^x, rounded once.
func roundExp(x doubleDouble) float64 {
	if !(math.Abs(x.hi) < 750) { // the result is 0, infinite or NaN
		return math.Exp(x.hi)
	}
	t, k := expDoubleDouble(x)
	one := twoSum(1, t.hi)
	return math.Ldexp(one.hi+(one.lo+t.lo), k)
}

// lnDoubleDouble returns the natural logarithm of a positive number. It adds a correction term to the estimate from
// math.Log.
func lnDoubleDouble(x float64) doubleDouble {
	near := math.Log(x)
	t, k := expDoubleDouble(doubleDouble{-near, 0})
	m := math.Ldexp(x, k) // x/e^near = m * (1+t), about 1
	rest := twoSum(m, -1).plus(doubleDouble{m, 0}.times(t))
	return twoSum(near, rest.hi+rest.lo)
}

// lnFloat returns the natural logarithm of x.
func lnFloat(x float64) float64 {
	if x > 0 && x < 0x1p-1022 { // math.Log is wrong for subnormals on some processors
		return lnFloat(x*0x1p54) - 54*math.Ln2
	}
	if !normal(x) || x < 0 {
		return math.Log(x)
	}
	l := lnDoubleDouble(x)
	return l.hi + l.lo
}

// log10Float returns the base-10 logarithm of x. Like C libraries, it rounds the logarithms of the power of two and
// of the mantissa separately and adds them.
func log10Float(x float64) float64 {
	if !(x > 0) || math.IsInf(x, 0) {
		return math.Log10(x)
	}
	m, e := math.Frexp(x)
	if e > 0 { // m is in [1, 2) for x >= 1, and in [0.5, 1) otherwise
		m, e = 2*m, e-1
	}
	const head, tail = 3.01029995663611771306e-01, 3.69423907715893078616e-13 // log10(2) in two parts
	n := float64(e)
	return float64(n*tail) + float64(1/math.Ln10*lnFloat(m)) + float64(n*head)
}

// powerFloat returns x^y.
func powerFloat(x, y float64) float64 {
	near := math.Pow(x, y)
	if math.IsNaN(near) || !normal(x) || !normal(y) || math.Abs(y) > 0x1p70 {
		return near
	}
	return math.Copysign(roundExp(lnDoubleDouble(math.Abs(x)).times(doubleDouble{y, 0})), near)
}
