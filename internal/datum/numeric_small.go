package datum

import (
	"math"
	"strconv"

	"github.com/cockroachdb/apd/v3"
)

// Nearly all numerics have less than 19 digits. Such a value is in its Datum: n is the coefficient, m the
// number of digits behind the point, and x is nil. So it takes no memory beside that, and is added and
// compared like an integer.

// NewSmallNumeric makes the numeric coef / 10^scale; scale is from 0 to MaxNumericScale.
func NewSmallNumeric(coef int64, scale int) Datum {
	if coef == math.MinInt64 { // its absolute value is none
		return NewNumeric(apd.New(coef, int32(-scale)))
	}
	return Datum{kind: KindNumeric, n: coef, m: int64(scale)}
}

// SmallNumeric returns a numeric as coef / 10^scale; false where it has too many digits, or none.
func (d *Datum) SmallNumeric() (coef int64, scale int, ok bool) {
	return d.n, int(d.m), d.kind == KindNumeric && d.x == nil
}

// AlignNumerics returns two small numerics as integers over the same power of ten; false where that is
// not possible.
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

// scaleUp multiplies by a power of ten; false where that does not fit.
func scaleUp(n int64, digits int) (int64, bool) {
	if digits > 18 {
		return 0, n == 0
	}
	p := powersOfTen[digits]
	return n * p, n <= math.MaxInt64/p && n >= -math.MaxInt64/p
}

var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// appendSmallNumeric appends the text of coef / 10^scale, where scale is one of powersOfTen.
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
	dst = strconv.AppendInt(dst, one+coef%one, 10) // behind a 1 the fraction keeps its zeros
	dst[point] = '.'
	return dst
}

// numericOf makes a numeric of a decimal that has the form of setNumeric.
func numericOf(x *extra) Datum {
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

// decimal returns a numeric's value, which must not be changed; buf is used for a small one.
func (d *Datum) decimal(buf *apd.Decimal) *apd.Decimal {
	if d.x != nil {
		return &d.x.dec
	}
	buf.SetFinite(d.n, int32(-d.m))
	return buf
}
