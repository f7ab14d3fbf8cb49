package datum

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A bit string is stored as one byte per bit, '0' or '1'. Bytewise order then matches PostgreSQL's order of bit
// strings.

// MaxBits is the maximum n of bit(n) and bit varying(n).
const MaxBits = 83886080

// IsBits reports whether the type is bit or bit varying.
func (t Type) IsBits() bool { return t.OID == Bit.OID || t.OID == Varbit.OID }

// parseBits parses binary digits with an optional prefix b, or hexadecimal digits with the prefix x.
func parseBits(s string, _ Type, f *Format) (Datum, error) {
	digits, hex := s, false
	if s != "" && strings.IndexByte("bBxX", s[0]) >= 0 {
		digits, hex = s[1:], s[0] == 'x' || s[0] == 'X'
	}
	if hex {
		return parseHexBits(digits, f)
	}
	pace := meteredProgress{meter: f.meter()}
	for i := range len(digits) {
		if digits[i]|1 != '1' {
			return Datum{}, badDigit(digits[i:], "binary")
		}
		if err := pace.reached(i); err != nil {
			return Datum{}, err
		}
	}
	return NewByteString(digits), nil
}

func parseHexBits(digits string, f *Format) (Datum, error) {
	if err := f.reserve(4 * int64(len(digits))); err != nil {
		return Datum{}, err
	}
	var b strings.Builder
	b.Grow(4 * len(digits))
	pace := meteredProgress{meter: f.meter()}
	for i := range len(digits) {
		if err := pace.reached(i); err != nil {
			return Datum{}, err
		}
		v := hexValue(digits[i])
		if v > 15 {
			return Datum{}, badDigit(digits[i:], "hexadecimal")
		}
		for bit := 3; bit >= 0; bit-- {
			b.WriteByte('0' + v>>bit&1)
		}
	}
	return NewByteString(b.String()), nil
}

func badDigit(rest, base string) error {
	c, _ := utf8.DecodeRuneInString(rest)
	return pgerror.New(pgerror.InvalidTextRepresentation, "\"%c\" is not a valid %s digit", c, base)
}

// fitBits applies the length in the type modifier to a bit string. An explicit cast truncates a longer string, and
// pads a shorter one with zeros if the type is bit(n). Without an explicit cast, both cases are errors.
func fitBits(d Datum, t Type, explicit bool) (Datum, error) {
	n := int(t.Mod)
	switch {
	case n < 0, len(d.s) == n, t.OID == Varbit.OID && len(d.s) < n:
		return d, nil
	case !explicit && t.OID == Varbit.OID:
		return d, pgerror.New(pgerror.StringDataRightTruncation, "bit string too long for type %s", t)
	case !explicit:
		return d, pgerror.New(pgerror.StringDataLengthMismatch, "bit string length %d does not match type %s", len(d.s), t)
	case len(d.s) > n:
		return NewByteString(d.s[:n]), nil
	}
	return NewByteString(d.s + strings.Repeat("0", n-len(d.s))), nil
}

func appendBits(dst []byte, d Datum, _ Type, m WorkMeter) []byte { return appendLong(dst, d.s, m) }

// appendBitsBinary appends the number of bits as an int32, and then the bits, most significant first.
func appendBitsBinary(dst []byte, d Datum, _ Type, m WorkMeter) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(d.s)))
	for i := range len(d.s) {
		if i%meterChunkBytes == meterChunkBytes-1 && chargeFails(m, meterChunkBytes) {
			break
		}
		if i%8 == 0 {
			dst = append(dst, 0)
		}
		dst[len(dst)-1] |= (d.s[i] - '0') << (7 - i%8)
	}
	return dst
}

func parseBitsBinary(b []byte, _ Type, f *Format) (Datum, error) {
	if len(b) < 4 {
		return Datum{}, shortMessage()
	}
	n := int64(int32(binary.BigEndian.Uint32(b)))
	b = b[4:]
	if n < 0 || n > MaxBits {
		return Datum{}, pgerror.New(pgerror.InvalidBinaryRepresentation, "invalid length in external bit string")
	}
	if err := checkLength(b, int(n+7)/8); err != nil {
		return Datum{}, err
	}
	if err := f.reserve(n); err != nil {
		return Datum{}, err
	}
	var digits strings.Builder
	digits.Grow(int(n))
	pace := meteredProgress{meter: f.meter()}
	for i := range int(n) {
		if err := pace.reached(i); err != nil {
			return Datum{}, err
		}
		digits.WriteByte('0' + b[i/8]>>(7-i%8)&1)
	}
	return NewByteString(digits.String()), nil
}
