package advisor

import "testing"

func TestSearchByColocatedKeyIsPredicted(t *testing.T) {
	for _, otherTenants := range []bool{false, true} {
		db := newDatabase()
		commenting(db)
		db.run(500, func() { db.search("comment", 2, db.Int64N(projects)) })
		db.run(500, func() { db.search("comment", 1, db.Int64N(10*projects)) })
		if otherTenants {
			db.run(50, func() { db.insert(insertComment, "comment", db.newID(), 0, 1) })
		}
		if got := db.advise(t).Prediction.Predicted.All.Share(); (got < 0.9) != otherTenants {
			t.Errorf("with authors from other tenants = %v, the predicted share is %.2f", otherTenants, got)
		}
	}
}
