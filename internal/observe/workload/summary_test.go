package workload

import (
	"reflect"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// twoRaftGroups has partitions 1 and 2 in one Raft group, and partition 3 in another.
var twoRaftGroups = &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}, {ID: 2}, {ID: 3, RaftGroup: 1}}}

func TestSummarize(t *testing.T) {
	read, insert := Statement{Text: "read"}, Statement{Text: "insert"}
	both := []Statement{read, insert}
	got := Summarize([]Sample{
		{Weight: 10, Statements: both[:1], Partitions: []object.PartitionID{3}, Accesses: []Access{{Table: 1, Partition: 3}}},
		// The row decides on the main partition, although it comes last and is outnumbered.
		{Weight: 4, Statements: both, Partitions: []object.PartitionID{1, 2}, Accesses: []Access{
			{Table: 1, Index: 5, Partition: 2}, {Table: 1, Index: 5, Partition: 2, ID: []byte("other")}, {Statement: 1, Table: 1, Partition: 1},
		}},
		{Weight: 2, Statements: both, Partitions: []object.PartitionID{1, 3}, Accesses: []Access{
			{Table: 1, Partition: 1}, {Statement: 1, Table: 2, Index: 6, ForeignKey: 7, Partition: 3},
		}},
		{Weight: 1, Statements: both[:1], Partitions: []object.PartitionID{1, 2, 3}, Accesses: []Access{{Table: 2, Search: true}}},
	}, twoRaftGroups)
	want := Summary{Samples: 4, Transactions: 17, SinglePartition: 10, SingleRaftGroup: 14, Crossings: []Crossing{
		{Cause{Statement: read, Table: 1, Index: 5}, 17, 4, 0},
		{Cause{Statement: insert, Table: 2, ForeignKey: 7}, 6, 2, 2},
		{Cause{Statement: read, Table: 2, Search: true}, 17, 1, 1},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestCurrent(t *testing.T) {
	const unchanged, altered, temporary, otherDatabase, dropped = 1, 2, 3, 4, 5
	snap := &catalog.Snapshot{Schemas: catalog.NewSchemaSet(catalog.Schema{ID: 1, Name: "public"}, catalog.Schema{ID: 2, Name: catalog.TemporaryPrefix + "7"})}
	snap.SetTables(map[object.TableID]*catalog.Table{
		unchanged:     {ID: unchanged, OID: unchanged, Schema: 1},
		altered:       {ID: altered, OID: altered, Schema: 1, Version: 1},
		temporary:     {ID: temporary, OID: temporary, Schema: 2, Version: 1},
		otherDatabase: {ID: otherDatabase, OID: otherDatabase, Schema: 3, Version: 1},
	})
	on := func(table object.OID, n int) []Sample {
		return slices.Repeat([]Sample{{Weight: 1, Accesses: []Access{{Table: table, Storage: object.TableID(table)}}}}, n)
	}
	for name, c := range map[string]struct {
		samples []Sample
		want    int
	}{
		"a busy table changes":      {slices.Concat(on(unchanged, 100), on(altered, 50), on(unchanged, 7)), 7},
		"a rare table changes":      {slices.Concat(on(unchanged, 100), on(altered, 1), on(unchanged, 100), on(altered, 1)), 200},
		"a temporary table changes": {slices.Concat(on(unchanged, 10), on(temporary, 10)), 20},
		"tables that are not there": {slices.Concat(on(unchanged, 10), on(otherDatabase, 10), on(dropped, 10)), 10},
	} {
		if got := len(Current(c.samples, snap)); got != c.want {
			t.Errorf("%s: got %d samples, want %d", name, got, c.want)
		}
	}
}
