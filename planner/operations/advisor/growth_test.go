package advisor

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

func TestLookupTables(t *testing.T) {
	for _, c := range []struct {
		name, columns      string
		rows               int64
		referenced, lookup bool
	}{
		{"state", "id serial", 3, true, true},
		{"setting", "id serial", 3, false, true},
		{"item", "code", 50_000, false, true},
		{"plan", "id serial, created_at", 3, true, true},
		{"country", "id serial", 250, true, true},
		{"tag", "id serial", 600, true, false},
		{"icon", "id serial", 0, true, false},
		{"visit", "id serial", 250, false, false},
		{"login", "key, expires_at", 3, false, false},
		{"author", "id serial, created_at", 250, true, false},
		{"author", "id, email", 3, true, false},
		{"auth_users", "id", 3, true, false},
		{"board", "id, shop_id references shop", 3, true, false},
		{"board", "id, shop_id", 3, true, false},
	} {
		db := newDatabase()
		db.create("shop", 1, "id serial")
		db.create("sale", 1, "id serial", "shop_id references shop")
		db.create("stock", 1, "id serial", "shop_id references shop")
		db.create(c.name, 1, strings.Split(c.columns, ", ")...)
		if c.referenced {
			db.create("child", 1, "id serial", "parent references "+c.name)
		}
		tested := db.table(c.name)
		for i := range tested.Columns {
			if strings.HasSuffix(tested.Columns[i].Name, "_at") {
				tested.Columns[i].Type = datum.TimestampTZ
			}
		}
		db.sizes[db.table("shop").ID], db.sizes[tested.ID] = status.Size{Objects: 1000}, status.Size{Objects: c.rows}
		in := db.input()
		s := newSchema(&in)
		if s.findLookupTables(nil); s.byOID[tested.OID].growsWithUsers == c.lookup {
			t.Errorf("%+v: got the opposite result", c)
		}
	}
}
