package datum

import (
	"encoding/binary"
	"math"

	"github.com/cockroachdb/apd/v3"
)

// AppendBinary appends d, a value of type t, in PostgreSQL's binary format. For NULL it appends nothing. Enum values
// appear with their stored labels; see Format.WithLabels.
func AppendBinary(dst []byte, d Datum, t Type) []byte { return AppendBinaryMetered(dst, d, t, nil) }

// AppendBinaryMetered is like AppendBinary, but charges m for long values. If m fails, the output is incomplete.
// Use ChargeBytes to check for that.
func AppendBinaryMetered(dst []byte, d Datum, t Type, m WorkMeter) []byte {
	switch d.kind {
	case KindBool:
		return append(dst, byte(d.n))
	case KindInt:
		switch t.OID {
		case Int2.OID:
			return binary.BigEndian.AppendUint16(dst, uint16(d.n))
		case Int8.OID:
			return binary.BigEndian.AppendUint64(dst, uint64(d.n))
		case Int4.OID, OID.OID:
			return binary.BigEndian.AppendUint32(dst, uint32(d.n))
		}
		if t.has(unsigned) {
			return binary.BigEndian.AppendUint32(dst, uint32(d.n))
		}
		return binary.BigEndian.AppendUint64(dst, uint64(d.n))
	case KindFloat:
		if t.OID == Float4.OID {
			return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(d.Float())))
		}
		return binary.BigEndian.AppendUint64(dst, uint64(d.n))
	case KindNumeric:
		var buf apd.Decimal
		return appendNumericBinary(dst, d.decimal(&buf), m)
	case KindText, KindJSON, KindBytes, KindEnum, KindCIText:
		if output := t.info().appendBinary; output != nil {
			return output(dst, d, t, m)
		}
		return appendChars(dst, &d, t, m)
	case KindJSONB:
		return appendVersionedText(dst, d, t, m)
	case KindUUID:
		dst = binary.BigEndian.AppendUint64(dst, uint64(d.n))
		return binary.BigEndian.AppendUint64(dst, uint64(d.m))
	case KindDate:
		return binary.BigEndian.AppendUint32(dst, uint32(d.n))
	case KindTime, KindTimestamp, KindTimestampTZ:
		return binary.BigEndian.AppendUint64(dst, uint64(d.n))
	case KindInterval:
		v := d.Interval()
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.Micros))
		dst = binary.BigEndian.AppendUint32(dst, uint32(v.Days))
		return binary.BigEndian.AppendUint32(dst, uint32(v.Months))
	case KindArray:
		return appendArrayBinary(dst, &d.x.arr, t, m)
	case KindRecord:
		return appendRecordBinary(dst, d, m)
	case KindRange:
		return appendRangeBinary(dst, d, m)
	}
	return dst
}

// appendVersionedText appends the binary format of a jsonb or jsonpath, which is a version byte and the text.
func appendVersionedText(dst []byte, d Datum, _ Type, m WorkMeter) []byte {
	return appendLong(append(dst, 1), d.s, m)
}

// Values of the sign field in the binary format of a numeric.
const (
	numericPositive      = 0x0000
	numericNegative      = 0x4000
	numericNaN           = 0xc000
	numericInfinity      = 0xd000
	numericMinusInfinity = 0xf000
)

// appendNumericBinary appends the number of base-10000 digits, the weight of the first digit, the sign, the display
// scale and the digits.
func appendNumericBinary(dst []byte, d *apd.Decimal, m WorkMeter) []byte {
	head := func(ndigits, weight int, sign uint16, scale int) {
		dst = binary.BigEndian.AppendUint16(dst, uint16(ndigits))
		dst = binary.BigEndian.AppendUint16(dst, uint16(weight))
		dst = binary.BigEndian.AppendUint16(dst, sign)
		dst = binary.BigEndian.AppendUint16(dst, uint16(scale))
	}
	switch {
	case d.Form == apd.Infinite && d.Negative:
		head(0, 0, numericMinusInfinity, 0x20) // PostgreSQL sends this scale
		return dst
	case d.Form == apd.Infinite:
		head(0, 0, numericInfinity, 0x20)
		return dst
	case d.Form != apd.Finite:
		head(0, 0, numericNaN, 0)
		return dst
	case d.Coeff.Sign() == 0:
		head(0, 0, numericPositive, Scale(d))
		return dst
	}
	var buf [48]byte
	digits := appendDigits(buf[:0], &d.Coeff, m)
	scale := Scale(d)
	// Pad with leading zeros so that the number of digits before the decimal point is a multiple of four.
	whole := len(digits) - scale
	lead := (4 - whole%4) % 4
	if whole%4 < 0 {
		lead = -(whole % 4)
	}
	at := func(i int) uint16 {
		if i -= lead; i >= 0 && i < len(digits) {
			return uint16(digits[i] - '0')
		}
		return 0
	}
	groups, weight := (lead+len(digits)+3)/4, (whole+lead)/4-1
	first := 0
	value := func(g int) uint16 { return at(4*g)*1000 + at(4*g+1)*100 + at(4*g+2)*10 + at(4*g+3) }
	for first < groups && value(first) == 0 {
		first++
	}
	for groups > first && value(groups-1) == 0 {
		groups--
	}
	sign := uint16(numericPositive)
	if d.Negative {
		sign = numericNegative
	}
	head(groups-first, weight-first, sign, scale)
	for g := first; g < groups; g++ {
		dst = binary.BigEndian.AppendUint16(dst, value(g))
	}
	return dst
}

// appendArrayBinary appends the number of dimensions, a has-NULLs flag, the element type, the length and lower
// bound of each dimension, and the length-prefixed elements.
func appendArrayBinary(dst []byte, a *Array, t Type, m WorkMeter) []byte {
	elem := a.Elem
	if e, ok := t.Elem(); ok && e.OID == elem.OID {
		elem = e
	}
	nulls := uint32(0)
	for i := range a.Elems {
		if a.Elems[i].kind == KindNull {
			nulls = 1
		}
	}
	dims := a.Dims
	if len(a.Elems) == 0 {
		dims = nil
		if t.OID == Int2Vector.OID || t.OID == OIDVector.OID { // a vector has one dimension even if it is empty
			dims = []Dim{{}}
		}
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(dims)))
	dst = binary.BigEndian.AppendUint32(dst, nulls)
	dst = binary.BigEndian.AppendUint32(dst, elem.OID)
	for _, dim := range dims {
		dst = binary.BigEndian.AppendUint32(dst, uint32(dim.Len))
		dst = binary.BigEndian.AppendUint32(dst, uint32(dim.Lower))
	}
	pace := meteredProgress{meter: m, charged: len(dst)}
	for _, e := range a.Elems {
		if pace.reached(len(dst)) != nil {
			break
		}
		dst = appendSizedBinary(dst, e, elem, m)
	}
	return dst
}

// appendSizedBinary appends a value with its length prefix. The length of NULL is -1.
func appendSizedBinary(dst []byte, d Datum, t Type, m WorkMeter) []byte {
	if d.IsNull() {
		return binary.BigEndian.AppendUint32(dst, 1<<32-1)
	}
	at := len(dst)
	dst = AppendBinaryMetered(append(dst, 0, 0, 0, 0), d, t, m)
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}
