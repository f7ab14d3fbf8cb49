package expr

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

func numericSqrt(a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	switch {
	case nan(x):
		return a, nil
	case signOf(x) < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "cannot take square root of a negative number")
	case isNonFinite(x):
		return a, nil
	}
	n := numOf(x)
	w, _ := n.weight()
	return sqrtTo(n, clampScale(minSigDigits-((w+1)*4/2-1), n.scale)).datum()
}

// sqrtTo returns the square root of a non-negative number, rounded to scale.
func sqrtTo(n scaledInt, scale int) scaledInt {
	// sqrt(coef * 10^(2*(scale+1)-n.scale)) has one digit more than is needed.
	c := new(big.Int).Set(n.coef)
	if shift := 2*(scale+1) - n.scale; shift >= 0 {
		c.Mul(c, pow10(shift))
	} else {
		c.Quo(c, pow10(-shift))
	}
	return scaledInt{squareRoot(c), scale + 1}.round(scale)
}

// squareRoot is like big.Int.Sqrt, but uses the floating-point root as the initial estimate.
func squareRoot(c *big.Int) *big.Int {
	if c.BitLen() > 1000 || c.Sign() == 0 {
		return intSqrt(c)
	}
	f, _ := new(big.Float).SetInt(c).Float64()
	root, _ := big.NewFloat(math.Sqrt(f) * (1 + 1e-15)).Int(nil)
	root.Add(root, big.NewInt(1)) // Newton's method converges from above
	for next := new(big.Int); ; root, next = next, root {
		next.Quo(c, root)
		next.Rsh(next.Add(next, root), 1)
		if next.Cmp(root) >= 0 {
			return root
		}
	}
}

// maxExponent is the absolute value of x from which PostgreSQL no longer computes e^x.
const maxExponent = 6000

func numericExp(env *Env, a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	switch {
	case nan(x):
		return a, nil
	case isNonFinite(x) && x.Negative:
		return datum.NewNumeric(apd.New(0, 0)), nil
	case isNonFinite(x):
		return a, nil
	}
	f := numericFloat(x)
	if f >= maxExponent {
		return datum.Datum{}, numericOverflow()
	}
	val := min(max(f*0.434294481903252, -2000), 2000)
	scale := clampScale(minSigDigits-int(val), datum.Scale(x))
	if f <= -maxExponent {
		return scaledInt{new(big.Int), scale}.datum()
	}
	precision := bitsFor(int(f*0.4343) + 1 + scale)
	return roundFloat(expOf(env, numOf(x).float(precision+16), precision), scale).datum()
}

// checkLog returns an error if a number with the given sign has no logarithm.
func checkLog(sign int) error {
	switch {
	case sign == 0:
		return pgerror.New(pgerror.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
	case sign < 0:
		return pgerror.New(pgerror.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
	}
	return nil
}

func numericLn(env *Env, a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	if nan(x) {
		return a, nil
	}
	if err := checkLog(signOf(x)); err != nil || isNonFinite(x) {
		return a, err
	}
	scale := clampScale(minSigDigits-lnWeight(numOf(x)), datum.Scale(x))
	precision := bitsFor(scale)
	return roundFloat(lnOf(env, numOf(x).float(precision), precision), scale).datum()
}

// lnWeight corresponds to PostgreSQL's estimate_ln_dweight. It returns roughly the number of digits in the integer
// part of ln(n), minus one.
func lnWeight(n scaledInt) int {
	f := numericFloat(decimalOf(n))
	if f >= 0.9 && f <= 1.1 {
		x := scaledInt{new(big.Int).Sub(n.coef, pow10(n.scale)), n.scale}
		if x.coef.Sign() == 0 {
			return 0
		}
		w, first := x.weight()
		return w*4 + int(math.Log10(float64(first)))
	}
	if n.coef.Sign() == 0 {
		return 0
	}
	return int(math.Log10(math.Abs(n.nearLn())))
}

// nearLn returns an approximation of ln(|n|). n must not be zero, but it may be outside the range of a float.
func (n scaledInt) nearLn() float64 {
	m := new(big.Float)
	e := new(big.Float).SetInt(n.coef).MantExp(m)
	f, _ := m.Float64()
	return math.Log(math.Abs(f)) + float64(e)*math.Ln2 - float64(n.scale)*math.Ln10
}

func decimalOf(n scaledInt) *apd.Decimal {
	d := &apd.Decimal{Negative: n.coef.Sign() < 0, Exponent: int32(-n.scale)}
	d.Coeff.SetMathBigInt(new(big.Int).Abs(n.coef))
	return d
}

func numericLog10(env *Env, a datum.Datum) (datum.Datum, error) {
	return numericLog(env, datum.NewNumeric(apd.New(10, 0)), a)
}

// numericLog implements log(base, x).
func numericLog(env *Env, b, a datum.Datum) (datum.Datum, error) {
	base, x := b.Numeric(), a.Numeric()
	if nan(base) || nan(x) {
		return numericNaN(), nil
	}
	for _, d := range []*apd.Decimal{base, x} {
		if err := checkLog(signOf(d)); err != nil {
			return datum.Datum{}, err
		}
	}
	switch {
	case isNonFinite(base) && isNonFinite(x):
		return numericNaN(), nil
	case isNonFinite(base):
		return datum.NewNumeric(apd.New(0, 0)), nil
	case isNonFinite(x):
		return a, nil
	}
	divisor := lnWeight(numOf(base))
	weight := lnWeight(numOf(x)) - divisor
	scale := clampScale(minSigDigits-weight, datum.Scale(base), datum.Scale(x))
	// The smaller the divisor and the larger the result, the more an error in the divisor is amplified.
	precision := bitsFor(scale + max(weight, 0) + max(-divisor, 0) + 1)
	ln := func(d *apd.Decimal) *big.Float { return lnOf(env, numOf(d).float(precision), precision) }
	q := ln(base)
	if q.Sign() == 0 {
		return datum.Datum{}, divisionByZero()
	}
	return roundFloat(q.Quo(ln(x), q), scale).datum()
}

func numericPower(env *Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		return specialPower(x, y)
	}
	e := numOf(y)
	integer := trimmed(e).scale == 0
	switch {
	case x.Sign() == 0 && y.Sign() < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case x.Sign() < 0 && !integer:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	}
	if whole := trimmed(e); integer && whole.coef.IsInt64() && whole.coef.Int64() == int64(int32(whole.coef.Int64())) {
		return integerPower(env, numOf(x), int(whole.coef.Int64()))
	}
	if x.Sign() == 0 {
		return scaledInt{new(big.Int), minSigDigits}.datum()
	}
	return fractionPower(env, x, y)
}

// integerPower returns x^e. If the exact power is small enough, it computes it exactly and then rounds.
func integerPower(env *Env, x scaledInt, e int) (datum.Datum, error) {
	scale := clampScale(minSigDigits, x.scale)
	if x.coef.Sign() == 0 {
		if e == 0 {
			return scaledInt{big.NewInt(1), 0}.round(scale).datum()
		}
		return scaledInt{new(big.Int), scale}.datum()
	}
	lead := x.nearLn() * math.Log10E * float64(e)
	switch {
	case lead > maxWeight:
		return datum.Datum{}, numericOverflow()
	case lead < float64(-scale-1):
		return scaledInt{new(big.Int), scale}.datum()
	}
	n := e
	if n < 0 {
		n = -n
	}
	if float64(digitsOf(x.coef))*float64(n) < 20000 {
		c := new(big.Int).Exp(x.coef, big.NewInt(int64(n)), nil)
		p := scaledInt{c, x.scale * n}
		if e < 0 {
			return quotient(scaledInt{big.NewInt(1), 0}, p, scale).datum()
		}
		return p.round(scale).datum()
	}
	precision := bitsFor(int(lead)+1+scale) + uint(bits.Len(uint(n)))
	z := powerOf(env, x.float(precision), uint64(n), precision)
	if e < 0 {
		z.Quo(big.NewFloat(1), z)
	}
	return roundFloat(z, scale).datum()
}

func fractionPower(env *Env, x, y *apd.Decimal) (datum.Datum, error) {
	ax := decimalOf(numOf(x))
	ax.Negative = false
	// PostgreSQL estimates the size of the result, and thus its scale, with eight digits of precision.
	unit := math.Pow10(8 - lnWeight(numOf(ax)))
	lead := math.Round(math.Round(numOf(ax).nearLn()*unit)*numericFloat(y)) / unit
	if math.IsNaN(lead) || math.Abs(lead) >= maxExponent {
		if lead > 0 {
			return datum.Datum{}, numericOverflow()
		}
		return scaledInt{new(big.Int), maxDisplayScale}.datum()
	}
	val := lead * 0.434294481903252
	scale := clampScale(minSigDigits-int(val), datum.Scale(x), datum.Scale(y))
	precision := bitsFor(int(val) + 1 + scale)
	factor := numOf(y).float(precision + 16)
	more := uint(max(factor.MantExp(nil), 0)) // bits of the logarithm's precision lost by multiplying
	ln := lnOf(env, numOf(ax).float(precision+16+more), precision+more)
	z := expOf(env, factor.Mul(factor, ln), precision)
	if x.Negative && trimmed(numOf(y)).coef.Bit(0) == 1 {
		z.Neg(z)
	}
	return roundFloat(z, scale).datum()
}

func specialPower(x, y *apd.Decimal) (datum.Datum, error) {
	one := datum.NewNumeric(apd.New(1, 0))
	if !nan(y) && !isNonFinite(y) && y.IsZero() || !nan(x) && !isNonFinite(x) && x.Cmp(apd.New(1, 0)) == 0 {
		return one, nil
	}
	if nan(x) || nan(y) {
		return numericNaN(), nil
	}
	f := math.Pow(numericFloat(x), numericFloat(y))
	switch {
	case signOf(x) == 0 && signOf(y) < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case math.IsNaN(f), signOf(x) < 0 && !isNonFinite(y) && trimmed(numOf(y)).scale != 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	case math.IsInf(f, 0):
		return numericInf(f < 0), nil
	}
	return datum.NewNumeric(apd.New(int64(f), 0)), nil
}
