package datum

import (
	"encoding/binary"
	"math"
	"strings"
)

// A point is stored as two IEEE 754 doubles in big-endian order, which is also its binary format. Points have no order.

// NewPoint returns a point.
func NewPoint(x, y float64) Datum {
	b := make([]byte, 0, 16)
	for _, v := range [...]float64{x, y} {
		if math.IsNaN(v) { // processors differ in the bits of a computed NaN, but replicas must agree
			v = math.NaN()
		}
		b = binary.BigEndian.AppendUint64(b, math.Float64bits(v))
	}
	return NewBytes(b)
}

// Point returns the coordinates of a point.
func (d Datum) Point() (x, y float64) {
	var b [16]byte
	copy(b[:], d.s)
	return math.Float64frombits(binary.BigEndian.Uint64(b[:8])), math.Float64frombits(binary.BigEndian.Uint64(b[8:]))
}

func appendPoint(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	x, y := d.Point()
	dst = appendFloat(append(dst, '('), x, false, nil)
	dst = appendFloat(append(dst, ','), y, false, nil)
	return append(dst, ')')
}

// parsePoint accepts (x,y) and x,y.
func parsePoint(s string, _ Type, _ *Format) (Datum, error) {
	pair, opened := strings.CutPrefix(trimSpace(s), "(")
	pair, closed := strings.CutSuffix(pair, ")")
	first, second, separated := strings.Cut(pair, ",")
	if opened != closed || !separated {
		return Datum{}, errSyntax
	}
	x, err := parseFloat(first, false)
	if err != nil {
		return Datum{}, err
	}
	y, err := parseFloat(second, false)
	return NewPoint(x, y), err
}
