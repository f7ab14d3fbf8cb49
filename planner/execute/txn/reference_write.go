package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// ReferenceWrites extends a transaction's writes and locks of reference tables to their copies. Statements write only
// the originals, and the commit repeats those writes in every partition.
type ReferenceWrites struct {
	tx *Transaction
	// lockedLayout is the catalog.Snapshot.Layout at which the transaction first locked copies, or 0.
	lockedLayout object.PartitionID
	// checkedIn is the partition whose copy the latest foreign key check has locked, or 0.
	checkedIn object.PartitionID

	// changed holds the originals that the commit changes. It is set by prepare.
	changed []*rwset.TrackedObject
}

// maxYieldingRounds is the number of rounds after which LockCopies keeps its locks while it waits, so that foreign key checks
// in different partitions cannot starve it.
const maxYieldingRounds = 4

// LockCopies locks all copies of the given objects FOR UPDATE, which conflicts with the locks of foreign key checks. The caller
// has locked the originals after RowLocks.Count returned since.
//
// The holder of a copy may need the original next, so LockCopies releases those locks before it waits. If again is true, the
// caller must therefore lock the originals again, and repeat the call with a higher round.
func (r *ReferenceWrites) LockCopies(ctx context.Context, t *catalog.Table, ids []object.ID, since, round int) (again bool, err error) {
	l, wait := &r.tx.Locks, command.LockSkips
	if round >= maxYieldingRounds || locksWholeCopies(ids) {
		wait = command.LockWaits
	}
	inUse, err := r.lockEachCopy(ctx, t, ids, wait)
	if err != nil || len(inUse) == 0 {
		return false, err
	}
	if err := l.UnlockOthers(ctx, since, nil); err != nil {
		return false, err
	}
	if _, err := l.LockIDs(ctx, nil, t.CopyTable(), inUse[:1], nil, command.ForUpdate, command.LockWaits); err != nil {
		return false, err
	}
	return true, l.UnlockOthers(ctx, since, nil)
}

// tryCopies is like LockCopies, but does not wait. It ignores the skipped objects, and adds those whose copies are in use.
func (r *ReferenceWrites) tryCopies(ctx context.Context, t *catalog.Table, ids, skipped []object.ID, wait command.LockWaitPolicy) ([]object.ID, error) {
	others, err := IDSet(ctx, skipped)
	if err != nil {
		return nil, err
	}
	inUse, err := r.lockEachCopy(ctx, t, slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return others[id] }), wait)
	for _, id := range inUse {
		skipped = append(skipped, id.Original())
	}
	return skipped, err
}

// lockEachCopy locks the copies in one partition after another. With LockSkips, it returns the copies that are in use.
func (r *ReferenceWrites) lockEachCopy(ctx context.Context, t *catalog.Table, ids []object.ID, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	if len(ids) == 0 || planted.Is(planted.UnlockedCopy) {
		return nil, nil
	}
	l, snap, copyTable := &r.tx.Locks, r.tx.mgr.deps.Catalog.Catalog(), t.CopyTable()
	r.lockedLayout = cmp.Or(r.lockedLayout, snap.Layout())
	for i := range snap.Partitions {
		p := snap.Partitions[i].ID
		if locksWholeCopies(ids) && wait == command.LockWaits {
			if err := l.lockRangesIn(ctx, p, []command.Span{command.CopySpan(t.ID, p)}, command.ForUpdate); err != nil {
				return nil, err
			}
			continue
		}
		copies := slices.DeleteFunc(CopiesIn(p, ids), func(id object.ID) bool { return l.has(id, command.ForUpdate) && !l.kept[id] })
		others, err := l.LockIDs(ctx, nil, copyTable, copies, nil, command.ForUpdate, wait)
		if err != nil {
			return nil, err
		}
		skipped = append(skipped, others...)
	}
	return skipped, nil
}

// maxCopyLocks is the number of objects above which LockCopies locks the whole table instead.
const maxCopyLocks = 1024

func locksWholeCopies(ids []object.ID) bool {
	return len(ids) > inject.Shrink(inject.LockCounts, maxCopyLocks, 4)
}

// prepare finds the changes to reference tables among the objects of a commit, and checks the tables' sizes.
func (r *ReferenceWrites) prepare(ctx context.Context, objects []*rwset.TrackedObject) error {
	set := r.tx.readWriteSet
	var changes map[object.TableID]*sizeChange
	for t := range set.Tables() {
		if t.Placement.Replicated && set.Wrote(t.ID) {
			if changes == nil {
				changes = make(map[object.TableID]*sizeChange)
			}
			changes[t.ID] = &sizeChange{}
		}
	}
	if changes == nil {
		return nil
	}
	for _, o := range objects {
		if c := changes[o.ID.Table()]; c != nil && (o.Kind == command.EffectPut || o.Kind == command.EffectDelete && o.Revision != 0) {
			c.add(o)
			r.changed = append(r.changed, o)
		}
	}
	for id, c := range changes {
		t := set.Table(id)
		if !set.UseTable(t.CopyTable()) {
			return r.tx.fail(txnstate.ErrTableChanged(t.Name))
		}
		if t.IndexEntries || r.tx.opts.UnlimitedReference {
			continue
		}
		if err := r.checkLimits(ctx, t, c); errors.Is(err, routing.ErrReplan) {
			return r.tx.fail(txnstate.ErrTableChanged(t.Name))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// attach adds the writes to all copies to the parts of a commit, and thus makes every partition a participant. A
// partition rejects its part if the participants lack a partition that has been split off it.
func (r *ReferenceWrites) attach(ctx context.Context, parts []command.ParticipantPart) ([]command.ParticipantPart, error) {
	t := r.tx
	if len(r.changed) == 0 && r.lockedLayout == 0 {
		return parts, nil
	}
	for i := range parts { // a redirect may name a partition before the catalog does
		if err := t.mgr.router.AwaitLayout(ctx, parts[i].Partition); err != nil {
			return nil, err
		}
	}
	snap := t.mgr.deps.Catalog.Catalog()
	if r.lockedLayout != 0 && r.lockedLayout != snap.Layout() {
		return nil, t.fail(pgerror.New(pgerror.SerializationFailure, "could not serialize access due to the addition of a partition").
			WithDetail("The transaction has deleted or locked rows of a replicated table, and has not locked the new partition's copy.").WithHint(txnstate.RetryHint))
	}
	if len(r.changed) == 0 {
		return parts, nil
	}
	bytes := int64(0)
	for _, o := range r.changed {
		bytes += EffectBytes + int64(len(o.ID))
	}
	if err := t.held.Set(ctx, t.bytes()+t.Locks.bytes()+bytes*int64(len(snap.Partitions))); err != nil {
		return nil, err
	}
	for n := range snap.Partitions {
		p := snap.Partitions[n].ID
		i := slices.IndexFunc(parts, func(s command.ParticipantPart) bool { return s.Partition == p })
		if i < 0 {
			i, parts = len(parts), append(parts, command.ParticipantPart{Partition: p})
		}
		if err := r.addCopies(ctx, &parts[i].Part, p); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(parts, func(a, b command.ParticipantPart) int { return cmp.Compare(a.Partition, b.Partition) })
	return parts, nil
}

// addCopies adds the writes to the copies in partition p. They need no validation of their own, even if the transaction
// has read a copy, because a copy changes only together with its original.
func (r *ReferenceWrites) addCopies(ctx context.Context, part *command.TransactionPart, p object.PartitionID) error {
	set := r.tx.readWriteSet
	part.Effects = slices.DeleteFunc(part.Effects, func(e command.Effect) bool {
		if !e.ID.Table().HoldsCopies() {
			return false
		}
		_, written := set.OwnWrite(e.ID.Original())
		return written
	})
	part.Effects = slices.Grow(part.Effects, len(r.changed))
	for i, o := range r.changed {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		e := command.Effect{Target: command.Target{ID: o.ID.CopyIn(p)}, Kind: o.Kind, Revision: object.AnyRevision}
		if o.Kind == command.EffectPut {
			e.Row = o.Row
		}
		part.Effects = append(part.Effects, e)
		if version := (command.TableVersion{Table: e.ID.Table(), Schema: set.Table(o.ID.Table()).Version}); !slices.Contains(part.Tables, version) {
			part.Tables = append(part.Tables, version)
		}
	}
	return nil
}

// CopiesIn returns the ids of the objects' copies in partition p.
func CopiesIn(p object.PartitionID, ids []object.ID) (copies []object.ID) {
	copies = slices.Grow(copies, len(ids))
	for _, id := range ids {
		copies = append(copies, id.CopyIn(p))
	}
	return copies
}

// CheckedIn returns the partition whose copies the transaction's foreign key checks lock. It calls choose unless an earlier
// check still holds a lock.
//
// All checks use the same partition. A delete locks the copies one partition after another, so it would deadlock with a
// transaction that has locked a row in one partition and then needs it in another.
func (r *ReferenceWrites) CheckedIn(choose func() object.PartitionID) object.PartitionID {
	if _, holdsLocks := r.tx.Locks.grantIn(r.checkedIn); !holdsLocks {
		r.checkedIn = choose()
	}
	return r.checkedIn
}
