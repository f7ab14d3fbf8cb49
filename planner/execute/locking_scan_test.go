package execute_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestForUpdate checks that row locks block other writers and lock requests until the transaction ends.
func TestForUpdate(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, where := range []string{"id = 1", "id IN (1, 2)", "id < 3", "n = 100 AND id < 3"} {
			tx, other := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{})
			b.must(tx, "SELECT id, n FROM a WHERE "+where+" ORDER BY id FOR UPDATE")
			b.fails(other, "SELECT n FROM a WHERE id = 1 FOR UPDATE NOWAIT", pgerror.LockNotAvailable)
			b.fails(other, "SELECT n FROM a WHERE id <= 1 FOR SHARE NOWAIT", pgerror.LockNotAvailable)
			b.want(other, "SELECT n FROM a WHERE id = 1", "100") // plain reads do not block
			b.s.LockTimeout = 5 * time.Millisecond
			b.fails(nil, "UPDATE a SET n = 5 WHERE id = 1", pgerror.LockNotAvailable)
			b.fails(nil, "UPDATE a SET n = 5", pgerror.LockNotAvailable)
			b.fails(nil, "SELECT n FROM a WHERE id = 1 FOR UPDATE", pgerror.LockNotAvailable)
			b.s.LockTimeout = 0
			other.Rollback()
			b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
			b.want(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE", "101")
			b.commit(tx)
			b.must(nil, "UPDATE a SET n = 100 WHERE id = 1")
		}
	})
}

// TestForUpdateWaits checks that SELECT FOR UPDATE waits for a locked row and then sees the lock holder's write.
func TestForUpdateWaits(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, sql := range []string{
			"SELECT n FROM a WHERE id = 1 FOR UPDATE", "SELECT n FROM a WHERE n > 0 AND id < 2 FOR UPDATE",
			"SELECT n FROM a WHERE id < 2 ORDER BY n DESC LIMIT 1 FOR UPDATE",
		} {
			for _, inside := range []bool{true, false} {
				b.must(nil, "UPDATE a SET n = 100 WHERE id = 1")
				tx := b.x.Begin(txn.Options{})
				b.must(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE")
				b.must(tx, "UPDATE a SET n = 7 WHERE id = 1")
				asked, once := make(chan struct{}), sync.Once{}
				b.w.SetHook(func(step string, _ object.PartitionID) error {
					if step == "lock" {
						once.Do(func() { close(asked) })
					}
					return nil
				})
				done := make(chan string)
				go func() {
					var other *txn.Transaction
					if inside {
						other = b.x.Begin(txn.Options{})
						defer other.Rollback()
					}
					out, _, err := b.in(other, sql)
					if err == nil && other != nil {
						_, _, err = b.in(other, "UPDATE a SET n = n + 1 WHERE id = 1")
					}
					if err == nil && other != nil {
						err = other.Commit(context.Background())
					}
					done <- fmt.Sprint(out, err)
				}()
				<-asked
				if err := tx.Commit(context.Background()); err != nil {
					t.Fatal(err)
				}
				if got := <-done; got != "[7]<nil>" && got != "[7] <nil>" {
					t.Errorf("%s, inside %v: %s", sql, inside, got)
				}
			}
		}
	})
}

// TestSkipLocked uses a table as a job queue. Each job must be claimed by exactly one transaction, in order, and no
// transaction may fail because of the others.
func TestSkipLocked(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, order := range []string{"id", "n DESC, id"} {
			const take = "SELECT id FROM a WHERE n >= 100 ORDER BY %s LIMIT %d FOR UPDATE SKIP LOCKED"
			x, y, z := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{})
			b.want(x, fmt.Sprintf(take, order, 1), "1")
			b.want(y, fmt.Sprintf(take, order, 2), "2 3")
			b.want(z, fmt.Sprintf(take, order, 10), "4 5 6")
			b.want(nil, fmt.Sprintf(take, order, 10), "")
			b.want(nil, "SELECT id FROM a WHERE id IN (1, 2) FOR UPDATE SKIP LOCKED", "")
			b.want(x, "SELECT id FROM a WHERE id IN (1, 2) FOR UPDATE SKIP LOCKED", "1")
			b.must(y, "UPDATE a SET n = 0 WHERE id IN (2, 3)")
			b.must(x, "UPDATE a SET n = 0 WHERE id = 1")
			b.commit(y)
			b.commit(x)
			b.want(nil, fmt.Sprintf(take, order, 10), "")
			z.Rollback()
			b.want(nil, fmt.Sprintf(take, order, 10), "4 5 6")
			b.must(nil, "UPDATE a SET n = 100")
		}
	})
}

// TestClaimJobs checks that two transactions can each claim a job without blocking each other, using the statements
// that job queues commonly use.
func TestClaimJobs(t *testing.T) {
	const next = "SELECT id FROM a WHERE n >= 100 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
	both(t, func(t *testing.T, b *bank) {
		for _, take := range []string{
			"UPDATE a SET n = 0 WHERE id IN (" + next + ") RETURNING id",
			"UPDATE a SET n = 0 WHERE id = (" + next + ") RETURNING id",
			"UPDATE a SET n = 0 FROM (" + next + ") AS job WHERE a.id = job.id RETURNING a.id",
			"WITH job AS (" + next + ") UPDATE a SET n = 0 FROM job WHERE a.id = job.id RETURNING a.id",
			"WITH job AS (" + next + ") DELETE FROM a USING job WHERE a.id = job.id RETURNING a.id",
			"DELETE FROM a WHERE ctid IN (" + strings.Replace(next, "id", "ctid", 1) + ") RETURNING id",
		} {
			x, y := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{})
			b.want(x, take, "1")
			b.want(y, take, "2")
			x.Rollback()
			y.Rollback()
		}
	})
}

// TestDeadlock locks two rows in opposite orders from two transactions. One must get a deadlock error and the other
// must proceed.
func TestDeadlock(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, sql := range []string{"SELECT n FROM a WHERE id = %d FOR UPDATE", "UPDATE a SET n = n + 1 WHERE id = %d"} {
			x, y := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{})
			b.must(x, fmt.Sprintf(sql, 1))
			b.must(y, fmt.Sprintf(sql, 2))
			results := make(chan error)
			for i, tx := range []*txn.Transaction{x, y} {
				go func() {
					_, _, err := b.in(tx, fmt.Sprintf(sql, 2-i))
					if err != nil {
						tx.Rollback()
					}
					results <- err
				}()
			}
			reported := 0
			for range 2 {
				if err := <-results; err != nil {
					if e := pgerror.As(err); e == nil || e.Code != pgerror.DeadlockDetected {
						t.Errorf("%s: %v", sql, err)
					}
					reported++
				}
			}
			if reported != 1 {
				t.Errorf("%s: %d transactions got a deadlock error", sql, reported)
			}
			x.Rollback()
			y.Rollback()
		}
	})
}

// TestDeadlockAtCommit checks that a COMMIT that is aborted while waiting for locks reports a deadlock, not an
// unknown outcome.
func TestDeadlockAtCommit(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = n + 1")
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "transact" {
				return pgerror.New(pgerror.DeadlockDetected, "deadlock detected")
			}
			return nil
		})
		err := tx.Commit(t.Context())
		if e := pgerror.As(err); e == nil || e.Code != pgerror.DeadlockDetected {
			t.Errorf("COMMIT: %v", err)
		}
	})
}

// TestWritersWaitForEachOther checks that concurrent transactions that update the same rows queue for the locks and
// all commit.
func TestWritersWaitForEachOther(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		var all sync.WaitGroup
		for worker := range 6 {
			all.Go(func() {
				for n := range 5 {
					tx := b.x.Begin(txn.Options{})
					for _, sql := range []string{
						fmt.Sprintf("UPDATE a SET n = n + 1 WHERE id = %d", 1+(worker+n)%2),
						"UPDATE a SET n = n + 1 WHERE id IN (3, 4)",
						"UPDATE a SET n = n + 1 WHERE n > 0 AND id = 5",
						fmt.Sprintf("INSERT INTO a VALUES (%d, 0)", 100+worker*10+n),
					} {
						if _, _, err := b.in(tx, sql); err != nil {
							t.Errorf("%s: %v", sql, err)
						}
					}
					if err := tx.Commit(context.Background()); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		b.want(nil, "SELECT sum(n) FROM a WHERE id <= 2", "230")
		b.want(nil, "SELECT n FROM a WHERE id IN (3, 4, 5)", "130 130 130")
		if n := b.w.Locks(); n != 0 {
			t.Errorf("%d locks are left", n)
		}
	})
}

// TestRollbackToSavepointReleasesLocks checks that ROLLBACK TO releases the locks acquired after the savepoint.
func TestRollbackToSavepointReleasesLocks(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 1")
		if err := tx.Savepoint("s"); err != nil {
			t.Fatal(err)
		}
		b.must(tx, "UPDATE a SET n = 1 WHERE id IN (1, 2, 3)")
		if err := tx.RollbackTo("s"); err != nil {
			t.Fatal(err)
		}
		b.s.LockTimeout = 20 * time.Millisecond
		b.fails(nil, "UPDATE a SET n = 5 WHERE id = 1", pgerror.LockNotAvailable)
		b.s.LockTimeout = 0
		b.want(nil, "SELECT id FROM a WHERE id IN (2, 3) ORDER BY id FOR UPDATE NOWAIT", "2 3")
		b.commit(tx)
		b.want(nil, "SELECT n FROM a WHERE id <= 2 ORDER BY id", "1 100")
	})
}

// TestLostLocksFailTheTransaction drops a transaction's locks, as happens when its node is unresponsive. The
// transaction must fail, whether it used FOR UPDATE or only wrote rows.
func TestLostLocksFailTheTransaction(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		lose := func() {
			for _, l := range b.w.Held() {
				b.w.LoseLocks(l.Transaction)
			}
		}
		for _, then := range []string{"UPDATE a SET n = 1 WHERE id = 2", ""} {
			tx := b.x.Begin(txn.Options{})
			b.must(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE")
			b.must(tx, "UPDATE a SET n = 1 WHERE id = 3")
			lose()
			if then != "" {
				_, _, _ = b.in(tx, then) // may already report the lost locks
			}
			b.commitFails(tx, pgerror.SerializationFailure)
		}
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE") // the transaction's only statement
		lose()
		b.commitFails(tx, pgerror.SerializationFailure)
		tx = b.x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 3")
		lose()
		b.commitFails(tx, pgerror.SerializationFailure)
	})
}

// TestOwnRowsForUpdate checks that SELECT FOR UPDATE sees the transaction's own writes.
func TestOwnRowsForUpdate(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, access := range []string{"id IN (1, 2, 3, 9)", "id < 4 OR id = 9"} {
			for _, skip := range []string{"", " SKIP LOCKED"} {
				tx := b.x.Begin(txn.Options{})
				b.must(tx, "UPDATE a SET n = 11 WHERE id = 1")
				b.must(tx, "DELETE FROM a WHERE id = 2")
				b.must(tx, "INSERT INTO a VALUES (9, 9)")
				b.want(tx, "SELECT id, n FROM a WHERE ("+access+") AND n > 5 ORDER BY id FOR UPDATE"+skip, "1,11 3,100 9,9")
				tx.Rollback()
			}
		}
	})
}

// TestReadOnlyForUpdate checks that FOR UPDATE is rejected in a read-only transaction.
func TestReadOnlyForUpdate(t *testing.T) { bubble.Test(t, testReadOnlyForUpdate) }

func testReadOnlyForUpdate(t *testing.T) {
	b := newBank(t, "hash")
	tx := b.x.Begin(txn.Options{ReadOnly: true})
	defer tx.Rollback()
	b.fails(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE", pgerror.ReadOnlySQLTransaction)
}

// TestLostLockResponse drops the response to a granted lock request. The lock must still be released when the transaction
// ends.
func TestLostLockResponse(t *testing.T) { bubble.Test(t, testLostLockResponse) }

func testLostLockResponse(t *testing.T) {
	b := newBank(t, "hash")
	lost := errors.New("the connection broke")
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "locked" {
			return lost
		}
		return nil
	})
	tx := b.x.Begin(txn.Options{})
	if _, _, err := b.in(tx, "SELECT n FROM a WHERE id = 1 FOR UPDATE"); !errors.Is(err, lost) {
		t.Errorf("error is %v", err)
	}
	b.w.SetHook(nil)
	if b.w.Locks() != 1 {
		t.Errorf("%d locks", b.w.Locks())
	}
	tx.Rollback()
	b.clean()
}

// TestFilteredRowsAreNotLocked checks that rows addressed by primary key do not stay locked if the rest of the
// WHERE clause filters them out.
func TestFilteredRowsAreNotLocked(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, sql := range []string{
			"SELECT id FROM a WHERE id IN (1, 2, 3) AND n <> 100 FOR UPDATE",
			"SELECT id FROM a WHERE id = 1 AND n < 0 FOR SHARE",
			"UPDATE a SET n = 0 WHERE id = 1 AND n < 0",
			"DELETE FROM a WHERE id IN (1, 2) AND n < 0",
		} {
			for _, committed := range []bool{false, true} {
				tx := b.x.Begin(txn.Options{Isolation: isolationOf(committed)})
				b.must(tx, "SELECT id FROM a WHERE id = 3 FOR UPDATE")
				b.must(tx, sql)
				b.want(nil, "SELECT id FROM a WHERE id IN (1, 2, 3) ORDER BY id FOR UPDATE SKIP LOCKED", "1 2")
				tx.Rollback()
			}
		}
	})
}
