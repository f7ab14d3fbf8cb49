package datum

import "time"

// DateOrder is the field order used to parse an ambiguous date such as 01/02/2003.
type DateOrder uint8

// The values of the second part of the DateStyle setting.
const (
	MDY DateOrder = iota
	DMY
	YMD
)

// DateStyle is the output format of dates and times.
type DateStyle uint8

// The values of the first part of the DateStyle setting.
const (
	DateISO DateStyle = iota
	DateSQL
	DatePostgres
	DateGerman
)

// IntervalStyle is the output format of intervals.
type IntervalStyle uint8

// The values of the setting IntervalStyle.
const (
	IntervalPostgres IntervalStyle = iota
	IntervalPostgresVerbose
	IntervalSQLStandard
	IntervalISO8601
)

// Format holds the session settings that affect the text input and output of values. A nil *Format and the zero
// value both mean PostgreSQL's defaults, in UTC.
type Format struct {
	// Location is the session's time zone; nil means UTC.
	Location      *time.Location
	DateStyle     DateStyle
	DateOrder     DateOrder // also affects output in the non-ISO styles
	IntervalStyle IntervalStyle
	// ByteaEscape writes bytea in the escape format instead of hex.
	ByteaEscape bool
	// RoundFloats is set if extra_float_digits is 0 or less. A real is then written with 6+ExtraFloatDigits
	// significant digits, and a double precision with 15+ExtraFloatDigits. Otherwise floats are written in the
	// shortest form that round-trips.
	RoundFloats      bool
	ExtraFloatDigits int
	// Currency follows lc_monetary. ForeignNames is set if lc_time is not English.
	Currency     Currency
	ForeignNames bool
	// Now is the time used for inputs such as 'now' and 'today', in microseconds since 2000-01-01 UTC. If it is 0,
	// as it must be inside a partition, those inputs are rejected with 0A000.
	Now int64
	// Names resolves enum labels and the names in regclass and similar types. If it is nil, as it must be inside a
	// partition, those inputs are rejected with 0A000.
	Names CatalogNames
	// Labels replaces Names for the output of enum values. It may be nil.
	Labels Labels
	// Meter is charged for the work of parsing long values, such as JSON and arrays. It may be nil.
	Meter WorkMeter
	// Reserve is called to reserve memory for values that may be much larger than their input: numerics, arrays,
	// bit strings and jsonb. If it is nil, memory is not limited.
	Reserve func(bytes int64) error
}

// Currency selects the symbol that the template pattern L stands for.
type Currency uint8

// The values are stored in Raft logs.
const (
	NoCurrency Currency = iota // a space, as in the locale C
	Dollar
	OtherCurrency // is not supported
)

// CatalogNames resolves the names of catalog objects for text input and output.
type CatalogNames interface {
	Labels
	// NameOf returns the output of oid as type t, such as regclass. It returns "" if no object has that OID.
	NameOf(t Type, oid uint32) string
	// OIDOf returns the OID of the named object, for a type such as regclass.
	OIDOf(t Type, name string) (uint32, error)
	// EnumValues returns the name of an enum and its values in sort order. It returns no values if the type does
	// not exist.
	EnumValues(t Type) (name string, values []Datum)
	// Composite describes a named composite type. It returns nil if the type does not exist.
	Composite(t Type) *Composite
}

func (f *Format) meter() WorkMeter {
	if f == nil {
		return nil
	}
	return f.Meter
}

// reserve reserves memory before it is allocated. f may be nil.
func (f *Format) reserve(bytes int64) error {
	if f == nil || f.Reserve == nil {
		return nil
	}
	return f.Reserve(bytes)
}

// location returns the time zone. f may be nil.
func (f *Format) location() *time.Location {
	if f == nil || f.Location == nil {
		return time.UTC
	}
	return f.Location
}
