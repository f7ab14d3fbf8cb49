package schema

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/weakmap"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// sharedTables has the prepared tables that the partitions of this process may share. They already share the descriptors; see
// command.DecodeSharedTable.
var sharedTables weakmap.Map[*catalog.Table, Table]

// share returns an equal table of another partition if there is one, and otherwise t. Every partition knows every placed table, so
// the memory for a large catalog would otherwise grow with the number of partitions.
func share(t *Table) *Table {
	dependsOnPartition := t.Desc.ID.HoldsCopies() || len(t.Unbuilt) > 0
	if dependsOnPartition || t.Desc.Placement.IsAuto() {
		return t
	}
	sameIndex := func(a, b *index.Index) bool { return a.OID == b.OID }
	if other := sharedTables.Get(t.Desc); other != nil && slices.EqualFunc(other.Indexes, t.Indexes, sameIndex) {
		return other
	}
	sharedTables.Set(t.Desc, t)
	return t
}
