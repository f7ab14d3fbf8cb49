package datum

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

// A pg_lsn is an unsigned 64-bit number. It is stored as eight bytes in big-endian order, which is also its binary format.

// NewLSN returns a pg_lsn.
func NewLSN(n uint64) Datum { return NewBytes(binary.BigEndian.AppendUint64(nil, n)) }

// LSN returns the number of a pg_lsn.
func (d Datum) LSN() uint64 {
	var b [8]byte
	copy(b[:], d.s)
	return binary.BigEndian.Uint64(b[:])
}

func appendLSN(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return fmt.Appendf(dst, "%X/%X", d.LSN()>>32, uint32(d.LSN()))
}

func parseLSN(s string, _ Type, _ *Format) (Datum, error) {
	const maxDigits = 8
	var n uint64
	high, low, _ := strings.Cut(s, "/")
	for _, digits := range []string{high, low} {
		half, err := strconv.ParseUint(digits, 16, 32)
		if err != nil || len(digits) > maxDigits {
			return Datum{}, errSyntax
		}
		n = n<<32 | half
	}
	return NewLSN(n), nil
}
