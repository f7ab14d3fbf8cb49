package mathfn

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func numericSqrt(a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	switch {
	case IsNaN(x):
		return a, nil
	case SignOf(x) < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "cannot take square root of a negative number")
	case IsNonFinite(x):
		return a, nil
	}
	n := ScaledOf(x)
	w, _ := n.weight()
	return SqrtTo(n, clampScale(MinSigDigits-((w+1)*4/2-1), n.Scale)).Datum()
}

// SqrtTo returns the square root of a non-negative number, rounded to scale.
func SqrtTo(n ScaledInt, scale int) ScaledInt {
	// sqrt(coef * 10^(2*(scale+1)-n.scale)) has one digit more than is needed.
	c := new(big.Int).Set(n.Coef)
	if shift := 2*(scale+1) - n.Scale; shift >= 0 {
		c.Mul(c, Pow10(shift))
	} else {
		c.Quo(c, Pow10(-shift))
	}
	return ScaledInt{squareRoot(c), scale + 1}.Round(scale)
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

// maxExponent is PostgreSQL's limit for exp: it does not compute e^x if |x| >= maxExponent.
const maxExponent = 6000

func numericExp(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	switch {
	case IsNaN(x):
		return a, nil
	case IsNonFinite(x) && x.Negative:
		return datum.NewNumeric(apd.New(0, 0)), nil
	case IsNonFinite(x):
		return a, nil
	}
	f := NumericFloat(x)
	if f >= maxExponent {
		return datum.Datum{}, NumericOverflow()
	}
	val := min(max(f*0.434294481903252, -2000), 2000)
	scale := clampScale(MinSigDigits-int(val), datum.Scale(x))
	if f <= -maxExponent {
		return ScaledInt{new(big.Int), scale}.Datum()
	}
	precision := bitsFor(int(f*0.4343) + 1 + scale)
	return roundFloat(expOf(env, ScaledOf(x).float(precision+16), precision), scale).Datum()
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

func numericLn(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	x := a.Numeric()
	if IsNaN(x) {
		return a, nil
	}
	if err := checkLog(SignOf(x)); err != nil || IsNonFinite(x) {
		return a, err
	}
	scale := clampScale(MinSigDigits-lnWeight(ScaledOf(x)), datum.Scale(x))
	precision := bitsFor(scale)
	return roundFloat(lnOf(env, ScaledOf(x).float(precision), precision), scale).Datum()
}

// lnWeight corresponds to PostgreSQL's estimate_ln_dweight. It returns roughly the number of digits in the integer
// part of ln(n), minus one.
func lnWeight(n ScaledInt) int {
	f := NumericFloat(decimalOf(n))
	if f >= 0.9 && f <= 1.1 {
		x := ScaledInt{new(big.Int).Sub(n.Coef, Pow10(n.Scale)), n.Scale}
		if x.Coef.Sign() == 0 {
			return 0
		}
		w, first := x.weight()
		return w*4 + int(math.Log10(float64(first)))
	}
	if n.Coef.Sign() == 0 {
		return 0
	}
	return int(math.Log10(math.Abs(n.nearLn())))
}

// nearLn returns an approximation of ln(|n|). n must not be zero, but it may be outside the range of a float.
func (n ScaledInt) nearLn() float64 {
	m := new(big.Float)
	e := new(big.Float).SetInt(n.Coef).MantExp(m)
	f, _ := m.Float64()
	return math.Log(math.Abs(f)) + float64(e)*math.Ln2 - float64(n.Scale)*math.Ln10
}

func decimalOf(n ScaledInt) *apd.Decimal {
	d := &apd.Decimal{Negative: n.Coef.Sign() < 0, Exponent: int32(-n.Scale)}
	d.Coeff.SetMathBigInt(new(big.Int).Abs(n.Coef))
	return d
}

func numericLog10(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return numericLog(env, datum.NewNumeric(apd.New(10, 0)), a)
}

// numericLog implements log(base, x).
func numericLog(env *sqlfn.Env, b, a datum.Datum) (datum.Datum, error) {
	base, x := b.Numeric(), a.Numeric()
	if IsNaN(base) || IsNaN(x) {
		return NumericNaN(), nil
	}
	for _, d := range []*apd.Decimal{base, x} {
		if err := checkLog(SignOf(d)); err != nil {
			return datum.Datum{}, err
		}
	}
	switch {
	case IsNonFinite(base) && IsNonFinite(x):
		return NumericNaN(), nil
	case IsNonFinite(base):
		return datum.NewNumeric(apd.New(0, 0)), nil
	case IsNonFinite(x):
		return a, nil
	}
	divisor := lnWeight(ScaledOf(base))
	weight := lnWeight(ScaledOf(x)) - divisor
	scale := clampScale(MinSigDigits-weight, datum.Scale(base), datum.Scale(x))
	// The result is ln(x)/ln(base). An error in ln(base) is amplified if ln(base) is small or the result is large,
	// so both cases need extra precision.
	precision := bitsFor(scale + max(weight, 0) + max(-divisor, 0) + 1)
	ln := func(d *apd.Decimal) *big.Float { return lnOf(env, ScaledOf(d).float(precision), precision) }
	q := ln(base)
	if q.Sign() == 0 {
		return datum.Datum{}, DivisionByZero()
	}
	return roundFloat(q.Quo(ln(x), q), scale).Datum()
}

func numericPower(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return specialPower(x, y)
	}
	e := ScaledOf(y)
	integer := trimmed(e).Scale == 0
	switch {
	case x.Sign() == 0 && y.Sign() < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case x.Sign() < 0 && !integer:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	}
	if whole := trimmed(e); integer && whole.Coef.IsInt64() && whole.Coef.Int64() == int64(int32(whole.Coef.Int64())) {
		return integerPower(env, ScaledOf(x), int(whole.Coef.Int64()))
	}
	if x.Sign() == 0 {
		return ScaledInt{new(big.Int), MinSigDigits}.Datum()
	}
	return fractionPower(env, x, y)
}

// integerPower returns x^e. If the exact power is small enough, it computes it exactly and then rounds.
func integerPower(env *sqlfn.Env, x ScaledInt, e int) (datum.Datum, error) {
	scale := clampScale(MinSigDigits, x.Scale)
	if x.Coef.Sign() == 0 {
		if e == 0 {
			return ScaledInt{big.NewInt(1), 0}.Round(scale).Datum()
		}
		return ScaledInt{new(big.Int), scale}.Datum()
	}
	lead := x.nearLn() * math.Log10E * float64(e)
	switch {
	case lead > maxWeight:
		return datum.Datum{}, NumericOverflow()
	case lead < float64(-scale-1):
		return ScaledInt{new(big.Int), scale}.Datum()
	}
	n := e
	if n < 0 {
		n = -n
	}
	if float64(DigitsOf(x.Coef))*float64(n) < 20000 {
		c := new(big.Int).Exp(x.Coef, big.NewInt(int64(n)), nil)
		p := ScaledInt{c, x.Scale * n}
		if e < 0 {
			return Quotient(ScaledInt{big.NewInt(1), 0}, p, scale).Datum()
		}
		return p.Round(scale).Datum()
	}
	precision := bitsFor(int(lead)+1+scale) + uint(bits.Len(uint(n)))
	z := powerOf(env, x.float(precision), uint64(n), precision)
	if e < 0 {
		z.Quo(big.NewFloat(1), z)
	}
	return roundFloat(z, scale).Datum()
}

// lnOfPower estimates ln(x^y) for a positive x. PostgreSQL derives the scale of a power from such an estimate, which has
// eight digits of precision.
func lnOfPower(x ScaledInt, y *apd.Decimal) float64 {
	weight, excess := lnWeight(x), ScaledInt{new(big.Int).Sub(x.Coef, Pow10(x.Scale)), x.Scale}
	if weight < -8 || excess.Coef.Sign() == 0 { // ln(x) is x-1 to this precision, and nearLn would lose it to cancellation
		product, _ := new(big.Float).Mul(excess.float(64), ScaledOf(y).float(64)).Float64()
		return product
	}
	unit := math.Pow10(8 - weight)
	return math.Round(math.Round(x.nearLn()*unit)*NumericFloat(y)) / unit
}

func fractionPower(env *sqlfn.Env, x, y *apd.Decimal) (datum.Datum, error) {
	ax := decimalOf(ScaledOf(x))
	ax.Negative = false
	lead := lnOfPower(ScaledOf(ax), y)
	if math.IsNaN(lead) || math.Abs(lead) >= maxExponent {
		if lead > 0 {
			return datum.Datum{}, NumericOverflow()
		}
		return ScaledInt{new(big.Int), maxDisplayScale}.Datum()
	}
	val := lead * 0.434294481903252
	scale := clampScale(MinSigDigits-int(val), datum.Scale(x), datum.Scale(y))
	precision := bitsFor(int(val) + 1 + scale)
	factor := ScaledOf(y).float(precision + 16)
	more := uint(max(factor.MantExp(nil), 0)) // bits of the logarithm's precision lost by multiplying
	ln := lnOf(env, ScaledOf(ax).float(precision+16+more), precision+more)
	z := expOf(env, factor.Mul(factor, ln), precision)
	if x.Negative && trimmed(ScaledOf(y)).Coef.Bit(0) == 1 {
		z.Neg(z)
	}
	return roundFloat(z, scale).Datum()
}

func specialPower(x, y *apd.Decimal) (datum.Datum, error) {
	one := datum.NewNumeric(apd.New(1, 0))
	if !IsNaN(y) && !IsNonFinite(y) && y.IsZero() || !IsNaN(x) && !IsNonFinite(x) && x.Cmp(apd.New(1, 0)) == 0 {
		return one, nil
	}
	if IsNaN(x) || IsNaN(y) {
		return NumericNaN(), nil
	}
	f := math.Pow(NumericFloat(x), NumericFloat(y))
	switch {
	case SignOf(x) == 0 && SignOf(y) < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case math.IsNaN(f), SignOf(x) < 0 && !IsNonFinite(y) && trimmed(ScaledOf(y)).Scale != 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	case math.IsInf(f, 0):
		return NumericInf(f < 0), nil
	}
	return datum.NewNumeric(apd.New(int64(f), 0)), nil
}
