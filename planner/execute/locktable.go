package execute

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// noWait is how long NOWAIT waits for a whole table: as long as it takes to ask.
const noWait = 100 * time.Millisecond

// lockTable locks all objects of tables, also those that are not there yet, until the transaction ends.
func (e *Execution) lockTable(ctx context.Context, l *plan.LockTable) error {
	if e.tx == nil {
		return pgerror.New(pgerror.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	if l.Mode == 0 {
		return nil
	}
	parts, err := e.partitions()
	if err != nil {
		return err
	}
	parts = slices.Sorted(slices.Values(parts))
	e.tx.locks.relies = true
	for _, table := range l.Tables {
		if ctx.Err() != nil { // who need not wait does not look at it
			return context.Cause(ctx)
		}
		ctx, stop := ctx, func() {}
		if l.NoWait {
			refused := pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on relation %q", table.Name)
			ctx, stop = context.WithTimeoutCause(ctx, noWait, refused)
		}
		err := e.tx.lockRanges(ctx, parts, []command.Span{command.TableSpan(table.ID)}, l.Mode)
		stop()
		if err != nil {
			return err
		}
	}
	return nil
}

// lockRanges locks ranges of objects in all partitions.
func (t *Transaction) lockRanges(ctx context.Context, parts []object.PartitionID, spans []command.Span, mode command.RowLock) error {
	for _, p := range parts {
		if err := t.lockRangesIn(ctx, p, spans, mode); err != nil {
			return err
		}
	}
	return nil
}

func (t *Transaction) lockRangesIn(ctx context.Context, p object.PartitionID, spans []command.Span, mode command.RowLock) error {
	request := t.lockRequest(mode, command.LockWaits)
	request.Spans = spans
	answer, err := t.lockIn(ctx, p, request)
	if err != nil {
		return err
	}
	if t.locks.ranges == nil {
		t.locks.ranges = make(map[object.PartitionID]bool)
	}
	t.locks.ranges[p] = true
	return t.granted(p, answer.Grant)
}

// exclusive has a schema change wait for transactions that have used the tables that it changes: these
// go on, and are committed. Nobody else begins to use them, or locks any of their rows, until release is called; rows
// stay locked until the transaction ends that the change is a part of.
func (e *Execution) exclusive(ctx context.Context, tables []*catalog.Table) (release func(), err error) {
	var ids []object.TableID
	for _, t := range tables {
		if t != nil && e.tx.own(t.ID) == nil {
			ids = append(ids, t.ID)
		}
	}
	if len(ids) == 0 {
		return func() {}, nil
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	spans := make([]command.Span, len(ids))
	for i, id := range ids {
		spans[i] = command.TableSpan(id)
	}
	parts, err := e.partitions()
	if err != nil {
		return nil, err
	}
	slices.Sort(parts)
	ctx, stop := lockTime(ctx, e.settings.LockTimeout)
	defer stop()
	if e.tx != nil {
		lock := func(ctx context.Context) error { return e.tx.lockRanges(ctx, parts, spans, command.ForUpdate) }
		if release, err = e.tx.unused(ctx, ids, parts, lock); err != nil {
			return nil, err
		}
		e.x.uses.Note(e.tx.owner(), slices.DeleteFunc(tables, func(t *catalog.Table) bool { return t == nil }))
		return release, nil
	}
	for tries := 1; ; tries++ { // in a circle it gives way: it has nothing to lose
		release, err = e.exclusiveAlone(ctx, ids, parts, spans)
		if failed := pgerror.As(err); failed == nil || failed.Code != pgerror.DeadlockDetected || tries >= e.x.cfg.MaxRounds {
			return release, err
		}
	}
}

// exclusiveAlone is one try of exclusive for a change that is no part of a transaction.
func (e *Execution) exclusiveAlone(ctx context.Context, ids []object.TableID, parts []object.PartitionID, spans []command.Span) (release func(), err error) {
	claims := e.x.Begin(TransactionOptions{})
	var tx *Transaction
	unclaim, err := claims.unused(ctx, ids, parts, func(ctx context.Context) error {
		for {
			tx = e.x.Begin(TransactionOptions{})
			n, err := tx.lockAtOnce(ctx, parts, spans)
			if err == nil {
				return nil
			}
			tx.Rollback()
			parts = append([]object.PartitionID{parts[n]}, slices.Delete(slices.Clone(parts), n, n+1)...)
			if n == 0 || ctx.Err() != nil {
				return interrupted(ctx, err)
			}
		}
	})
	if err != nil {
		claims.Rollback()
		return nil, err
	}
	return func() {
		tx.Rollback()
		unclaim()
		claims.Rollback()
	}, nil
}

// holdsOthersUp is how long a schema change that has a table in one group of partitions waits for it in another.
const holdsOthersUp = time.Second

// lockAtOnce is lockRanges of a transaction that has nothing else. It waits for the first partition only: in others it
// may be waited for by whom it waits for. Where one of these takes long, n is its place: it is to be the first then.
func (t *Transaction) lockAtOnce(ctx context.Context, parts []object.PartitionID, spans []command.Span) (n int, err error) {
	if err := t.lockRangesIn(ctx, parts[0], spans, command.ForUpdate); err != nil {
		return 0, err
	}
	ctx, stop := context.WithTimeoutCause(ctx, holdsOthersUp, ErrLockTimeout)
	defer stop()
	for n := 1; n < len(parts); n++ {
		if err := t.lockRangesIn(ctx, parts[n], spans, command.ForUpdate); err != nil {
			return n, err
		}
	}
	return 0, nil
}

// ClaimTables hears of a transaction of any node that is about to change tables; without tables, that it is
// not any more. It returns which others of this node use them.
func (x *Executor) ClaimTables(c tablelocks.Claim) []object.TransactionID { return x.uses.Claim(c) }

// TableLocks lists the tables that are claimed, and who uses them.
func (x *Executor) TableLocks(node object.NodeID) []status.Lock { return x.uses.List(node) }

// use notes that the transaction uses tables, and waits where others are about to change them. The error is ErrReplan where one
// has been changed since the plan was made: a node hears of that before the table is given back.
func (t *Transaction) use(ctx context.Context, tables ...*catalog.Table) error {
	if err := t.x.uses.Use(ctx, t.owner(), tables, t.Await); err != nil {
		return err
	}
	snap := t.Catalog()
	for _, table := range tables {
		if now := snap.Tables[table.ID]; (now == nil || now.Version > table.Version) && t.own(table.ID) == nil {
			return ErrReplan
		}
	}
	return nil
}

// reach is use of the table at the other end of a foreign key. No plan names it, so another transaction may have it for itself. t may be nil.
func (t *Transaction) reach(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.single {
		return nil
	}
	ctx, stop := lockTime(ctx, t.lockTime)
	defer stop()
	for n := 1; ; n++ {
		if err := t.use(ctx, table); err != nil || !table.Fenced {
			return err
		}
		if n%8 == 0 {
			if err := t.Await(ctx, table.Holder); err != nil {
				return err
			}
		}
		if err := sleep(ctx, min(time.Duration(n)*2*time.Millisecond, longestPause)); err != nil {
			return err
		}
		if err := t.x.deps.Catalog.Refresh(ctx); err != nil {
			return t.x.unasked(ctx, err)
		}
	}
}

// unused waits until no other transaction uses tables, has lock lock their rows in parts, and keeps others from them until release is called.
func (t *Transaction) unused(ctx context.Context, tables []object.TableID, parts []object.PartitionID, lock func(context.Context) error) (release func(), err error) {
	tell := t.x.deps.ClaimTables
	if tell == nil {
		tell = func(_ context.Context, c tablelocks.Claim) []object.TransactionID { return t.x.ClaimTables(c) }
	}
	return tablelocks.Exclusive(ctx, t.owner(), tables, tell, t.Await, func(turn context.Context) error {
		err := lock(turn)
		if err != nil && turn.Err() != nil { // a turn may be too short to find out that there is no leader
			return cmp.Or(t.leadersAnswer(ctx, parts), err)
		}
		return err
	})
}

// leadersAnswer fails where a partition has no leader that could grant locks. It waits for no lock.
func (t *Transaction) leadersAnswer(ctx context.Context, parts []object.PartitionID) error {
	for _, p := range parts {
		if _, err := t.lockIn(ctx, p, t.lockRequest(command.ForUpdate, command.LockSkips)); err != nil {
			return err
		}
	}
	return nil
}
