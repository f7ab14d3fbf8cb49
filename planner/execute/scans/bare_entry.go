package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file finds the entries of an index that is catalog.Table.PlacedByParent, given their bare IDs. See "Unique keys that
// include the followed key" in ../DESIGN.md.

// maxParentSearches limits how often a foreign key check follows a parent that keeps changing its placement group.
const maxParentSearches = 8

// PlacedByParent reports whether the referenced key includes the key that its own table follows.
func (p *ParentKeyResolver) PlacedByParent() bool { return p.Table.PlacedByParent(p.Index) }

// stored returns a copy of p that reads and locks entries by their real IDs. Its method ID must not be used.
func (p *ParentKeyResolver) stored() *ParentKeyResolver {
	stored := *p
	stored.LookupTable = p.Table.EntryTable(p.Index)
	return &stored
}

// rowOf returns the ID of a parent row, given values that end with its storage key.
func (p *ParentKeyResolver) rowOf(values []datum.Datum) (object.ID, error) {
	return plan.KeyOf(p.Table, values[len(values)-len(p.Table.PrimaryKey):])
}

// placingAncestors returns its arguments, unless the ids are bare. It then returns the results of ancestorsOfEntries.
func (sc *Scanner) placingAncestors(p *ParentKeyResolver, ids []object.ID) (*ParentKeyResolver, []object.ID, error) {
	if !p.PlacedByParent() {
		return p, ids, nil
	}
	return sc.ancestorsOfEntries(p.Table, p.Index, ids)
}

// ancestorsOfEntries maps each bare entry of x to the key of the nearest ancestor that can be looked up directly, or to "" if
// it can have none. The resolver is nil if another transaction is changing the ancestor's table, or if there may be orphans.
func (sc *Scanner) ancestorsOfEntries(t *catalog.Table, x *catalog.Index, bare []object.ID) (*ParentKeyResolver, []object.ID, error) {
	k := t.FollowedKey()
	if k == nil || k.Orphans {
		return nil, nil, nil
	}
	p, err := sc.NewParentKeyResolver(t, k)
	if p == nil || err != nil || p.Table.Placement.Group != t.Placement.Group || p.Table.Fenced && sc.Tx.OwnedTable(p.Table.ID) == nil {
		return nil, nil, nil // the error means that the parent's index is being rebuilt
	}
	ids, types := make([]object.ID, len(bare)), t.EntryTable(t.BareIndex(x)).KeyTypes()
	for i, id := range bare {
		if id == "" {
			continue
		}
		keys, err := datum.DecodeKey([]byte(id.Key()), types)
		if err != nil {
			return nil, nil, err
		}
		values := make([]datum.Datum, len(k.Columns))
		for n, c := range k.Columns {
			values[n] = keys[slices.IndexFunc(x.Keys, func(key catalog.IndexKey) bool { return key.Column == c })]
		}
		if ids[i], err = p.ID(ForeignKeyValue{Values: values}); err != nil {
			return nil, nil, err
		}
	}
	return sc.placingAncestors(p, ids)
}

// GroupsOfEntries returns the placement group in which each bare entry of x belongs, or "" if that is unknown. The result
// is a guess, because the parents are not locked and the reads are not validated.
func (sc *Scanner) GroupsOfEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, bare []object.ID) ([]object.ID, error) {
	groups := make([]object.ID, len(bare))
	p, keys, err := sc.ancestorsOfEntries(t, x, bare)
	if p == nil || err != nil {
		return groups, err
	}
	if p.keyContainsGroup() {
		for i, key := range keys {
			if key != "" {
				groups[i] = p.LookupTable.DirectoryID(key)
			}
		}
		return groups, nil
	}
	if !plan.UsesGroupHints(p.Table, p.Index) {
		return groups, nil
	}
	if tx := sc.Tx; tx != nil {
		defer tx.ReadWriteSet().ForgetObjects(tx.ReadWriteSet().Mark(), func(object.ID) bool { return false })
	}
	defer sc.Stats.Recording().ForForeignKey(p.Key)()
	wanted := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(keys))), func(id object.ID) bool { return id == "" })
	rows, err := idLookup{sc, p.Table, p.Index}.find(ctx, wanted, sc.reader(0))
	for i, key := range keys {
		if row := rows[key]; row != "" {
			groups[i] = p.Table.DirectoryID(row)
		}
	}
	return groups, err
}

// SearchEntries scans the latest state of a table for the rows that have the wanted entries, and calls use with the entry of
// each. It does not read the entry table. wanted holds the key values of each entry.
func (sc *Scanner) SearchEntries(ctx context.Context, n *globalindex.Index, wanted map[object.ID][]datum.Datum, use func(object.ID, []datum.Datum) error) error {
	return sc.searchEntriesIn(ctx, nil, n, wanted, use)
}

// searchEntriesIn is like SearchEntries, but reads a snapshot unless that is nil.
func (sc *Scanner) searchEntriesIn(ctx context.Context, from *snapshots.Snapshot, n *globalindex.Index, wanted map[object.ID][]datum.Datum, use func(object.ID, []datum.Datum) error) error {
	if len(wanted) == 0 {
		return nil
	}
	where, err := n.CandidateFilter(ctx, wanted)
	if err != nil {
		return err
	}
	scan := &plan.Scan{Table: n.Table, Program: plan.PushdownExpr{PushdownExpr: projection.KeyAndColumns(n.Table, n.Def.Reads)}}
	planner := core.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}, SearchesByKey: true}
	if scan.Access, err = access.Choose(&planner, &scan.Program, n.Table, nil, where); err != nil {
		return err
	}
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	sub := sc.Step(ctx, stmt.Ordinary)
	defer sub.Close()
	if from != nil {
		sub.Snapshot = from
		defer func() { sub.Snapshot = nil }() // Close would release it
	}
	rows, err := sub.OpenScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		id, values, err := n.Entry(&sc.Env, projection.Expand(n.Table, n.Def.Reads, row))
		if err == nil && wanted[id] != nil {
			err = use(id, values)
		}
		if err != nil {
			return err
		}
	}
}

// entryReader reads or locks index entries by their real IDs.
type entryReader func(ids []object.ID) (map[object.ID][]datum.Datum, error)

// ReadParents reads the objects with the given results of p.ID, and returns those that exist. The values of each end with the
// storage key of the parent row. read must use the statement's snapshot, if there is one.
func (sc *Scanner) ReadParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID, read objectReader) (map[object.ID][]datum.Datum, error) {
	if !p.PlacedByParent() {
		return sc.readLiveParents(ctx, p, ids, read)
	}
	stored := p.stored()
	found, _, err := sc.findBareParents(ctx, sc.Snapshot, p, ids, func(ids []object.ID) (map[object.ID][]datum.Datum, error) {
		return read(ctx, stored.LookupTable, stored.StorageKeyColumns(), ids)
	})
	return found, err
}

// lockBareParents is LockParentObjects for bare IDs. It keeps no lock in a placement group that lacks the parent.
func (sc *Scanner) lockBareParents(ctx context.Context, p *ParentKeyResolver, bare []object.ID) (map[object.ID][]datum.Datum, error) {
	var from *snapshots.Snapshot
	if sc.ChecksConcurrentUpdates(p.Table) {
		from = sc.Tx.Snapshot()
	}
	found, complete, err := sc.findBareParents(ctx, from, p, bare, func(ids []object.ID) (map[object.ID][]datum.Datum, error) {
		since := sc.Tx.Locks.Count()
		entries, err := sc.lockStoredParents(ctx, p.stored(), ids)
		if err != nil || !slices.ContainsFunc(ids, func(id object.ID) bool { return entries[id] == nil }) {
			return entries, err
		}
		needed := make(map[object.ID]bool)
		for id, values := range entries {
			row, err := p.rowOf(values)
			if err != nil {
				return nil, err
			}
			needed[id], needed[row] = true, true
		}
		return entries, sc.Tx.Locks.UnlockExcept(ctx, since, func(id object.ID) bool { return needed[id] })
	})
	if err == nil && !complete {
		return nil, ErrRegrouped(p.Table)
	}
	return found, err
}

// findBareParents reads entries in the placement groups in which they belong, and searches all partitions for the others. The
// result is keyed by bare ID. complete is false if the last search has found a row whose entry could not be read.
func (sc *Scanner) findBareParents(ctx context.Context, from *snapshots.Snapshot, p *ParentKeyResolver, bare []object.ID, read entryReader) (found map[object.ID][]datum.Datum, complete bool, err error) {
	found = make(map[object.ID][]datum.Datum)
	groups, err := sc.GroupsOfEntries(ctx, p.Table, p.Index, bare)
	for searches := 0; err == nil && searches <= maxParentSearches; searches++ {
		var ids, missing []object.ID
		for i, group := range groups {
			if group != "" {
				ids = append(ids, globalindex.EntryIn(group, bare[i]))
			}
		}
		var entries map[object.ID][]datum.Datum
		if entries, err = read(ids); err != nil {
			break
		}
		for i, id := range bare {
			if groups[i] == "" {
				if id != "" && searches == 0 {
					missing = append(missing, id)
				}
			} else if values := entries[globalindex.EntryIn(groups[i], id)]; values != nil {
				found[id] = values
			} else {
				missing = append(missing, id)
			}
		}
		if bare = missing; len(bare) == 0 {
			return found, true, nil
		}
		groups, err = sc.searchGroups(ctx, from, p, bare)
	}
	return found, false, err
}

// searchGroups returns the placement group of the row with each bare entry, or "" if there is no such row.
func (sc *Scanner) searchGroups(ctx context.Context, from *snapshots.Snapshot, p *ParentKeyResolver, bare []object.ID) ([]object.ID, error) {
	n, err := globalindex.New(p.Table, p.Table.BareIndex(p.Index))
	if err != nil {
		return nil, err
	}
	wanted, types := make(map[object.ID][]datum.Datum), n.EntryTable.KeyTypes()
	for _, id := range bare {
		if wanted[id], err = datum.DecodeKey([]byte(id.Key()), types); err != nil {
			return nil, err
		}
	}
	rows := make(rowsByKey)
	err = sc.searchEntriesIn(ctx, from, n, wanted, func(id object.ID, values []datum.Datum) (err error) {
		rows[id], err = n.RowOf(values)
		return err
	})
	groups := make([]object.ID, len(bare))
	for i, id := range bare {
		if row := rows[id]; row != "" {
			groups[i] = p.Table.DirectoryID(row)
		}
	}
	return groups, err
}
