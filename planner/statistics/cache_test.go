package statistics

import (
	"context"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestRegionalStatisticsAreNotSaved(t *testing.T) {
	memoryOnly := map[object.OID]bool{}
	c := NewCache(Config{
		Dir:        t.TempDir(),
		Sample:     func(context.Context, *catalog.Table, float64, bool) (*Table, error) { return new(Table), nil },
		Exists:     func(object.OID) bool { return true },
		MemoryOnly: func(table object.OID) bool { return memoryOnly[table] },
	})
	defer c.Close()
	regional := &catalog.Table{OID: 3, Rules: catalog.PlacementRules{Require: map[string]string{"region": "eu"}}}
	for _, table := range []*catalog.Table{{OID: 1}, {OID: 2}, regional} {
		if err := c.Refresh(context.Background(), table, 0, false); err != nil || c.Peek(table) == nil {
			t.Fatalf("table %d has no statistics: %v", table.OID, err)
		}
	}
	if got := c.files.list(); !slices.Equal(got, []object.OID{1, 2}) {
		t.Errorf("tables %v have files", got)
	}
	memoryOnly[2] = true
	if c.Purge(); !slices.Equal(c.files.list(), []object.OID{1}) {
		t.Errorf("after the purge, tables %v have files", c.files.list())
	}
}
