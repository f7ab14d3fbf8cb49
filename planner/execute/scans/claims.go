package scans

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
)

// This file tells the claims whose rows have their keys, the live ones, from the others. See "Claims" in ../DESIGN.md.

// Entries maps the IDs of unique index entries to all their columns.
type Entries = map[object.ID][]datum.Datum

// LiveEntries returns the entries whose rows have their keys in the latest state, as the transaction sees it.
func (sc *Scanner) LiveEntries(ctx context.Context, n *globalindex.Index, entries Entries) (Entries, error) {
	return sc.liveEntries(ctx, n, entries, sc.reader(0))
}

// CheckEntries is like LiveEntries, but first waits for the transactions that are writing the rows.
func (sc *Scanner) CheckEntries(ctx context.Context, n *globalindex.Index, entries Entries, wait command.LockWaitPolicy) (Entries, error) {
	return sc.liveEntries(ctx, n, entries, func(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
		return sc.CheckKeys(ctx, t, columns, ids, wait)
	})
}

func (sc *Scanner) liveEntries(ctx context.Context, n *globalindex.Index, entries Entries, read objectReader) (Entries, error) {
	if len(entries) == 0 || !n.HasClaims() {
		return entries, nil
	}
	rows := make(rowsByKey, len(entries))
	for id, values := range entries {
		var err error
		if rows[id], err = n.RowOf(values); err != nil {
			return nil, err
		}
	}
	existing, err := read(ctx, n.Table, n.Def.Reads, slices.Compact(rows.ids()))
	if err != nil {
		return nil, err
	}
	live := make(Entries, len(entries))
	for id, row := range rows {
		if existing[row] == nil {
			continue
		}
		if err := interrupt.Poll(ctx, len(live)); err != nil {
			return nil, err
		}
		actual, _, err := n.Entry(&sc.Env, projection.Expand(n.Table, n.Def.Reads, existing[row]))
		if err != nil {
			return nil, err
		}
		if actual == id {
			live[id] = entries[id]
		}
	}
	return live, nil
}

// readLiveParents reads objects of p.LookupTable, with the storage keys of their rows, and omits the claims that are not live.
func (sc *Scanner) readLiveParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID, read objectReader) (map[object.ID][]datum.Datum, error) {
	found, err := read(ctx, p.LookupTable, p.StorageKeyColumns(), ids)
	if err != nil || !p.Table.HasClaims(p.Index) {
		return found, err
	}
	n, err := globalindex.New(p.Table, p.Index)
	if err != nil {
		return nil, err
	}
	return sc.liveEntries(ctx, n, found, read)
}

// ExistingParents returns the results of p.ID that have a parent row. It takes no locks. p.PlacedByParent must be false.
func (sc *Scanner) ExistingParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID]bool, error) {
	if !p.Table.HasClaims(p.Index) {
		return sc.svc.Existing(ctx, sc.Stats, sc.Tx, p.LookupTable, ids)
	}
	defer sc.releaseReads(sc.Held.Bytes())
	parents, err := sc.readLiveParents(ctx, p, ids, sc.reader(0))
	exist := make(map[object.ID]bool, len(parents))
	for id := range parents {
		exist[id] = true
	}
	return exist, err
}

// EachDeadClaims passes batches of the claims of n that are not live to use. Some may belong to inserts that are in flight.
func (sc *Scanner) EachDeadClaims(ctx context.Context, n *globalindex.Index, use func(ids []object.ID) error) error {
	rows, err := sc.OpenScan(ScanOfColumns(n.EntryTable, n.RowColumns()))
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		batch, err := collectByID(ctx, n.EntryTable, &firstRows{rows, RowsPerBatch(n.Table)})
		if err != nil || len(batch) == 0 {
			return err
		}
		held := sc.Held.Bytes()
		live, err := sc.LiveEntries(ctx, n, batch)
		if err != nil {
			return err
		}
		sc.releaseReads(held)
		maps.DeleteFunc(batch, func(id object.ID, _ []datum.Datum) bool { return live[id] != nil })
		if err := use(slices.Sorted(maps.Keys(batch))); err != nil {
			return err
		}
	}
}

// firstRows ends a stream after some rows, and leaves the rest to a later reader.
type firstRows struct {
	operator.Rows
	left int
}

// Next implements operator.Rows.
func (r *firstRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.left == 0 {
		return nil, false, nil
	}
	r.left--
	return r.Rows.Next(ctx)
}
