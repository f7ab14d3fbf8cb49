package datum

import (
	"math"
	"slices"
	"unsafe"
)

// ColumnVector stores one column of many rows in far less memory than a slice of Datums. It holds either numbers of
// one kind or strings, plus NULLs. Append all values and call Pack. After that, any number of readers may call Load
// concurrently.
type ColumnVector struct {
	kind  Kind  // kind of the non-NULL values
	scale int64 // common scale, if the values are numerics
	text  []byte
	nulls []uint64
	// values holds one integer per row. For a column of numbers, that is the value itself. For a string column, it
	// is the string's end offset in v.text. With dictionary encoding, it is instead an index into v.dictionary,
	// which holds the end offsets.
	values     packedInts
	dictionary []int32
}

// packedInts stores integers in the narrowest width that covers their range. Only one of the slices is in use.
type packedInts struct {
	minValue, maxValue int64
	u8                 []uint8 // u8, u16 and u32 hold offsets from minValue
	u16                []uint16
	u32                []uint32
	wide               []int64 // plain values; holds all values until pack is called
}

// Append adds a copy of d. It returns false if d cannot be stored together with the existing values.
func (v *ColumnVector) Append(d *Datum) bool {
	if d.kind == KindNull {
		v.appendNull()
		return true
	}
	if v.kind == KindNull {
		v.kind, v.scale = d.kind, d.m
	}
	if d.kind != v.kind || d.m != v.scale || d.x != nil {
		return false
	}
	switch d.kind {
	case KindBool, KindInt, KindFloat, KindNumeric, KindDate, KindTime, KindTimestamp, KindTimestampTZ:
		v.values.wide = append(v.values.wide, d.n)
		return true
	case KindText, KindBytes, KindCIText:
		if d.n != 0 || len(v.text)+len(d.s) > math.MaxInt32 {
			return false
		}
		v.text = append(v.text, d.s...)
		v.values.wide = append(v.values.wide, int64(len(v.text)))
		return true
	}
	return false
}

func (v *ColumnVector) appendNull() {
	at := len(v.values.wide)
	for len(v.nulls) <= at/64 {
		v.nulls = append(v.nulls, 0)
	}
	v.nulls[at/64] |= 1 << (at % 64)
	v.values.wide = append(v.values.wide, int64(len(v.text)))
}

func (v *ColumnVector) isNull(i int) bool { return i/64 < len(v.nulls) && v.nulls[i/64]>>(i%64)&1 == 1 }

// Pack compresses the vector. Call it once, after the last Append.
func (v *ColumnVector) Pack() {
	all := v.values.wide
	if len(v.text) > 0 {
		v.makeDictionary()
	} else if len(v.nulls) > 0 { // give NULLs an existing value, so that they do not widen the range
		some := int64(0)
		for i, n := range all {
			if !v.isNull(i) {
				some = n
			}
		}
		for i := range all {
			if v.isNull(i) {
				all[i] = some
			}
		}
	}
	v.text = slices.Clone(v.text)
	v.values.pack()
}

// makeDictionary switches to dictionary encoding if there are at most 256 distinct strings.
func (v *ColumnVector) makeDictionary() {
	ends := v.values.wide
	places, codes := make(map[string]int64), make([]int64, len(ends))
	var text []byte
	var dictionary []int32
	start := int64(0)
	for i, end := range ends {
		s := v.text[start:end]
		code, known := places[string(s)]
		if !known {
			if code = int64(len(dictionary)); code > math.MaxUint8 {
				return
			}
			text = append(text, s...)
			places[string(s)], dictionary = code, append(dictionary, int32(len(text)))
		}
		codes[i], start = code, end
	}
	v.text, v.dictionary, v.values.wide = text, dictionary, codes
}

func (p *packedInts) pack() {
	all := p.wide
	if p.wide = nil; len(all) == 0 {
		return
	}
	p.minValue, p.maxValue = slices.Min(all), slices.Max(all)
	switch span := uint64(p.maxValue - p.minValue); {
	case span <= math.MaxUint8:
		p.u8 = narrowed[uint8](all, p.minValue)
	case span <= math.MaxUint16:
		p.u16 = narrowed[uint16](all, p.minValue)
	case span <= math.MaxUint32:
		p.u32 = narrowed[uint32](all, p.minValue)
	default:
		p.wide = slices.Clone(all)
	}
}

func narrowed[T uint8 | uint16 | uint32](all []int64, base int64) []T {
	out := make([]T, len(all))
	for i, n := range all {
		out[i] = T(n - base)
	}
	return out
}

func (p *packedInts) at(i int) int64 {
	switch {
	case p.u8 != nil:
		return p.minValue + int64(p.u8[i])
	case p.u16 != nil:
		return p.minValue + int64(p.u16[i])
	case p.u32 != nil:
		return p.minValue + int64(p.u32[i])
	}
	return p.wide[i]
}

// Bytes returns the memory used by the values.
func (v *ColumnVector) Bytes() int {
	p := &v.values
	return len(v.text) + len(p.u8) + 2*len(p.u16) + 4*len(p.u32) + 8*len(p.wide) + 4*len(v.dictionary) + 8*len(v.nulls)
}

// Load sets d to the i-th value. Strings point into the vector's memory.
func (v *ColumnVector) Load(i int, d *Datum) {
	if v.isNull(i) {
		*d = Datum{}
		return
	}
	n := v.values.at(i)
	if len(v.text) == 0 {
		*d = Datum{kind: v.kind, n: n, m: v.scale}
		return
	}
	start, end := int64(0), n
	switch {
	case v.dictionary != nil:
		if end = int64(v.dictionary[n]); n > 0 {
			start = int64(v.dictionary[n-1])
		}
	case i > 0:
		start = v.values.at(i - 1)
	}
	*d = Datum{kind: v.kind, s: unsafe.String(unsafe.SliceData(v.text[start:]), end-start)}
}
