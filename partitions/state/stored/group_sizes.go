package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// HasGroupSizes reports whether a table has a size record for each placement group. A table of a schema group needs none,
// because its own size is the same. Index entries do not count.
func HasGroupSizes(t *catalog.Table) bool {
	return t.Grouped() && t.Placement.Group.Columns > 0 && !t.IndexEntries
}

// GroupSizeKey returns the key of the size of a placement group's rows in one table. prefix is a result of
// catalog.Table.GroupPrefix. The key for "" holds the result of ReadCountedUpto.
func GroupSizeKey(dst []byte, prefix object.ID) []byte {
	return AppendObjectKey(dst, PrefixGroupSizes, prefix)
}

// AppendGroupSize encodes the size of a placement group's rows in one table.
func AppendGroupSize(dst []byte, s Size) []byte {
	return binary.AppendVarint(binary.AppendVarint(dst, s.Objects), s.Bytes)
}

// DecodeGroupSize decodes the output of AppendGroupSize.
func DecodeGroupSize(b []byte) (Size, error) {
	r := wire.NewReader(b, storage.ErrCorrupt)
	s := Size{Objects: r.Varint(), Bytes: r.Varint()}
	if r.Done() != nil {
		return Size{}, Corrupt("placement group size")
	}
	return s, nil
}

// ReadGroupSize returns the size under GroupSizeKey, which is zero if there is no record.
func ReadGroupSize(r storage.Reader, prefix object.ID) (Size, error) {
	var key [128]byte
	b, found, err := r.Get(nil, GroupSizeKey(key[:0], prefix))
	if err != nil || !found {
		return Size{}, err
	}
	return DecodeGroupSize(b)
}

// ReadCountedUpto returns the id of the first row that the sizes of placement groups do not include. It is "" if counting has
// not begun, and LastID if it is complete.
func ReadCountedUpto(r storage.Reader) (object.ID, error) {
	b, _, err := r.Get(nil, GroupSizeKey(nil, ""))
	return object.ID(b), err
}
