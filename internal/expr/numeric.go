package expr

import (
	"math"
	"math/big"
	"sync"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// The limits and scales of PostgreSQL's numeric.
const (
	minSigDigits    = 16   // minimum significant digits of an inexact result
	maxDisplayScale = 1000 // maximum scale of an inexact result
	maxScale        = 16383
	maxWeight       = 131072 // maximum digits before the decimal point
)

// exact computes sums and products without rounding.
var exact = apd.BaseContext.WithPrecision(0)

// scaledInt represents the finite numeric coef / 10^scale.
type scaledInt struct {
	coef  *big.Int
	scale int
}

func numOf(d *apd.Decimal) scaledInt {
	c := new(big.Int).Set(d.Coeff.MathBigInt())
	if d.Negative {
		c.Neg(c)
	}
	if d.Exponent > 0 {
		c.Mul(c, pow10(int(d.Exponent)))
		return scaledInt{c, 0}
	}
	return scaledInt{c, -int(d.Exponent)}
}

// pow10 returns 10^n. The caller must not modify the result.
func pow10(n int) *big.Int {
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

// datum converts n to a numeric datum. It fails if n has too many digits.
func (n scaledInt) datum() (datum.Datum, error) {
	if n.coef.BitLen() > (maxWeight+maxScale)*4 || digitsOf(n.coef)-n.scale > maxWeight {
		return datum.Datum{}, numericOverflow()
	}
	if n.scale > maxScale {
		n = n.round(maxScale)
	}
	var d apd.Decimal
	d.Negative = n.coef.Sign() < 0
	d.Coeff.SetMathBigInt(new(big.Int).Abs(n.coef))
	d.Exponent = int32(-n.scale)
	return datum.NewNumeric(&d), nil
}

func numericOverflow() error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value overflows numeric format")
}

// digitsOf returns the number of decimal digits of c, or 0 if c is zero.
func digitsOf(c *big.Int) int {
	if c.Sign() == 0 {
		return 0
	}
	n := int(float64(c.BitLen()-1)*0.30102999566398120) + 1
	if new(big.Int).Abs(c).Cmp(pow10(n)) >= 0 {
		n++
	}
	return n
}

// round rounds half away from zero to a scale, which may be negative.
func (n scaledInt) round(scale int) scaledInt {
	if scale >= n.scale {
		return scaledInt{new(big.Int).Mul(n.coef, pow10(scale-n.scale)), scale}
	}
	q := divRound(n.coef, pow10(n.scale-scale))
	if scale < 0 {
		return scaledInt{q.Mul(q, pow10(-scale)), 0}
	}
	return scaledInt{q, scale}
}

// trunc truncates to a scale, which may be negative.
func (n scaledInt) trunc(scale int) scaledInt {
	if scale >= n.scale {
		return n.round(scale)
	}
	q := new(big.Int).Quo(n.coef, pow10(n.scale-scale))
	if scale < 0 {
		return scaledInt{q.Mul(q, pow10(-scale)), 0}
	}
	return scaledInt{q, scale}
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
func (n scaledInt) weight() (weight int, first int) {
	digits := digitsOf(n.coef)
	if digits == 0 {
		return 0, 0
	}
	weight = floorDiv(digits-1-n.scale, 4)
	shift := n.scale + weight*4 // the first digit is coef / 10^shift
	c := new(big.Int).Abs(n.coef)
	if shift >= 0 {
		c.Quo(c, pow10(shift))
	} else {
		c.Mul(c, pow10(-shift))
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

// isNonFinite reports whether a value is NaN or infinite.
func isNonFinite(d *apd.Decimal) bool { return d.Form != apd.Finite }

func nan(d *apd.Decimal) bool { return d.Form == apd.NaN || d.Form == apd.NaNSignaling }

func numericNaN() datum.Datum { return datum.NewNumeric(&apd.Decimal{Form: apd.NaN}) }

func numericInf(negative bool) datum.Datum {
	return datum.NewNumeric(&apd.Decimal{Form: apd.Infinite, Negative: negative})
}

func signOf(d *apd.Decimal) int {
	if d.Form == apd.Infinite {
		if d.Negative {
			return -1
		}
		return 1
	}
	return d.Sign()
}

func numericAdd(a, b datum.Datum) (datum.Datum, error) { return numericSum(a, b, false) }

func numericSub(a, b datum.Datum) (datum.Datum, error) { return numericSum(a, b, true) }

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
	if isNonFinite(x) || isNonFinite(y) {
		return specialSum(x, y, subtract), nil
	}
	var z apd.Decimal
	var err error
	if subtract {
		_, err = exact.Sub(&z, x, y)
	} else {
		_, err = exact.Add(&z, x, y)
	}
	if err != nil {
		return datum.Datum{}, numericOverflow()
	}
	return fitNumeric(&z)
}

// fitNumeric converts z to a datum, or fails if it has too many digits.
func fitNumeric(z *apd.Decimal) (datum.Datum, error) {
	if z.Coeff.BitLen() > maxWeight*3 && int(z.NumDigits())+int(z.Exponent) > maxWeight {
		return datum.Datum{}, numericOverflow()
	}
	return datum.NewNumeric(z), nil
}

func specialSum(x, y *apd.Decimal, subtract bool) datum.Datum {
	switch {
	case nan(x) || nan(y):
		return numericNaN()
	case isNonFinite(x) && isNonFinite(y):
		if x.Negative != (y.Negative != subtract) {
			return numericNaN()
		}
		return numericInf(x.Negative)
	case isNonFinite(x):
		return numericInf(x.Negative)
	}
	return numericInf(y.Negative != subtract)
}

func numericMul(a, b datum.Datum) (datum.Datum, error) {
	if v, ok := smallProduct(&a, &b); ok {
		return v, nil
	}
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		if nan(x) || nan(y) || signOf(x) == 0 || signOf(y) == 0 {
			return numericNaN(), nil
		}
		return numericInf(signOf(x) != signOf(y)), nil
	}
	var z apd.Decimal
	if _, err := exact.Mul(&z, x, y); err != nil {
		return datum.Datum{}, numericOverflow()
	}
	if -z.Exponent > maxScale {
		return numOf(&z).datum()
	}
	return fitNumeric(&z)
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

func numericDiv(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		return specialDiv(x, y)
	}
	if y.IsZero() {
		return datum.Datum{}, divisionByZero()
	}
	p, q := numOf(x), numOf(y)
	return quotient(p, q, divScale(p, q)).datum()
}

// divScale returns the scale of a quotient, like PostgreSQL's select_div_scale.
func divScale(p, q scaledInt) int {
	w1, f1 := p.weight()
	w2, f2 := q.weight()
	qw := w1 - w2
	if f1 <= f2 {
		qw--
	}
	return clampScale(minSigDigits-qw*4, p.scale, q.scale)
}

// quotient returns p/q, rounded to scale.
func quotient(p, q scaledInt, scale int) scaledInt {
	a, b := new(big.Int).Set(p.coef), q.coef
	if shift := scale + q.scale - p.scale; shift >= 0 {
		a.Mul(a, pow10(shift))
	} else {
		b = new(big.Int).Mul(b, pow10(-shift))
	}
	return scaledInt{divRound(a, b), scale}
}

func specialDiv(x, y *apd.Decimal) (datum.Datum, error) {
	switch {
	case nan(x) || nan(y) || isNonFinite(x) && isNonFinite(y):
		return numericNaN(), nil
	case isNonFinite(x):
		if y.IsZero() {
			return datum.Datum{}, divisionByZero()
		}
		return numericInf(x.Negative != y.Negative), nil
	}
	return datum.NewNumeric(apd.New(0, 0)), nil
}

// numericDivTrunc implements div(), the quotient truncated to an integer.
func numericDivTrunc(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		return specialDiv(x, y)
	}
	if y.IsZero() {
		return datum.Datum{}, divisionByZero()
	}
	p, q := align(numOf(x), numOf(y))
	return scaledInt{new(big.Int).Quo(p.coef, q.coef), 0}.datum()
}

// align rescales two numbers to the greater of their scales.
func align(p, q scaledInt) (scaledInt, scaledInt) {
	s := max(p.scale, q.scale)
	return p.round(s), q.round(s)
}

func numericMod(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	switch {
	case nan(x) || nan(y):
		return numericNaN(), nil
	case isNonFinite(x):
		if !isNonFinite(y) && y.IsZero() {
			return datum.Datum{}, divisionByZero()
		}
		return numericNaN(), nil
	case isNonFinite(y):
		return a, nil
	case y.IsZero():
		return datum.Datum{}, divisionByZero()
	}
	p, q := align(numOf(x), numOf(y))
	return scaledInt{new(big.Int).Rem(p.coef, q.coef), p.scale}.datum()
}

func numericNeg(a datum.Datum) (datum.Datum, error) {
	var z apd.Decimal
	z.Set(a.Numeric())
	if !nan(&z) {
		z.Negative = !z.Negative && signOf(&z) != 0
	}
	return datum.NewNumeric(&z), nil
}

func numericAbs(a datum.Datum) (datum.Datum, error) {
	if x := a.Numeric(); nan(x) || !x.Negative {
		return a, nil
	}
	return numericNeg(a)
}

func numericSign(a datum.Datum) (datum.Datum, error) {
	if nan(a.Numeric()) {
		return a, nil
	}
	return datum.NewNumeric(apd.New(int64(signOf(a.Numeric())), 0)), nil
}

func numericRound(a, scale datum.Datum) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return a, nil
	}
	return numOf(a.Numeric()).round(boundScale(scale.Int())).datum()
}

func numericTrunc(a, scale datum.Datum) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return a, nil
	}
	return numOf(a.Numeric()).trunc(boundScale(scale.Int())).datum()
}

// boundScale clamps a scale to the maximum number of digits that a numeric can have on either side of the decimal
// point.
func boundScale(n int64) int { return int(min(max(n, -131073), 16383)) }

func numericRound0(a datum.Datum) (datum.Datum, error) { return numericRound(a, datum.NewInt(0)) }

func numericTrunc0(a datum.Datum) (datum.Datum, error) { return numericTrunc(a, datum.NewInt(0)) }

func numericCeil(a datum.Datum) (datum.Datum, error) { return roundToward(a, 1) }

func numericFloor(a datum.Datum) (datum.Datum, error) { return roundToward(a, -1) }

// roundToward rounds to an integer, upward if sign is 1 and downward if sign is -1.
func roundToward(a datum.Datum, sign int) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return a, nil
	}
	n := numOf(a.Numeric())
	t := n.trunc(0)
	if n.coef.Sign() == sign && t.round(n.scale).coef.Cmp(n.coef) != 0 {
		t.coef.Add(t.coef, big.NewInt(int64(sign)))
	}
	return t.datum()
}

func numericScale(a datum.Datum) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return datum.Datum{}, nil
	}
	return datum.NewInt(int64(numOf(a.Numeric()).scale)), nil
}

func numericMinScale(a datum.Datum) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return datum.Datum{}, nil
	}
	return datum.NewInt(int64(trimmed(numOf(a.Numeric())).scale)), nil
}

func numericTrimScale(a datum.Datum) (datum.Datum, error) {
	if isNonFinite(a.Numeric()) {
		return a, nil
	}
	return trimmed(numOf(a.Numeric())).datum()
}

// trimmed removes trailing zeros from the fraction. It first tries to remove the maximum possible number at once,
// then half as many, and so on.
func trimmed(n scaledInt) scaledInt {
	if n.coef.Sign() == 0 {
		return scaledInt{n.coef, 0}
	}
	r := new(big.Int)
	for most := min(n.scale, int(n.coef.TrailingZeroBits())); most > 0; { // 10^k has k factors of 2
		q, _ := new(big.Int).QuoRem(n.coef, pow10(most), r)
		if r.Sign() != 0 {
			most /= 2
			continue
		}
		n = scaledInt{q, n.scale - most}
		most = min(most, n.scale, int(q.TrailingZeroBits()))
	}
	return n
}

func numericGCD(env *Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		return numericNaN(), nil
	}
	p, q := align(numOf(x), numOf(y))
	return scaledInt{env.gcd(p.coef, q.coef), p.scale}.datum()
}

func numericLCM(env *Env, a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Numeric(), b.Numeric()
	if isNonFinite(x) || isNonFinite(y) {
		return numericNaN(), nil
	}
	p, q := align(numOf(x), numOf(y))
	if p.coef.Sign() == 0 || q.coef.Sign() == 0 {
		return scaledInt{new(big.Int), p.scale}.datum()
	}
	g := env.gcd(p.coef, q.coef)
	l := g.Mul(g.Quo(p.coef, g), q.coef)
	return scaledInt{l.Abs(l), p.scale}.datum()
}

// gcd returns the greatest common divisor of numbers that may be very large. It runs interruptible steps of
// Euclid's algorithm until the numbers are small enough to finish quickly.
func (e *Env) gcd(a, b *big.Int) *big.Int {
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

// intSqrt returns the same result as big.Int.Sqrt, which repeatedly divides full-length numbers. intSqrt instead
// gets half of the digits from the root of the upper half, and the remainder from one Newton step.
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
		return datum.Datum{}, numericOverflow()
	}
	return scaledInt{new(big.Int).MulRange(1, n), 0}.datum()
}

// numericFloat returns the float that is nearest to a numeric.
func numericFloat(d *apd.Decimal) float64 {
	switch {
	case nan(d):
		return math.NaN()
	case isNonFinite(d) && d.Negative:
		return math.Inf(-1)
	case isNonFinite(d):
		return math.Inf(1)
	case d.Coeff.BitLen()*3/10+int(d.Exponent) > 400: // avoid the slow conversion of all digits
		return math.Inf(d.Sign())
	}
	f, _ := d.Float64()
	return f
}
