package oracle

import (
	"encoding/binary"
	"time"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Limits on an object's placement history.
const (
	maxOriginText     = 200 // bytes per string of an origin; longer strings are truncated
	maxPastPlacements = 16  // placements kept in addition to the current one
)

// directoryEntry records the location of an object and how the object got there.
type directoryEntry struct {
	object.Location
	// hasPlacement means that newest is valid. It is false for entries written before placements were recorded, and
	// for entries backfilled when a table stopped being static.
	hasPlacement bool
	newest       catalog.PlacementEvent // the current placement; also holds the pin flag
	hasHistory   bool                   // earlier placements are stored under keyPlacementHistory
}

func (r *directoryEntry) pinned() bool { return r.hasPlacement && r.newest.Pinned }

func appendPlaced(dst []byte, p *catalog.PlacementEvent) []byte {
	dst = binary.AppendVarint(dst, toMicro(p.At))
	dst = binary.AppendUvarint(dst, uint64(p.From))
	dst = binary.AppendUvarint(dst, uint64(p.To))
	dst = appendBool(dst, p.Pinned)
	for _, s := range originStrings(&p.PlacementOrigin) {
		dst = appendString(dst, truncateOriginText(*s))
	}
	return dst
}

func (d *decoder) placed() catalog.PlacementEvent {
	p := catalog.PlacementEvent{At: fromMicro(d.varint()), From: object.PartitionID(d.uint32()), To: object.PartitionID(d.uint32()), Pinned: d.bool()}
	for _, s := range originStrings(&p.PlacementOrigin) {
		*s = truncateOriginText(string(d.bytes()))
	}
	return p
}

// appendPlacements encodes a list of placement records.
func appendPlacements(dst []byte, past []catalog.PlacementEvent) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(past)))
	for i := range past {
		dst = appendPlaced(dst, &past[i])
	}
	return dst
}

func decodePlacements(b []byte) ([]catalog.PlacementEvent, error) {
	d := decoder{b: b}
	past := make([]catalog.PlacementEvent, d.count())
	for i := range past {
		past[i] = d.placed()
	}
	return past, d.end()
}

// toMicro converts a time to its stored form: Unix microseconds, or 0 for the zero time. fromMicro is the inverse.
func toMicro(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

func fromMicro(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMicro(at).UTC()
}

// originStrings returns pointers to the string fields of an origin, in encoding order.
func originStrings(o *catalog.PlacementOrigin) [4]*string {
	return [4]*string{&o.User, &o.Policy, &o.Version, &o.Reason}
}

// truncateOriginText truncates s to maxOriginText bytes at a character boundary.
func truncateOriginText(s string) string {
	if len(s) <= maxOriginText {
		return s
	}
	n := maxOriginText
	for n > maxOriginText-utf8.UTFMax && !utf8.RuneStart(s[n]) {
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
	s = truncateOriginText(s)
	if n, known := t.numbers[s]; known {
		return binary.AppendUvarint(dst, n), n
	}
	if t.numbers == nil {
		t.numbers = make(map[string]uint64)
	}
	n := uint64(len(t.numbers) + 1)
	t.numbers[s] = n
	return appendString(append(dst, 0), s), n
}

func (t *stringDictEncoder) appendOrigin(dst []byte, o *catalog.PlacementOrigin) []byte {
	if t.encoded[0] != 0 && *o == t.last {
		for _, n := range t.encoded {
			dst = binary.AppendUvarint(dst, n)
		}
		return dst
	}
	t.last = *o
	for i, s := range originStrings(o) {
		dst, t.encoded[i] = t.number(dst, *s)
	}
	return dst
}

// stringDictDecoder decodes the output of stringDictEncoder.
type stringDictDecoder struct {
	*decoder
	known []string
}

func (t *stringDictDecoder) text() string {
	n := t.uvarint()
	switch {
	case n > uint64(len(t.known)):
		t.fail()
		return ""
	case n > 0:
		return t.known[n-1]
	}
	s := truncateOriginText(string(t.bytes()))
	t.known = append(t.known, s)
	return s
}

func (t *stringDictDecoder) origin() (o catalog.PlacementOrigin) {
	for _, s := range originStrings(&o) {
		*s = t.text()
	}
	return o
}

// appendMoveOptions encodes the pin mode, the origin and the per-object reasons of a move.
func appendMoveOptions(dst []byte, pin catalog.PinMode, o *catalog.PlacementOrigin, reasons []string) []byte {
	var t stringDictEncoder
	dst = t.appendOrigin(append(dst, byte(pin)), o)
	dst = binary.AppendUvarint(dst, uint64(len(reasons)))
	for _, s := range reasons {
		dst = t.append(dst, s)
	}
	return dst
}

// moveOptions is the inverse of appendMoveOptions. The number of reasons must be 0 or n.
func (d *decoder) moveOptions(n int) (pin catalog.PinMode, o catalog.PlacementOrigin, reasons []string) {
	t := stringDictDecoder{decoder: d}
	pin, o = catalog.PinMode(d.byte()), t.origin()
	count := d.count()
	if pin > catalog.Unpin || count != 0 && count != n {
		d.fail()
		return 0, catalog.PlacementOrigin{}, nil
	}
	for range count {
		reasons = append(reasons, t.text())
	}
	return pin, o, reasons
}
