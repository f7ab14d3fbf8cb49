package executetest

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/rowlocks"
)

// NewTransaction returns a new transaction id.
func (w *FakeCluster) NewTransaction() object.TransactionID {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastTxn++
	return object.TransactionID{Node: "one", Incarnation: 1, Sequence: w.lastTxn}
}

// await waits until a lock request is granted. It fails if ctx is done or on a deadlock.
func (w *FakeCluster) await(ctx context.Context, r *rowlocks.Request) error {
	if w.locks.Acquire(r) {
		return nil
	}
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-r.Ready():
			return nil
		case <-ticker.C:
			if w.locks.DetectDeadlock(r) != nil {
				return pgerror.New(pgerror.DeadlockDetected, "deadlock detected")
			}
		case <-ctx.Done():
			w.locks.Cancel(r)
			if pgerror.As(context.Cause(ctx)) != nil {
				return context.Cause(ctx)
			}
			return pgerror.New(pgerror.SerializationFailure, "withdrawn")
		}
	}
}

// awaitWriteLocks waits until no transaction other than owner holds a lock on ids or on the targets of writes. The
// caller must call the returned function after it has executed the writes.
func (w *FakeCluster) awaitWriteLocks(ctx context.Context, owner object.TransactionID, writes []*command.Write, ids []object.ID) (passed func(), err error) {
	r := &rowlocks.Request{Owner: owner, Mode: command.ForNoKeyUpdate, IDs: ids}
	for _, cmd := range writes {
		r.Mode = r.Mode.Stronger(cmd.Kind.WriteLock())
		for i := range cmd.Targets {
			r.IDs = append(r.IDs, cmd.Targets[i].ID)
		}
		r.Spans = append(r.Spans, cmd.Spans...)
	}
	if err := w.await(ctx, r); err != nil {
		return nil, err
	}
	return func() {
		if owner.IsZero() {
			w.locks.Done(r)
		}
	}, nil
}

// Lock locks objects for a session.
func (w *FakeCluster) Lock(ctx context.Context, id object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	if err := w.hook("lock", id); err != nil {
		return nil, err
	}
	r := &rowlocks.Request{Owner: l.Owner, Mode: l.Mode, IDs: l.IDs, Spans: l.Spans, Partition: id}
	answer := new(command.LockResponse)
	if l.Wait == command.LockWaits {
		err := w.await(ctx, r)
		if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected {
			return &command.LockResponse{Err: e}, nil
		}
		if err != nil {
			return nil, err
		}
	} else if answer.Skipped = w.locks.Try(r, l.Wait == command.LockSkips); len(answer.Skipped) > 0 && l.Wait == command.LockFails {
		return &command.LockResponse{Err: pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row")}, nil
	}
	answer.Grant = w.locks.GrantOf(l.Owner)
	return answer, w.hook("locked", id)
}

// lockTargets acquires the locks that l requests on targets. It does nothing if l is nil.
func (w *FakeCluster) lockTargets(ctx context.Context, p object.PartitionID, l *command.LockRequest, targets []command.Target) (*command.LockResponse, error) {
	if l == nil {
		return new(command.LockResponse), nil
	}
	named := *l
	for i := range targets {
		named.IDs = append(named.IDs, targets[i].ID)
	}
	return w.Lock(ctx, p, &named)
}

// UnlockObjects releases a transaction's locks on ids.
func (w *FakeCluster) UnlockObjects(_ object.PartitionID, owner object.TransactionID, ids []object.ID) {
	w.locks.ReleaseObjects(owner, ids)
}

// Unlock releases all locks of a transaction.
func (w *FakeCluster) Unlock(owner object.TransactionID) { w.locks.Release(owner) }

// Held lists the locks of sessions.
func (w *FakeCluster) Held() []rowlocks.LockInfo { return w.locks.List(1000) }

// Locks returns the number of objects that sessions have locked.
func (w *FakeCluster) Locks() int { return len(w.locks.List(1000)) }
