package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Size is the amount of a table's data in one partition.
type Size struct {
	Objects int64
	Bytes   int64 // total size of ids and rows
	Markers int64 // number of ids that have a marker
}

// Plus returns s + d.
func (s Size) Plus(d Size) Size {
	return Size{s.Objects + d.Objects, s.Bytes + d.Bytes, s.Markers + d.Markers}
}

// Minus returns s - d.
func (s Size) Minus(d Size) Size {
	return Size{s.Objects - d.Objects, s.Bytes - d.Bytes, s.Markers - d.Markers}
}

// AppendSize encodes a table's size and the index of the last log entry that changed the table. That index affects
// the result of Prepares, so it is part of the replicated state.
func AppendSize(dst []byte, s Size, touched uint64) []byte {
	dst = binary.AppendVarint(dst, s.Objects)
	dst = binary.AppendVarint(dst, s.Bytes)
	dst = binary.AppendVarint(dst, s.Markers)
	return binary.AppendUvarint(dst, touched)
}

// DecodeSize decodes the output of AppendSize.
func DecodeSize(b []byte) (s Size, touched uint64, err error) {
	r := wire.NewReader(b, storage.ErrCorrupt)
	s, touched = Size{r.Varint(), r.Varint(), r.Varint()}, r.Uvarint()
	if r.Done() != nil {
		return Size{}, 0, Corrupt("table size")
	}
	return s, touched, nil
}

// Size returns a table's size and the index of the last log entry that changed it. Both are zero if no entry has.
func (s Lookup) Size(t object.TableID) (size Size, touched uint64, err error) {
	b, found, err := s.Reader.Get(nil, AppendTableKey(nil, PrefixSizes, t))
	if err != nil || !found {
		return Size{}, 0, err
	}
	return DecodeSize(b)
}

// LastTouched returns the index of the last log entry that changed a table, or 0 if none did.
func (s Lookup) LastTouched(t object.TableID) (uint64, error) {
	_, touched, err := s.Size(t)
	return touched, err
}
