package command

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/weakmap"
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

// sharedTables has the decoded descriptors that are still in use, by the hash of their encoding. Each partition of a node may have the
// descriptor of every table, and a node decodes each InstallTable both when it sends it and when it applies it.
var sharedTables weakmap.Map[[sha256.Size]byte, catalog.Table]

// DecodeSharedTable is like DecodeTable, but returns the same descriptor to all callers that pass the same encoding.
func DecodeSharedTable(b []byte) (*catalog.Table, error) {
	hash := sha256.Sum256(b)
	if t := sharedTables.Get(hash); t != nil {
		return t, nil
	}
	t, err := DecodeTable(b)
	if err != nil {
		return nil, err
	}
	sharedTables.Set(hash, t)
	return t, nil
}
