package execute_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

const fewRowLocks = 32

// withEscalation runs a test in a transaction of each isolation level. Table t has the ids 1 to 200.
func withEscalation(t *testing.T, test func(f *fixture, tx *txn.Transaction)) {
	for _, level := range []txn.Isolation{txn.ReadCommitted, txn.RepeatableRead, txn.Serializable} {
		bubble.Run(t, fmt.Sprint("level ", level), func(t *testing.T) {
			f := newFixture(t, func(c *execute.Config, _ *execute.Dependencies) { c.RowLocks = fewRowLocks })
			f.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t)")
			tx := f.x.Begin(txn.Options{Isolation: level})
			test(f, tx)
			tx.Rollback()
			f.clean()
		})
	}
}

func (f *fixture) wantFewLocks() {
	f.t.Helper()
	if n := f.w.Locks(); n > fewRowLocks {
		f.t.Errorf("%d locks are held, want at most %d", n, fewRowLocks)
	}
}

func (f *fixture) wantUnlocked(mode, count string) {
	f.t.Helper()
	f.want(nil, "SELECT count(*) FROM (SELECT FROM t FOR "+mode+" SKIP LOCKED) s", count)
}

func TestLockingScansEscalate(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		f.must(tx, "SELECT FROM t WHERE id = 200 FOR NO KEY UPDATE")
		_ = tx.Savepoint("s")
		for _, query := range []string{
			"t WHERE id <= 150", "t ORDER BY id LIMIT 150", "t WHERE id IN (" + numbers(151) + ")",
			"t JOIN generate_series(1, 150) g ON id + 0 = g",
		} {
			f.want(tx, "SELECT count(*), sum(id) FROM (SELECT id FROM "+query+" FOR NO KEY UPDATE OF t) s", "150,11325")
			f.wantFewLocks()
			f.wantUnlocked("SHARE", "49")
			f.wantUnlocked("KEY SHARE", "200")
			_ = tx.RollbackTo("s")
			f.wantUnlocked("SHARE", "199")
		}
		if tx.BelowSerializable() && !tx.ReadWriteSet().Empty() {
			f.t.Error("the scans have left entries in the read/write set")
		}
		all := f.must(nil, "SELECT id FROM t")
		f.want(tx, "SELECT id FROM t FOR UPDATE", all)
		f.commit(tx)
		f.want(nil, "SELECT id FROM t FOR UPDATE", all)
	})
}

func TestHolderInsideEscalatedRangeCommits(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		other := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		f.must(other, "UPDATE t SET a = 100 WHERE id = 50")
		f.must(tx, "SELECT FROM t WHERE id <> 50 FOR UPDATE")
		f.fails(tx, "SELECT FROM t WHERE id = 50 FOR UPDATE NOWAIT", pgerror.LockNotAvailable)
		f.must(other, "UPDATE t SET a = a + 1 WHERE id = 50")
		f.commit(other)
		f.must(tx, "UPDATE t SET a = 1 WHERE id <> 50")
		f.commit(tx)
		f.want(nil, "SELECT sum(a) FROM t", "300")
	})
}

func TestEscalatedRangeAdmitsOtherRows(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		f.must(nil, "DELETE FROM t WHERE id IN (50, 51)")
		f.must(tx, "SELECT FROM t WHERE id <> 60 FOR UPDATE")
		f.wantFewLocks()
		other := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		f.want(other, "SELECT id FROM t FOR UPDATE SKIP LOCKED", "60")
		f.must(other, "INSERT INTO t (id, a) VALUES (50, 7)")
		f.must(nil, "INSERT INTO t (id, a) VALUES (51, 7)")
		f.commit(other)
		f.commit(tx)
	})
}

func TestInsertedRowsGetNoRange(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		f.must(tx, "INSERT INTO child SELECT 2 * g, g FROM generate_series(1, 150) g")
		f.must(tx, "INSERT INTO child VALUES (1000, 151)")
		if others := f.w.Locks() - 151; others < 0 || others > fewRowLocks { // the rows have not spilled, so each keeps its lock
			f.t.Errorf("%d locks are held besides those of the new rows", others)
		}
		f.wantUnlocked("UPDATE", "49")
		f.wantUnlocked("NO KEY UPDATE", "200")
		f.must(nil, "INSERT INTO child VALUES (101, 50)")
		f.commit(tx)
		f.want(nil, "SELECT count(*) FROM child", "152")
	})
}

func TestLossOfEscalatedLocksIsNoticed(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		f.must(tx, "SELECT FROM t FOR UPDATE")
		f.w.LoseLocks(tx.ID())
		f.commitFails(tx, pgerror.SerializationFailure)
	})
}

func TestLargeScanLocksRowsThatAppear(t *testing.T) {
	withEscalation(t, func(f *fixture, tx *txn.Transaction) {
		var inserted atomic.Bool
		f.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "lock" && !inserted.Swap(true) {
				f.must(nil, "INSERT INTO t VALUES (300, 0)")
			}
			return nil
		})
		returned, unlocked := "201", "0"
		if tx.BelowSerializable() {
			returned, unlocked = "200", "1"
		}
		f.want(tx, "SELECT count(*) FROM (SELECT FROM t FOR UPDATE) s", returned)
		f.wantUnlocked("SHARE", unlocked)
	})
}
