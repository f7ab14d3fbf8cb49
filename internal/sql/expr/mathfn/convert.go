package mathfn

import (
	"math"
	"strconv"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// FloatToNumeric converts a float to a numeric, keeping 6 significant digits of a real and 15 of a double
// precision.
func FloatToNumeric(f float64, single bool) datum.Datum {
	switch {
	case math.IsNaN(f):
		return NumericNaN()
	case math.IsInf(f, 0):
		return NumericInf(f < 0)
	}
	digits, bits := 15, 64
	if single {
		digits, bits = 6, 32
	}
	var d apd.Decimal
	if _, _, err := d.SetString(strconv.FormatFloat(f, 'g', digits, bits)); err != nil {
		return NumericNaN()
	}
	return datum.NewNumeric(&d)
}

// NumericInt returns the cast from numeric to the named integer type, such as "bigint". The cast rounds.
func NumericInt(name string) sqlfn.MeteredFn1 {
	return func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		d := v.Numeric()
		if IsNonFinite(d) {
			what := "NaN"
			if !IsNaN(d) {
				what = "infinity"
			}
			return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "cannot convert %s to %s", what, name)
		}
		if d.NumDigits()+int64(d.Exponent) > 20 {
			return datum.Datum{}, RangeError(name)
		}
		n := ScaledOf(d).Round(0).Coef
		if name == "smallint" && (!n.IsInt64() || n.Int64() != int64(int16(n.Int64()))) {
			return datum.Datum{}, RangeError(name)
		}
		return intOf(name, n)
	}
}
