package objects

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
)

// Record is the stored form of an object.
type Record struct {
	Version      object.LocationVersion
	Revision     object.Revision
	Row          []byte
	OmittedBytes int // trailing bytes of a large row that are not in Row
}

// AppendRecordHeader appends the part of an encoded record that precedes the row.
func AppendRecordHeader(dst []byte, r Record) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.Version)), uint64(r.Revision))
}

// Decode decodes a stored record. The row aliases b.
func Decode(b []byte) (Record, error) {
	version, n := binary.Uvarint(b)
	if n <= 0 {
		return Record{}, errCorrupt
	}
	revision, m := binary.Uvarint(b[n:])
	if m <= 0 {
		return Record{}, errCorrupt
	}
	return Record{object.LocationVersion(version), object.Revision(revision), b[n+m:], 0}, nil
}

// Size returns the bytes that the object contributes to its table's size.
func (r Record) Size(id object.ID) int64 {
	return int64(len(id) + r.RowBytes())
}

func (r Record) RowBytes() int { return len(r.Row) + r.OmittedBytes }
