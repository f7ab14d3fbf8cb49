package locking

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Rows tracks an escalated range like an object, under its rowlocks.RangeName. The range has the mark of the earliest lock
// that it replaces, so it is never released before one of them would have been. See ../../DESIGN.md, "Lock escalation".

// maxSeparateSavepoints is the number of innermost savepoints whose locks get ranges of their own.
const maxSeparateSavepoints = 8

// maxClaimedRows limits the inserted rows whose locks Escalate keeps, because they may guard claims.
const maxClaimedRows = 1024

// CanGuardClaim reports whether a row that the transaction has written in partition p stays locked until the write is committed or
// rolled back.
func (l *Rows) CanGuardClaim(p object.PartitionID, row object.ID) bool {
	return len(l.order) <= maxClaimedRows && !l.objects[row].inserted && l.HoldsIn(p, row, command.Create.WriteLock())
}

// escalationState is the part of Rows that only Escalate changes.
type escalationState struct {
	lastRange uint64 // the number in the latest range's name
	remaining int    // the number of locks after the latest escalation
}

// lockClass identifies locks that one range in each partition can replace.
type lockClass struct {
	table     object.TableID
	mode      command.RowLockMode
	savepoint int  // the number of separate savepoints that precede the locks
	inserted  bool // the locks are released instead
}

// BatchSize returns the number of rows that a large statement should lock between calls of Escalate.
func (l *Rows) BatchSize() int { return min(routing.MaxReadTargets(), l.mgr.cfg.RowLocks) }

// Escalate bounds the memory of the transaction's locks, on this node and on the leaders. It does nothing unless there are
// more than Config.RowLocks. It then halves their number, starting with the tables that have the most: it releases the locks
// on inserted rows that have spilled, and replaces those on other rows by range locks. It never waits for another transaction.
//
// Savepoints and the results of Count remain valid. HoldsIn is false for the replaced locks, which can be requested again.
func (l *Rows) Escalate(ctx context.Context) error {
	limit := l.mgr.cfg.RowLocks
	if len(l.objects) <= max(limit, l.escalation.remaining+limit/2) {
		return nil
	}
	if l.state.Delegated {
		return delegation.ErrUnsuitable
	}
	l.mgr.Escalations.Add(1)
	defer func() {
		l.compactOrder()
		slices.SortFunc(l.order, func(a, b orderedLock) int { return cmp.Compare(a.mark, b.mark) })
	}()
	classes, left := l.classify(), len(l.objects)
	largestFirst := func(a, b lockClass) int {
		return cmp.Or(len(classes[b])-len(classes[a]), classes[a][0].mark-classes[b][0].mark)
	}
	for _, class := range slices.SortedFunc(maps.Keys(classes), largestFirst) {
		if err := l.escalateClass(ctx, class, classes[class]); err != nil {
			return err
		}
		left -= len(classes[class])
		if left <= limit/2 {
			break
		}
	}
	l.escalation.remaining = len(l.objects)
	return nil
}

// classify returns the locks of each class in the order of acquisition. They include the ranges of earlier escalations.
func (l *Rows) classify() map[lockClass][]orderedLock {
	savepoints := slices.Compact(slices.Clone(l.savepoints))
	savepoints = savepoints[max(0, len(savepoints)-maxSeparateSavepoints):]
	classes := make(map[lockClass][]orderedLock)
	passed, guards := 0, 0
	for _, lock := range l.order {
		for passed < len(savepoints) && savepoints[passed] <= lock.mark {
			passed++
		}
		held := l.objects[lock.id]
		if !held.inserted && l.state.Set.Creates(lock.id) { // only LockSpilled could take the lock again
			continue
		}
		// No lock is ever placed before an existing one. A row that passed CanGuardClaim is therefore among the first.
		if held.inserted && guards < maxClaimedRows && l.hasClaims(lock.id.Table()) {
			guards++
			continue
		}
		class := lockClass{rowlocks.TableOf(lock.id), held.mode, passed, held.inserted}
		classes[class] = append(classes[class], lock)
	}
	return classes
}

func (l *Rows) hasClaims(table object.TableID) bool {
	t := l.state.Set.Table(table)
	return t != nil && t.HasAnyClaims()
}

// escalateClass replaces or releases locks. After an error, all rows that the transaction has not inserted are still locked.
func (l *Rows) escalateClass(ctx context.Context, class lockClass, locks []orderedLock) error {
	byPartition := make(map[object.PartitionID][]object.ID)
	for _, lock := range locks {
		l.addByPartition(lock.id, byPartition)
	}
	// Every range is granted before any lock is forgotten. If a leader fails in between, Reclaim lists both.
	kept := make(map[object.ID]bool)
	if !class.inserted {
		for p, ids := range byPartition {
			if err := l.replaceByRange(ctx, p, class, locks[0].mark, ids, kept); err != nil {
				return err
			}
		}
	}
	for _, lock := range locks {
		if !kept[lock.id] {
			l.forget(lock.id)
		}
	}
	if class.inserted {
		return l.unlockIn(ctx, byPartition)
	}
	return nil
}

// replaceByRange asks the leader of p to replace locks by a new range. It adds the objects that keep their own locks to kept.
func (l *Rows) replaceByRange(ctx context.Context, p object.PartitionID, class lockClass, mark int, ids []object.ID, kept map[object.ID]bool) error {
	l.escalation.lastRange++
	name := rowlocks.RangeName(class.table, l.escalation.lastRange)
	l.note(name, class.mode, p) // first, because a request that fails may have taken effect
	l.order[len(l.order)-1].mark = mark
	for some := range slices.Chunk(ids, routing.MaxReadTargets()) {
		request := l.Request(class.mode, command.LockSkips)
		request.IDs = append([]object.ID{name}, some...)
		answer, err := l.lockIn(ctx, p, request)
		if err != nil {
			return err
		}
		for _, i := range answer.Skipped {
			kept[request.IDs[i]] = true
		}
		if err := l.recordGrant(p, answer.Grant); err != nil {
			return err
		}
	}
	return nil
}
