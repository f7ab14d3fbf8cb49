package partitions

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state"
)

// deadlockAfter is how long a lock is waited for before it is looked whether those
// that it waits for wait for it; it is looked again after twice as long, and so on.
const (
	deadlockAfter     = 50 * time.Millisecond
	deadlockAfterMost = time.Second
)

// rowLocks returns the lock table of the partition's group, if this node leads it. Partitions
// of a group share one, so that what spans them waits for all it needs at once.
func (r *replica) rowLocks() (*locks.Table, error) {
	role := r.group.Role()
	if !role.Leading {
		return nil, r.notLeader()
	}
	r.locks.Begin(role.Term, r.locks.relied)
	return &r.locks.Table, nil
}

// await waits until a request is granted. An error is that of ctx, of a deadlock (40P01), or
// says that this node does not lead any more; nothing is locked then.
func (r *replica) await(ctx context.Context, table *locks.Table, q *locks.Request) error {
	if table.Acquire(q) {
		return nil
	}
	r.waited.Add(1)
	if r.cfg.Events.Queued != nil {
		r.cfg.Events.Queued(r.id)
	}
	roles, stop := r.group.Roles()
	defer stop()
	pause := deadlockAfter
	timer := time.NewTimer(pause)
	defer timer.Stop()
	var turn locks.Turn
	aside := turn.Aside()
	for {
		select {
		case <-q.Ready():
			if table.Granted(q) {
				return nil
			}
			return r.notLeader()
		case <-timer.C:
			if circle := table.Deadlock(q); circle != nil {
				return errDeadlock(circle)
			}
			if now := turn.Aside(); now != aside && len(q.Spans) > 0 && !q.Owner.IsZero() {
				aside = now
				table.StandAside(q, aside)
			}
			pause = min(2*pause, deadlockAfterMost)
			timer.Reset(pause)
		case <-ctx.Done():
			if !table.Cancel(q) && table.Granted(q) {
				return nil
			}
			return ctx.Err()
		case role := <-roles:
			if !role.Leading && table.Cancel(q) {
				return r.notLeader()
			}
		}
	}
}

func errDeadlock(circle []locks.Wait) *pgerror.Error {
	lines := make([]string, len(circle))
	for i, w := range circle {
		lines[i] = fmt.Sprintf("Transaction %s waits for a row lock; blocked by transaction %s.", w.Waiter, w.For)
	}
	return pgerror.New(pgerror.DeadlockDetected, "deadlock detected").WithDetail("%s", strings.Join(lines, "\n"))
}

// lock takes locks for a session's transaction.
func (r *replica) lock(ctx context.Context, l *command.LockRequest) (*command.LockAnswer, error) {
	table, err := r.rowLocks()
	if err != nil {
		return nil, err
	}
	q := &locks.Request{Owner: l.Owner, Mode: l.Mode, IDs: l.IDs, Spans: l.Spans, Partition: r.id}
	answer := new(command.LockAnswer)
	if l.Wait == command.LockWaits {
		err = r.await(ctx, table, q)
		if e := pgerror.As(err); e != nil {
			return &command.LockAnswer{Err: e}, nil
		}
		if err != nil {
			return nil, err
		}
	} else if err = r.await(ctx, table, &locks.Request{Owner: l.Owner, Partition: r.id}); err != nil {
		return nil, err // it waits for nobody, but for the end of a hand-over, in which the lock would be lost
	} else if answer.Skipped = table.Try(q, l.Wait == command.LockSkips); len(answer.Skipped) > 0 && l.Wait == command.LockFails {
		return &command.LockAnswer{Err: pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row")}, nil
	}
	if len(l.IDs)+len(l.Spans) > 0 {
		answer.Grant = q.Given()
		return answer, nil
	}
	// It asks only: no other node may have granted anything since.
	err = r.group.Read(ctx, func() error { return nil })
	answer.Grant = table.GrantOf(l.Owner)
	return answer, err
}

// lockTargets is lock of what a read or a write names, in the same call.
func (r *replica) lockTargets(ctx context.Context, l *command.LockRequest, targets []command.Target) (*command.LockAnswer, error) {
	ids := make([]object.ID, len(targets))
	for i := range targets {
		ids[i] = targets[i].ID
	}
	return r.lock(ctx, &command.LockRequest{Owner: l.Owner, Mode: l.Mode, Wait: l.Wait, IDs: ids})
}

// standing names what a transaction has locked now, after something was read. Where that is nothing any more it is
// not what was granted before.
func (r *replica) standing(owner object.TransactionID, granted command.LockGrant) (command.LockGrant, error) {
	table, err := r.rowLocks()
	if err != nil {
		return command.LockGrant{}, err
	}
	now := table.GrantOf(owner)
	if now == (command.LockGrant{}) {
		now.Term = granted.Term
	}
	return now, nil
}

// spareRequests are requests of commands, to be used again.
var spareRequests = sync.Pool{New: func() any { return new(locks.Request) }}

// barred says why commands must not be proposed.
type barred command.Reason

func (b barred) Error() string { return "the commands are refused: " + command.Reason(b).String() }

// pass has commands wait, before they are proposed, for locks that transactions have on what
// they write; from then on until passed these wait for the commands. An error says that
// nothing was proposed. It is barred where locks that they rely on were lost, and where those of
// others are met by what is prepared in several groups, which must not wait for them; and as Withdrawn where they
// take more than one entry. A command whose earlier attempt may be in the log does not wait. A change of a table's
// schema has waited before; where that was in vain, for its lock was lost, it takes the locks of the table's objects:
// they do not stand any more for what was read.
func (r *replica) pass(ctx context.Context, conclusive bool, commands ...command.Body) (*locks.Request, error) {
	table, err := r.rowLocks()
	if err != nil {
		return nil, err
	}
	q := spareRequests.Get().(*locks.Request)
	*q = locks.Request{IDs: q.IDs[:0], Spans: q.Spans[:0], Partition: r.id, Mode: command.ForNoKeyUpdate}
	apart, stands := false, true
	for _, body := range commands {
		switch b := body.(type) {
		case *command.Depart:
			if r.leavesGroup(b) {
				q.IDs, q.Spans, q.Mode = append(q.IDs, b.Objects...), append(q.Spans, b.Spans...), command.ForUpdate
				return q, r.passDepart(ctx, table, q, conclusive)
			}
		case *command.InstallTable:
			if r.machine.Fences(b) {
				q.Spans, q.Mode, q.Spared = append(q.Spans, command.TableSpan(b.Table.ID)), command.ForUpdate, b.Table.Holder
				table.Seize(q)
			}
			return q, nil
		case *command.Write:
			passWrite(q, b)
		case *command.Prepare:
			passPart(q, b)
			apart = apart || len(b.Participants) > len(commands)
			if b.Grant != (command.LockGrant{}) {
				stands = stands && (q.Grant == command.LockGrant{} || q.Grant == b.Grant)
				q.Grant = b.Grant
			}
		}
	}
	if !apart && r.machine.Costly(commands...) {
		q.Grant = command.LockGrant{}
		return q, barred(command.Withdrawn)
	}
	if q.Grant != (command.LockGrant{}) && !(stands && table.BeginCommit(q)) {
		q.Grant = command.LockGrant{}
		return q, barred(command.Unlocked)
	}
	switch {
	case len(q.IDs)+len(q.Spans) == 0:
	case !conclusive && !apart:
		err = r.await(ctx, table, q)
	case !table.Acquire(q) && table.Cancel(q) && !conclusive:
		err = barred(command.RowLocked)
	}
	if err != nil && q.Grant != (command.LockGrant{}) {
		table.EndCommit(q)
	}
	return q, err
}

// moveWait is for how long a move waits for transactions that have locked its objects: most
// end within some milliseconds, and one that waits for its client may take for ever. Others
// who want these objects wait as long.
const moveWait = 250 * time.Millisecond

// leavesGroup reports whether a Depart takes objects to another Raft group, whose leader knows nothing of their locks.
func (r *replica) leavesGroup(b *command.Depart) bool {
	return b.To != 0 && !b.CopyOnly && !r.beside(b.To)
}

// passDepart has such a Depart wait for locks, within a bound. What is locked then is taken out of the request.
func (r *replica) passDepart(ctx context.Context, table *locks.Table, q *locks.Request, conclusive bool) error {
	if !conclusive {
		table.SkipSlow(q)
		waiting, cancel := context.WithTimeout(ctx, moveWait)
		defer cancel()
		if err := r.await(waiting, table, q); err == nil || ctx.Err() != nil || waiting.Err() == nil {
			return err
		}
	}
	table.SkipHeld(q)
	return nil
}

// leavingLocked is a Depart whose objects stay unless they were granted: of a group, in all its spans. That goes through the log, because an
// earlier attempt may have taken them.
func leavingLocked(b command.Depart, granted *locks.Request) *command.Depart {
	free := make(map[object.ID]bool)
	for _, id := range granted.IDs {
		free[id] = true
	}
	for _, s := range granted.Spans {
		free[s.Start] = true
	}
	held := make(map[string]bool) // keys of groups
	for _, s := range b.Spans {
		if !free[s.Start] {
			held[s.Start.Key()] = true
		}
	}
	b.Locked = slices.DeleteFunc(slices.Clone(b.Objects), func(id object.ID) bool { return free[id] && !held[id.Key()] })
	return &b
}

func passWrite(q *locks.Request, w *command.Write) {
	for i := range w.Targets {
		q.IDs = append(q.IDs, w.Targets[i].ID)
	}
	q.Spans = append(q.Spans, w.Spans...)
	q.Mode = q.Mode.And(w.Kind.WriteLock())
}

func passPart(q *locks.Request, b *command.Prepare) {
	q.Owner = b.Owner
	if len(b.Loaded) > 0 {
		if len(b.Part.Effects) == 0 { // its first command and its last; the log's locks guard those between
			q.Spans = append(q.Spans, b.Loaded...)
		}
		return
	}
	for i := range b.Part.Effects {
		if e := &b.Part.Effects[i]; e.Kind != command.EffectNone {
			q.IDs = append(q.IDs, e.ID)
		}
	}
	for _, w := range b.Part.Writes {
		passWrite(q, w)
	}
}

// passed says that commands are applied, or never will be. With committed, locks of the
// transaction that they belong to are given up.
func (r *replica) passed(q *locks.Request, committed bool) {
	if !q.Owner.IsZero() {
		switch {
		case committed:
			r.locks.Release(q.Owner)
		case q.Grant != (command.LockGrant{}):
			r.locks.EndCommit(q)
		}
		return // the table may keep the request
	}
	r.locks.Done(q)
	clear(q.IDs)
	clear(q.Spans)
	spareRequests.Put(q)
}

// sessions lists the transactions that have locks in this partition, or wait for some.
func (r *replica) sessions() []state.TransactionInfo {
	table, err := r.rowLocks()
	if err != nil {
		return nil
	}
	waits := make(map[object.TransactionID][]object.TransactionID)
	for _, w := range table.Waits() {
		waits[w.Waiter] = append(waits[w.Waiter], w.For)
	}
	var list []state.TransactionInfo
	for _, o := range table.Owners(r.id) {
		info := state.TransactionInfo{ID: o.ID, State: command.TransactionLocking, Waiting: o.Waiting}
		if o.Waiting {
			info.WaitsFor = waits[o.ID]
		}
		list = append(list, info)
	}
	return list
}
