package mathfn

import (
	"math"
	"math/big"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// intFn adapts a unary integer function so that it fails if the result does not fit in the named integer type.

func intFn(name string, f func(n int64) int64) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) {
		n := f(a.Int())
		switch name {
		case "smallint":
			return Int2(n)
		case "integer":
			return Int4(n)
		}
		if a.Int() == math.MinInt64 && n == math.MinInt64 {
			return datum.Datum{}, RangeError(name)
		}
		return datum.NewInt(n), nil
	}
}

func negate(n int64) int64 { return -n }

func absolute(n int64) int64 {
	if n < 0 {
		return -n
	}
	return n
}

func identityFn(a datum.Datum) (datum.Datum, error) { return a, nil }

func intAnd(a, b datum.Datum) (datum.Datum, error) { return datum.NewInt(a.Int() & b.Int()), nil }

func intOr(a, b datum.Datum) (datum.Datum, error) { return datum.NewInt(a.Int() | b.Int()), nil }

func intXor(a, b datum.Datum) (datum.Datum, error) { return datum.NewInt(a.Int() ^ b.Int()), nil }

func intNot(a datum.Datum) (datum.Datum, error) { return datum.NewInt(^a.Int()), nil }

// The shift operators take the shift count modulo the width of the CPU register, as PostgreSQL does on common
// processors. That width is 32 bits for smallint and integer, and 64 bits for bigint.

func int2Shl(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(int16(int32(a.Int()) << (b.Int() & 31)))), nil
}

func int2Shr(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(int16(int32(a.Int()) >> (b.Int() & 31)))), nil
}

func int4Shl(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(int32(a.Int()) << (b.Int() & 31))), nil
}

func int4Shr(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(int32(a.Int()) >> (b.Int() & 31))), nil
}

func int8Shl(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(a.Int() << (b.Int() & 63)), nil
}

func int8Shr(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(a.Int() >> (b.Int() & 63)), nil
}

func intGCD(name string) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		g := gcd(big.NewInt(a.Int()), big.NewInt(b.Int()))
		return intOf(name, g)
	}
}

func intLCM(name string) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		if a.Int() == 0 || b.Int() == 0 {
			return datum.NewInt(0), nil
		}
		x, y := big.NewInt(a.Int()), big.NewInt(b.Int())
		g := gcd(x, y)
		l := x.Mul(x.Quo(x, g), y)
		return intOf(name, l.Abs(l))
	}
}

// intOf makes an integer of the named type.
func intOf(name string, n *big.Int) (datum.Datum, error) {
	if !n.IsInt64() || name == "integer" && n.Int64() != int64(int32(n.Int64())) {
		return datum.Datum{}, RangeError(name)
	}
	return datum.NewInt(n.Int64()), nil
}

// Floats.

// float4 wraps f so that its result is rounded to a real.
func float4(f sqlfn.Fn2) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		v, err := f(a, b)
		if err != nil {
			return v, err
		}
		return ToFloat4(v.Float())
	}
}

// ToFloat4 rounds f to a real, or fails with 22003 if it is out of range.
func ToFloat4(f float64) (datum.Datum, error) {
	g := float64(float32(f))
	switch {
	case math.IsInf(g, 0) && !math.IsInf(f, 0):
		return datum.Datum{}, FloatOverflow()
	case g == 0 && f != 0:
		return datum.Datum{}, floatUnderflow()
	}
	return datum.NewFloat(g), nil
}

// FloatAdd adds two values of type real.
func FloatAdd(a, b datum.Datum) (datum.Datum, error) {
	return FloatArith(sqlfn.OpFloat8Add, a.Float(), b.Float())
}

func floatSub(a, b datum.Datum) (datum.Datum, error) {
	return FloatArith(sqlfn.OpFloat8Sub, a.Float(), b.Float())
}

func floatMul(a, b datum.Datum) (datum.Datum, error) {
	return FloatArith(sqlfn.OpFloat8Mul, a.Float(), b.Float())
}

func floatDiv(a, b datum.Datum) (datum.Datum, error) {
	return FloatArith(sqlfn.OpFloat8Div, a.Float(), b.Float())
}

// uncheckedFloatFn adapts a float function that is defined for all inputs.
func uncheckedFloatFn(f func(float64) float64) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) { return datum.NewFloat(f(a.Float())), nil }
}

// checkedFloatFn adapts a float function so that it fails if the input is outside its domain or the result
// overflows.
func checkedFloatFn(inDomain func(float64) bool, f func(float64) float64) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) {
		x := a.Float()
		if math.IsNaN(x) {
			return a, nil
		}
		if !inDomain(x) {
			return datum.Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "input is out of range")
		}
		y := f(x)
		if math.IsInf(y, 0) && !math.IsInf(x, 0) {
			return datum.Datum{}, FloatOverflow()
		}
		return datum.NewFloat(y), nil
	}
}

// floatFnWithPoles adapts a float function that may return infinity for a finite input, such as cot. It fails only
// if the input is infinite.
func floatFnWithPoles(f func(float64) float64) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) {
		if math.IsInf(a.Float(), 0) {
			return datum.Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "input is out of range")
		}
		return datum.NewFloat(f(a.Float())), nil
	}
}

func anywhere(float64) bool { return true }

func notInf(x float64) bool { return !math.IsInf(x, 0) }

// floatAtanh implements atanh, which is infinite at -1 and 1.
func floatAtanh(a datum.Datum) (datum.Datum, error) {
	if x := a.Float(); math.Abs(x) == 1 {
		return datum.NewFloat(math.Inf(int(x))), nil
	}
	return checkedFloatFn(inUnit, math.Atanh)(a)
}

func inUnit(x float64) bool { return x >= -1 && x <= 1 }

func fromOne(x float64) bool { return x >= 1 }

func floatSign(x float64) float64 {
	switch {
	case x > 0:
		return 1
	case x < 0:
		return -1
	}
	return 0
}

func floatSqrt(a datum.Datum) (datum.Datum, error) {
	if a.Float() < 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "cannot take square root of a negative number")
	}
	return datum.NewFloat(math.Sqrt(a.Float())), nil
}

func floatExp(a datum.Datum) (datum.Datum, error) {
	x := a.Float()
	y := expFloat(x)
	switch {
	case math.IsInf(y, 0) && !math.IsInf(x, 0):
		return datum.Datum{}, FloatOverflow()
	case y == 0 && !math.IsInf(x, 0):
		return datum.Datum{}, floatUnderflow()
	}
	return datum.NewFloat(y), nil
}

func floatLog(f func(float64) float64) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) {
		x := a.Float()
		if !math.IsNaN(x) {
			if err := checkLog(int(floatSign(x))); err != nil {
				return datum.Datum{}, err
			}
		}
		return datum.NewFloat(f(x)), nil
	}
}

func floatPower(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Float(), b.Float()
	switch {
	case x == 0 && y < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case x < 0 && y != math.Floor(y) && !math.IsNaN(y):
		return datum.Datum{}, pgerror.New(pgerror.InvalidArgumentForPowerFunction,
			"a negative number raised to a non-integer power yields a complex result")
	}
	z := powerFloat(x, y)
	if notInf(x) && notInf(y) && !math.IsNaN(x) && !math.IsNaN(y) {
		switch {
		case math.IsInf(z, 0):
			return datum.Datum{}, FloatOverflow()
		case z == 0 && x != 0:
			return datum.Datum{}, floatUnderflow()
		}
	}
	return datum.NewFloat(z), nil
}

func floatAtan2(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(math.Atan2(a.Float(), b.Float())), nil
}

func floatAtan2d(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(toDegrees(math.Atan2(a.Float(), b.Float()))), nil
}

func toDegrees(x float64) float64 { return x / (math.Pi / 180) }

func radians(x float64) float64 { return x * (math.Pi / 180) }

// The trigonometric functions in degrees are exact at multiples of 30 and 45 degrees.

func sind(x float64) float64 {
	x = math.Mod(x, 360)
	sign := 1.0
	if x < 0 {
		x, sign = -x, -1
	}
	if x > 180 {
		x, sign = 360-x, -sign
	}
	if x > 90 {
		x = 180 - x
	}
	return sign * sindQ1(x)
}

func cosd(x float64) float64 {
	x = math.Abs(math.Mod(x, 360))
	if x > 180 {
		x = 360 - x
	}
	if x > 90 {
		return -sindQ1(x - 90)
	}
	return sindQ1(90 - x)
}

// sindQ1 returns the sine of an angle from 0 to 90 degrees.
func sindQ1(x float64) float64 {
	if x <= 30 {
		return math.Sin(radians(x)) / math.Sin(radians(30)) / 2
	}
	return 1 - (1-math.Cos(radians(90-x)))/(1-math.Cos(radians(60)))/2
}

func tand(x float64) float64 { return unsigned0(sind(x) / cosd(x)) }

func cotd(x float64) float64 { return unsigned0(cosd(x) / sind(x)) }

// unsigned0 converts negative zero to zero.
func unsigned0(x float64) float64 {
	if x == 0 {
		return 0
	}
	return x
}

func asind(x float64) float64 {
	if x < 0 {
		return -asind(-x)
	}
	if x <= 0.5 {
		return asin(x) / asin(0.5) * 30
	}
	return 90 - acos(x)/acos(0.5)*60
}

func acosd(x float64) float64 {
	if x > 0.5 {
		return acos(x) / acos(0.5) * 60
	}
	return 90 - asind(x)
}

// asin and acos replace math.Asin and math.Acos, which lose half of their precision near 1.

func asin(x float64) float64 { return math.Atan2(x, math.Sqrt(math.FMA(-x, x, 1))) }

func acos(x float64) float64 { return math.Atan2(math.Sqrt(math.FMA(-x, x, 1)), x) }

// sinh and cosh replace math.Sinh and math.Cosh, which overflow as soon as e^x does, even if e^x/2 is
// representable.

func sinh(x float64) float64 {
	if math.Abs(x) > 700 {
		return math.Copysign(cosh(x), x)
	}
	return math.Sinh(x)
}

func cosh(x float64) float64 {
	if math.Abs(x) > 700 {
		root := expFloat(math.Abs(x) / 2)
		return root / 2 * root
	}
	return math.Cosh(x)
}

func atand(x float64) float64 { return math.Atan(x) / math.Atan(1) * 45 }

func cot(x float64) float64 { return 1 / math.Tan(x) }

func pi(*sqlfn.Env, sqlfn.Call, []datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(math.Pi), nil
}

func random(env *sqlfn.Env, _ sqlfn.Call, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(env.Rand.Float64()), nil
}

// GenUUID implements gen_random_uuid.
func GenUUID(env *sqlfn.Env, _ sqlfn.Call, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewUUID(env.Rand.UUID()), nil
}

func badBucket(text string) error { return pgerror.New("2201G", "%s", text) }

func widthBucketFloat(_ *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	x, low, high, n := a[0].Float(), a[1].Float(), a[2].Float(), a[3].Int()
	switch {
	case n <= 0:
		return datum.Datum{}, badBucket("count must be greater than zero")
	case math.IsNaN(x) || math.IsNaN(low) || math.IsNaN(high):
		return datum.Datum{}, badBucket("operand, lower bound, and upper bound cannot be NaN")
	case math.IsInf(low, 0) || math.IsInf(high, 0):
		return datum.Datum{}, badBucket("lower and upper bounds must be finite")
	case low == high:
		return datum.Datum{}, badBucket("lower bound cannot equal upper bound")
	}
	down := low > high
	if down {
		x, low, high = -x, -low, -high
	}
	switch {
	case x < low:
		return datum.NewInt(0), nil
	case x >= high:
		return Int4(n + 1)
	}
	return Int4(int64(float64(n)*(x-low)/(high-low)) + 1)
}

func widthBucketNumeric(_ *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	x, low, high, n := a[0].Numeric(), a[1].Numeric(), a[2].Numeric(), a[3].Int()
	switch {
	case n <= 0:
		return datum.Datum{}, badBucket("count must be greater than zero")
	case IsNaN(x) || IsNaN(low) || IsNaN(high):
		return datum.Datum{}, badBucket("operand, lower bound, and upper bound cannot be NaN")
	case IsNonFinite(low) || IsNonFinite(high):
		return datum.Datum{}, badBucket("lower and upper bounds must be finite")
	case low.Cmp(high) == 0:
		return datum.Datum{}, badBucket("lower bound cannot equal upper bound")
	}
	sign := high.Cmp(low)
	switch {
	case x.Cmp(low) == -sign:
		return datum.NewInt(0), nil
	case x.Cmp(high) != -sign:
		return Int4(n + 1)
	}
	p, l := Align(ScaledOf(x), ScaledOf(low))
	h, l2 := Align(ScaledOf(high), ScaledOf(low))
	over := ScaledInt{p.Coef.Sub(p.Coef, l.Coef), p.Scale}
	span := ScaledInt{h.Coef.Sub(h.Coef, l2.Coef), h.Scale}
	over, span = Align(over, span)
	over.Coef.Mul(over.Coef, big.NewInt(n))
	return Int4(over.Coef.Quo(over.Coef, span.Coef).Int64() + 1)
}
