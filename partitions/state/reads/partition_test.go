package reads

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Nothing stays cached for a dropped table, because clients can create and drop any number of tables.
func TestDroppedTablesAreEvicted(t *testing.T) {
	const table = object.TableID(1)
	m := new(Partition)
	m.Configure(Config{ColumnCacheBytes: 1 << 20}, new(locks.WriteIntents))
	m.Start(nil, nil, 1, map[object.TableID]stored.Size{table: {Objects: 5000}}, &InFlightSet{})
	isKept := func() bool {
		return m.columns.Read(table, 1, nil, func(uint64, int) ([]object.ID, bool) { return nil, true }) != nil
	}
	if isKept() || !isKept() {
		t.Fatal("columns should be cached from the second read on")
	}
	m.PublishSizes([]object.TableID{table}, nil)
	if isKept() {
		t.Error("the cache retains a dropped table")
	}
}
