package datum

import (
	"encoding/binary"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const emptyRange = "empty"

func appendRangeText(dst []byte, d Datum, f *Format, m WorkMeter) []byte {
	t, start := d.TypeOfRange(), len(dst)
	separator, end := "", ""
	if t.IsMultirange() {
		dst, end = append(dst, '{'), "}"
	}
	subtype, pace := t.RangeType().Subtype, meteredProgress{meter: m, charged: start}
	for r := range d.Ranges() {
		dst = append(dst, separator...)
		dst = appendBoundText(append(dst, r.Lower.bracket("[(")), r.Lower.Value, subtype, f, m)
		dst = appendBoundText(append(dst, ','), r.Upper.Value, subtype, f, m)
		dst = append(dst, r.Upper.bracket("])"))
		if separator = ","; pace.reached(len(dst)) != nil {
			break
		}
	}
	if len(dst) == start {
		return append(dst, emptyRange...)
	}
	return append(dst, end...)
}

func (b Bound) bracket(inclusiveAndExclusive string) byte {
	if b.Side == Inclusive {
		return inclusiveAndExclusive[0]
	}
	return inclusiveAndExclusive[1]
}

// appendBoundText quotes a value that has a space. The output of no subtype has another special character.
func appendBoundText(dst []byte, v Datum, t Type, f *Format, m WorkMeter) []byte {
	start := len(dst)
	if dst = AppendTextMetered(dst, &v, t, f, m); !strings.Contains(inPlace.text(dst[start:]), " ") {
		return dst
	}
	text := string(dst[start:])
	return append(append(append(dst[:start], '"'), text...), '"')
}

func malformedRange(what, s, detail string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "malformed %s literal: \"%s\"", what, s).WithDetail("%s", detail)
}

// cutEmpty removes the key word for an empty range from the start of s.
func cutEmpty(s string) (rest string, found bool) {
	if len(s) >= len(emptyRange) && strings.EqualFold(s[:len(emptyRange)], emptyRange) {
		return s[len(emptyRange):], true
	}
	return s, false
}

func emptyRangeOf(t Type) (Datum, error) {
	b := NewRangeBuilder(t)
	return b.Datum()
}

func parseRange(s string, t Type, f *Format) (Datum, error) {
	fail := func(detail string) (Datum, error) { return Datum{}, malformedRange("range", s, detail) }
	rest, empty := cutEmpty(trimSpace(s))
	switch {
	case empty && rest != "":
		return fail(`Junk after "empty" key word.`)
	case empty:
		return emptyRangeOf(t)
	case rest == "" || rest[0] != '[' && rest[0] != '(':
		return fail("Missing left parenthesis or bracket.")
	}
	lowerInclusive := rest[0] == '['
	var bounds [2]Datum
	for i := range bounds {
		switch bounds[i], rest = cutBound(rest[1:], ",)]"); {
		case rest == "":
			return fail("Unexpected end of input.")
		case i == 0 && rest[0] != ',':
			return fail("Missing comma after lower bound.")
		case i == 1 && rest[0] == ',':
			return fail("Too many commas.")
		}
	}
	if len(rest) > 1 {
		return fail("Junk after right parenthesis or bracket.")
	}
	for i, text := range bounds {
		if text.IsNull() {
			continue
		}
		var err error
		if bounds[i], err = ParseText(text.s, t.RangeType().Subtype, f); err != nil {
			return Datum{}, err
		}
	}
	return NewRange(t, bounds[0], bounds[1], lowerInclusive, rest[0] == ']')
}

// cutBound returns the text before the first of the delimiters, without quotes and escapes. The text is NULL if s starts with
// a delimiter. rest starts with the delimiter, and is empty if there is none.
func cutBound(s, delimiters string) (text Datum, rest string) {
	var b strings.Builder
	quoted := false
	for i := 0; i < min(len(s), maxShortText); i++ {
		switch c := s[i]; {
		case !quoted && strings.IndexByte(delimiters, c) >= 0:
			if i > 0 {
				text = NewText(b.String())
			}
			return text, s[i:]
		case i+1 < len(s) && (c == '\\' || quoted && c == '"' && s[i+1] == '"'):
			i++
			b.WriteByte(s[i])
		case c == '"':
			quoted = !quoted
		default:
			b.WriteByte(c)
		}
	}
	return Null, ""
}

func parseMultirange(s string, t Type, f *Format) (Datum, error) {
	fail := func(detail string) (Datum, error) { return Datum{}, malformedRange("multirange", s, detail) }
	rest, ok := strings.CutPrefix(trimSpace(s), "{")
	if !ok {
		return fail("Missing left brace.")
	}
	var list multirangeInput
	for rest = trimSpace(rest); list.ranges != nil || !strings.HasPrefix(rest, "}"); rest = trimSpace(rest[1:]) {
		after, empty := cutEmpty(rest)
		if !empty {
			if rest != "" && rest[0] != '[' && rest[0] != '(' {
				return fail("Expected range start.")
			}
			if _, after = cutBound(rest, ")]"); after == "" {
				return fail("Unexpected end of input.")
			}
			after = after[1:]
		}
		d, err := parseRange(rest[:len(rest)-len(after)], t.RangeType().Range, f)
		if err == nil {
			err = list.add(d, len(rest)-len(after), f)
		}
		if err != nil {
			return Datum{}, err
		}
		if rest = trimSpace(after); rest == "" {
			return fail("Unexpected end of input.")
		} else if rest[0] == '}' {
			break
		} else if rest[0] != ',' {
			return fail("Expected comma or end of multirange.")
		}
	}
	if len(rest) > 1 {
		return fail("Junk after closing right brace.")
	}
	return NewMultirange(t, list.ranges, f.meter())
}

// multirangeInput collects the ranges that a client sends.
type multirangeInput struct {
	ranges []Datum
	bytes  int
}

func (in *multirangeInput) add(d Datum, inputBytes int, f *Format) error {
	if in.bytes += max(len(d.s)-1, 4); in.bytes > MaxMultirangeBytes {
		return errMultirangeTooLarge()
	}
	if err := spend(f.meter(), 1+(inputBytes+len(d.s))/4); err != nil {
		return err
	}
	if len(in.ranges) >= minSummarizedLen && len(in.ranges) == cap(in.ranges) {
		if err := f.reserve(int64(len(in.ranges)) * SlotBytes); err != nil {
			return err
		}
	}
	in.ranges = append(in.ranges, d)
	return nil
}

// The flags in the first byte of a range's binary format.
const (
	rangeIsEmpty = 1 << iota
	lowerIsInclusive
	upperIsInclusive
	lowerIsInfinite
	upperIsInfinite
)

// appendRangeBinary appends the flags and the length-prefixed bounds of a range, or the number of ranges in a multirange
// and each with its length.
func appendRangeBinary(dst []byte, d Datum, m WorkMeter) []byte {
	t := d.TypeOfRange()
	if t.IsMultirange() {
		ranges := d.AppendRanges(nil)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(ranges)))
		for _, r := range ranges {
			dst = appendSizedBinary(dst, r, t.RangeType().Range, m)
		}
		return dst
	}
	r, ok := d.Hull()
	if !ok {
		return append(dst, rangeIsEmpty)
	}
	flags := len(dst)
	dst = append(dst, 0)
	for i, b := range [...]Bound{r.Lower, r.Upper} {
		if b.Value.IsNull() {
			dst[flags] |= lowerIsInfinite << i
			continue
		}
		if b.Side == Inclusive {
			dst[flags] |= lowerIsInclusive << i
		}
		dst = appendSizedBinary(dst, b.Value, t.RangeType().Subtype, m)
	}
	return dst
}

// cutSizedBinary parses a length-prefixed value.
func cutSizedBinary(b []byte, t Type, f *Format) (d Datum, rest []byte, err error) {
	if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
		return Datum{}, nil, shortMessage()
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	d, err = ParseBinary(b[4:end], t, f)
	return d, b[end:], err
}

func parseRangeBinary(b []byte, t Type, f *Format) (_ Datum, err error) {
	if len(b) == 0 {
		return Datum{}, shortMessage()
	}
	flags, rest := b[0], b[1:]
	var bounds [2]Datum
	for i := range bounds {
		if flags&(rangeIsEmpty|lowerIsInfinite<<i) != 0 {
			continue
		}
		if bounds[i], rest, err = cutSizedBinary(rest, t.RangeType().Subtype, f); err != nil {
			return Datum{}, err
		}
	}
	switch {
	case len(rest) > 0:
		return Datum{}, errTrailing
	case flags&rangeIsEmpty != 0:
		return emptyRangeOf(t)
	}
	return NewRange(t, bounds[0], bounds[1], flags&lowerIsInclusive != 0, flags&upperIsInclusive != 0)
}

func parseMultirangeBinary(b []byte, t Type, f *Format) (Datum, error) {
	if len(b) < 4 {
		return Datum{}, shortMessage()
	}
	var list multirangeInput
	count, b := binary.BigEndian.Uint32(b), b[4:]
	for range count {
		d, rest, err := cutSizedBinary(b, t.RangeType().Range, f)
		if err == nil {
			err = list.add(d, len(b)-len(rest), f)
		}
		if err != nil {
			return Datum{}, err
		}
		b = rest
	}
	if len(b) > 0 {
		return Datum{}, errTrailing
	}
	return NewMultirange(t, list.ranges, f.meter())
}
