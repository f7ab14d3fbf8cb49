package scans

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// errNotAtHome means that a snapshot with HomeOnly set lacks a placement group, or that a localAttempt has failed.
var errNotAtHome = errors.New("scans: the rows are not in the presumed placement group or partition")

// TakeSnapshot decides which state the statement reads. If the transaction has a snapshot, the statement uses it.
// Outside a transaction and under READ COMMITTED, a statement with several scans takes one snapshot for all of them.
// In all other transactions the statement needs no snapshot, because its reads are validated.
func (sc *Scanner) TakeSnapshot(ctx context.Context) (err error) {
	if s := sc.Tx.Snapshot(); s != nil {
		sc.Snapshot = s
		return sc.Tx.Reads.CheckAlteredTables(ctx, sc.Plan.Tables)
	}
	if sc.sharesSnapshot() {
		sc.Snapshot, err = sc.Tx.Reads.CallerSnapshot(ctx)
		return err
	}
	if !sc.Plan.HasMultipleReads() && !sc.readsByIndex() && !sc.Settings.SnapshotAtStart || sc.defersSnapshot() {
		return nil
	}
	return sc.TakeStatementSnapshot(ctx)
}

// defersSnapshot reports whether the statement is a READ COMMITTED query whose only read is a lookup in a unique index
// that is stored in placement groups. findInPlacementGroup then takes the snapshot.
func (sc *Scanner) defersSnapshot() bool {
	query, ok := sc.Plan.Root.(*plan.Query)
	if !ok || !sc.Tx.BelowSerializable() || sc.Settings.SnapshotAtStart || !sc.Plan.ByGlobalIndex() || sc.Plan.ReadsAndWrites() || sc.Plan.HasMultipleReads() {
		return false
	}
	scan, _ := plan.FirstScan(query.Stage)
	return scan.Access.Index.InGroup && scan.Access.Index.Unique && len(scan.Access.Or) == 0 && scan.Lock == nil && scan.LockedBy == nil && scan.Joined == nil
}

// takeHomeSnapshot makes the statement read a snapshot of one partition. A scan fails with errNotAtHome if it needs more.
func (sc *Scanner) takeHomeSnapshot(ctx context.Context, home object.PartitionID) error {
	s, err := sc.svc.deps.Txns.Snapshots.ForHome(ctx, home)
	if err == nil {
		sc.Snapshot = s
	}
	return err
}

// TakeStatementSnapshot makes all later scans of the statement read one consistent state. It does nothing if the
// statement already has a snapshot or its transaction keeps reads consistent. Otherwise it must be called before the
// statement's first read.
func (sc *Scanner) TakeStatementSnapshot(ctx context.Context) (err error) {
	if sc.attempt.access != nil || sc.attempt.homeSnapshot { // a local attempt needs none, or takes its own
		return nil
	}
	if sc.Snapshot != nil || sc.Tx.ValidatesReads() || sc.Tx == nil && sc.Settings.MaxStaleness > 0 {
		return nil
	}
	if sc.needsCopies = sc.readsOnlyCopies(); sc.needsCopies {
		return sc.takeHomeSnapshot(ctx, sc.localPartition())
	}
	if !sc.Tx.ChangesSchema() {
		if sc.Snapshot, err = sc.svc.deps.Txns.Snapshots.ForSchemaGroups(ctx, sc.Plan.Tables); sc.Snapshot != nil || err != nil {
			return err
		}
	}
	sc.Snapshot, err = sc.svc.deps.Txns.Snapshots.ForStatement(ctx, sc.Plan.Tables...)
	return err
}

// SnapshotOf returns the snapshot that scans of a table read, or nil for the latest state.
func (sc *Scanner) SnapshotOf(t *catalog.Table) *snapshots.Snapshot {
	if sc.Snapshot == nil || !sc.Snapshot.PerStatement && sc.Tx != nil && sc.Tx.Reads.BypassesSnapshot(t) {
		return nil
	}
	return sc.Snapshot
}

// readsByIndex reports whether the statement reads entries of a global index, and then their rows.
func (sc *Scanner) readsByIndex() bool {
	_, query := sc.Plan.Root.(*plan.Query)
	return query && sc.Plan.ByGlobalIndex() || sc.Plan.ReadsGlobalIndex
}

// idsAsRanges converts object ids to single-key ranges for reading a snapshot. Objects may have moved since the
// snapshot was taken, and their earlier locations are not recorded. They are therefore searched for like ranges, in
// their home partition or in all partitions.
func (sc *Scanner) idsAsRanges(t *catalog.Table, o plan.ResolvedKeys) plan.ResolvedKeys {
	if len(o.IDs) == 0 {
		return o
	}
	snap := sc.svc.deps.Catalog.Catalog()
	together := func(a, b object.ID) bool {
		if t.Grouped() {
			return t.DirectoryID(a) == t.DirectoryID(b)
		}
		return snap.Home(t, a).Partition == snap.Home(t, b).Partition
	}
	out := plan.ResolvedKeys{Home: t.Placement.Static || t.Grouped(), ColocatedKey: o.ColocatedKey}
	for _, id := range o.IDs {
		out.Spans = append(out.Spans, command.ObjectSpan(id))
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
		return txnstate.ErrTableChanged(r.table.Name)
	case errors.As(err, &again):
		another, err := r.svc.router.Snapshot(ctx, []object.PartitionID{p})
		if err == nil {
			another.Close()
		} else if !errors.As(err, &again) {
			return err
		}
		return pgerror.New(pgerror.SerializationFailure, "the snapshot of the transaction was lost").
			WithDetail("A node that held part of the snapshot has stopped or is unreachable.").WithHint(txnstate.RetryHint)
	}
	return err
}

// sharesSnapshot reports whether the statement must read the same snapshot as its caller or its non-volatile routines.
func (sc *Scanner) sharesSnapshot() bool {
	shares := sc.Tx.InheritsView() || sc.RunsRoutines() && sc.Plan.Routines.Has(expr.Stable)
	return shares && sc.Tx.BelowSerializable() && len(sc.Plan.Tables) > 0
}
