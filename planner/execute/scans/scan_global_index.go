package scans

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ErrManyEntries means that a global index lookup found more than execute.Config.LookUpRows entries in a standalone query
// that neither writes nor locks. The query is restarted on a snapshot.
var ErrManyEntries = errors.New("scans: too many index entries for a lookup")

// Resolve resolves an access path to object ids or key ranges. If the access path has a global index, the index is
// used unless the read is stale, the index is newer than the snapshot, or its maintenance is deferred. Set locks if the
// caller will lock the objects.
func (sc *Scanner) Resolve(a *plan.Access, locks bool) (plan.ResolvedKeys, error) {
	if sc.attempt.homeSnapshot && sc.Snapshot == nil {
		if err := sc.takeGuessedSnapshot(sc.Run.Context()); err != nil {
			return plan.ResolvedKeys{}, err
		}
	}
	if a.JoinedGroup != nil && sc.attempt.access != a {
		if o, confined, err := sc.inJoinedGroup(sc.Run.Context(), a); confined || err != nil {
			return o, err
		}
	}
	if a.ParentKeys != nil {
		return sc.childrenOf(sc.Run.Context(), a)
	}
	locks = locks && !sc.searchesTxnSnapshot(a.Table) // the index is then read as for a query
	o, err := sc.objectsByAll(a, locks)
	o.ColocatedKey = a.ColocatedKey
	o.Home = o.Home || withinOneGroup(a.Table, o.Spans)
	return o, err
}

// objectsByAll resolves an access path together with a.Or.
func (sc *Scanner) objectsByAll(a *plan.Access, locks bool) (plan.ResolvedKeys, error) {
	o, err := sc.objectsBy(a, locks)
	for _, other := range a.Or {
		if err != nil || len(o.Spans) > 0 {
			break
		}
		var more plan.ResolvedKeys
		if more, err = sc.objectsBy(other, locks); len(more.Spans) > 0 {
			return a.Resolve(&sc.Env)
		}
		o.IDs = append(o.IDs, more.IDs...)
	}
	if len(a.Or) > 0 {
		slices.Sort(o.IDs)
		o.IDs = slices.Compact(o.IDs)
	}
	return o, err
}

// PrefersFollowerSnapshot reports whether the statement is a query that a follower on this node can serve alone. A snapshot
// then asks the leader once, while validated reads would ask it for the index entries and again for the rows.
func (sc *Scanner) PrefersFollowerSnapshot() bool {
	p := sc.Plan.ExecutedPlan()
	if query, ok := p.Root.(*plan.Query); !ok || sc.attempt.access != nil || p.ReadsAndWrites() || p.LockOf(query.Stage) != nil {
		return false
	}
	parts := sc.svc.deps.Catalog.Catalog().PartitionsOf(sc.Plan.Tables...)
	return len(parts) == 1 && sc.svc.deps.Partitions.FollowsLocally(parts[0])
}

// objectsBy resolves a single access path, ignoring a.Or.
func (sc *Scanner) objectsBy(a *plan.Access, locks bool) (plan.ResolvedKeys, error) {
	if a.Entries == nil || sc.Tx == nil && sc.Snapshot == nil && sc.local == nil && sc.attempt.access != a || sc.Tx != nil && sc.Tx.Deferred.Pending(a.Index.OID) {
		return a.Resolve(&sc.Env)
	}
	ctx, ok := sc.Env.Interrupt.(context.Context)
	if !ok || sc.SnapshotOf(a.Table).MayLackIndex(a.Table, a.Index) {
		return a.Resolve(&sc.Env)
	}
	named, err := a.Entries.Resolve(&sc.Env)
	if err != nil || len(named.IDs)+len(named.Spans) == 0 {
		return plan.ResolvedKeys{}, err
	}
	if plan.UsesGroupHints(a.Table, a.Index) {
		return idLookup{sc, a.Table, a.Index}.resolve(ctx, a, named.IDs, locks)
	}
	n, err := globalindex.New(a.Table, a.Index)
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	hinted := a.BySecondaryKey() && len(named.IDs) == 1
	if hinted {
		if row, err := sc.resolveByRowHint(ctx, a, n, named.IDs[0]); err != nil || row != "" {
			return plan.ResolvedKeys{IDs: []object.ID{row}}, err
		}
	}
	entries := n.EntryTable
	if !locks && sc.hasCurrentCopies(entries) {
		entries, named = sc.inLocalCopy(entries, named)
	}
	var existing map[object.ID][]datum.Datum
	switch {
	case !a.Index.Unique && locks && a.Table.Follows() && sc.WatchesRegrouping(a.Table): // the entries may be outdated when the rows are locked
		return a.Resolve(&sc.Env)
	case !a.Index.Unique:
		if existing, err = sc.findRange(ctx, entries, &named, locks); err == nil && len(existing) > sc.svc.cfg.LookUpRows {
			if _, query := sc.Plan.Root.(*plan.Query); query && sc.Tx.SingleStatement() && !locks && !sc.Plan.ReadsAndWrites() {
				return plan.ResolvedKeys{}, ErrManyEntries
			}
			return a.Resolve(&sc.Env)
		}
	case sc.local != nil:
		existing, err = sc.local.readByIDs(ctx, entries, n.RowColumns(), named.IDs)
	case sc.Snapshot == nil && sc.defersSnapshot():
		existing, err = sc.findInPlacementGroup(ctx, n, named.IDs)
	case sc.SnapshotOf(entries) != nil:
		existing, err = sc.ReadInSnapshot(ctx, entries, n.RowColumns(), named.IDs)
	default:
		existing, err = sc.ReadByIDs(ctx, entries, n.RowColumns(), named.IDs, sc.entryLock(locks))
	}
	if err == nil && locks {
		existing, err = sc.entriesToLock(ctx, a, n, existing)
	}
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	sc.Stats.EndIndexLookup()
	if _, query := sc.Plan.ExecutedPlan().Root.(*plan.Query); hinted && query && !locks {
		sc.rememberRow(n, named.IDs[0], existing[named.IDs[0]])
	}
	ids := make([]object.ID, 0, len(existing))
	for _, values := range existing {
		id, err := n.RowOf(values)
		if err != nil {
			return plan.ResolvedKeys{}, err
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return plan.ResolvedKeys{IDs: slices.Compact(ids)}, nil // several claims may name one row, which the filter checks
}

// entryLock returns the mode in which a lookup without a snapshot locks the entries of a unique index. READ COMMITTED would
// not notice if an entry changed before its row was read. A statement that locks the rows calls RestartIfRekeyed instead,
// because a DELETE locks the row first and would deadlock with it.
func (sc *Scanner) entryLock(locksRows bool) command.RowLockMode {
	if sc.Tx.BelowSerializable() && !locksRows {
		return command.ForKeyShare
	}
	return 0
}

// RestartIfRekeyed must be called if a statement could not lock all of the rows that Resolve returned, whose sorted ids are
// given. It returns ErrRegrouped if a unique index now leads to another row, which may be the same row with a new id.
func (sc *Scanner) RestartIfRekeyed(ctx context.Context, access *plan.Access, ids []object.ID) error {
	if !sc.Tx.BelowSerializable() || sc.Tx.Snapshot() != nil || sc.attempt.access == access || len(ids) == 0 {
		return nil
	}
	for _, a := range append([]*plan.Access{access}, access.Or...) {
		if a.Entries == nil || !a.Index.Unique {
			continue
		}
		named, err := a.Entries.Resolve(&sc.Env)
		if err != nil {
			return err
		}
		n, err := globalindex.New(a.Table, a.Index)
		if err != nil {
			return err
		}
		entries, err := sc.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), named.IDs, 0)
		if err != nil {
			return err
		}
		for _, values := range entries {
			id, err := n.RowOf(values)
			if err != nil {
				return err
			}
			_, own := sc.Tx.ReadWriteSet().OwnWrite(id)
			if _, known := slices.BinarySearch(ids, id); !known && !own {
				return sc.restartIfGone(ctx, a.Table, slices.Clone(ids))
			}
		}
	}
	return nil
}

// findRange reads key ranges of a non-unique index from the state that the statement sees. If it finds more than
// execute.Config.LookUpRows entries, it stops at the first extra entry and adds nothing to the transaction's read set.
func (sc *Scanner) findRange(ctx context.Context, t *catalog.Table, o *plan.ResolvedKeys, locks bool) (map[object.ID][]datum.Datum, error) {
	program := projection.KeyAndColumns(t, nil)
	read := command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: int64(sc.svc.cfg.LookUpRows) + 1, ChunkBytes: sc.svc.cfg.ChunkBytes, Spans: o.AsSpans()}
	scan, err := sc.scanHome(t, read, len(program.Project), nil, o)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	if !locks {
		scan.useSnapshot(sc.SnapshotOf(t))
	}
	scan.provisional = true
	existing, err := collectByID(ctx, t, scan)
	if err != nil || len(existing) > sc.svc.cfg.LookUpRows || scan.tx == nil {
		return existing, err
	}
	return existing, scan.addToReadSet(ctx, true)
}

// findInPlacementGroup takes the statement's snapshot and reads index entries from it. If the entries are in one placement
// group, so are their rows, and the snapshot needs only that group's partition. The statement then does not wait for
// partitions in other regions.
func (sc *Scanner) findInPlacementGroup(ctx context.Context, n *globalindex.Index, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	ranges := sc.idsAsRanges(n.EntryTable, plan.ResolvedKeys{IDs: ids})
	if home := sc.HomePartition(ctx, n.EntryTable, &ranges); home != 0 {
		if err := sc.takeHomeSnapshot(ctx, home); err != nil {
			return nil, err
		}
		if found, err := sc.ReadInSnapshot(ctx, n.EntryTable, n.RowColumns(), ids); !errors.Is(err, errNotAtHome) {
			return found, err
		}
		sc.ReleaseSnapshot()
	}
	if err := sc.TakeStatementSnapshot(ctx); err != nil {
		return nil, err
	}
	return sc.ReadInSnapshot(ctx, n.EntryTable, n.RowColumns(), ids)
}

// ReadInSnapshot is like ReadByIDs, but reads the statement's snapshot. Empty ids are ignored.
func (sc *Scanner) ReadInSnapshot(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if sc.local != nil {
		return sc.local.readByIDs(ctx, t, columns, ids)
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if ids = slices.DeleteFunc(ids, func(id object.ID) bool { return id == "" }); len(ids) == 0 {
		return map[object.ID][]datum.Datum{}, nil
	}
	program := projection.KeyAndColumns(t, columns)
	objects := sc.idsAsRanges(t, plan.ResolvedKeys{IDs: ids})
	read := command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes, Spans: objects.Spans}
	scan, err := sc.scanHome(t, read, len(program.Project), nil, &objects)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	scan.useSnapshot(sc.SnapshotOf(t))
	return collectByID(ctx, t, scan)
}
