package mathfn

import (
	"math"
	"math/big"
	"sync"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The limits and scales of PostgreSQL's numeric.
const (
	MinSigDigits    = 16   // minimum significant digits of an inexact result
	maxDisplayScale = 1000 // maximum scale of an inexact result
	maxScale        = 16383
	maxWeight       = 131072 // maximum digits before the decimal point
)

// ExactContext computes sums and products without rounding.
var ExactContext = apd.BaseContext.WithPrecision(0)

// ScaledInt represents the finite numeric coef / 10^scale.
type ScaledInt struct {
	Coef  *big.Int
	Scale int
}

// ScaledOf converts a finite decimal to a ScaledInt.
func ScaledOf(d *apd.Decimal) ScaledInt {
	c := new(big.Int).Set(d.Coeff.MathBigInt())
	if d.Negative {
		c.Neg(c)
	}
	if d.Exponent > 0 {
		c.Mul(c, Pow10(int(d.Exponent)))
		return ScaledInt{c, 0}
	}
	return ScaledInt{c, -int(d.Exponent)}
}

// Pow10 returns 10^n. The caller must not modify the result.
func Pow10(n int) *big.Int {
	if small := smallPowers(); n < len(small) {
		return small[n]
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

var smallPowers = sync.OnceValue(func() []*big.Int {
	list := []*big.Int{big.NewInt(1)}
	for n := range 63 {
		list = append(list, new(big.Int).Mul(list[n], big.NewInt(10)))
	}
	return list
})

// Datum converts n to a numeric datum. It fails if n has too many digits.
func (n ScaledInt) Datum() (datum.Datum, error) {
	if n.Coef.BitLen() > (maxWeight+maxScale)*4 || DigitsOf(n.Coef)-n.Scale > maxWeight {
		return datum.Datum{}, NumericOverflow()
	}
	if n.Scale > maxScale {
		n = n.Round(maxScale)
	}
	var d apd.Decimal
	d.Negative = n.Coef.Sign() < 0
	d.Coeff.SetMathBigInt(new(big.Int).Abs(n.Coef))
	d.Exponent = int32(-n.Scale)
	return datum.NewNumeric(&d), nil
}

// NumericOverflow returns the error for a value that is too large for the type numeric.
func NumericOverflow() error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value overflows numeric format")
}

// DigitsOf returns the number of decimal digits of c, or 0 if c is zero.
func DigitsOf(c *big.Int) int {
	if c.Sign() == 0 {
		return 0
	}
	n := int(float64(c.BitLen()-1)*0.30102999566398120) + 1
	if new(big.Int).Abs(c).Cmp(Pow10(n)) >= 0 {
		n++
	}
	return n
}

// Round rounds half away from zero to a scale, which may be negative.
func (n ScaledInt) Round(scale int) ScaledInt {
	if scale >= n.Scale {
		return ScaledInt{new(big.Int).Mul(n.Coef, Pow10(scale-n.Scale)), scale}
	}
	q := divRound(n.Coef, Pow10(n.Scale-scale))
	if scale < 0 {
		return ScaledInt{q.Mul(q, Pow10(-scale)), 0}
	}
	return ScaledInt{q, scale}
}

// trunc truncates to a scale, which may be negative.
func (n ScaledInt) trunc(scale int) ScaledInt {
	if scale >= n.Scale {
		return n.Round(scale)
	}
	q := new(big.Int).Quo(n.Coef, Pow10(n.Scale-scale))
	if scale < 0 {
		return ScaledInt{q.Mul(q, Pow10(-scale)), 0}
	}
	return ScaledInt{q, scale}
}

// divRound divides and rounds half away from zero.
func divRound(a, b *big.Int) *big.Int {
	q, r := new(big.Int).QuoRem(a, b, new(big.Int))
	r.Abs(r).Lsh(r, 1)
	if r.Cmp(new(big.Int).Abs(b)) >= 0 {
		q.Add(q, big.NewInt(int64(a.Sign()*b.Sign())))
	}
	return q
}

// weight returns the position and the value of the first base-10000 digit. PostgreSQL stores numerics in that base
// and uses these two numbers to estimate the size of results.
func (n ScaledInt) weight() (weight int, first int) {
	digits := DigitsOf(n.Coef)
	if digits == 0 {
		return 0, 0
	}
	weight = floorDiv(digits-1-n.Scale, 4)
	shift := n.Scale + weight*4 // the first digit is coef / 10^shift
	c := new(big.Int).Abs(n.Coef)
	if shift >= 0 {
		c.Quo(c, Pow10(shift))
	} else {
		c.Mul(c, Pow10(-shift))
	}
	return weight, int(c.Int64())
}

func floorDiv(a, b int) int {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}

func clampScale(scale int, atLeast ...int) int {
	for _, s := range atLeast {
		scale = max(scale, s)
	}
	return min(max(scale, 0), maxDisplayScale)
}

// IsNonFinite reports whether a value is NaN or infinite.
func IsNonFinite(d *apd.Decimal) bool { return d.Form != apd.Finite }

// IsNaN reports whether d is NaN.
func IsNaN(d *apd.Decimal) bool { return d.Form == apd.NaN || d.Form == apd.NaNSignaling }

// NumericNaN returns the numeric NaN.
func NumericNaN() datum.Datum { return datum.NewNumeric(&apd.Decimal{Form: apd.NaN}) }

// NumericInf returns the numeric Infinity or -Infinity.
func NumericInf(negative bool) datum.Datum {
	return datum.NewNumeric(&apd.Decimal{Form: apd.Infinite, Negative: negative})
}

// SignOf returns -1, 0 or 1 if d is negative, zero or positive.
func SignOf(d *apd.Decimal) int {
	if d.Form == apd.Infinite {
		if d.Negative {
			return -1
		}
		return 1
	}
	return d.Sign()
}

// NumericAdd returns a + b.
func NumericAdd(a, b datum.Datum) (datum.Datum, error) { return numericSum(a, b, false) }

// NumericSub returns a - b.
func NumericSub(a, b datum.Datum) (datum.Datum, error) { return numericSum(a, b, true) }

func numericSum(a, b datum.Datum, subtract bool) (datum.Datum, error) {
	if x, y, scale, ok := datum.AlignNumerics(&a, &b); ok {
		if subtract {
			y = -y
		}
		if z := x + y; (z > x) == (y > 0) {
			return datum.NewSmallNumeric(z, scale), nil
		}
	}
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return SpecialSum(x, y, subtract), nil
	}
	var z apd.Decimal
	var err error
	if subtract {
		_, err = ExactContext.Sub(&z, x, y)
	} else {
		_, err = ExactContext.Add(&z, x, y)
	}
	if err != nil {
		return datum.Datum{}, NumericOverflow()
	}
	return FitNumeric(&z)
}

// FitNumeric converts z to a datum, or fails if it has too many digits.
func FitNumeric(z *apd.Decimal) (datum.Datum, error) {
	if z.Coeff.BitLen() > maxWeight*3 && int(z.NumDigits())+int(z.Exponent) > maxWeight {
		return datum.Datum{}, NumericOverflow()
	}
	return datum.NewNumeric(z), nil
}

// SpecialSum adds or subtracts two numerics of which at least one is NaN or infinite.
func SpecialSum(x, y *apd.Decimal, subtract bool) datum.Datum {
	switch {
	case IsNaN(x) || IsNaN(y):
		return NumericNaN()
	case IsNonFinite(x) && IsNonFinite(y):
		if x.Negative != (y.Negative != subtract) {
			return NumericNaN()
		}
		return NumericInf(x.Negative)
	case IsNonFinite(x):
		return NumericInf(x.Negative)
	}
	return NumericInf(y.Negative != subtract)
}

// NumericMul returns a * b.
func NumericMul(a, b datum.Datum) (datum.Datum, error) {
	if v, ok := smallProduct(&a, &b); ok {
		return v, nil
	}
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		if IsNaN(x) || IsNaN(y) || SignOf(x) == 0 || SignOf(y) == 0 {
			return NumericNaN(), nil
		}
		return NumericInf(SignOf(x) != SignOf(y)), nil
	}
	var z apd.Decimal
	if _, err := ExactContext.Mul(&z, x, y); err != nil {
		return datum.Datum{}, NumericOverflow()
	}
	if -z.Exponent > maxScale {
		return ScaledOf(&z).Datum()
	}
	return FitNumeric(&z)
}

// smallProduct multiplies two numerics with int64 arithmetic. It returns false if an operand or the product does
// not fit.
func smallProduct(a, b *datum.Datum) (datum.Datum, bool) {
	x, s, small := a.SmallNumeric()
	y, t, ok := b.SmallNumeric()
	if !ok || !small || s+t > maxScale {
		return datum.Datum{}, false
	}
	if z := x * y; x == 0 || z/x == y {
		return datum.NewSmallNumeric(z, s+t), true
	}
	return datum.Datum{}, false
}

// NumericDiv returns a / b, with the scale that PostgreSQL chooses.
func NumericDiv(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return specialDiv(x, y)
	}
	if y.IsZero() {
		return datum.Datum{}, DivisionByZero()
	}
	p, q := ScaledOf(x), ScaledOf(y)
	return Quotient(p, q, DivScale(p, q)).Datum()
}

// DivScale returns the scale of a quotient, like PostgreSQL's select_div_scale.
func DivScale(p, q ScaledInt) int {
	w1, f1 := p.weight()
	w2, f2 := q.weight()
	qw := w1 - w2
	if f1 <= f2 {
		qw--
	}
	return clampScale(MinSigDigits-qw*4, p.Scale, q.Scale)
}

// Quotient returns p/q, rounded to scale.
func Quotient(p, q ScaledInt, scale int) ScaledInt {
	a, b := new(big.Int).Set(p.Coef), q.Coef
	if shift := scale + q.Scale - p.Scale; shift >= 0 {
		a.Mul(a, Pow10(shift))
	} else {
		b = new(big.Int).Mul(b, Pow10(-shift))
	}
	return ScaledInt{divRound(a, b), scale}
}

func specialDiv(x, y *apd.Decimal) (datum.Datum, error) {
	switch {
	case IsNaN(x) || IsNaN(y) || IsNonFinite(x) && IsNonFinite(y):
		return NumericNaN(), nil
	case IsNonFinite(x):
		if y.IsZero() {
			return datum.Datum{}, DivisionByZero()
		}
		return NumericInf(x.Negative != y.Negative), nil
	}
	return datum.NewNumeric(apd.New(0, 0)), nil
}

// numericDivTrunc implements div(), the quotient truncated to an integer.
func numericDivTrunc(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return specialDiv(x, y)
	}
	if y.IsZero() {
		return datum.Datum{}, DivisionByZero()
	}
	p, q := Align(ScaledOf(x), ScaledOf(y))
	return ScaledInt{new(big.Int).Quo(p.Coef, q.Coef), 0}.Datum()
}

// Align rescales two numbers to the greater of their scales.
func Align(p, q ScaledInt) (ScaledInt, ScaledInt) {
	s := max(p.Scale, q.Scale)
	return p.Round(s), q.Round(s)
}

// NumericMod returns the remainder of a / b.
func NumericMod(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	switch {
	case IsNaN(x) || IsNaN(y):
		return NumericNaN(), nil
	case IsNonFinite(x):
		if !IsNonFinite(y) && y.IsZero() {
			return datum.Datum{}, DivisionByZero()
		}
		return NumericNaN(), nil
	case IsNonFinite(y):
		return a, nil
	case y.IsZero():
		return datum.Datum{}, DivisionByZero()
	}
	p, q := Align(ScaledOf(x), ScaledOf(y))
	return ScaledInt{new(big.Int).Rem(p.Coef, q.Coef), p.Scale}.Datum()
}

// NumericNeg returns -a.
func NumericNeg(a datum.Datum) (datum.Datum, error) {
	var z apd.Decimal
	z.Set(a.Numeric())
	if !IsNaN(&z) {
		z.Negative = !z.Negative && SignOf(&z) != 0
	}
	return datum.NewNumeric(&z), nil
}

// NumericAbs returns the absolute value of a.
func NumericAbs(a datum.Datum) (datum.Datum, error) {
	if x := a.Numeric(); IsNaN(x) || !x.Negative {
		return a, nil
	}
	return NumericNeg(a)
}

func numericSign(a datum.Datum) (datum.Datum, error) {
	if IsNaN(a.Numeric()) {
		return a, nil
	}
	return datum.NewNumeric(apd.New(int64(SignOf(a.Numeric())), 0)), nil
}

func numericRound(a, scale datum.Datum) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return a, nil
	}
	return ScaledOf(a.Numeric()).Round(boundScale(scale.Int())).Datum()
}

func numericTrunc(a, scale datum.Datum) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return a, nil
	}
	return ScaledOf(a.Numeric()).trunc(boundScale(scale.Int())).Datum()
}

// boundScale clamps the scale n to the range of digit positions that a numeric can have. Negative scales are
// positions before the decimal point.
func boundScale(n int64) int { return int(min(max(n, -131073), 16383)) }

func numericRound0(a datum.Datum) (datum.Datum, error) { return numericRound(a, datum.NewInt(0)) }

// NumericTrunc0 rounds a to an integer, toward zero.
func NumericTrunc0(a datum.Datum) (datum.Datum, error) { return numericTrunc(a, datum.NewInt(0)) }

// NumericCeil rounds a up to an integer.
func NumericCeil(a datum.Datum) (datum.Datum, error) { return roundToward(a, 1) }

// NumericFloor rounds a down to an integer.
func NumericFloor(a datum.Datum) (datum.Datum, error) { return roundToward(a, -1) }

// roundToward rounds to an integer, upward if sign is 1 and downward if sign is -1.
func roundToward(a datum.Datum, sign int) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return a, nil
	}
	n := ScaledOf(a.Numeric())
	t := n.trunc(0)
	if n.Coef.Sign() == sign && t.Round(n.Scale).Coef.Cmp(n.Coef) != 0 {
		t.Coef.Add(t.Coef, big.NewInt(int64(sign)))
	}
	return t.Datum()
}

func numericScale(a datum.Datum) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return datum.Datum{}, nil
	}
	return datum.NewInt(int64(ScaledOf(a.Numeric()).Scale)), nil
}

func numericMinScale(a datum.Datum) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return datum.Datum{}, nil
	}
	return datum.NewInt(int64(trimmed(ScaledOf(a.Numeric())).Scale)), nil
}

func numericTrimScale(a datum.Datum) (datum.Datum, error) {
	if IsNonFinite(a.Numeric()) {
		return a, nil
	}
	return trimmed(ScaledOf(a.Numeric())).Datum()
}

// trimmed removes trailing zeros from the fraction. It first tries to remove the maximum possible number at once,
// then half as many, and so on.
func trimmed(n ScaledInt) ScaledInt {
	if n.Coef.Sign() == 0 {
		return ScaledInt{n.Coef, 0}
	}
	r := new(big.Int)
	for maxZeros := min(n.Scale, int(n.Coef.TrailingZeroBits())); maxZeros > 0; { // 10^k has k factors of 2
		q, _ := new(big.Int).QuoRem(n.Coef, Pow10(maxZeros), r)
		if r.Sign() != 0 {
			maxZeros /= 2
			continue
		}
		n = ScaledInt{q, n.Scale - maxZeros}
		maxZeros = min(maxZeros, n.Scale, int(q.TrailingZeroBits()))
	}
	return n
}

func numericGCD(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return NumericNaN(), nil
	}
	p, q := Align(ScaledOf(x), ScaledOf(y))
	return ScaledInt{meteredGCD(env, p.Coef, q.Coef), p.Scale}.Datum()
}

func numericLCM(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if IsNonFinite(x) || IsNonFinite(y) {
		return NumericNaN(), nil
	}
	p, q := Align(ScaledOf(x), ScaledOf(y))
	if p.Coef.Sign() == 0 || q.Coef.Sign() == 0 {
		return ScaledInt{new(big.Int), p.Scale}.Datum()
	}
	g := meteredGCD(env, p.Coef, q.Coef)
	l := g.Mul(g.Quo(p.Coef, g), q.Coef)
	return ScaledInt{l.Abs(l), p.Scale}.Datum()
}

// meteredGCD returns the greatest common divisor of numbers that may be very large. It runs interruptible steps of
// Euclid's algorithm until the numbers are small enough to finish quickly.
func meteredGCD(e *sqlfn.Env, a, b *big.Int) *big.Int {
	const short = 64 << 10 // bits
	for a.BitLen() > short && b.Sign() != 0 && e.Spend(int64(a.BitLen()/16)) == nil {
		a, b = b, new(big.Int).Rem(a, b)
	}
	_ = e.Spend(int64(min(a.BitLen(), short)) * int64(min(b.BitLen(), short)) / 2048)
	if a.BitLen() > short {
		return new(big.Int).Abs(a) // b is 0, or evaluation was stopped
	}
	return gcd(a, b)
}

func gcd(a, b *big.Int) *big.Int {
	return new(big.Int).GCD(nil, nil, new(big.Int).Abs(a), new(big.Int).Abs(b))
}

// intSqrt returns the same result as big.Int.Sqrt, but avoids that method's repeated divisions of full-length
// numbers. It gets the leading half of the result's digits from the square root of the upper half of c, and the
// remaining digits from one Newton step.
func intSqrt(c *big.Int) *big.Int {
	if c.BitLen() <= 4096 {
		return new(big.Int).Sqrt(c)
	}
	shift := uint(c.BitLen() / 4)
	x := intSqrt(new(big.Int).Rsh(c, 2*shift))
	x.Lsh(x.Add(x, big.NewInt(1)), shift) // x is now at least the root
	x.Rsh(x.Add(x, new(big.Int).Quo(c, x)), 1)
	for new(big.Int).Mul(x, x).Cmp(c) > 0 {
		x.Sub(x, big.NewInt(1))
	}
	return x
}

// maxFactorial is the greatest argument whose factorial a numeric can hold.
const maxFactorial = 32177

func factorial(a datum.Datum) (datum.Datum, error) {
	n := a.Int()
	switch {
	case n < 0:
		return datum.Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "factorial of a negative number is undefined")
	case n > maxFactorial:
		return datum.Datum{}, NumericOverflow()
	}
	return ScaledInt{new(big.Int).MulRange(1, n), 0}.Datum()
}

// NumericFloat returns the float that is nearest to a numeric.
func NumericFloat(d *apd.Decimal) float64 {
	switch {
	case IsNaN(d):
		return math.NaN()
	case IsNonFinite(d) && d.Negative:
		return math.Inf(-1)
	case IsNonFinite(d):
		return math.Inf(1)
	case d.Coeff.BitLen()*3/10+int(d.Exponent) > 400: // avoid the slow conversion of all digits
		return math.Inf(d.Sign())
	}
	f, _ := d.Float64()
	return f
}
