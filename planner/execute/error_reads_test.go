package execute_test

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// failing lists statements that fail, each with its SQLSTATE and a write that would remove or change the error.
// Accounts 1 to 6 have a balance of 100, except account 3, which has 0.
var failing = []struct{ name, sql, code, change string }{
	{"projection of a key", "SELECT 1 / n FROM a WHERE id = 3", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"filter of a key", "SELECT id FROM a WHERE id = 3 AND 1 / n > 0", pgerror.DivisionByZero, "DELETE FROM a WHERE id = 3"},
	{"several keys", "SELECT 1 / n FROM a WHERE id IN (1, 2, 3)", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"projection of a scan", "SELECT 1 / n FROM a", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"filter of a scan", "SELECT id FROM a WHERE 1 / n > 0 ORDER BY id DESC", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"aggregate", "SELECT sum(1 / n) FROM a", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"cast", "SELECT (n * 1000)::smallint FROM a WHERE id = 1", pgerror.NumericValueOutOfRange, "UPDATE a SET n = 1 WHERE id = 1"},
	{"duplicate key", "INSERT INTO a VALUES (1, 1)", pgerror.UniqueViolation, "DELETE FROM a WHERE id = 1"},
	{"duplicate key among others", "INSERT INTO a VALUES (70, 1), (1, 1), (71, 1)", pgerror.UniqueViolation, "DELETE FROM a WHERE id = 1"},
	{"update of a key", "UPDATE a SET n = 1 / n WHERE id = 3", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"update of all", "UPDATE a SET n = 1 / n", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"delete of a range", "DELETE FROM a WHERE id < 6 AND 1 / n > 0", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"check", "UPDATE a SET n = n - 50 WHERE id IN (1, 3)", pgerror.CheckViolation, "UPDATE a SET n = 70 WHERE id = 3"},
	{"conflict action", "INSERT INTO a VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET n = 1 / a.n", pgerror.DivisionByZero, "DELETE FROM a WHERE id = 3"},
	{"source of an insert", "INSERT INTO a SELECT id + 100, 1 / n FROM a", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"lock of a key", "SELECT 1 / n FROM a WHERE id = 3 FOR UPDATE NOWAIT", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"locks of a range", "SELECT 1 / n FROM a FOR UPDATE", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"locks of a range, some skipped", "SELECT 1 / n FROM a FOR UPDATE SKIP LOCKED", pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
	{"locks of a join, some skipped", "SELECT g / n FROM a JOIN generate_series(1, 4) g ON g >= id FOR UPDATE OF a SKIP LOCKED",
		pgerror.DivisionByZero, "UPDATE a SET n = 1 WHERE id = 3"},
}

func prepareErrorCases(b *bank) {
	b.must(nil, "ALTER TABLE a ADD CHECK (n >= 0)")
	b.must(nil, "UPDATE a SET n = 0 WHERE id = 3")
}

// TestErrorRowsJoinReadSet checks that the rows that caused an error join the read set, because the error reveals
// information about them. They stay there after ROLLBACK TO SAVEPOINT.
func TestErrorRowsJoinReadSet(t *testing.T) {
	for _, c := range failing {
		t.Run(c.name, func(t *testing.T) {
			both(t, func(t *testing.T, b *bank) {
				prepareErrorCases(b)
				for _, changed := range []bool{false, true} {
					tx := b.x.Begin(txn.Options{})
					if err := tx.Savepoint("s"); err != nil {
						t.Fatal(err)
					}
					b.fails(tx, c.sql, c.code)
					if err := tx.RollbackTo("s"); err != nil {
						t.Fatal(err)
					}
					b.must(tx, "INSERT INTO a VALUES (50, 1)")
					if !changed {
						b.commit(tx)
						b.must(nil, "DELETE FROM a WHERE id = 50")
						continue
					}
					b.must(nil, c.change)
					b.commitFails(tx, pgerror.SerializationFailure)
				}
			})
		})
	}
}

// TestErrorsAreConsistentWithEarlierReads checks that a statement reports a serialization failure instead of an error from a state
// that is inconsistent with the transaction's earlier reads.
func TestErrorsAreConsistentWithEarlierReads(t *testing.T) {
	for _, c := range failing {
		t.Run(c.name, func(t *testing.T) {
			both(t, func(t *testing.T, b *bank) {
				prepareErrorCases(b)
				for id := 4; id <= accounts; id++ { // covers the failing row's partition and others
					tx := b.x.Begin(txn.Options{})
					b.must(tx, "SELECT n FROM a WHERE id = "+string(rune('0'+id)))
					b.must(nil, "UPDATE a SET n = n + 1 WHERE id = "+string(rune('0'+id)))
					b.fails(tx, c.sql, pgerror.SerializationFailure)
					tx.Rollback()
				}
			})
		})
	}
}

// TestOverwrittenValueCausesNoError checks that a stored value that the transaction has overwritten cannot cause an error in
// later statements.
func TestOverwrittenValueCausesNoError(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		prepareErrorCases(b)
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = 100 WHERE id = 3")
		b.want(tx, "SELECT count(*) FROM a WHERE 1 / n = 0", "6")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE 1 / n = 0")
		b.commit(tx)
		b.want(nil, "SELECT sum(n) FROM a", "606")
	})
}

// TestErrorAfterFirstRowsJoinsReadSet checks that the row that caused an error joins the read set even if the query has already
// returned rows.
func TestErrorAfterFirstRowsJoinsReadSet(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		prepareErrorCases(b)
		b.w.ChunkBytes = 1
		tx := b.x.Begin(txn.Options{})
		e, err := b.startIn(context.Background(), "SELECT id, 1 / (n + id - 6) FROM a ORDER BY id", tx)
		if err != nil {
			t.Fatal(err)
		}
		b.must(nil, "UPDATE a SET n = 0 WHERE id = 6")
		if _, _, err := drain(e); code(err) != pgerror.DivisionByZero {
			t.Fatal(err)
		}
		e.Close()
		b.must(tx, "INSERT INTO a VALUES (50, 1)")
		b.must(nil, "UPDATE a SET n = 1 WHERE id = 6")
		b.commitFails(tx, pgerror.SerializationFailure)
	})
}
