package mathfn

import "math"

// The exponential functions of floats are computed in double-double precision and rounded once. The versions in
// package math are inexact in the last digits, and their results differ between processors.

// DoubleDouble represents a number with twice the precision of a float64, as the unevaluated sum hi + lo. lo is
// much smaller than hi.
type DoubleDouble struct{ Hi, Lo float64 }

func twoSum(a, b float64) DoubleDouble {
	s := a + b
	t := s - a
	return DoubleDouble{s, (a - (s - t)) + (b - t)}
}

// TwoProduct returns the exact product of a and b.
func TwoProduct(a, b float64) DoubleDouble {
	p := a * b
	return DoubleDouble{p, math.FMA(a, b, -p)}
}

// Plus returns a + b.
func (a DoubleDouble) Plus(b DoubleDouble) DoubleDouble {
	s := twoSum(a.Hi, b.Hi)
	return twoSum(s.Hi, s.Lo+(a.Lo+b.Lo))
}

// Times returns a * b.
func (a DoubleDouble) Times(b DoubleDouble) DoubleDouble {
	p := TwoProduct(a.Hi, b.Hi)
	return twoSum(p.Hi, p.Lo+math.FMA(a.Hi, b.Lo, float64(a.Lo*b.Hi)))
}

// Over returns a / n.
func (a DoubleDouble) Over(n float64) DoubleDouble {
	q := a.Hi / n
	return twoSum(q, (math.FMA(-q, n, a.Hi)+a.Lo)/n)
}

// ln(2), split into three parts. The first part has so few bits that its product with an exponent is exact.
const (
	ln2Head = 0x1.62e42fefa38p-1
	ln2Mid  = 0x1.ef35793c7673p-45
	ln2Tail = 0x1.f97b57a079a19p-103
)

// expDoubleDouble returns t and k such that e^x = (1+t) * 2^k.
func expDoubleDouble(x DoubleDouble) (t DoubleDouble, k int) {
	n := math.Round(x.Hi / math.Ln2)
	r := twoSum(x.Hi-n*ln2Head, x.Lo).Plus(TwoProduct(-n, ln2Mid)).Plus(DoubleDouble{-n * ln2Tail, 0})
	const halvings = 8
	r.Hi, r.Lo = r.Hi/(1<<halvings), r.Lo/(1<<halvings)
	t = r
	for i := 10.0; i > 1; i-- { // r + r^2/2 + r^3/6 + ...
		t = r.Plus(r.Times(t.Over(i)))
	}
	for range halvings { // (1+t)^2 = 1 + 2t + t^2
		t = DoubleDouble{2 * t.Hi, 2 * t.Lo}.Plus(t.Times(t))
	}
	return t, int(n)
}

// normal reports whether x is a normal float: finite, nonzero and not subnormal.
func normal(x float64) bool { return math.Abs(x) >= 0x1p-1022 && math.Abs(x) <= math.MaxFloat64 }

// expFloat returns e^x.
func expFloat(x float64) float64 { return roundExp(DoubleDouble{x, 0}) }

// roundExp returns e^x, rounded once.
func roundExp(x DoubleDouble) float64 {
	if !(math.Abs(x.Hi) < 750) { // the result is 0, infinite or NaN
		return math.Exp(x.Hi)
	}
	t, k := expDoubleDouble(x)
	one := twoSum(1, t.Hi)
	return math.Ldexp(one.Hi+(one.Lo+t.Lo), k)
}

// lnDoubleDouble returns the natural logarithm of a positive number. It adds a correction term to the estimate from
// math.Log.
func lnDoubleDouble(x float64) DoubleDouble {
	near := math.Log(x)
	t, k := expDoubleDouble(DoubleDouble{-near, 0})
	m := math.Ldexp(x, k) // x/e^near = m * (1+t), about 1
	rest := twoSum(m, -1).Plus(DoubleDouble{m, 0}.Times(t))
	return twoSum(near, rest.Hi+rest.Lo)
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
	return l.Hi + l.Lo
}

// log10Float returns the base-10 logarithm of x. Like C libraries, it splits x into a mantissa and a power of two,
// computes a rounded logarithm of each, and adds them.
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
	return math.Copysign(roundExp(lnDoubleDouble(math.Abs(x)).Times(DoubleDouble{y, 0})), near)
}
