package advisor

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
)

func TestSamplesDecideOnSchemaGroups(t *testing.T) {
	for _, crossing := range []bool{false, true} {
		db, names := newDatabase(), []string{"a", "b", "c", "d", "e", "f"}
		for _, name := range names {
			db.create(name, 1, "id")
		}
		db.run(600, func() {
			i := db.IntN(len(names))
			if db.search(names[i], -1, 0); crossing {
				i = (i + 1) % len(names)
			}
			db.update(names[i], db.Int64N(1000))
		})
		for _, name := range names {
			moved := *db.table(name)
			moved.Schema, moved.Name = db.oid(), "item"
			db.snap.Schemas.Put(catalog.Schema{ID: moved.Schema, Name: name})
			db.snap.PutTable(&moved)
		}
		advice := db.advise(t)
		switch share := advice.Prediction.Predicted.All.Share(); {
		case crossing && len(advice.Changes) > 0:
			t.Errorf("transactions across schemas got the advice %v, want none", advice.Changes)
		case !crossing && (len(advice.Changes) != len(names) || share < 0.99):
			t.Errorf("transactions within schemas got %d changes and the share %.2f, want %d and 1", len(advice.Changes), share, len(names))
		}
	}
}
