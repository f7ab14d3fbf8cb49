package datum

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/jsonpath"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TextOf returns the output of AppendText as a string. It avoids a copy if the stored string is already the output.
func TextOf(d Datum, t Type, f *Format) string {
	switch {
	case d.kind == KindInt && !t.IsOIDAlias():
		return strconv.FormatInt(d.n, 10)
	case d.kind == KindEnum:
		return f.Label(&d, t)
	case d.kind == KindJSON, d.kind == KindJSONB, d.kind == KindCIText, d.kind == KindText && t.OID != Char.OID:
		return d.s
	}
	return string(AppendText(nil, d, t, f))
}

// AppendText appends PostgreSQL's text output for d, a value of type t. For NULL it appends nothing, so the caller
// must distinguish NULL from an empty string. f may be nil.
func AppendText(dst []byte, d Datum, t Type, f *Format) []byte {
	return AppendTextMetered(dst, &d, t, f, nil)
}

// AppendTextMetered is like AppendText, but charges m for long values. If m fails, the output is incomplete. Use
// ChargeBytes to check for that.
func AppendTextMetered(dst []byte, d *Datum, t Type, f *Format, m WorkMeter) []byte {
	switch d.kind {
	case KindBool:
		if d.n != 0 {
			return append(dst, 't')
		}
		return append(dst, 'f')
	case KindInt:
		if t.IsOIDAlias() {
			return appendOIDAlias(dst, *d, t, f)
		}
		return strconv.AppendInt(dst, d.n, 10)
	case KindFloat:
		return appendFloat(dst, d.Float(), t.OID == Float4.OID, f)
	case KindNumeric:
		if d.x == nil && d.m < int64(len(powersOfTen)) {
			return appendSmallNumeric(dst, d.n, int(d.m))
		}
		var buf apd.Decimal
		return appendNumericText(dst, d.decimal(&buf), m)
	case KindText:
		if len(d.s) < meterChunkBytes && t.OID != Char.OID {
			return append(dst, d.s...)
		}
		return appendChars(dst, d, t, m)
	case KindEnum:
		return append(dst, f.Label(d, t)...)
	case KindJSON, KindJSONB, KindCIText:
		return appendLong(dst, d.s, m)
	case KindBytes:
		if output := t.info().appendText; output != nil {
			return output(dst, *d, t, m)
		}
		return appendBytea(dst, d.s, f, m)
	case KindUUID:
		return appendUUID(dst, d.UUID())
	case KindDate:
		return appendDate(dst, d.n, f)
	case KindTime:
		return appendTime(dst, d.n)
	case KindTimestamp:
		return appendTimestamp(dst, d.n, f)
	case KindTimestampTZ:
		return appendTimestampTZ(dst, d.n, f)
	case KindInterval:
		return appendInterval(dst, d.Interval(), f)
	case KindArray:
		if t.IsCatalogVector() {
			return appendVector(dst, &d.x.arr)
		}
		return appendArrayText(dst, &d.x.arr, t, f, m)
	case KindRecord:
		return appendRecordText(dst, *d, f, m)
	case KindRange:
		return appendRangeText(dst, *d, f, m)
	}
	return dst
}

// appendChars appends a string, including the trailing spaces of a character(n) or bpchar.
func appendChars(dst []byte, d *Datum, t Type, m WorkMeter) []byte {
	dst = appendLong(dst, d.s, m)
	if t.OID != Char.OID {
		return dst
	}
	const blanks = "                                                                "
	n := int(d.BlankPadded(t).n)
	for dst = slices.Grow(dst, n); n > 0; n -= len(blanks) {
		dst = append(dst, blanks[:min(n, len(blanks))]...)
	}
	return dst
}

// ParseText parses a value of type t as PostgreSQL's input functions do, and applies the type modifier as an
// assignment does. Errors are *pgerror.Error with PostgreSQL's messages and codes (22P02, 22003, 22007, 22008,
// 22021, 22001, ...). f may be nil.
func ParseText(s string, t Type, f *Format) (Datum, error) {
	d, err := t.textInput(len(s))(s, t, f)
	if err != nil {
		// An error message must not quote invalid UTF-8.
		if bad := CheckTextMetered(s, f.meter()); bad != nil {
			return Datum{}, bad
		}
		if err == errSyntax {
			err = badSyntax(t.WithMod(-1).String(), s)
		}
		return Datum{}, err
	}
	if t.Mod >= 0 || t.OID == Char.OID || t.OID == Name.OID {
		return ApplyModMetered(d, t, false, f)
	}
	return d, nil
}

// maxShortText limits the input length of types that are parsed without checking for cancellation, such as numbers,
// times and catalog names. The longest numeric fits.
const maxShortText = 160 << 10

// mayBeLong reports whether values of the type can be arbitrarily long.
func (t Type) mayBeLong() bool {
	switch t.Kind() {
	case KindText, KindCIText, KindJSON, KindJSONB, KindArray, KindRecord, KindNull:
		return true
	}
	return t.has(longInput)
}

// textInput returns the function that parses a text of the given length as type t. The caller calls it, because
// passing a Datum up through one more function would slow the input of an integer by a quarter.
func (t Type) textInput(length int) inputFunc {
	switch i := t.info(); {
	case length > maxShortText && !t.mayBeLong():
		return rejectLongInput
	case i.parse != nil:
		return i.parse
	case i.kind == KindArray:
		return parseArrayText
	case i.kind == KindRecord:
		return parseCompositeText
	case i.kind == KindEnum:
		return parseEnum
	}
	return rejectUnsupportedInput
}

func parseString(s string, _ Type, f *Format) (Datum, error) {
	return NewText(s), CheckTextMetered(s, f.meter())
}

func parseJSON(s string, _ Type, f *Format) (Datum, error) {
	return NewJSON(s), checkJSON(s, f.meter())
}

func parseJSONB(s string, _ Type, f *Format) (Datum, error) {
	s, err := normalizeJSON(s, f)
	return NewJSONB(s), err
}

func parseJSONPath(s string, _ Type, f *Format) (Datum, error) {
	p, err := timeslice.Compile(stopper(f.meter()), s, jsonpath.Parse)
	if err != nil {
		return Datum{}, err
	}
	return NewText(p.String()), CheckTextMetered(s, f.meter())
}

func rejectLongInput(_ string, t Type, _ *Format) (Datum, error) {
	if t.OID == Numeric.OID {
		return Datum{}, numericOverflow()
	}
	return Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "input is too long for type %s", t.WithMod(-1)).
		WithDetail("The input must not be longer than %d bytes.", maxShortText)
}

func rejectUnsupportedInput(_ string, t Type, _ *Format) (Datum, error) {
	return Datum{}, pgerror.NotSupported("input of type %s", t)
}

func rejectInput(_ string, t Type, _ *Format) (Datum, error) {
	return Datum{}, pgerror.New(pgerror.FeatureNotSupported, "cannot accept a value of type %s", t)
}

func rejectRecordInput(string, Type, *Format) (Datum, error) {
	return Datum{}, pgerror.New(pgerror.FeatureNotSupported, "input of anonymous composite types is not implemented")
}

// ApplyMod coerces d to the type modifier of t. It rounds numerics (22003 on overflow) and times, and shortens
// strings. If explicit is true, a string that is too long is truncated, as in a cast. Otherwise it is rejected with
// 22001, as in an assignment, unless the excess consists of spaces.
func ApplyMod(d Datum, t Type, explicit bool) (Datum, error) {
	return ApplyModMetered(d, t, explicit, nil)
}

// ApplyModMetered is like ApplyMod, but charges the meter of f for a long array. f may be nil.
func ApplyModMetered(d Datum, t Type, explicit bool, f *Format) (Datum, error) {
	switch d.kind {
	case KindText:
		return fitText(d, t, explicit)
	case KindBytes:
		if fit := t.info().fit; fit != nil {
			return fit(d, t, explicit)
		}
	case KindNumeric:
		p, s, ok := t.PrecisionScale()
		if !ok {
			return d, nil
		}
		dec := d.Numeric()
		fitted, err := fitNumeric(dec, p, s)
		if err != nil || fitted == dec {
			return d, err
		}
		return NewNumeric(fitted), nil
	case KindTime, KindTimestamp, KindTimestampTZ:
		p, ok := t.FractionDigits()
		if ok && d.n != TimestampInfinity && d.n != TimestampMinusInfinity {
			d.n = roundMicros(d.n, p)
		}
	case KindInterval:
		if t.Mod >= 0 {
			return NewInterval(fitInterval(d.Interval(), t.Mod)), nil
		}
	case KindArray:
		return fitArray(d, t, explicit, f.meter())
	}
	return d, nil
}

func fitText(d Datum, t Type, explicit bool) (Datum, error) {
	if t.OID == Name.OID && len(d.s) > 63 {
		n := 63
		for !utf8.RuneStart(d.s[n]) {
			n--
		}
		return NewText(d.s[:n]), nil
	}
	if n, ok := t.MaxLen(); ok && len(d.s) > n {
		cut, _ := byteOffset(d.s, n)
		if !explicit && strings.Trim(d.s[cut:], " ") != "" {
			return Datum{}, pgerror.New(pgerror.StringDataRightTruncation, "value too long for type %s", t)
		}
		d = NewText(d.s[:cut])
	}
	switch {
	case t.OID != Char.OID:
		return d, nil
	case t.Mod >= 0:
		return NewText(strings.TrimRight(d.s, " ")), nil
	case d.n > 0:
		return d, nil
	}
	return NewChar(d.s), nil
}

// byteOffset returns the byte length of the first n characters of s. If s has fewer characters, missing is the
// difference.
func byteOffset(s string, n int) (offset, missing int) {
	i := 0
	for ; n >= 8 && i+8 <= len(s); i += 8 { // every byte other than 10xxxxxx starts a character
		w := binary.LittleEndian.Uint64([]byte(s[i : i+8]))
		n -= 8 - bits.OnesCount64(w&^(w<<1)&0x8080808080808080)
	}
	for ; i < len(s); i++ {
		if utf8.RuneStart(s[i]) {
			if n == 0 {
				break
			}
			n--
		}
	}
	return i, n
}

func fitArray(d Datum, t Type, explicit bool, m WorkMeter) (Datum, error) {
	elem, ok := t.Elem()
	if !ok || t.Mod < 0 && elem.OID != Char.OID && elem.OID != Name.OID {
		return d, nil
	}
	a := d.x.arr
	elems, pace := make([]Datum, len(a.Elems)), meteredProgress{meter: m}
	for i, e := range a.Elems {
		if e.kind == KindArray {
			return d, nil
		}
		var err error
		if elems[i], err = ApplyMod(e, elem, explicit); err == nil {
			err = pace.reached(i * int(SlotBytes))
		}
		if err != nil {
			return Datum{}, err
		}
	}
	return NewArrayDims(elem, a.Dims, elems), nil
}

// roundMicros rounds microseconds to p fractional digits of a second, half away from zero.
func roundMicros(n int64, p int) int64 {
	if p >= 6 {
		return n
	}
	unit := int64(1)
	for range 6 - max(p, 0) {
		unit *= 10
	}
	half := unit / 2
	switch {
	case n >= 0 && n <= math.MaxInt64-half:
		return (n + half) / unit * unit
	case n < 0 && n >= math.MinInt64+half:
		return (n - half) / unit * unit
	}
	return n / unit * unit
}

// String returns the value as text, for logs and tests.
func (d Datum) String() string {
	if d.kind == KindNull {
		return "NULL"
	}
	return string(AppendText(nil, d, Type{}, nil))
}
