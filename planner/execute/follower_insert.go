package execute

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// parentGroups returns the values of the placement group columns for n values of a follower's followed key. The
// result for a value without a parent row is nil. The parents cannot leave their placement groups until the
// transaction ends.
func (ce *constraintEnforcer) parentGroups(ctx context.Context, t *catalog.Table, n int, key func(int) foreignKeyValue) ([][]datum.Datum, error) {
	defer ce.e.stats.Recording().ForForeignKey(t.FollowedKey())()
	tx := ce.e.tx
	sub := ce.e.subExecution(ctx, tx)
	defer sub.Close()
	p, err := sub.constraints.newParentKeyResolver(t, t.FollowedKey())
	if err != nil {
		return nil, err
	}
	if p == nil || p.table.Placement.Group.ID != t.Placement.Group.ID { // the catalog is newer than t
		return nil, routing.ErrReplan
	}
	if err := tx.useRelatedTable(ctx, p.table); err != nil {
		return nil, err
	}
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if value := key(i); value.values != nil {
			if ids[i], err = p.id(value); err != nil {
				return nil, err
			}
		}
		if ids[i] != "" {
			wanted = append(wanted, ids[i])
		}
	}
	var parents map[object.ID][]datum.Datum
	if ce.inTableRewrite && tx.ownedTable(p.table.ID) != nil {
		parents, err = sub.constraints.readHeldParents(ctx, p, wanted)
	} else {
		tx.locks.foreignKeyRelies = tx.locks.foreignKeyRelies || len(wanted) > 0
		parents, err = sub.constraints.lockParentObjects(ctx, p, wanted)
	}
	if err != nil {
		return nil, err
	}
	groups := make([][]datum.Datum, n)
	for i, id := range ids {
		if values := parents[id]; values != nil {
			groups[i] = p.groupOf(values)
		}
	}
	return groups, nil
}

// readHeldParents is like lockParentObjects, for a parent table that the transaction holds exclusively. It keeps
// neither locks nor reads, and leaves a parent table that was just rewritten on disk. The transaction's memory
// therefore does not limit the number of parents.
func (ce *constraintEnforcer) readHeldParents(ctx context.Context, p *parentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	tx := ce.e.tx
	if err := tx.schema.installDescriptors(ctx, []*catalog.Table{p.table}); err != nil {
		return nil, err
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	parents, err := tx.bulkLoads.find(ctx, p.lookupTable, p.storageKeyColumns(), ids)
	if err != nil {
		return nil, err
	}
	ids = slices.DeleteFunc(ids, func(id object.ID) bool { return parents[id] != nil })
	defer tx.readWriteSet.ForgetObjects(tx.readWriteSet.Mark(), func(object.ID) bool { return false })
	stored, err := ce.e.scanner.readIgnoringBulkLoads(ctx, p.lookupTable, p.storageKeyColumns(), ids, 0)
	maps.Copy(parents, stored)
	return parents, err
}

// storageKeyColumns returns the columns of p.lookupTable that hold the parent's storage key. It returns nil if they
// are that table's own key.
func (p *parentKeyResolver) storageKeyColumns() (columns []int) {
	if p.lookupTable != p.table {
		for i := range p.table.PrimaryKey {
			columns = append(columns, len(p.columns)+i)
		}
	}
	return columns
}

// groupOf returns the placement group columns of a parent, given values that end with its storage key.
func (p *parentKeyResolver) groupOf(values []datum.Datum) []datum.Datum {
	return values[len(values)-len(p.table.PrimaryKey):][:p.table.Placement.Group.Columns]
}

// joinParents puts the rows in newRows into the placement groups of their parents, if the table is a follower. c may
// be nil.
//
// A row without a parent keeps NULL in its group columns. It is not an error yet, because ON CONFLICT may skip the row,
// or another part of the statement may insert the parent. The foreign key check at the end of the statement decides.
func (in *insertExecution) joinParents(ctx context.Context, c *multiRowConstraints) error {
	e, t := in.e, in.n.Table
	if !t.Follows() {
		return nil
	}
	k := t.FollowedKey()
	key := func(i int) foreignKeyValue { return referenceOf(rowChange{new: in.newRows[i].Values}, k) }
	groups, err := e.constraints.parentGroups(ctx, t, len(in.newRows), key)
	if err != nil {
		return err
	}
	orphans, grown := false, 0
	for i, group := range groups {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if group == nil {
			if orphans = true; !in.toleratesOrphans(c) {
				return e.constraints.errNoParent(t, k, key(i).values)
			}
			continue
		}
		row := &in.newRows[i]
		grown -= len(row.ID) + len(row.Row)
		if *row, err = rowInGroup(ctx, t, row.Values, group); err != nil {
			return err
		}
		grown += len(row.ID) + len(row.Row)
	}
	in.ascending, in.seen = 0, nil
	if c != nil && !orphans && len(in.n.Program.Set) == 0 { // all parents are locked, so the key needs no second check
		c.keys = slices.DeleteFunc(c.keys, func(other *catalog.ForeignKey) bool { return other.OID == k.OID })
	}
	if in.size += int64(grown); in.loader != nil {
		return in.loader.held.Add(ctx, int64(grown))
	}
	return e.held.Add(ctx, int64(grown))
}

// toleratesOrphans reports whether the INSERT can go on with a row that has no placement group yet. If the group
// columns name the row's region, no partition would accept it, so only ON CONFLICT can still avoid an error.
func (in *insertExecution) toleratesOrphans(c *multiRowConstraints) bool {
	return c != nil && !in.loader.used() && (in.n.Table.Rules.RegionKey == 0 || in.resolvesConflicts())
}

// rejectOrphansWithoutRegion fails if a row that is about to be created lacks the parent that would name its region.
func (in *insertExecution) rejectOrphansWithoutRegion() error {
	t := in.n.Table
	if t.Rules.RegionKey == 0 || !t.Follows() {
		return nil
	}
	for i := range in.newRows {
		if row := &in.newRows[i]; t.RegionOf(row.ID) == "" && row.Values[t.RegionColumn()].IsNull() {
			k := t.FollowedKey()
			return in.e.constraints.errNoParent(t, k, referenceOf(rowChange{new: row.Values}, k).values)
		}
	}
	return nil
}

// rowInGroup overwrites the group columns in the values of a follower's row, and returns the encoded row.
func rowInGroup(ctx context.Context, t *catalog.Table, values, group []datum.Datum) (row plan.InsertedRow, err error) {
	for i, v := range group {
		values[t.PrimaryKey[i]] = v
	}
	row.Values = values
	if row.ID, err = plan.IDOf(t, values); err != nil {
		return row, err
	}
	if err := plan.CheckKeyLength(row.ID, t.Name); err != nil {
		return row, err
	}
	row.Row, err = command.AppendRow(ctx, nil, values)
	return row, err
}
