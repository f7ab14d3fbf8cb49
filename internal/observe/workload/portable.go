package workload

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// IsPortable reports whether an access of s would go to another partition if the transaction's rows were there. Such an
// access never causes a crossing. It is a read of a reference table, or the index entry of a key that the server
// has generated for the partition of its row.
func (s *Sample) IsPortable(a *Access, snap *catalog.Snapshot) bool {
	t := snap.TableByOID(a.Table)
	if t == nil {
		return false
	}
	if t.Placement.Replicated {
		return a.Kind == Read
	}
	i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.OID == a.Index })
	if i < 0 || a.Kind != Create {
		return false
	}
	x := t.PlacingIndex(&t.Indexes[i])
	_, sequence := snap.LocalKeyColumn(t)
	drawn := x.Primary && sequence != nil || slices.ContainsFunc(t.FreeKeyColumns(x), func(c int) bool { return t.Columns[c].HasUUIDDefault() })
	// If no new row is in the entry's partition, the key was chosen otherwise, for example by the client.
	return drawn && slices.ContainsFunc(s.Accesses, func(row Access) bool {
		return row.Table == a.Table && row.Index == 0 && row.Kind == Create && row.Partition == a.Partition
	})
}
