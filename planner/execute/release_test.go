package execute_test

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// slowUnlock blocks UnlockObjects until the test signals the let channel.
type slowUnlock struct {
	txn.Partitions
	begun func()
	let   chan struct{}
}

func (s *slowUnlock) UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) bool {
	s.begun()
	<-s.let
	return s.Partitions.UnlockObjects(p, owner, ids)
}

// TestCancelReleasesLocksInBackground checks that a canceled statement returns without waiting for its locks to
// be released, and that the background release does not drop locks that the transaction takes later.
func TestCancelReleasesLocksInBackground(t *testing.T) {
	bubble.Test(t, testCancelReleasesLocksInBackground)
}

func testCancelReleasesLocksInBackground(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	slow := &slowUnlock{begun: func() { cancel(pgerror.New(pgerror.QueryCanceled, "cancelled")) }, let: make(chan struct{})}
	f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) { slow.Partitions, d.Partitions = d.Partitions, slow })
	tx := f.x.Begin(txn.Options{})
	defer tx.Rollback()
	run := func(ctx context.Context, sql string) error {
		e, err := f.startIn(ctx, sql, tx)
		if err == nil {
			defer e.Close()
			_, _, err = e.Next(ctx)
		}
		return err
	}
	if err := run(ctx, "SELECT a FROM t WHERE id = ANY (ARRAY["+numbers(2000)+"]) AND a < 0 FOR UPDATE"); code(err) != pgerror.QueryCanceled {
		t.Fatal(err)
	}
	close(slow.let)
	if err := run(t.Context(), "SELECT a FROM t WHERE id = 1 FOR UPDATE"); err != nil || f.w.Locks() != 1 {
		t.Errorf("%d locks, %v", f.w.Locks(), err)
	}
}

// lateUnlock delays each UnlockObjects until deliver is called, like a request that has timed out.
type lateUnlock struct {
	txn.Partitions
	requests []func()
}

func (l *lateUnlock) UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) bool {
	l.requests = append(l.requests, func() { l.Partitions.UnlockObjects(p, owner, ids) })
	return true
}

func (l *lateUnlock) deliver() {
	for _, request := range l.requests {
		request()
	}
}

// A release that arrives late removes a lock that the transaction has taken again. Its other locks keep its grant valid, so the
// leader would accept the commit.
func TestLateReleaseFailsTransactionThatLocksAgain(t *testing.T) {
	const lockFirst = "SELECT a FROM t WHERE id = 1 FOR UPDATE"
	for _, test := range []struct {
		name, released, next string
		fails                bool
	}{
		{"same row", lockFirst, lockFirst, true},
		{"other row", lockFirst, "SELECT a FROM t WHERE id = 2 FOR UPDATE", false},
		{"write", lockFirst, "UPDATE t SET a = 0 WHERE id = 1", true},
		{"table", "LOCK TABLE d IN EXCLUSIVE MODE", "LOCK TABLE d IN SHARE MODE", true},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			late := new(lateUnlock)
			f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) { late.Partitions, d.Partitions = d.Partitions, late })
			tx := f.x.Begin(txn.Options{})
			defer tx.Rollback()
			run := func(sql string) error {
				e, err := f.startIn(t.Context(), sql, tx)
				if err == nil {
					defer e.Close()
					_, _, err = e.Next(t.Context())
				}
				return err
			}
			if err := cmp.Or(run("SELECT a FROM t WHERE id > 150 FOR UPDATE"), tx.Savepoint("s"), run(test.released), tx.RollbackTo("s")); err != nil {
				t.Fatal(err)
			}
			err := run(test.next)
			late.deliver()
			if err == nil {
				err = tx.Commit(t.Context())
			}
			if test.fails && code(err) != pgerror.SerializationFailure || !test.fails && err != nil {
				t.Errorf("the transaction ended with %v, want a serialization failure: %t", err, test.fails)
			}
		})
	}
}

func numbers(n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strconv.Itoa(i)
	}
	return strings.Join(list, ",")
}

// lockedAtFirst reports all objects as locked for its first few Move calls. The times field counts them down.
type lockedAtFirst struct {
	move.Mover
	times int
}

func (l *lockedAtFirst) Move(ctx context.Context, r catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if l.times--; l.times >= 0 {
		return slices.Repeat([]catalog.MoveResult{catalog.Locked}, len(r.IDs)), nil
	}
	return l.Mover.Move(ctx, r)
}

func TestMoveOfLockedGroupsReleasesMemory(t *testing.T) {
	bubble.Test(t, testMoveOfLockedGroupsReleasesMemory)
}

func testMoveOfLockedGroupsReleasesMemory(t *testing.T) {
	locked := &lockedAtFirst{times: 3}
	f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) { locked.Mover, d.Mover = d.Mover, locked })
	f.run("CREATE TABLE g (tenant int, id int, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenants')")
	f.run("INSERT INTO g SELECT a, id FROM t")
	f.s.Memory = memory.New(memory.Config{Bytes: 64 << 20}).Open()
	e, err := f.start(t.Context(), "MOVE GROUP tenants WHERE tenant < 8 TO PARTITION 2")
	if err != nil {
		t.Fatal(err)
	}
	e.Close()
	if held := f.s.Memory.Held(); held != 0 || locked.times >= 0 {
		t.Errorf("%d bytes are held after %d responses", held, 3-locked.times)
	}
}
