package locking

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// maxYieldingRounds is the number of rounds after which LockCopies keeps its locks while it waits, so that foreign key checks
// in different partitions cannot starve it.
const maxYieldingRounds = 4

// LockCopies locks all copies of the given objects FOR UPDATE, which conflicts with the locks of foreign key checks. The caller
// has locked the originals after Rows.Count returned since.
//
// The holder of a copy may need the original next, so LockCopies releases those locks before it waits. If again is true, the
// caller must therefore lock the originals again, and repeat the call with a higher round.
func (l *Rows) LockCopies(ctx context.Context, t *catalog.Table, ids []object.ID, since, round int) (again bool, err error) {
	wait := command.LockSkips
	if round >= maxYieldingRounds || locksWholeCopies(ids) {
		wait = command.LockWaits
	}
	inUse, err := l.lockEachCopy(ctx, t, ids, wait)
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
func (l *Rows) tryCopies(ctx context.Context, t *catalog.Table, ids, skipped []object.ID, wait command.LockWaitPolicy) ([]object.ID, error) {
	others, err := IDSet(ctx, skipped)
	if err != nil {
		return nil, err
	}
	inUse, err := l.lockEachCopy(ctx, t, slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return others[id] }), wait)
	for _, id := range inUse {
		skipped = append(skipped, id.Original())
	}
	return skipped, err
}

// lockEachCopy locks the copies in one partition after another. With LockSkips, it returns the copies that are in use.
func (l *Rows) lockEachCopy(ctx context.Context, t *catalog.Table, ids []object.ID, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	if len(ids) == 0 || planted.Is(planted.UnlockedCopy) {
		return nil, nil
	}
	snap, copyTable := l.mgr.deps.Catalog.Catalog(), t.CopyTable()
	// A partition that is added later has an unlocked copy. The commit detects that by comparing the layouts.
	l.lockedLayout = cmp.Or(l.lockedLayout, snap.Layout())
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
func (l *Rows) CheckedIn(choose func() object.PartitionID) object.PartitionID {
	if _, holdsLocks := l.grantIn(l.checkedIn); !holdsLocks {
		l.checkedIn = choose()
	}
	return l.checkedIn
}

// LockedLayout returns the catalog.Snapshot.Layout at which the transaction first locked copies, or 0.
func (l *Rows) LockedLayout() object.PartitionID { return l.lockedLayout }
