package clusterview

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// memoryRecords is a RecordStore that crashes after a number of writes.
type memoryRecords struct {
	records    map[string][]byte
	writesLeft int
	written    int // in bytes
}

func (m *memoryRecords) NodeRecord(name string) ([]byte, bool, error) {
	value, found := m.records[name]
	return value, found, nil
}

func (m *memoryRecords) SetNodeRecord(name string, value []byte) error {
	if m.writesLeft == 0 {
		return errors.New("crash")
	}
	m.writesLeft--
	m.records[name] = value
	m.written += len(value)
	return nil
}

// withSchemas returns the next version of a catalog, which has n more schemas.
func withSchemas(snap *catalog.Snapshot, n int) *catalog.Snapshot {
	next := *snap
	next.Version++
	for range n {
		id := catalog.FirstOID + object.OID(next.Schemas.Len())
		next.Schemas.Put(catalog.Schema{ID: id, Name: fmt.Sprint("s", id)})
	}
	return &next
}

// A save writes only the changes, and a crash during any save leaves the old or the new catalog.
func TestSavedCatalog(t *testing.T) {
	old := withSchemas(oraclestate.InitialCatalog(), 100)
	upgraded := withSchemas(old, 0)
	upgraded.Cluster.Version, upgraded.Cluster.Revision = format.Version, 1
	small := withSchemas(upgraded, 1)
	large := withSchemas(small, 2*minLogGrowth)
	rewritten := withSchemas(large, 1)
	count := func(snap *catalog.Snapshot) int {
		if snap == nil {
			return len(catalog.SystemSchemas())
		}
		return snap.Schemas.Len()
	}

	records := make(map[string][]byte)
	var saved *catalog.Snapshot
	for step, next := range []*catalog.Snapshot{old, upgraded, small, large, rewritten, nil} {
		for writes := 0; ; writes++ {
			store := &memoryRecords{records: maps.Clone(records), writesLeft: writes}
			crash := saveCatalog(store, saved, next)
			got, err := LoadSavedCatalog(store)
			if err != nil || count(got) != count(next) && (crash == nil || count(got) != count(saved)) {
				t.Fatalf("step %d after %d writes: loaded %d schemas and %v, want %d", step, writes, count(got), err, count(next))
			}
			if crash != nil {
				continue
			}
			if isIncremental := store.written < 500; next != nil && next != large && isIncremental != (next == small) {
				t.Errorf("step %d wrote %d bytes", step, store.written)
			}
			records, saved = store.records, next
			break
		}
	}
	for name, value := range records {
		if len(value) > 0 && name != CatalogLogRecord {
			t.Errorf("record %s is left after the catalog was discarded", name)
		}
	}
}
