package locking

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// LockRanges locks key ranges in each of the given partitions, until the transaction ends.
func (l *Rows) LockRanges(ctx context.Context, parts []object.PartitionID, spans []command.Span, mode command.RowLockMode) error {
	if l.state.Borrowed {
		return delegation.ErrUnsuitable
	}
	if l.ranges == nil {
		l.ranges = make(map[object.PartitionID]bool)
		l.writtenByRange = make(map[object.TableID]bool)
	}
	for _, s := range spans {
		l.writtenByRange[s.Start.Table().Original()] = true
	}
	for _, p := range parts {
		if err := l.lockRangesIn(ctx, p, spans, mode); err != nil {
			return err
		}
		l.ranges[p] = true
	}
	return nil
}

// LockEverywhere is LockRanges for all partitions of the given tables.
func (l *Rows) LockEverywhere(ctx context.Context, spans []command.Span, mode command.RowLockMode, tables ...*catalog.Table) error {
	return l.LockRanges(ctx, l.mgr.LatestPartitions(tables...), spans, mode)
}

func (l *Rows) lockRangesIn(ctx context.Context, p object.PartitionID, spans []command.Span, mode command.RowLockMode) error {
	request := l.Request(mode, command.LockWaits)
	request.Spans = spans
	answer, err := l.lockIn(ctx, p, request)
	if err != nil {
		return err
	}
	l.noteSpans(spans, mode, p)
	if slices.ContainsFunc(spans, l.isUnconfirmedRange) {
		return l.lose()
	}
	return l.recordGrant(p, answer.Grant)
}

// checkLeaders fails if a partition of the tables has no leader that can grant locks. It does not wait for any lock.
func (l *Rows) checkLeaders(ctx context.Context, tables []TableLock) error {
	for _, p := range l.mgr.lockedPartitions(tables) {
		if _, err := l.lockIn(ctx, p, l.Request(command.ForUpdate, command.LockSkips)); err != nil {
			return err
		}
	}
	return nil
}

// tableRange is a lock on the whole key range of a table in one partition.
type tableRange struct {
	table object.TableID
	in    object.PartitionID
	mode  command.RowLockMode
}

// rangeMode returns the range lock that enforces a table lock in the partitions, or 0 if it needs none.
func rangeMode(mode lockmode.Mode) command.RowLockMode {
	switch {
	case mode < lockmode.Share:
		return 0
	case mode < lockmode.Exclusive:
		return command.BlockWrites
	}
	return command.ForUpdate
}

// lockRows takes the range locks for table locks in all partitions of the tables.
func (tl *Tables) lockRows(ctx context.Context, tables []TableLock) error {
	parts := tl.mgr.lockedPartitions(tables)
	if err := tl.lockRanges(ctx, parts, tables); err != nil {
		return err
	}
	return tl.lockRanges(ctx, parts, copiesOf(tables))
}

// copiesOf returns the locks on the copies of the reference tables among the given tables. They must be taken after the
// originals are locked in all partitions. A transaction that has written an original needs every copy for its commit, so the
// opposite order would deadlock.
func copiesOf(tables []TableLock) (copies []TableLock) {
	for _, l := range tables {
		if l.Table.Placement.Replicated {
			copies = append(copies, TableLock{l.Table.CopyTable(), l.Mode})
		}
	}
	return copies
}

func (tl *Tables) lockRanges(ctx context.Context, parts []object.PartitionID, tables []TableLock) error {
	spans := make(map[command.RowLockMode][]command.Span)
	for _, l := range tables {
		if mode := rangeMode(l.Mode); mode != 0 {
			spans[mode] = append(spans[mode], command.TableSpan(l.Table.ID))
		}
	}
	if tl.ranges == nil {
		tl.ranges = make(map[tableRange]int)
	}
	for _, p := range parts {
		for mode, list := range spans {
			if err := tl.rows.lockRangesIn(ctx, p, list, mode); err != nil {
				return err
			}
			for _, s := range list {
				r := tableRange{s.Start.Table(), p, mode}
				if _, held := tl.ranges[r]; !held {
					tl.ranges[r] = tl.epoch
					tl.rows.countIn[p]++
				}
			}
		}
	}
	return nil
}

// unlockRows releases the range locks that were taken in the given epoch or later, except on the tables that stay locked.
func (tl *Tables) unlockRows(epoch int, stays func(object.TableID) bool) {
	byPartition := make(map[object.PartitionID][]object.ID)
	for r, taken := range tl.ranges {
		if taken >= epoch && !stays(r.table.Original()) {
			byPartition[r.in] = append(byPartition[r.in], command.TableRangeID(r.table, r.mode))
			tl.rows.forgetTableRange(r)
			delete(tl.ranges, r)
		}
	}
	_ = tl.rows.unlockIn(context.Background(), byPartition) // fails only if the context ends
}

// LatestPartitions returns the partitions of the tables, including those that were added since the tables were planned.
func (mgr *Manager) LatestPartitions(tables ...*catalog.Table) []object.PartitionID {
	snap, versions := mgr.deps.Catalog.Catalog(), slices.Clone(tables)
	for _, t := range tables {
		if now := snap.Tables.Get(t.ID); now != nil {
			versions = append(versions, now)
		}
	}
	return snap.PartitionsOf(versions...)
}

// lockedPartitions returns the partitions in which table locks need range locks.
func (mgr *Manager) lockedPartitions(locks []TableLock) []object.PartitionID {
	tables := make([]*catalog.Table, len(locks))
	for i, l := range locks {
		tables[i] = l.Table
	}
	return mgr.LatestPartitions(tables...)
}
