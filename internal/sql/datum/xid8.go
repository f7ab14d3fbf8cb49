package datum

import "strconv"

// NewXID8 returns an xid8. That is an unsigned 64-bit number, which is stored like a pg_lsn.
func NewXID8(n uint64) Datum { return NewLSN(n) }

func appendXID8(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return strconv.AppendUint(dst, d.LSN(), 10)
}

// parseXID8 rejects malformed input, as PostgreSQL does since version 16.
func parseXID8(s string, _ Type, _ *Format) (Datum, error) {
	n, err := strconv.ParseUint(trimSpace(s), 10, 64)
	if err != nil {
		return Datum{}, errSyntax
	}
	return NewXID8(n), nil
}
