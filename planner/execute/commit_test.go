package execute_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
)

// TestParentWithLostLock checks that a READ COMMITTED transaction cannot commit the deletion of a parent row if it
// lost the row lock and a child row was then inserted.
func TestParentWithLostLock(t *testing.T) { bubble.Test(t, testParentWithLostLock) }

func testParentWithLostLock(t *testing.T) {
	for _, key := range []string{"", "ON DELETE CASCADE", "ON DELETE SET NULL"} {
		for _, goesOn := range []bool{false, true} {
			b := newBank(t, "chosen") // row n is in partition n % 3 + 1
			b.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a " + key + ")")
			tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
			b.must(tx, "DELETE FROM a WHERE id = 1")
			b.w.LoseLocks(tx.ID())
			b.must(nil, "INSERT INTO child VALUES (1, 1)")
			if goesOn { // take another lock in the same partition
				b.fails(tx, "UPDATE a SET n = 0 WHERE id = 4", pgerror.SerializationFailure)
			}
			if err := tx.Commit(context.Background()); code(err) != pgerror.SerializationFailure {
				t.Errorf("%q, %v: COMMIT leaves an orphan: %v", key, goesOn, err)
			}
		}
	}
}

// TestSerializableParentWithLostLock checks that a serializable delete of a parent row cannot commit if it lost its lock.
// A READ COMMITTED transaction has found the parent since, and neither commit would notice the other.
func TestSerializableParentWithLostLock(t *testing.T) {
	bubble.Test(t, testSerializableParentWithLostLock)
}

func testSerializableParentWithLostLock(t *testing.T) {
	for _, key := range []string{"", "ON DELETE CASCADE", "ON DELETE SET NULL"} {
		b := newBank(t, "hash")
		b.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a " + key + ")")
		deletes, inserts := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		b.must(deletes, "DELETE FROM a WHERE id = 1")
		b.w.LoseLocks(deletes.ID())
		b.must(inserts, "INSERT INTO child VALUES (1, 1)")
		b.commitFails(deletes, pgerror.SerializationFailure)
		b.commit(inserts)
	}
}

// TestParentIsLockedBeyondLockLimit checks that a serializable transaction locks a parent row that it deletes, although it
// already holds locking.MaxLocks locks.
func TestParentIsLockedBeyondLockLimit(t *testing.T) {
	bubble.Test(t, testParentIsLockedBeyondLockLimit)
}

func testParentIsLockedBeyondLockLimit(t *testing.T) {
	b := newBank(t, "hash")
	b.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a)")
	b.run("CREATE TABLE large (id int PRIMARY KEY)")
	tx := b.x.Begin(txn.Options{})
	defer tx.Rollback()
	b.must(tx, fmt.Sprintf("INSERT INTO large SELECT generate_series(1, %d)", locking.MaxLocks))
	for id, where := range map[int]string{1: "id = 1", 2: "id > 1 AND id < 3"} {
		b.must(tx, "DELETE FROM a WHERE "+where)
		b.fails(nil, fmt.Sprintf("SELECT n FROM a WHERE id = %d FOR KEY SHARE NOWAIT", id), pgerror.LockNotAvailable)
	}
}

// TestParentWithoutLocks is like TestParentWithLostLock, but the transaction releases its own locks. That happens
// when a session prepares to replay a transaction, and continues with the original after the replay fails.
func TestParentWithoutLocks(t *testing.T) { bubble.Test(t, testParentWithoutLocks) }

func testParentWithoutLocks(t *testing.T) {
	b := newBank(t, "hash")
	b.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a)")
	tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
	b.must(tx, "DELETE FROM a WHERE id = 1")
	tx.Unlock()
	b.must(nil, "INSERT INTO child VALUES (1, 1)")
	b.commitFails(tx, pgerror.SerializationFailure)
}

// TestChildWithLostLock checks that the insert of a child row cannot commit if it lost its lock on the parent and a
// READ COMMITTED transaction deleted the parent. The deleting transaction does not search for children again.
func TestChildWithLostLock(t *testing.T) { bubble.Test(t, testChildWithLostLock) }

func testChildWithLostLock(t *testing.T) {
	b := newBank(t, "hash")
	b.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a)")
	inserts, deletes := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
	b.must(inserts, "INSERT INTO child VALUES (1, 1)")
	b.w.LoseLocks(inserts.ID())
	b.must(deletes, "DELETE FROM a WHERE id = 1")
	b.commitFails(inserts, pgerror.SerializationFailure)
	b.commit(deletes)
}

// TestLostLockIsTakenAgainAfterMove checks that a second lock in a row's new partition does not hide the loss of the first
// one, even after the transaction has released its other locks in the old partition.
func TestLostLockIsTakenAgainAfterMove(t *testing.T) {
	bubble.Test(t, testLostLockIsTakenAgainAfterMove)
}

func testLostLockIsTakenAgainAfterMove(t *testing.T) {
	b := newBank(t, "chosen") // rows 1 and 4 share a partition
	tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
	b.must(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE")
	tx.Savepoint("s")
	b.must(tx, "SELECT n FROM a WHERE id = 4 FOR UPDATE")
	b.w.LoseLocks(tx.ID())
	b.move(1)
	b.must(nil, "UPDATE a SET n = 7 WHERE id = 1")
	b.must(tx, "SELECT n FROM a WHERE n = 7 FOR UPDATE")
	if err := tx.RollbackTo("s"); err != nil {
		t.Fatal(err)
	}
	b.commitFails(tx, pgerror.SerializationFailure)
}

// TestScannedRowsAreLockedInOwningPartition checks that a row found by a scan is locked in the partition that stores it,
// even if the node's directory cache is stale. A lock in the wrong Raft group would not prevent inserting children
// of a deleted parent.
func TestScannedRowsAreLockedInOwningPartition(t *testing.T) {
	bubble.Test(t, testScannedRowsAreLockedInOwningPartition)
}

func testScannedRowsAreLockedInOwningPartition(t *testing.T) {
	b := newBank(t, "hash")
	b.run("UPDATE a SET n = 7 WHERE id = 1")
	b.move(1)
	b.w.SetCached(b.id(1), object.Location{})
	tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
	defer tx.Rollback()
	b.must(tx, "DELETE FROM a WHERE n = 7")
	if held, lives := b.w.Held(), b.w.Where(b.id(1))[0]; len(held) != 1 || held[0].Partition != lives {
		t.Errorf("the row lives in partition %d; locks: %q", lives, fmt.Sprint(held))
	}
}

// TestReadColumnsAreValidatedAfterRangeUpdate checks that the columns that a transaction read from a row are still validated when
// a range UPDATE later writes the row, in a large transaction. The partition has too many recent changes to list them
// individually.
func TestReadColumnsAreValidatedAfterRangeUpdate(t *testing.T) {
	bubble.Test(t, testReadColumnsAreValidatedAfterRangeUpdate)
}

func testReadColumnsAreValidatedAfterRangeUpdate(t *testing.T) {
	b := newBank(t, "chosen") // row n is in partition n % 3 + 1
	b.run("CREATE TABLE busy (id int PRIMARY KEY) WITH (placement = 'chosen')")
	b.run("CREATE TABLE large (id int PRIMARY KEY) WITH (placement = 'chosen')")
	b.run("ALTER TABLE a ADD COLUMN x int")
	tx := b.x.Begin(txn.Options{})
	defer tx.Rollback()
	b.must(tx, fmt.Sprintf("INSERT INTO large SELECT 3 * g FROM generate_series(1, %d) AS g", locking.MaxLocks))
	b.want(tx, "SELECT n FROM a WHERE id = 1", "100")
	b.must(tx, "SELECT n FROM a WHERE id > 50")
	b.run("UPDATE a SET n = n + 10 WHERE id = 1")
	b.run("INSERT INTO busy SELECT 3 * g + 1 FROM generate_series(1, 100) AS g")
	b.fails(tx, "UPDATE a SET n = 101 WHERE id < 2", pgerror.SerializationFailure)
}

// TestLockingQueryIsConsistent checks that an autocommit SELECT FOR UPDATE sees either all or none of a concurrent
// transaction's writes.
func TestLockingQueryIsConsistent(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		other := b.x.Begin(txn.Options{})
		b.must(other, "UPDATE a SET n = 90 WHERE id = 1")
		b.must(other, "INSERT INTO a VALUES (50, 10)")
		var committed atomic.Bool
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "lock" && !committed.Swap(true) {
				b.commit(other)
			}
			return nil
		})
		b.want(nil, "SELECT id, n FROM a ORDER BY id FOR UPDATE", "1,90 2,100 3,100 4,100 5,100 6,100 50,10")
	})
}

// TestInsertFromMaterializedCTE checks that an INSERT is atomic with the reads of a materialized CTE that supplies its
// rows.
func TestInsertFromMaterializedCTE(t *testing.T) {
	for _, sql := range []string{
		"WITH s AS MATERIALIZED (SELECT n FROM a WHERE id = 1) INSERT INTO a SELECT 50, n FROM s",
		"WITH s AS (SELECT n FROM a WHERE id = 1) INSERT INTO a SELECT 50, n FROM s UNION SELECT 50, n FROM s",
	} {
		both(t, func(t *testing.T, b *bank) {
			var changed atomic.Bool
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if (step == "write" || step == "transact") && !changed.Swap(true) {
					b.must(nil, "UPDATE a SET n = 1 WHERE id = 1")
					b.want(nil, "SELECT n FROM a WHERE id = 50", "")
				}
				return nil
			})
			b.must(nil, sql)
			b.want(nil, "SELECT n FROM a WHERE id = 50", "1")
		})
	}
}

// TestCascadeFindsRekeyedChild checks that a cascading update under READ COMMITTED keeps searching for a child row
// whose primary key changes repeatedly just before the row is locked.
func TestCascadeFindsRekeyedChild(t *testing.T) { bubble.Test(t, testCascadeFindsRekeyedChild) }

func testCascadeFindsRekeyedChild(t *testing.T) {
	b := newBank(t, "hash")
	b.run("CREATE TABLE child (parent int REFERENCES a ON UPDATE CASCADE, k int, PRIMARY KEY (parent, k))")
	b.run("INSERT INTO child VALUES (1, 0)")
	var searched, busy atomic.Bool
	left := 5
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		switch {
		case busy.Load():
		case step == "snapshot":
			searched.Store(true)
		case step == "lock" && searched.Swap(false) && left > 0:
			busy.Store(true)
			b.must(nil, "UPDATE child SET k = k + 1")
			left--
			busy.Store(false)
		}
		return nil
	})
	tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
	b.must(tx, "UPDATE a SET id = 70 WHERE id = 1")
	b.commit(tx)
	b.want(nil, "SELECT parent FROM child", "70")
}

// TestLockingQueryLocksInOwningPartition is like TestScannedRowsAreLockedInOwningPartition, for SELECT FOR UPDATE.
func TestLockingQueryLocksInOwningPartition(t *testing.T) {
	bubble.Test(t, testLockingQueryLocksInOwningPartition)
}

func testLockingQueryLocksInOwningPartition(t *testing.T) {
	for _, rest := range []string{"WHERE n = 7 FOR UPDATE", "ORDER BY id FOR UPDATE", "ORDER BY n LIMIT 2 FOR UPDATE", "WHERE n = 7 FOR UPDATE SKIP LOCKED"} {
		b := newBank(t, "hash")
		b.run("UPDATE a SET n = 7 WHERE id = 1")
		b.move(1)
		b.w.SetCached(b.id(1), object.Location{})
		tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		b.must(tx, "SELECT id FROM a "+rest)
		lives, locked := b.w.Where(b.id(1))[0], false
		for _, held := range b.w.Held() {
			locked = locked || held.Object == b.id(1) && held.Partition == lives
		}
		if !locked {
			t.Errorf("%s: the row lives in partition %d; locks: %q", rest, lives, fmt.Sprint(b.w.Held()))
		}
		tx.Rollback()
	}
}
