package datum

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A multirange is a sorted list of ranges that are not empty, and that neither overlap nor touch. A range is such a list
// with at most one element, so both have KindRange and share their algorithms.
//
// Datum.s starts with a byte for the type: twice its position in RangeTypes, plus 1 for a multirange. The bounds follow.
// Each is its Side plus 2, and then the self-describing encoding of its value, if it has one.

// RangeType is a range type, with its multirange type and the type of its bounds.
type RangeType struct{ Range, Multirange, Subtype Type }

// RangeTypes lists the range types. Their positions are stored on disk.
var RangeTypes = [...]RangeType{
	{Type{3904, -1}, Type{4451, -1}, Int4},
	{Type{3926, -1}, Type{4536, -1}, Int8},
	{Type{3906, -1}, Type{4532, -1}, Numeric},
	{Type{3912, -1}, Type{4535, -1}, Date},
	{Type{3908, -1}, Type{4533, -1}, Timestamp},
	{Type{3910, -1}, Type{4534, -1}, TimestampTZ},
}

func defineRange(oid, array uint32, name string) typeInfo {
	return typeInfo{oid: oid, array: array, name: name,
		kind: KindRange, len: -1, category: 'R', parse: parseRange, parseBinary: parseRangeBinary}
}

func defineMultirange(oid, array uint32, name string) typeInfo {
	return typeInfo{oid: oid, array: array, name: name,
		kind: KindRange, len: -1, category: 'R', flags: longInput, parse: parseMultirange, parseBinary: parseMultirangeBinary}
}

func rangePosition(t Type) int {
	return slices.IndexFunc(RangeTypes[:], func(r RangeType) bool { return t.Is(r.Range) || t.Is(r.Multirange) })
}

// RangeType describes a range or multirange type. It returns the zero value for other types.
func (t Type) RangeType() RangeType {
	if i := rangePosition(t); i >= 0 {
		return RangeTypes[i]
	}
	return RangeType{}
}

// IsMultirange reports whether t is a multirange type.
func (t Type) IsMultirange() bool { return t.Kind() == KindRange && t.Is(t.RangeType().Multirange) }

// TypeOfRange returns the type of a range or multirange.
func (d Datum) TypeOfRange() Type {
	if d.kind != KindRange {
		return Type{}
	}
	r := RangeTypes[d.s[0]/2]
	if d.s[0]%2 == 0 {
		return r.Range
	}
	return r.Multirange
}

// Side is the position of a bound relative to its value.
type Side int8

// The sides, in ascending order.
const (
	BelowAll  Side = iota - 2 // a lower bound without a value
	JustBelow                 // an exclusive upper bound
	Inclusive
	JustAbove // an exclusive lower bound
	AboveAll  // an upper bound without a value
)

// Bound is one end of a range. Value is NULL if the range is unbounded there.
type Bound struct {
	Value Datum
	Side  Side
}

// CompareBounds orders bounds, whether they are lower or upper ones.
func CompareBounds(a, b Bound) int {
	if a.Value.IsNull() || b.Value.IsNull() {
		return cmp.Compare(a.Side, b.Side)
	}
	return cmp.Or(Compare(a.Value, b.Value), cmp.Compare(a.Side, b.Side))
}

// Range holds the values from Lower to Upper.
type Range struct{ Lower, Upper Bound }

// IsEmpty reports whether r holds no value.
func (r Range) IsEmpty() bool { return CompareBounds(r.Lower, r.Upper) > 0 }

// Before reports whether r ends before other begins.
func (r Range) Before(other Range) bool { return CompareBounds(r.Upper, other.Lower) < 0 }

// Touches reports whether other begins exactly where r ends.
func (r Range) Touches(other Range) bool {
	return other.Lower.Side == r.Upper.Side+1 && Equal(r.Upper.Value, other.Lower.Value)
}

// Merge returns the smallest range that contains both ranges.
func (r Range) Merge(other Range) Range {
	if CompareBounds(r.Lower, other.Lower) < 0 {
		other.Lower = r.Lower
	}
	if CompareBounds(r.Upper, other.Upper) > 0 {
		other.Upper = r.Upper
	}
	return other
}

// NewRange returns a value of the range type t. A NULL bound means that the range is unbounded there. Ranges of integers
// and dates get an inclusive lower bound and an exclusive upper bound.
func NewRange(t Type, lower, upper Datum, lowerInclusive, upperInclusive bool) (Datum, error) {
	if !lower.IsNull() && Compare(lower, upper) > 0 {
		return Datum{}, pgerror.New(pgerror.DataException, "range lower bound must be less than or equal to range upper bound")
	}
	r := Range{newBound(lower, lowerInclusive, JustAbove), newBound(upper, upperInclusive, JustBelow)}
	if subtype := t.RangeType().Subtype; !r.IsEmpty() {
		if err := cmp.Or(r.Lower.advance(subtype, JustAbove), r.Upper.advance(subtype, Inclusive)); err != nil {
			return Datum{}, err
		}
	}
	b := NewRangeBuilder(t)
	b.Add(r)
	return b.Datum()
}

func newBound(v Datum, inclusive bool, exclusive Side) Bound {
	switch {
	case v.IsNull():
		return Bound{Side: -2 * exclusive}
	case inclusive:
		return Bound{v, Inclusive}
	}
	return Bound{v, exclusive}
}

// advance expresses a bound that has the given side by the next value, if the subtype is discrete.
func (b *Bound) advance(subtype Type, side Side) error {
	var last int64
	switch n := b.Value.n; {
	case b.Side != side:
		return nil
	case subtype == Int4:
		last = math.MaxInt32
	case subtype == Int8:
		last = math.MaxInt64
	case subtype == Date && n != DateInfinity && n != DateMinusInfinity:
		last = endDate - 1
	default:
		return nil
	}
	if b.Value.n < last {
		b.Value.n++
		b.Side--
		return nil
	}
	if subtype == Date {
		return pgerror.New("22008", "date out of range")
	}
	return pgerror.New(pgerror.NumericValueOutOfRange, "%s out of range", subtype)
}

// MaxMultirangeBytes limits the size of a multirange, which is about 20 bytes for each range of timestamps. Operations
// on multiranges take linear time, and need not be interrupted below this size.
const MaxMultirangeBytes = 4 << 20

func errMultirangeTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "multirange size exceeds the maximum allowed (%d bytes)", MaxMultirangeBytes)
}

// RangeBuilder builds a range or multirange.
type RangeBuilder struct {
	encoded []byte
	last    Range // not encoded yet, because the next range may extend it
	count   int
}

// NewRangeBuilder returns a builder for a value of type t.
func NewRangeBuilder(t Type) RangeBuilder {
	i := rangePosition(t)
	form := byte(2 * i)
	if t.Is(RangeTypes[i].Multirange) {
		form++
	}
	return RangeBuilder{encoded: append(make([]byte, 0, 24), form)}
}

// Add adds the values of r, which may be empty. Ranges must be added in the order of their lower bounds, and their bounds
// must come from existing values.
func (b *RangeBuilder) Add(r Range) {
	switch {
	case r.IsEmpty():
	case b.count > 0 && (!b.last.Before(r) || b.last.Touches(r)):
		b.last = b.last.Merge(r)
	default:
		b.encodeLast()
		b.last = r
		b.count++
	}
}

func (b *RangeBuilder) encodeLast() {
	if b.count == 0 || len(b.encoded) > MaxMultirangeBytes {
		return
	}
	for _, bound := range [...]Bound{b.last.Lower, b.last.Upper} {
		if b.encoded = append(b.encoded, byte(bound.Side+2)); !bound.Value.IsNull() {
			b.encoded = AppendDatum(b.encoded, bound.Value)
		}
	}
}

// IsContiguous reports whether the added values have no gap. A range type requires that.
func (b *RangeBuilder) IsContiguous() bool { return b.count <= 1 }

// Datum returns the value. Do not use b afterwards.
func (b *RangeBuilder) Datum() (Datum, error) {
	if b.encodeLast(); len(b.encoded) > MaxMultirangeBytes {
		return Datum{}, errMultirangeTooLarge()
	}
	return Datum{kind: KindRange, s: string(b.encoded)}, nil
}

// NewMultirange returns the union of ranges and multiranges as a value of type t. It sorts the list, and charges m, which
// may be nil.
func NewMultirange(t Type, list []Datum, m WorkMeter) (Datum, error) {
	if slices.ContainsFunc(list, func(d Datum) bool { return d.s[0]%2 == 1 }) {
		var ranges []Datum
		for _, d := range list {
			ranges = d.AppendRanges(ranges)
		}
		list = ranges
	}
	if err := Sort(m, list, compareRanges); err != nil {
		return Datum{}, err
	}
	b := NewRangeBuilder(t)
	for _, d := range list {
		if r, ok := d.Hull(); ok {
			b.Add(r)
		}
	}
	return b.Datum()
}

// AppendRanges appends the ranges of a multirange to list.
func (d Datum) AppendRanges(list []Datum) []Datum {
	for c := d.RangeCursor(); ; {
		before := c.rest
		if !c.Next() {
			return list
		}
		list = append(list, Datum{kind: KindRange, s: string(rune(d.s[0]&^1)) + before[:len(before)-len(c.rest)]})
	}
}

// RangeCursor reads the ranges of a value in ascending order.
type RangeCursor struct {
	Range // valid after Next has returned true
	rest  string
	kind  Kind // of the subtype
}

// RangeCursor returns a cursor before the first range of a range or multirange.
func (d Datum) RangeCursor() RangeCursor {
	if d.kind != KindRange {
		return RangeCursor{}
	}
	return RangeCursor{rest: d.s[1:], kind: RangeTypes[d.s[0]/2].Subtype.Kind()}
}

// Next advances to the next range, and reports whether there is one. Malformed bytes count as the end.
func (c *RangeCursor) Next() bool { return c.readBound(&c.Lower) && c.readBound(&c.Upper) }

func (c *RangeCursor) readBound(b *Bound) bool {
	if c.rest == "" {
		return false
	}
	*b = Bound{Side: Side(c.rest[0]) - 2}
	if c.rest = c.rest[1:]; b.Side == BelowAll || b.Side == AboveAll {
		return true
	}
	rest, err := decodeDatum(&b.Value, bytesOf(c.rest), inPlace)
	if err != nil || b.Value.kind != c.kind {
		c.rest = ""
		return false
	}
	c.rest = c.rest[len(c.rest)-len(rest):]
	return true
}

// Ranges yields the ranges of a range or multirange in ascending order.
func (d Datum) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for c := d.RangeCursor(); c.Next(); {
			if !yield(c.Range) {
				return
			}
		}
	}
}

// Hull returns the smallest range that contains a range or multirange. ok is false if that is empty.
func (d Datum) Hull() (hull Range, ok bool) {
	for c := d.RangeCursor(); c.Next(); ok = true {
		if !ok {
			hull.Lower = c.Lower
		}
		hull.Upper = c.Upper
	}
	return hull, ok
}

// compareRanges compares range by range, so an empty value comes first.
func compareRanges(a, b Datum) int {
	for x, y := a.RangeCursor(), b.RangeCursor(); ; {
		switch moreX, moreY := x.Next(), y.Next(); {
		case !moreX && !moreY:
			return 0
		case !moreX:
			return -1
		case !moreY:
			return 1
		}
		if c := cmp.Or(CompareBounds(x.Lower, y.Lower), CompareBounds(x.Upper, y.Upper)); c != 0 {
			return c
		}
	}
}

func hashRanges(h uint64, d Datum) uint64 {
	for r := range d.Ranges() {
		h = Hash(Hash(h^uint64(r.Lower.Side), r.Lower.Value)^uint64(r.Upper.Side), r.Upper.Value)
	}
	return h
}

// decodeRange checks only the type of a stored value. RangeCursor checks the bounds.
func decodeRange(payload string) (Datum, error) {
	if payload == "" || int(payload[0]) >= 2*len(RangeTypes) {
		return Datum{}, malformed("not a range")
	}
	return Datum{kind: KindRange, s: payload}, nil
}

// The first byte of a bound in a key. The key of a bound's value is followed by its Side plus 2.
const (
	keyEndOfRanges = iota
	keyBelowAll
	keyBound
	keyAboveAll
)

// appendRangeKey encodes the bounds of a range or multirange. It omits the remaining ranges once len(dst) >= end.
func appendRangeKey(dst []byte, d *Datum, end int) (_ []byte, err error) {
	for c := d.RangeCursor(); len(dst) < end && c.Next(); {
		for _, b := range [...]Bound{c.Lower, c.Upper} {
			if dst = append(dst, byte(keyBound+b.Side/2)); b.Value.IsNull() {
				continue
			}
			if dst, err = appendShortKey(dst, &b.Value, Type{}); err != nil {
				return dst, err
			}
			dst = append(dst, byte(b.Side+2))
		}
	}
	return append(dst, keyEndOfRanges), nil
}

func decodeRangeKey(key []byte, t Type) (Datum, []byte, error) {
	b, rest := NewRangeBuilder(t), key
	for len(rest) > 0 && rest[0] != keyEndOfRanges {
		var r Range
		var err error
		if r.Lower, rest, err = decodeBoundKey(rest, t, JustAbove); err != nil {
			return Datum{}, nil, err
		}
		if r.Upper, rest, err = decodeBoundKey(rest, t, JustBelow); err != nil {
			return Datum{}, nil, err
		}
		b.Add(r)
	}
	fits := b.IsContiguous() || t.IsMultirange()
	d, err := b.Datum()
	if err != nil || len(rest) == 0 || !fits {
		return Datum{}, nil, malformed("invalid range in key")
	}
	if again, _ := appendRangeKey(nil, &d, math.MaxInt); len(again) != len(key)-len(rest)+1 { // the builder has merged or dropped ranges
		return Datum{}, nil, malformed("invalid range in key")
	}
	return d, rest[1:], nil
}

func decodeBoundKey(key []byte, t Type, exclusive Side) (Bound, []byte, error) {
	if len(key) > 0 && key[0] == byte(keyBound-exclusive) {
		return newBound(Null, false, exclusive), key[1:], nil
	}
	if len(key) > 0 && key[0] == keyBound {
		v, rest, err := DecodeKeyPart(key[1:], t.RangeType().Subtype)
		if err == nil && !v.IsNull() && len(rest) > 0 && (Side(rest[0])-2 == exclusive || Side(rest[0])-2 == Inclusive) {
			return Bound{v, Side(rest[0]) - 2}, rest[1:], nil
		}
	}
	return Bound{}, nil, malformed("invalid range in key")
}
