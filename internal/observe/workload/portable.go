package workload

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// IsPortable reports whether an access of s would go to another partition if the transaction's rows were there. Such an
// access never causes a crossing. It is a read of a reference table, or the index entry of a key that local_to_group
// has chosen for the partition of its row.
func (s *Sample) IsPortable(a *Access, snap *catalog.Snapshot) bool {
	t := snap.TableByOID(a.Table)
	if t == nil {
		return false
	}
	if t.Placement.Replicated {
		return a.Kind == Read
	}
	if x := t.PrimaryKeyIndex(); x == nil || a.Index != x.OID || a.Kind != Create {
		return false
	}
	_, sequence := snap.LocalKeyColumn(t)
	// If no new row is in the entry's partition, the key was chosen otherwise, for example by the client.
	return sequence != nil && slices.ContainsFunc(s.Accesses, func(row Access) bool {
		return row.Table == a.Table && row.Index == 0 && row.Kind == Create && row.Partition == a.Partition
	})
}
