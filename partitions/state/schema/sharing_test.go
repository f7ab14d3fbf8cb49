package schema

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestPartitionsShareEqualTables(t *testing.T) {
	const id, indexOID = 1, 2
	desc := &catalog.Table{
		ID: id, PrimaryKey: []int{0}, Columns: []catalog.Column{{Name: "k", Type: datum.Int4}, {Name: "v", Type: datum.Int4}},
		Indexes: []catalog.Index{{OID: indexOID, Method: "btree", Keys: []catalog.IndexKey{{Column: 1, Type: datum.Int4}}, Reads: []int{1}}},
	}
	install := func(desc *catalog.Table, built bool) *Table {
		table, err := NewTable(desc)
		if err != nil || !table.MaintainIndex(indexOID) {
			t.Fatalf("could not prepare the table and its index: %v", err)
		}
		if built {
			table.MarkIndexBuilt(indexOID)
		}
		var v Schema
		v.SetTable(desc.ID, table)
		return v.Tables.Get(desc.ID)
	}
	first := install(desc, true)
	if building := install(desc, false); building == first || len(building.Unbuilt) != 1 {
		t.Error("a partition that is building the index has got the table of one that has finished")
	}
	if install(desc, true) != first {
		t.Error("two partitions with the same indexes do not share the table")
	}
	copies := *desc
	copies.ID = desc.ID.Copies()
	if other := install(&copies, true); install(&copies, true) == other {
		t.Error("two partitions share a copy table, whose object IDs depend on the partition")
	}
}
