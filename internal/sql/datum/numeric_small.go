package datum

import (
	"math"
	"strconv"

	"github.com/cockroachdb/apd/v3"
)

// Nearly all numerics have fewer than 19 digits. Such a small numeric is stored inline in its Datum: n is the
// coefficient, m is the scale, and x is nil. It needs no allocation, and is added and compared like an integer.

// NewSmallNumeric returns the numeric coef / 10^scale. scale must be from 0 to MaxNumericScale.
func NewSmallNumeric(coef int64, scale int) Datum {
	if coef == math.MinInt64 { // its absolute value overflows int64
		return NewNumeric(apd.New(coef, int32(-scale)))
	}
	return Datum{kind: KindNumeric, n: coef, m: int64(scale)}
}

// SmallNumeric returns a numeric as coef / 10^scale. ok is false if the value has too many digits or is not a
// finite numeric.
func (d *Datum) SmallNumeric() (coef int64, scale int, ok bool) {
	return d.n, int(d.m), d.kind == KindNumeric && d.x == nil
}

// AlignNumerics returns the coefficients of two small numerics at a common scale. ok is false if either is not
// small or a coefficient would overflow.
func AlignNumerics(a, b *Datum) (x, y int64, scale int, ok bool) {
	x, s, small := a.SmallNumeric()
	y, t, ok := b.SmallNumeric()
	switch {
	case !ok || !small:
		return 0, 0, 0, false
	case s < t:
		x, ok = scaleUp(x, t-s)
	case s > t:
		y, ok = scaleUp(y, s-t)
	}
	return x, y, max(s, t), ok
}

// scaleUp returns n * 10^digits, or false if that overflows.
func scaleUp(n int64, digits int) (int64, bool) {
	if digits > 18 {
		return 0, n == 0
	}
	p := powersOfTen[digits]
	return n * p, n <= math.MaxInt64/p && n >= -math.MaxInt64/p
}

var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// appendSmallNumeric appends the text of coef / 10^scale. scale must be a valid index into powersOfTen.
func appendSmallNumeric(dst []byte, coef int64, scale int) []byte {
	if scale == 0 {
		return strconv.AppendInt(dst, coef, 10)
	}
	if coef < 0 {
		dst, coef = append(dst, '-'), -coef
	}
	one := powersOfTen[scale]
	dst = strconv.AppendInt(dst, coef/one, 10)
	point := len(dst)
	dst = strconv.AppendInt(dst, one+coef%one, 10) // the leading 1 preserves the fraction's leading zeros
	dst[point] = '.'
	return dst
}

// numericOf returns the numeric for x.dec, which must be in the canonical form that setNumeric produces.
func numericOf(x *outOfLineData) Datum {
	if d, ok := smallNumericOf(&x.dec); ok {
		return d
	}
	return Datum{kind: KindNumeric, x: x}
}

func smallNumericOf(d *apd.Decimal) (Datum, bool) {
	if d.Form != apd.Finite || d.Exponent > 0 || d.Exponent < -MaxNumericScale || !d.Coeff.IsInt64() {
		return Datum{}, false
	}
	n := d.Coeff.Int64()
	if d.Negative {
		n = -n
	}
	return Datum{kind: KindNumeric, n: n, m: int64(-d.Exponent)}, true
}

// decimal returns the value of a numeric, using buf as storage for a small one. The result must not be modified.
func (d *Datum) decimal(buf *apd.Decimal) *apd.Decimal {
	if d.x != nil {
		return &d.x.dec
	}
	buf.SetFinite(d.n, int32(-d.m))
	return buf
}
