package codec

import (
	"encoding/binary"
	"time"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// MaxOriginText limits the bytes in each string of a catalog.PlacementOrigin. Longer strings are truncated.
const MaxOriginText = 200

func appendPlaced(dst []byte, p *catalog.PlacementEvent) []byte {
	dst = binary.AppendVarint(dst, ToMicro(p.At))
	dst = binary.AppendUvarint(dst, uint64(p.From))
	dst = binary.AppendUvarint(dst, uint64(p.To))
	dst = wire.AppendBool(dst, p.Pinned)
	for _, s := range OriginStrings(&p.PlacementOrigin) {
		dst = wire.AppendBytes(dst, TruncateOriginText(*s))
	}
	return dst
}

func (d *Decoder) placed() catalog.PlacementEvent {
	p := catalog.PlacementEvent{At: FromMicro(d.Varint()), From: object.PartitionID(d.Uvarint32()), To: object.PartitionID(d.Uvarint32()), Pinned: d.Flag()}
	for _, s := range OriginStrings(&p.PlacementOrigin) {
		*s = TruncateOriginText(string(d.Bytes()))
	}
	return p
}

// AppendPlacements encodes a list of placement records.
func AppendPlacements(dst []byte, past []catalog.PlacementEvent) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(past)))
	for i := range past {
		dst = appendPlaced(dst, &past[i])
	}
	return dst
}

// DecodePlacements is the inverse of AppendPlacements.
func DecodePlacements(b []byte) ([]catalog.PlacementEvent, error) {
	d := NewDecoder(b)
	past := make([]catalog.PlacementEvent, d.ItemCount())
	for i := range past {
		past[i] = d.placed()
	}
	return past, d.Done()
}

// ToMicro converts a time to its stored form: Unix microseconds, or 0 for the zero time.
func ToMicro(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

// FromMicro is the inverse of ToMicro.
func FromMicro(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMicro(at).UTC()
}

// OriginStrings returns pointers to the string fields of an origin, in encoding order.
func OriginStrings(o *catalog.PlacementOrigin) [4]*string {
	return [4]*string{&o.User, &o.Policy, &o.Version, &o.Reason}
}

// TruncateOriginText truncates s to MaxOriginText bytes at a character boundary.
func TruncateOriginText(s string) string {
	if len(s) <= MaxOriginText {
		return s
	}
	n := MaxOriginText
	for n > MaxOriginText-utf8.UTFMax && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// stringDictEncoder encodes strings with dictionary compression. A positive number refers to an earlier string,
// counting from 1. A 0 is followed by a new string.
type stringDictEncoder struct {
	numbers map[string]uint64
	last    catalog.PlacementOrigin
	encoded [4]uint64 // dictionary numbers of last's strings; 0 before the first origin
}

func (t *stringDictEncoder) append(dst []byte, s string) []byte {
	dst, _ = t.number(dst, s)
	return dst
}

func (t *stringDictEncoder) number(dst []byte, s string) ([]byte, uint64) {
	s = TruncateOriginText(s)
	if n, known := t.numbers[s]; known {
		return binary.AppendUvarint(dst, n), n
	}
	if t.numbers == nil {
		t.numbers = make(map[string]uint64)
	}
	n := uint64(len(t.numbers) + 1)
	t.numbers[s] = n
	return wire.AppendBytes(append(dst, 0), s), n
}

func (t *stringDictEncoder) appendOrigin(dst []byte, o *catalog.PlacementOrigin) []byte {
	if t.encoded[0] != 0 && *o == t.last {
		for _, n := range t.encoded {
			dst = binary.AppendUvarint(dst, n)
		}
		return dst
	}
	t.last = *o
	for i, s := range OriginStrings(o) {
		dst, t.encoded[i] = t.number(dst, *s)
	}
	return dst
}

// stringDictDecoder decodes the output of stringDictEncoder.
type stringDictDecoder struct {
	*Decoder
	known []string
}

func (t *stringDictDecoder) text() string {
	n := t.Uvarint()
	switch {
	case n > uint64(len(t.known)):
		t.Reject("reference to an unknown string")
		return ""
	case n > 0:
		return t.known[n-1]
	}
	s := TruncateOriginText(string(t.Bytes()))
	t.known = append(t.known, s)
	return s
}

func (t *stringDictDecoder) origin() (o catalog.PlacementOrigin) {
	for _, s := range OriginStrings(&o) {
		*s = t.text()
	}
	return o
}

// AppendMoveOptions encodes the pin mode, the origin and the per-object reasons of a move.
func AppendMoveOptions(dst []byte, pin catalog.PinMode, o *catalog.PlacementOrigin, reasons []string) []byte {
	var t stringDictEncoder
	dst = t.appendOrigin(append(dst, byte(pin)), o)
	dst = binary.AppendUvarint(dst, uint64(len(reasons)))
	for _, s := range reasons {
		dst = t.append(dst, s)
	}
	return dst
}

// MoveOptions is the inverse of AppendMoveOptions. The number of reasons must be 0 or n.
func (d *Decoder) MoveOptions(n int) (pin catalog.PinMode, o catalog.PlacementOrigin, reasons []string) {
	t := stringDictDecoder{Decoder: d}
	pin, o = catalog.PinMode(d.Byte()), t.origin()
	count := d.ItemCount()
	if pin > catalog.Unpin || count != 0 && count != n {
		d.Reject("invalid move options")
		return 0, catalog.PlacementOrigin{}, nil
	}
	for range count {
		reasons = append(reasons, t.text())
	}
	return pin, o, reasons
}
