package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestSchemasOfDatabases(t *testing.T) {
	const shop, empty = 30000, 30001
	whole := &Snapshot{Schemas: NewSchemaSet(SystemSchemas()...)}
	if whole.ForDatabase(0) != whole {
		t.Error("the only database got a copy of the catalog")
	}
	// The two schemas swap their names.
	whole.Schemas.Update([]Schema{{ID: 20000, Name: "a", Database: shop}, {ID: 20001, Name: "public", Database: shop}, {ID: 20002, Name: "a"}}, nil)
	whole.Schemas.Update([]Schema{{ID: 20000, Name: "public", Database: shop}, {ID: 20001, Name: "a", Database: shop}}, []object.OID{InformationSchema})
	for database, want := range map[object.OID]string{
		0: "a=20002 pg_catalog=11 public=2200 ssmr=13208", shop: "a=20001 pg_catalog=11 public=20000 ssmr=13208", empty: "pg_catalog=11 ssmr=13208",
	} {
		snap := whole.ForDatabase(database)
		var listed []string
		for _, s := range snap.Schemas.Sorted() {
			listed = append(listed, fmt.Sprintf("%s=%d", s.Name, s.ID))
		}
		if got := strings.Join(listed, " "); got != want {
			t.Errorf("database %d lists %s, want %s", database, got, want)
		}
		for s := range whole.Schemas.All() {
			visible := strings.Contains(want, fmt.Sprintf("%s=%d", s.Name, s.ID))
			if byID, byName := snap.SchemaByID(s.ID) == s, snap.Schema(s.Name) == s; byID != visible || byName != visible {
				t.Errorf("database %d finds %+v by ID: %v, and by name: %v, want %v", database, s, byID, byName, visible)
			}
		}
	}
}
