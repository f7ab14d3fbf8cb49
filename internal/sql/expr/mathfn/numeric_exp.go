package mathfn

import (
	"math"
	"math/big"

	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Logarithms and powers are computed in binary floating point, with just the precision that the result needs, and
// are rounded to the decimal scale at the end.

// guardBits is the number of extra bits computed beyond the result's precision. A result can be rounded incorrectly
// only if these bits are all 0 or all 1.
const guardBits = 40

// bitsFor returns the binary precision needed for the given number of decimal digits, including guardBits.
func bitsFor(digits int) uint { return uint(float64(max(digits, 0))*3.3219281) + guardBits }

// float converts n to a big.Float with the given precision in bits.
func (n ScaledInt) float(precision uint) *big.Float {
	f := new(big.Float).SetPrec(precision).SetInt(n.Coef)
	if n.Scale == 0 {
		return f
	}
	return f.Quo(f, new(big.Float).SetPrec(precision).SetInt(Pow10(n.Scale)))
}

// roundFloat rounds half away from zero to a decimal scale.
func roundFloat(f *big.Float, scale int) ScaledInt {
	bits := uint(max(f.MantExp(nil), 0)) + bitsFor(scale)
	scaled := new(big.Float).SetPrec(bits).SetInt(Pow10(scale))
	scaled.Mul(scaled, f)
	half := 0.5
	if f.Sign() < 0 {
		half = -half
	}
	n, _ := scaled.Add(scaled, big.NewFloat(half)).Int(nil)
	return ScaledInt{n, scale}
}

// productWork returns the work charged for multiplying two numbers of the given size in bits.
func productWork(bits uint) int64 {
	words := int64(bits / 64)
	return sqlfn.CallWork + words*words/4
}

// expOf returns e^x with a relative error of about 2^-precision. x must be less than 2^20.
func expOf(env *sqlfn.Env, x *big.Float, precision uint) *big.Float {
	// e^x = (e^(x/2^halvings))^(2^halvings). halvings is chosen so that there are about as many squarings as terms
	// of the series.
	halvings := int(math.Sqrt(float64(precision)))
	if x.Sign() != 0 {
		halvings = max(halvings+x.MantExp(nil), 0)
	}
	point := precision + uint(halvings) + 8 // fractional bits of the fixed-point numbers
	r, _ := new(big.Float).SetMantExp(x, int(point)-halvings).Int(nil)
	one := new(big.Int).Lsh(big.NewInt(1), point)
	sum, term, n := new(big.Int).Add(one, r), new(big.Int).Set(r), new(big.Int)
	product := new(big.Int)
	for i := int64(2); env.Spend(productWork(point)) == nil; i++ {
		product.Mul(term, r)
		term.Quo(product.Rsh(product, point), n.SetInt64(i))
		if term.BitLen() <= 1 {
			break
		}
		sum.Add(sum, term)
	}
	z := new(big.Float).SetPrec(point).SetInt(sum)
	z.SetMantExp(z, -int(point))
	square := new(big.Float).SetPrec(point)
	for range halvings {
		if env.Spend(productWork(point)) != nil {
			break
		}
		square.Mul(z, z)
		z, square = square, z
	}
	return z
}

// lnOf returns the natural logarithm of a positive number with an absolute error of about 2^-precision.
func lnOf(env *sqlfn.Env, x *big.Float, precision uint) *big.Float {
	mantissa := new(big.Float)
	exponent := x.MantExp(mantissa)
	m, _ := mantissa.Float64()
	near := math.Log(m) + float64(exponent)*math.Ln2
	precision += uint(max(math.Ilogb(near), 0))

	// ln x = near + ln(x/e) = near + 2 artanh((x-e)/(x+e)), where the variable e is exp(near).
	new1 := func() *big.Float { return new(big.Float).SetPrec(precision) }
	sum := new1().SetFloat64(near)
	e := expOf(env, sum, precision)
	t := new1().Quo(new1().Sub(x, e), new1().Add(x, e))
	if t.Sign() == 0 {
		return sum
	}
	power, square, term := new1().Add(t, t), new1().Mul(t, t), new1()
	sum.Add(sum, power)
	for i := 3; power.MantExp(nil)+square.MantExp(nil) > -int(precision) && env.Spend(productWork(precision)) == nil; i += 2 {
		power.Mul(power, square)
		sum.Add(sum, term.Quo(power, big.NewFloat(float64(i))))
	}
	return sum
}

// powerOf returns x^n for n >= 0, with a relative error of about n/2^precision.
func powerOf(env *sqlfn.Env, x *big.Float, n uint64, precision uint) *big.Float {
	z := new(big.Float).SetPrec(precision).SetInt64(1)
	for square := new(big.Float).SetPrec(precision).Set(x); n > 0 && env.Spend(2*productWork(precision)) == nil; n >>= 1 {
		if n&1 == 1 {
			z.Mul(z, square)
		}
		if n > 1 {
			square.Mul(square, square)
		}
	}
	return z
}
