package command

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
)

// EncodeTable encodes a table descriptor for storage in a partition's state.
func EncodeTable(t *catalog.Table) ([]byte, error) { return json.Marshal(t) }

// DecodeTable is the inverse of EncodeTable. It rejects an inconsistent descriptor, so callers can use the column
// positions of the primary key and the placement without bounds checks.
func DecodeTable(b []byte) (*catalog.Table, error) {
	t := new(catalog.Table)
	if err := format.Unmarshal(b, t); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrMalformed, err)
	}
	if t.ID == 0 || len(t.PrimaryKey) == 0 {
		return nil, fmt.Errorf("%w: table without an id or a primary key", ErrMalformed)
	}
	for _, c := range t.PrimaryKey {
		if c < 0 || c >= len(t.Columns) {
			return nil, fmt.Errorf("%w: primary key refers to column %d of %d", ErrMalformed, c, len(t.Columns))
		}
	}
	for _, c := range t.Placement.Columns {
		if c < 0 || c >= len(t.PrimaryKey) {
			return nil, fmt.Errorf("%w: placement refers to key column %d of %d", ErrMalformed, c, len(t.PrimaryKey))
		}
	}
	if g := &t.Placement.Group; g.Columns < 0 || g.Columns > len(t.PrimaryKey) {
		return nil, fmt.Errorf("%w: placement group uses %d of %d key columns", ErrMalformed, g.Columns, len(t.PrimaryKey))
	}
	return t, nil
}

// recentTables remembers the descriptors that were last decoded from commands, by the hash of their encoding. A node
// decodes each InstallTable when it sends it and when it applies it, once for every partition. That would be a fifth of
// the cost of a schema change. The partitions also share the memory of the descriptor.
var recentTables [16]atomic.Pointer[decodedTable]

type decodedTable struct {
	text  string
	table *catalog.Table
}

// decodeSharedTable is like DecodeTable, but may return the same descriptor to several callers.
func decodeSharedTable(b []byte) (*catalog.Table, error) {
	slot := &recentTables[crc32.ChecksumIEEE(b)%uint32(len(recentTables))]
	if known := slot.Load(); known != nil && known.text == string(b) {
		return known.table, nil
	}
	t, err := DecodeTable(b)
	if err == nil {
		slot.Store(&decodedTable{string(b), t})
	}
	return t, err
}
