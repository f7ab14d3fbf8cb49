package mathfn

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// IntArith applies an integer arithmetic opcode. It fails with 22003 on overflow and with 22012 on division by zero.
func IntArith(op sqlfn.Opcode, a, b int64) (datum.Datum, error) {
	switch op {
	case sqlfn.OpInt2Add:
		return Int2(a + b)
	case sqlfn.OpInt2Sub:
		return Int2(a - b)
	case sqlfn.OpInt2Mul:
		return Int2(a * b)
	case sqlfn.OpInt4Add:
		return Int4(a + b)
	case sqlfn.OpInt4Sub:
		return Int4(a - b)
	case sqlfn.OpInt4Mul:
		return Int4(a * b)
	case sqlfn.OpInt8Add:
		if c := a + b; (c > a) == (b > 0) {
			return datum.NewInt(c), nil
		}
		return datum.Datum{}, RangeError("bigint")
	case sqlfn.OpInt8Sub:
		if c := a - b; (c < a) == (b > 0) {
			return datum.NewInt(c), nil
		}
		return datum.Datum{}, RangeError("bigint")
	case sqlfn.OpInt8Mul:
		return int8Mul(a, b)
	}
	if b == 0 {
		return datum.Datum{}, DivisionByZero()
	}
	switch op {
	case sqlfn.OpIntMod:
		if b == -1 {
			return datum.NewInt(0), nil
		}
		return datum.NewInt(a % b), nil
	case sqlfn.OpInt2Div:
		return Int2(a / b)
	case sqlfn.OpInt4Div:
		return Int4(a / b)
	case sqlfn.OpInt8Div:
		if a == math.MinInt64 && b == -1 {
			return datum.Datum{}, RangeError("bigint")
		}
		return datum.NewInt(a / b), nil
	}
	return datum.Datum{}, pgerror.New(pgerror.InternalError, "unknown operation %d", op)
}

func int8Mul(a, b int64) (datum.Datum, error) {
	if a == 0 || b == 0 {
		return datum.NewInt(0), nil
	}
	c := a * b
	if c/b != a || (a == math.MinInt64 && b == -1) || (b == math.MinInt64 && a == -1) {
		return datum.Datum{}, RangeError("bigint")
	}
	return datum.NewInt(c), nil
}

// Int2 returns n as a smallint, or fails with 22003 if it does not fit.
func Int2(n int64) (datum.Datum, error) {
	if n != int64(int16(n)) {
		return datum.Datum{}, RangeError("smallint")
	}
	return datum.NewInt(n), nil
}

// Int4 returns n as an integer, or fails with 22003 if it does not fit.
func Int4(n int64) (datum.Datum, error) {
	if n != int64(int32(n)) {
		return datum.Datum{}, RangeError("integer")
	}
	return datum.NewInt(n), nil
}

// RangeError returns the error for a value that does not fit in the type named what.
func RangeError(what string) error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "%s out of range", what)
}

// DivisionByZero returns an error with SQLSTATE 22012.
func DivisionByZero() error { return pgerror.New(pgerror.DivisionByZero, "division by zero") }

// FloatArith applies an arithmetic opcode to floats. Like PostgreSQL, it fails if finite operands overflow to
// infinity or underflow to zero.
func FloatArith(op sqlfn.Opcode, a, b float64) (datum.Datum, error) {
	var c float64
	underflow := false
	switch op {
	case sqlfn.OpFloat8Add:
		c = a + b
	case sqlfn.OpFloat8Sub:
		c = a - b
	case sqlfn.OpFloat8Mul:
		c = a * b
		underflow = c == 0 && a != 0 && b != 0
	case sqlfn.OpFloat8Div:
		if b == 0 && !math.IsNaN(a) {
			return datum.Datum{}, DivisionByZero()
		}
		c = a / b
		underflow = c == 0 && a != 0 && !math.IsInf(b, 0)
	}
	if math.IsInf(c, 0) && !math.IsInf(a, 0) && !math.IsInf(b, 0) {
		return datum.Datum{}, FloatOverflow()
	}
	if underflow {
		return datum.Datum{}, floatUnderflow()
	}
	return datum.NewFloat(c), nil
}

// FloatOverflow returns the error for a floating-point result that is too large.
func FloatOverflow() error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value out of range: overflow")
}

func floatUnderflow() error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value out of range: underflow")
}
