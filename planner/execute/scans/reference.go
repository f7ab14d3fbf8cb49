package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file sends reads of reference tables to a local copy, and locking.Rows maintains the copies. See ../DESIGN.md,
// "Reference tables".

// hasCurrentCopies reports whether a table has copies that the statement may read. They lack the transaction's own
// writes.
func (sc *Scanner) hasCurrentCopies(t *catalog.Table) bool {
	return t.Placement.Replicated && !sc.readsOriginals && (sc.needsCopies || !sc.Tx.Wrote(t))
}

// readsCopy reports whether a scan reads a copy. Rows are locked at their originals, and only the originals have system
// columns that are the same for all readers.
func (sc *Scanner) readsCopy(s *plan.Scan) bool {
	return sc.hasCurrentCopies(s.Table) && s.Lock == nil && s.LockedBy == nil && !s.Program.ReadsSystemColumns(s.Table, 0)
}

// readsOnlyCopies reports whether the statement is a query that one partition can answer from its copies.
func (sc *Scanner) readsOnlyCopies() bool {
	p := sc.Plan.ExecutedPlan()
	query, ok := p.Root.(*plan.Query)
	needsOriginal := func(t *catalog.Table) bool {
		return !t.IsView() && (!sc.hasCurrentCopies(t) || slices.ContainsFunc(t.EntryTables(nil), func(e *catalog.Table) bool { return !sc.hasCurrentCopies(e) }))
	}
	if !ok || len(p.Tables) == 0 || slices.ContainsFunc(p.Tables, needsOriginal) || p.HasModifyingCTE() || len(sc.Catalog().Partitions) < 2 {
		return false
	}
	scans := p.Scans(query.Stage)
	return len(scans) > 0 && !slices.ContainsFunc(scans, func(s *plan.Scan) bool { return !sc.readsCopy(s) })
}

// localPartition chooses the partition whose copies the statement reads. It prefers one that the transaction already
// uses, and then one that this node leads.
func (sc *Scanner) localPartition() object.PartitionID {
	if sc.local != nil {
		return sc.local.partition
	}
	svc := sc.svc
	var readable []object.PartitionID
	if sc.Snapshot != nil {
		readable = sc.Snapshot.Partitions
	}
	p := sc.Tx.UsedPartition()
	if p == 0 {
		p = sc.Locality().Partition(sc.Run.Context(), svc.router)
	}
	if p == 0 {
		p = sc.guessPartition(sc.Run.Context())
	}
	if p != 0 && (readable == nil || slices.Contains(readable, p)) {
		return p
	}
	if readable == nil {
		var buf [32]object.PartitionID
		readable = buf[:0]
		for i, all := 0, svc.deps.Catalog.Catalog().Partitions; i < len(all); i++ {
			readable = append(readable, all[i].ID)
		}
	}
	if i := slices.IndexFunc(readable, svc.deps.Partitions.LeadsLocally); i >= 0 {
		return readable[i]
	}
	return readable[svc.cfg.Rand()%uint64(len(readable))]
}

// inLocalCopy returns the copy table of t, and the keys that o has in the local partition's copy.
func (sc *Scanner) inLocalCopy(t *catalog.Table, o plan.ResolvedKeys) (*catalog.Table, plan.ResolvedKeys) {
	sc.svc.referenceReads.Add(1)
	p := sc.localPartition()
	copies := plan.ResolvedKeys{IDs: locking.CopiesIn(p, o.IDs), Home: len(o.Spans) > 0}
	for _, s := range o.Spans {
		copies.Spans = append(copies.Spans, s.CopyIn(p))
	}
	return t.CopyTable(), copies
}

// lockParentCopies locks one copy of each of the given objects FOR KEY SHARE, and returns the objects that exist.
func (sc *Scanner) lockParentCopies(ctx context.Context, t *catalog.Table, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	p := sc.Tx.Locks.CheckedIn(sc.localPartition)
	sc.svc.referenceReads.Add(1)
	return sc.shareKeys(ctx, t.CopyTable(), nil, locking.CopiesIn(p, ids))
}
