package snapshots

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A dump must not start again because of objects that it cannot read.
func TestChangesObjectsIgnoresOtherDatabases(t *testing.T) {
	const database, own, temporary, foreign = 7, 100, 101, 102
	empty := &catalog.Snapshot{Schemas: catalog.NewSchemaSet(
		catalog.Schema{ID: own, Name: "s", Database: database}, catalog.Schema{ID: temporary, Name: catalog.TemporaryPrefix + "1", Database: database}, catalog.Schema{ID: foreign, Name: "s"},
	)}
	for schema, want := range map[object.OID]bool{own: true, temporary: false, foreign: false} {
		created := *empty
		created.PutTable(&catalog.Table{ID: 200, OID: 200, Schema: schema, Name: "t", Version: 1})
		altered := created
		altered.PutTable(&catalog.Table{ID: 200, OID: 200, Schema: schema, Name: "t", Version: 2})
		defined := *empty
		defined.PutDefinition(&catalog.Definition{OID: 201, Class: catalog.StatisticsClass, Schema: schema, Name: "d", Version: 1})
		for i, c := range [][2]*catalog.Snapshot{{empty, &created}, {&created, &altered}, {&altered, empty}, {empty, &defined}, {&defined, empty}} {
			if got := changesObjects(c[0], c[1], database); got != want {
				t.Errorf("schema %d, change %d: got %v", schema, i, got)
			}
		}
	}
}
