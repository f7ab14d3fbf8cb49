package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// errManyEntries means that a global index lookup found more than Config.LookUpRows entries in a standalone query
// that neither writes nor locks. The query is restarted on a snapshot.
var errManyEntries = errors.New("execute: too many index entries for a lookup")

// objects resolves an access path to object ids or key ranges. If the access path has a global index, the index is
// used unless the read is stale or the index's maintenance is deferred. Set locks if the caller will lock the
// objects.
func (sc *scanner) objects(a *plan.Access, locks bool) (plan.ResolvedKeys, error) {
	e := sc.e
	if e.tx != nil && !e.tx.bulkLoads.none() {
		if err := e.tx.readBackBulkLoads(e.run.Context(), a.Table); err != nil {
			return plan.ResolvedKeys{}, err
		}
	}
	if sc.attempt.homeSnapshot && sc.snapshot == nil {
		if err := sc.takeGuessedSnapshot(e.run.Context()); err != nil {
			return plan.ResolvedKeys{}, err
		}
	}
	if a.ParentKeys != nil {
		return sc.childrenOf(e.run.Context(), a)
	}
	o, err := sc.objectsBy(a, locks)
	for _, other := range a.Or {
		if err != nil || len(o.Spans) > 0 {
			break
		}
		var more plan.ResolvedKeys
		if more, err = sc.objectsBy(other, locks); len(more.Spans) > 0 {
			return a.Resolve(&e.env)
		}
		o.IDs = append(o.IDs, more.IDs...)
	}
	if len(a.Or) > 0 {
		slices.Sort(o.IDs)
		o.IDs = slices.Compact(o.IDs)
	}
	return o, err
}

// objectsBy resolves a single access path, ignoring a.Or.
func (sc *scanner) objectsBy(a *plan.Access, locks bool) (plan.ResolvedKeys, error) {
	e := sc.e
	if a.Entries == nil || e.tx == nil && sc.snapshot == nil && sc.attempt.access != a || e.tx != nil && e.tx.deferred.pending[a.Index.OID] != nil {
		return a.Resolve(&e.env)
	}
	ctx, ok := e.env.Interrupt.(context.Context)
	if !ok {
		return a.Resolve(&e.env)
	}
	named, err := a.Entries.Resolve(&e.env)
	if err != nil || len(named.IDs)+len(named.Spans) == 0 {
		return plan.ResolvedKeys{}, err
	}
	if plan.UsesGroupHints(a.Table, a.Index) {
		return idLookup{e, a.Table, a.Index}.resolve(ctx, a, named.IDs)
	}
	n, err := newGlobalIndex(a.Table, a.Index)
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	entries := n.entryTable
	if !locks && sc.hasCurrentCopies(entries) {
		entries, named = sc.inLocalCopy(entries, named)
	}
	var existing map[object.ID][]datum.Datum
	switch {
	case !a.Index.Unique && locks && a.Table.Follows() && e.watchesRegrouping(a.Table): // the entries may be outdated when the rows are locked
		return a.Resolve(&e.env)
	case !a.Index.Unique:
		if existing, err = sc.findRange(ctx, entries, &named, locks); err == nil && len(existing) > e.x.cfg.LookUpRows {
			if _, query := e.plan.Root.(*plan.Query); query && e.tx != nil && e.tx.singleStatement && !locks && !e.plan.ReadsAndWrites() {
				return plan.ResolvedKeys{}, errManyEntries
			}
			return a.Resolve(&e.env)
		}
	case sc.snapshot == nil && sc.defersSnapshot():
		existing, err = sc.findInPlacementGroup(ctx, n, named.IDs)
	case sc.snapshotOf(entries) != nil && (!locks || e.watchesRegrouping(a.Table)): // the snapshot may not have a row's latest id
		existing, err = sc.findInSnapshot(ctx, entries, n.rowColumns(), named.IDs)
	default:
		// READ COMMITTED would not notice if an entry changed before its row was read, so lock the entry.
		mode := command.RowLockMode(0)
		if e.tx.opts.ReadCommitted {
			mode = command.ForKeyShare
		}
		existing, err = sc.readByIDs(ctx, entries, n.rowColumns(), named.IDs, mode)
	}
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	e.stats.EndIndexLookup()
	ids := make([]object.ID, 0, len(existing))
	for _, values := range existing {
		id, err := n.rowOf(values)
		if err != nil {
			return plan.ResolvedKeys{}, err
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return plan.ResolvedKeys{IDs: ids}, nil
}

// findRange reads key ranges of a non-unique index from the state that the statement sees. If it finds more than
// Config.LookUpRows entries, it stops at the first extra entry and adds nothing to the transaction's read set.
func (sc *scanner) findRange(ctx context.Context, t *catalog.Table, o *plan.ResolvedKeys, locks bool) (map[object.ID][]datum.Datum, error) {
	program := projectKeyAndColumns(t, nil)
	read := command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: int64(sc.e.x.cfg.LookUpRows) + 1, ChunkBytes: sc.e.x.cfg.ChunkBytes, Spans: o.Spans}
	scan, err := sc.scanHome(t, read, len(program.Project), nil, o)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	if !locks {
		scan.useSnapshot(sc.snapshotOf(t))
	}
	scan.provisional = true
	existing, err := collectByID(ctx, t, scan)
	if err != nil || len(existing) > sc.e.x.cfg.LookUpRows || scan.tx == nil {
		return existing, err
	}
	return existing, scan.addToReadSet(ctx, true)
}

// findInPlacementGroup takes the statement's snapshot and reads index entries from it. If the entries are in one placement
// group, so are their rows, and the snapshot needs only that group's partition. The statement then does not wait for
// partitions in other regions.
func (sc *scanner) findInPlacementGroup(ctx context.Context, n *globalIndex, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	ranges := sc.idsAsRanges(n.entryTable, plan.ResolvedKeys{IDs: ids})
	if home := sc.home(ctx, n.entryTable, &ranges); home != 0 {
		if err := sc.takeHomeSnapshot(ctx, home); err != nil {
			return nil, err
		}
		if found, err := sc.findInSnapshot(ctx, n.entryTable, n.rowColumns(), ids); !errors.Is(err, errNotAtHome) {
			return found, err
		}
		sc.releaseSnapshot()
	}
	if err := sc.takeStatementSnapshot(ctx); err != nil {
		return nil, err
	}
	return sc.findInSnapshot(ctx, n.entryTable, n.rowColumns(), ids)
}

// findInSnapshot is like readByIDs, but reads the statement's snapshot. Empty ids are ignored.
func (sc *scanner) findInSnapshot(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if ids = slices.DeleteFunc(ids, func(id object.ID) bool { return id == "" }); len(ids) == 0 {
		return map[object.ID][]datum.Datum{}, nil
	}
	program := projectKeyAndColumns(t, columns)
	objects := sc.idsAsRanges(t, plan.ResolvedKeys{IDs: ids})
	read := command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: sc.e.x.cfg.ChunkBytes, Spans: objects.Spans}
	scan, err := sc.scanHome(t, read, len(program.Project), nil, &objects)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	scan.useSnapshot(sc.snapshot)
	return collectByID(ctx, t, scan)
}
