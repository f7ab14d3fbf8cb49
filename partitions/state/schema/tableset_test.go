package schema

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestTableSet(t *testing.T) {
	const n = 3 * pageTables
	set := TableSet{}
	for id := object.TableID(0); id < n; id += 3 {
		set.Add(id)
	}
	copied := maps.Clone(set)
	for id := object.TableID(1); id < n; id += 3 {
		copied.Add(id)
	}
	for id := range object.TableID(n + pageTables) {
		if set.Has(id) != (id < n && id%3 == 0) || copied.Has(id) != (id < n && id%3 != 2) {
			t.Fatalf("table %d: %v, and %v in the copy", id, set.Has(id), copied.Has(id))
		}
	}
}
