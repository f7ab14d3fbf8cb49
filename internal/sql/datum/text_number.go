package datum

import (
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func parseBool(s string, _ Type, _ *Format) (Datum, error) {
	b := trimSpace(s)
	// PostgreSQL accepts any prefix of these words, except for the ambiguous "o".
	for _, w := range [...]struct {
		word   string
		minLen int
		value  bool
	}{{"true", 1, true}, {"false", 1, false}, {"yes", 1, true}, {"no", 1, false},
		{"on", 2, true}, {"off", 2, false}, {"1", 1, true}, {"0", 1, false}} {
		if len(b) >= w.minLen && len(b) <= len(w.word) && equalFold(b, w.word[:len(b)]) {
			return NewBool(w.value), nil
		}
	}
	return Datum{}, errSyntax
}

func parseInteger(s string, t Type, _ *Format) (Datum, error) {
	i := t.info()
	n, err := parseInt(s, 8*int(i.len), i.sql)
	return NewInt(n), err
}

// parseInt parses a signed integer with the given bit size.
func parseInt(s string, bits int, typ string) (int64, error) {
	i, negative := 0, false
	for i < len(s) && isSpace(s[i]) {
		i++
	}
	if i < len(s) && (s[i] == '-' || s[i] == '+') {
		negative = s[i] == '-'
		i++
	}
	limit := uint64(1)<<(bits-1) - 1
	if negative {
		limit++
	}
	start, n := i, uint64(0)
	for ; i < len(s) && isDigit(s[i]); i++ {
		c := uint64(s[i] - '0')
		if n > (limit-c)/10 {
			return 0, outOfRange(typ, s)
		}
		n = n*10 + c
	}
	if i == start {
		return 0, errSyntax
	}
	for i < len(s) && isSpace(s[i]) {
		i++
	}
	if i < len(s) {
		return 0, errSyntax
	}
	if negative {
		return -int64(n), nil
	}
	return int64(n), nil
}

// parseOID parses an oid. Negative numbers wrap around modulo 2^32, as with strtoul.
func parseOID(s string, _ Type, _ *Format) (Datum, error) {
	n, err := parseInt(s, 64, "oid")
	if err == nil && (n < math.MinInt32 || n > math.MaxUint32) {
		err = outOfRange("oid", s)
	}
	return NewInt(int64(uint32(n))), err
}

// appendFloat appends a float in the format of PostgreSQL 12 and later.
func appendFloat(dst []byte, v float64, single bool, f *Format) []byte {
	switch {
	case math.IsNaN(v):
		return append(dst, "NaN"...)
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...)
	}
	bits, digits, abs := 64, 15, math.Abs(v)
	// Values from 0.0001 to below 10^15 (10^6 for real) are printed without an exponent.
	plain := abs == 0 || abs >= 1e-4 && abs < 1e15
	if single {
		bits, digits = 32, 6
		plain = abs == 0 || float32(abs) >= 1e-4 && float32(abs) < 1e6
	}
	switch {
	case f != nil && f.RoundFloats:
		return strconv.AppendFloat(dst, v, 'g', max(digits+f.ExtraFloatDigits, 1), 64)
	case plain:
		return strconv.AppendFloat(dst, v, 'f', -1, bits)
	}
	return appendShortest(dst, v, bits)
}

// appendShortest appends the shortest decimal that is strictly closer to v than to either neighboring float. Go also
// accepts a decimal that lies exactly halfway between two floats, but PostgreSQL does not. For example, 1e23 lies
// halfway, so PostgreSQL prints 9.999999999999999e+22.
func appendShortest(dst []byte, v float64, bits int) []byte {
	start := len(dst)
	dst = strconv.AppendFloat(dst, v, 'e', -1, bits)
	for digits := 0; digits < 17 && isHalfway(dst[start:], math.Abs(v), bits); digits++ {
		for dst = strconv.AppendFloat(dst[:start], v, 'e', digits, 64); digits < 17; digits++ {
			if back, err := strconv.ParseFloat(string(dst[start:]), bits); err == nil && back == v {
				break
			}
			dst = strconv.AppendFloat(dst[:start], v, 'e', digits+1, 64)
		}
	}
	return dst
}

// isHalfway reports whether text, of the form d.dddde+xx, is exactly halfway between v and a neighboring float.
// That is only possible for integers, and only if the floats near v are more than 1 apart.
func isHalfway(text []byte, v float64, bits int) bool {
	digits, exponent, behind := uint64(0), 0, 0
	for i, c := range text {
		switch {
		case c == 'e':
			exponent, _ = strconv.Atoi(string(text[i+1:]))
		case isDigit(c) && exponent == 0:
			digits = digits*10 + uint64(c-'0')
			behind++
		}
		if c == 'e' {
			break
		}
	}
	k := exponent - (behind - 1)
	if digits == 0 || k < 0 || k > 23 {
		return false
	}
	twos := k
	for ; digits&1 == 0; digits >>= 1 {
		twos++
	}
	for ; k > 0; k-- {
		if digits > 1<<60 {
			return false
		}
		digits *= 5
	}
	mantissa := 53
	if bits == 32 {
		mantissa = 24
	}
	fr, e := math.Frexp(v)
	m, e := uint64(math.Ldexp(fr, mantissa)), e-mantissa
	switch {
	case digits == 2*m+1 || digits == 2*m-1:
		return twos == e-1
	case m == 1<<(mantissa-1): // v is a power of two, so the lower neighbor is closer
		return digits == 4*m-1 && twos == e-2
	}
	return false
}

func parseFloatValue(s string, t Type, _ *Format) (Datum, error) {
	v, err := parseFloat(s, t.OID == Float4.OID)
	return NewFloat(v), err
}

// parseFloat parses the input that strtod accepts, plus PostgreSQL's special values.
func parseFloat(s string, single bool) (float64, error) {
	name, bits := "double precision", 64
	if single {
		name, bits = "real", 32
	}
	body := trimSpace(s)
	if body == "" || strings.IndexByte(body, '_') >= 0 {
		return 0, errSyntax
	}
	number := body
	if strings.ContainsAny(body, "xX") && !strings.ContainsAny(body, "pP") {
		number += "p0"
	}
	if len(body) == 4 && strings.EqualFold(body[1:], "nan") && (body[0] == '-' || body[0] == '+') {
		return math.NaN(), nil
	}
	v, err := strconv.ParseFloat(number, bits)
	if err != nil {
		if ne, ok := err.(*strconv.NumError); ok && ne.Err == strconv.ErrRange {
			return 0, floatRange(body, name)
		}
		return 0, errSyntax
	}
	if v == 0 {
		mantissa := body
		if i := strings.IndexAny(body, "eE"); i >= 0 {
			mantissa = body[:i]
		}
		if strings.ContainsAny(mantissa, "123456789") {
			return 0, floatRange(body, name)
		}
	}
	return v, nil
}

func floatRange(s, typ string) error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "\"%s\" is out of range for type %s", s, typ)
}
