package execute

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// A READ ONLY transaction, except under READ COMMITTED, reads one snapshot of all partitions. The first statement
// takes the snapshot, and it is kept until the transaction ends. Such a transaction records and validates no reads,
// so other transactions cannot make it fail.

// SharedSnapshot is a reference-counted snapshot that is shared by the scans of a statement, or by a transaction
// and those that import its snapshot. Closing a scan does not release it.
type SharedSnapshot struct {
	routing.Snapshot
	parts        []object.PartitionID
	users        atomic.Int32      // reference count
	perStatement bool              // true if it belongs to one statement, which can be restarted
	catalog      *catalog.Snapshot // what the system relations show; set by Export
	homeOnly     bool              // true if it has only the presumed partition of one placement group
}

// errNotAtHome means that a snapshot with homeOnly set lacks a placement group, or that a localAttempt has failed.
var errNotAtHome = errors.New("execute: the rows are not in the presumed placement group or partition")

// Close does nothing.
func (*SharedSnapshot) Close() {}

func (s *SharedSnapshot) unref() {
	if s.users.Add(-1) == 0 {
		s.Snapshot.Close()
	}
}

// Export returns the transaction's snapshot, taking it first if necessary. It returns nil if the transaction does
// not read from a snapshot. Other transactions may import the snapshot until this one ends.
func (t *Transaction) Export(ctx context.Context) (*SharedSnapshot, error) {
	rv := &t.reads
	if err := rv.queryCatalog(ctx); err != nil || rv.snapshot == nil {
		return nil, err
	}
	if rv.snapshot.catalog == nil {
		rv.snapshot.catalog = rv.catalog
	}
	return rv.snapshot, nil
}

// Import makes a READ ONLY transaction that has not read anything yet use another transaction's snapshot.
func (t *Transaction) Import(s *SharedSnapshot) {
	s.users.Add(1)
	if t.reads.snapshot = s; s.catalog != nil {
		t.reads.catalog, t.reads.catalogQueried = s.catalog, true
	}
}

// takeSnapshot takes the transaction's snapshot if the transaction can never write and has not read anything yet.
func (rv *readView) takeSnapshot(ctx context.Context) error {
	t := rv.tx
	rv.readsNewest = rv.readsNewest || !rv.neverWrites
	if rv.readsNewest || t.opts.ReadCommitted || !t.Empty() {
		return nil
	}
	kept, err := t.x.newSharedSnapshot(ctx)
	if err != nil {
		return err
	}
	t.Import(kept)
	return nil
}

// newSharedSnapshot takes a snapshot of all partitions.
func (x *Executor) newSharedSnapshot(ctx context.Context) (*SharedSnapshot, error) {
	for {
		snap := x.deps.Catalog.Catalog()
		if len(snap.Partitions) == 0 {
			return nil, routing.ErrNotFormed()
		}
		kept := &SharedSnapshot{}
		for i := range snap.Partitions {
			kept.parts = append(kept.parts, snap.Partitions[i].ID)
		}
		s, err := x.router.Snapshot(ctx, kept.parts)
		if err != nil {
			return nil, err
		}
		layout := s.Layout()
		if layout <= snap.Layout() {
			s.KeepAlive(x.cfg.SnapshotAge)
			kept.Snapshot = s
			return kept, nil
		}
		s.Close() // it lacks a new partition
		if err := x.router.AwaitLayout(ctx, layout); err != nil {
			return nil, err
		}
	}
}

// takeSnapshot decides which state the statement reads. If the transaction has a snapshot, the statement uses it.
// Outside a transaction and under READ COMMITTED, a statement with several scans takes one snapshot for all of them.
// In all other transactions the statement needs no snapshot, because its reads are validated.
func (sc *scanner) takeSnapshot(ctx context.Context) error {
	e := sc.e
	if e.tx != nil && e.tx.reads.snapshot != nil {
		sc.snapshot = e.tx.reads.snapshot
		return nil
	}
	if e.sharesSnapshot() {
		return sc.useSharedSnapshot(ctx)
	}
	if !e.plan.HasMultipleReads() && !sc.readsByIndex() && !e.settings.SnapshotAtStart || sc.defersSnapshot() {
		return nil
	}
	return sc.takeStatementSnapshot(ctx)
}

// defersSnapshot reports whether the statement is a READ COMMITTED query whose only read is a lookup in a unique index
// that is stored in placement groups. findInPlacementGroup then takes the snapshot.
func (sc *scanner) defersSnapshot() bool {
	e := sc.e
	query, ok := e.plan.Root.(*plan.Query)
	if !ok || e.tx == nil || !e.tx.opts.ReadCommitted || e.settings.SnapshotAtStart || !e.plan.ByGlobalIndex() || e.plan.ReadsAndWrites() || e.plan.HasMultipleReads() {
		return false
	}
	scan, _ := plan.FirstScan(query.Stage)
	return scan.Access.Index.InGroup && len(scan.Access.Or) == 0 && scan.Lock == nil && scan.LockedBy == nil && scan.Joined == nil
}

// takeHomeSnapshot makes the statement read a snapshot of one partition. A scan fails with errNotAtHome if it needs more.
func (sc *scanner) takeHomeSnapshot(ctx context.Context, home object.PartitionID) error {
	kept := &SharedSnapshot{parts: []object.PartitionID{home}, perStatement: true, homeOnly: true}
	s, err := sc.e.x.router.Snapshot(ctx, kept.parts)
	if err != nil {
		return err
	}
	s.KeepAlive(sc.e.x.cfg.SnapshotAge)
	kept.Snapshot, sc.snapshot = s, kept
	kept.users.Add(1)
	return nil
}

// takeStatementSnapshot makes all later scans of the statement read one consistent state. It does nothing if the
// statement already has a snapshot or its transaction keeps reads consistent. Otherwise it must be called before the
// statement's first read.
func (sc *scanner) takeStatementSnapshot(ctx context.Context) error {
	e := sc.e
	if sc.attempt.access != nil || sc.attempt.homeSnapshot { // a local attempt needs none, or takes its own
		return nil
	}
	if sc.snapshot != nil || e.tx != nil && !e.tx.opts.ReadCommitted || e.tx == nil && e.settings.MaxStaleness > 0 {
		return nil
	}
	if sc.needsCopies = sc.readsOnlyCopies(); sc.needsCopies {
		return sc.takeHomeSnapshot(ctx, sc.localPartition())
	}
	kept, err := e.x.newSharedSnapshot(ctx)
	if err != nil {
		return err
	}
	kept.perStatement = true
	kept.users.Add(1)
	sc.snapshot = kept
	return nil
}

// releaseSnapshot makes later scans read the latest state.
func (sc *scanner) releaseSnapshot() {
	if sc.snapshot != nil && sc.snapshot.perStatement {
		sc.snapshot.unref()
	}
	sc.snapshot = nil
}

// snapshotOf returns the snapshot that scans of a table read, or nil for the latest state. Temporary tables are
// exempt from a transaction's snapshot. No other session writes them, so a READ ONLY transaction may write them and
// must see its own writes.
func (sc *scanner) snapshotOf(t *catalog.Table) *SharedSnapshot {
	if sc.snapshot == nil || !sc.snapshot.perStatement && sc.e.tx != nil && sc.e.tx.Catalog().Temporary(t) {
		return nil
	}
	return sc.snapshot
}

// readsByIndex reports whether the statement reads entries of a global index, and then their rows.
func (sc *scanner) readsByIndex() bool {
	_, query := sc.e.plan.Root.(*plan.Query)
	return query && sc.e.plan.ByGlobalIndex() || sc.e.plan.ReadsGlobalIndex
}

// idsAsRanges converts object ids to single-key ranges for reading a snapshot. Objects may have moved since the
// snapshot was taken, and their earlier locations are not recorded. They are therefore searched for like ranges, in
// their home partition or in all partitions.
func (sc *scanner) idsAsRanges(t *catalog.Table, o plan.ResolvedKeys) plan.ResolvedKeys {
	if len(o.IDs) == 0 {
		return o
	}
	snap := sc.e.x.deps.Catalog.Catalog()
	together := func(a, b object.ID) bool {
		if t.Grouped() {
			return t.DirectoryID(a) == t.DirectoryID(b)
		}
		return snap.Home(t, a).Partition == snap.Home(t, b).Partition
	}
	out := plan.ResolvedKeys{Home: t.Placement.Static || t.Grouped()}
	for _, id := range o.IDs {
		out.Spans = append(out.Spans, command.Span{Start: id, End: id + "\x00"})
		out.Home = out.Home && together(id, o.IDs[0])
	}
	return out
}

// lostSnapshot converts the error of a failed read from the transaction's snapshot. Restarting the statement would
// not help, because it would use the same snapshot, so the client gets a serialization failure. If the partition has
// no quorum, retrying the transaction would not help either, and the quorum error is returned instead.
func (r *scanRows) lostSnapshot(ctx context.Context, p object.PartitionID, err error) error {
	var again *routing.RestartError
	switch {
	case errors.Is(err, routing.ErrSnapshotTooOld):
		return errTableChanged(r.table.Name)
	case errors.As(err, &again):
		another, err := r.x.router.Snapshot(ctx, []object.PartitionID{p})
		if err == nil {
			another.Close()
		} else if !errors.As(err, &again) {
			return err
		}
		return pgerror.New(pgerror.SerializationFailure, "the snapshot of the transaction was lost").
			WithDetail("A node that held part of the snapshot has stopped or is unreachable.").WithHint(retryHint)
	}
	return err
}
