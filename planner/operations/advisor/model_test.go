package advisor

import (
	"testing"

	"github.com/ssmr/ssmr/internal/observe/workload"
)

func TestPredictionsForOneRow(t *testing.T) {
	readEntry := func(db *database, id int64) {
		table := db.table("token")
		db.record(workload.Access{Table: table.OID, Index: table.Indexes[0].OID, ID: []byte(objectID(table.Indexes[0].Entries, id+5000))})
	}
	for _, c := range []struct {
		name  string
		run   func(db *database, id int64)
		local bool
	}{
		{"a query by a unique key", func(db *database, id int64) { readEntry(db, id); db.read("token", id) }, true},
		{"an update by a unique key", func(db *database, id int64) { readEntry(db, id); db.update("token", id) }, false},
		{"a row that is deleted later", func(db *database, id int64) {
			db.read("tenant", id)
			db.read("token", 1000)
			if len(db.samples) == 400 {
				db.access(workload.Delete, "token", 1000)
			}
		}, true},
	} {
		db := newDatabase()
		db.create("tenant", 1, "id")
		db.create("token", 1, "id", "tenant_id references tenant", "secret unique")
		for id := range int64(100) {
			db.store("tenant", id)
			db.store("token", id, id, id+5000)
		}
		db.run(400, func() { c.run(db, db.Int64N(100)) })
		in := db.input()
		in.Tenant = db.table("tenant")
		advice, err := Advise(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		if share := advice.Prediction.Predicted.All.Share(); share > 0.95 != c.local {
			t.Errorf("%s: the predicted share is %.2f, want local = %t", c.name, share, c.local)
		}
	}
}
