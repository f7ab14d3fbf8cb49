package plan

import (
	"math"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Comparable reports whether a comparison between a key column and a value of another type can be turned into a key
// range. Every value must either convert exactly to the column's type or fall between two known values of that
// type. The comparison must also order values as the key encoding does.
func Comparable(column, value datum.Type) bool {
	if column.Kind() == datum.KindText {
		// Only character(n) ignores trailing spaces in comparisons.
		return value.Kind() == datum.KindText && (column.Is(datum.Char) == value.Is(datum.Char))
	}
	if column.Is(value) {
		return true
	}
	switch {
	case column.IsInteger():
		return value.IsInteger() || value.Is(datum.Numeric)
	case column.Is(datum.Numeric):
		return value.IsInteger()
	}
	return false
}

// MixedTimeTypes reports whether a column and a value have different date or timestamp types. A bound on such a
// value must be inclusive, and it may admit slightly more keys than the comparison does.
func MixedTimeTypes(column, value datum.Type) bool {
	inTime := func(t datum.Type) bool { return t.Is(datum.Date) || t.Is(datum.Timestamp) || t.Is(datum.TimestampTZ) }
	return !column.Is(value) && inTime(column) && inTime(value)
}

// conversionResult describes how a converted value relates to the original.
type conversionResult uint8

const (
	isExact  conversionResult = iota
	isAbove                   // rounded up to the next value of the type
	aboveAll                  // the original is above all values of the type
	belowAll                  // the original is below all values of the type
)

// ConvertExact converts d to the type of a key column. It returns false if d is NULL or the type cannot represent
// it exactly.
func ConvertExact(d datum.Datum, t datum.Type) (datum.Datum, bool) { return convertExact(d, t) }

// convertExact implements ConvertExact.
func convertExact(d datum.Datum, t datum.Type) (datum.Datum, bool) {
	if d.IsNull() {
		return d, false
	}
	v, how := ceiling(d, t)
	return v, how == isExact
}

// ceiling returns the smallest value of type t that is greater than or equal to d.
func ceiling(d datum.Datum, t datum.Type) (datum.Datum, conversionResult) {
	switch {
	case t.IsInteger():
		lo, hi := intRange(t)
		switch d.Kind() {
		case datum.KindInt:
			return d, within(d.Int(), lo, hi)
		case datum.KindNumeric:
			return ceilInt(d.Numeric(), lo, hi)
		}
	case t.Is(datum.Numeric):
		if d.Kind() == datum.KindInt {
			return datum.NewNumeric(apd.New(d.Int(), 0)), isExact
		}
	}
	return d, isExact
}

func intRange(t datum.Type) (lo, hi int64) {
	switch {
	case t.Is(datum.Int2):
		return math.MinInt16, math.MaxInt16
	case t.Is(datum.Int4):
		return math.MinInt32, math.MaxInt32
	}
	return math.MinInt64, math.MaxInt64
}

func within(n, lo, hi int64) conversionResult {
	switch {
	case n < lo:
		return belowAll
	case n > hi:
		return aboveAll
	}
	return isExact
}

// ceilInt rounds a numeric up to an integer.
func ceilInt(d *apd.Decimal, lo, hi int64) (datum.Datum, conversionResult) {
	switch {
	case d.Form == apd.NaN || d.Form == apd.NaNSignaling:
		return datum.Null, aboveAll
	case d.Form == apd.Infinite && d.Negative:
		return datum.Null, belowAll
	case d.Form == apd.Infinite:
		return datum.Null, aboveAll
	// More than 20 digits are out of range. Check this first, because the cost of rounding grows with the exponent.
	case !d.IsZero() && d.NumDigits()+int64(d.Exponent) > 20:
		if d.Negative {
			return datum.Null, belowAll
		}
		return datum.Null, aboveAll
	}
	var whole, part apd.Decimal
	d.Modf(&whole, &part)
	n, err := whole.Int64()
	if err != nil {
		if d.Negative {
			return datum.Null, belowAll
		}
		return datum.Null, aboveAll
	}
	how := isExact
	if !part.IsZero() {
		how = isAbove
		if !d.Negative {
			if n == math.MaxInt64 {
				return datum.Null, aboveAll
			}
			n++
		}
	}
	if w := within(n, lo, hi); w != isExact {
		return datum.Null, w
	}
	return datum.NewInt(n), how
}
