package datum

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// A tid identifies a row within its table. In ssmr it holds the row's key, as encoded by AppendKey. An integer key
// is printed in PostgreSQL's (block,offset) form. Any other key is printed in hex, as in (x0161620001).

// tidNumber decodes a key that is a single integer in the range of a PostgreSQL tid. It returns false for other
// keys.
func tidNumber(key string) (int64, bool) {
	n, rest, err := decodeKeyInt([]byte(key))
	return n, err == nil && len(rest) == 0 && n >= 0 && n < 1<<48
}

func appendTID(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	if n, ok := tidNumber(d.s); ok {
		return fmt.Appendf(dst, "(%d,%d)", n>>16, n&0xffff)
	}
	return append(hex.AppendEncode(append(dst, "(x"...), []byte(d.s)), ')')
}

func parseTID(s string, _ Type, _ *Format) (Datum, error) {
	in, open := strings.CutPrefix(s, "(")
	in, closed := strings.CutSuffix(in, ")")
	if !open || !closed {
		return Datum{}, errSyntax
	}
	if digits, ok := strings.CutPrefix(in, "x"); ok {
		key, err := hex.DecodeString(digits)
		if err != nil {
			return Datum{}, errSyntax
		}
		return NewBytes(key), nil
	}
	block, offset, _ := strings.Cut(in, ",")
	b, err := strconv.ParseUint(block, 10, 32)
	o, wrong := strconv.ParseUint(offset, 10, 16)
	if err != nil || wrong != nil {
		return Datum{}, errSyntax
	}
	return numberedTID(int64(b)<<16 | int64(o)), nil
}

func numberedTID(n int64) Datum { return NewBytes(appendKeyInt(nil, n)) }

func appendTIDBinary(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	if n, ok := tidNumber(d.s); ok {
		return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(dst, uint32(n>>16)), uint16(n))
	}
	return append(dst, d.s...)
}

func parseTIDBinary(b []byte, _ Type, _ *Format) (Datum, error) {
	if len(b) == 6 {
		return numberedTID(int64(binary.BigEndian.Uint32(b))<<16 | int64(binary.BigEndian.Uint16(b[4:]))), nil
	}
	return NewBytes(b), nil
}
