package execute_test

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestReadOnlyReadsOneSnapshot changes and moves rows during a READ ONLY transaction. With every access method, the
// transaction must succeed and see the state as of its first statement.
func TestReadOnlyReadsOneSnapshot(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{ReadOnly: true})
		b.must(nil, "UPDATE a SET n = 50 WHERE id = 6") // visible, because the snapshot is not taken yet
		b.want(tx, "SELECT n FROM a WHERE id = 1", "100")
		b.must(nil, "UPDATE a SET n = 7")
		b.must(nil, "DELETE FROM a WHERE id IN (1, 2)")
		b.must(nil, "INSERT INTO a VALUES (1, 8), (9, 9)")
		for id := int64(3); id < 6; id++ { // the directory does not keep the old locations
			at := b.w.Where(b.id(id))[0]
			b.w.Depart(b.id(id), at%3+1)
			b.w.Arrive(b.id(id))
		}
		for sql, want := range map[string]string{
			"SELECT id, n FROM a ORDER BY id":                              "1,100 2,100 3,100 4,100 5,100 6,50",
			"SELECT id, n FROM a ORDER BY id DESC LIMIT 2":                 "6,50 5,100",
			"SELECT count(*), sum(n) FROM a":                               "6,550",
			"SELECT n FROM a WHERE id = 1":                                 "100",
			"SELECT n FROM a WHERE id = 2":                                 "100",
			"SELECT n FROM a WHERE id = 4":                                 "100",
			"SELECT n FROM a WHERE id = 9":                                 "",
			"SELECT id, n FROM a WHERE id IN (9, 6, 2, 4) ORDER BY id":     "2,100 4,100 6,50",
			"SELECT id, n FROM a WHERE id BETWEEN 5 AND 9 ORDER BY n DESC": "5,100 6,50",
		} {
			b.want(tx, sql, want)
		}
		b.want(nil, "SELECT count(*), sum(n) FROM a", "6,45")
		b.commit(tx)
	})
}

// TestReadOnlyUndoneBySavepoint checks that a transaction reads from a snapshot only if it can never write. ROLLBACK
// TO SAVEPOINT can undo a switch to READ ONLY.
func TestReadOnlyUndoneBySavepoint(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		if err := tx.Savepoint("s"); err != nil {
			t.Fatal(err)
		}
		tx.SetReadOnly(true)
		b.want(tx, "SELECT n FROM a WHERE id = 1", "100")
		if err := tx.RollbackTo("s"); err != nil {
			t.Fatal(err)
		}
		tx.SetReadOnly(false)
		b.must(nil, "UPDATE a SET n = 7 WHERE id = 1")
		b.fails(tx, "UPDATE a SET n = 1 WHERE id = 2", pgerror.SerializationFailure)
		tx.Rollback()

		tx = b.x.Begin(txn.Options{ReadOnly: true})
		if err := tx.Savepoint("s"); err != nil { // some drivers set a savepoint before each statement
			t.Fatal(err)
		}
		b.want(tx, "SELECT n FROM a WHERE id = 1", "7")
		b.must(nil, "UPDATE a SET n = 8 WHERE id = 1")
		b.want(tx, "SELECT n FROM a WHERE id IN (1, 2) ORDER BY id", "7 100")
		b.commit(tx)
	})
}

// TestLostSnapshot checks that a READ ONLY transaction fails, instead of reading a different state, if its snapshot
// is lost or a table has been altered.
func TestLostSnapshot(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		begin := func() *txn.Transaction {
			tx := b.x.Begin(txn.Options{ReadOnly: true})
			b.must(tx, "SELECT n FROM a WHERE id = 1")
			return tx
		}
		for i, lost := range []error{pgerror.New(pgerror.SerializationFailure, "gone"), pgerror.New(pgerror.SnapshotTooOld, "old")} {
			tx := begin()
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "read" {
					return lost
				}
				return nil
			})
			for _, sql := range []string{"SELECT n FROM a WHERE id = 1", "SELECT sum(n) FROM a"} {
				b.fails(tx, sql, []string{pgerror.SerializationFailure, pgerror.SnapshotTooOld}[i])
			}
			b.w.SetHook(nil)
			tx.Rollback()
		}
		tx := begin()
		tx.Unlock() // as if DDL could not reach the node that holds the table locks
		b.must(nil, "ALTER TABLE a ADD COLUMN extra int")
		b.fails(tx, "SELECT sum(n) FROM a", pgerror.SerializationFailure)
		tx.Rollback()
	})
}

// TestReadOnlyCost checks that a point lookup in a READ ONLY transaction costs exactly one read request.
func TestReadOnlyCost(t *testing.T) { bubble.Test(t, testReadOnlyCost) }

func testReadOnlyCost(t *testing.T) {
	b := newBank(t, "hash")
	tx := b.x.Begin(txn.Options{ReadOnly: true})
	b.must(tx, "SELECT n FROM a WHERE id = 1")
	for step, want := range map[string]int64{"read": accounts, "snapshot": 0, "validate": 0, "transact": 0} {
		calls := b.count(step)
		for id := range accounts {
			b.must(tx, fmt.Sprintf("SELECT n FROM a WHERE id = %d", id+1))
		}
		if calls.Load() != want {
			t.Errorf("%d calls of %s for %d look-ups", calls.Load(), step, accounts)
		}
	}
	b.commit(tx)
}
