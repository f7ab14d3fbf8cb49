package execute

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// This file sends reads of reference tables to a local copy, and reference_write.go maintains the copies. See DESIGN.md,
// "Reference tables".

// referenceCounters counts the uses of reference tables by this node's clients.
type referenceCounters struct {
	reads   atomic.Int64 // reads and foreign key checks that used a copy
	commits atomic.Int64 // transactions that have written copies
}

func (c *referenceCounters) counters() []status.Counter {
	return []status.Counter{{Name: "reference_reads", Value: c.reads.Load()}, {Name: "reference_commits", Value: c.commits.Load()}}
}

// hasCurrentCopies reports whether a table has copies that the statement may read. They lack the transaction's own
// writes.
func (sc *scanner) hasCurrentCopies(t *catalog.Table) bool {
	return t.Placement.Replicated && !sc.readsOriginals && (sc.e.tx == nil || sc.needsCopies || !sc.e.tx.wrote(t))
}

// readsCopy reports whether a scan reads a copy. Rows are locked at their originals, and only the originals have system
// columns that are the same for all readers.
func (sc *scanner) readsCopy(s *plan.Scan) bool {
	return sc.hasCurrentCopies(s.Table) && s.Lock == nil && s.LockedBy == nil && !s.Program.ReadsSystemColumns(s.Table, 0)
}

// readsOnlyCopies reports whether the statement is a query that one partition can answer from its copies.
func (sc *scanner) readsOnlyCopies() bool {
	p := sc.e.plan.ExecutedPlan()
	query, ok := p.Root.(*plan.Query)
	needsOriginal := func(t *catalog.Table) bool {
		return !t.IsView() && (!sc.hasCurrentCopies(t) || slices.ContainsFunc(t.EntryTables(nil), func(e *catalog.Table) bool { return !sc.hasCurrentCopies(e) }))
	}
	if !ok || len(p.Tables) == 0 || slices.ContainsFunc(p.Tables, needsOriginal) || p.HasModifyingCTE() || len(sc.e.catalog().Partitions) < 2 {
		return false
	}
	scans := p.Scans(query.Stage)
	return len(scans) > 0 && !slices.ContainsFunc(scans, func(s *plan.Scan) bool { return !sc.readsCopy(s) })
}

// localPartition chooses the partition whose copies the statement reads. It prefers one that the transaction already
// uses, and then one that this node leads.
func (sc *scanner) localPartition() object.PartitionID {
	x := sc.e.x
	var readable []object.PartitionID
	if sc.snapshot != nil {
		readable = sc.snapshot.parts
	}
	p := sc.e.tx.usedPartition()
	if p == 0 {
		p = sc.e.currentPartition(sc.e.run.Context())
	}
	if p == 0 {
		p = sc.guessPartition(sc.e.run.Context())
	}
	if p != 0 && (readable == nil || slices.Contains(readable, p)) {
		return p
	}
	if readable == nil {
		var buf [32]object.PartitionID
		readable = buf[:0]
		for i, all := 0, x.deps.Catalog.Catalog().Partitions; i < len(all); i++ {
			readable = append(readable, all[i].ID)
		}
	}
	if i := slices.IndexFunc(readable, x.deps.Partitions.LeadsLocally); i >= 0 {
		return readable[i]
	}
	return readable[x.cfg.Rand()%uint64(len(readable))]
}

// usedPartition returns a partition that the transaction's commit would involve, or 0. t may be nil.
func (t *Transaction) usedPartition() object.PartitionID {
	if t == nil {
		return 0
	}
	if objects := t.readWriteSet.Objects(); len(objects) > 0 && objects[len(objects)-1].Partition != 0 {
		return objects[len(objects)-1].Partition
	}
	if ranges := t.readWriteSet.Ranges(); len(ranges) > 0 {
		return ranges[len(ranges)-1].Partition
	}
	if l := &t.locks; len(l.order) > 0 {
		return l.objects[l.order[len(l.order)-1]].in
	}
	return 0
}

// inLocalCopy returns the copy table of t, and the keys that o has in the local partition's copy.
func (sc *scanner) inLocalCopy(t *catalog.Table, o plan.ResolvedKeys) (*catalog.Table, plan.ResolvedKeys) {
	sc.e.x.reference.reads.Add(1)
	p := sc.localPartition()
	copies := plan.ResolvedKeys{IDs: copiesIn(p, o.IDs), Home: len(o.Spans) > 0}
	for _, s := range o.Spans {
		copies.Spans = append(copies.Spans, s.CopyIn(p))
	}
	return t.CopyTable(), copies
}

// lockParentCopies locks one copy of each of the given objects FOR KEY SHARE, and returns the objects that exist.
//
// All foreign key checks of a transaction use the same partition. A delete locks the copies one partition after another,
// so it would deadlock with a transaction that has locked a row in one partition and then needs it in another.
func (sc *scanner) lockParentCopies(ctx context.Context, t *catalog.Table, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	tx := sc.e.tx
	if _, holdsLocks := tx.locks.grants[tx.copies.checkedIn]; !holdsLocks {
		tx.copies.checkedIn = sc.localPartition()
	}
	sc.e.x.reference.reads.Add(1)
	return sc.readByIDs(ctx, t.CopyTable(), nil, copiesIn(tx.copies.checkedIn, ids), command.ForKeyShare)
}

// copiesIn returns the ids of the objects' copies in partition p.
func copiesIn(p object.PartitionID, ids []object.ID) (copies []object.ID) {
	copies = slices.Grow(copies, len(ids))
	for _, id := range ids {
		copies = append(copies, id.CopyIn(p))
	}
	return copies
}
