package dml

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// joinsParentsLater reports whether ON CONFLICT is resolved first, so that only the parents of inserted rows are locked.
func (in *insertExecution) joinsParentsLater() bool {
	return in.arbitrated && in.keys == nil && in.n.Table.Follows()
}

// joinParents puts rows into the placement groups of their parents, if the table is a following table. c may be nil.
//
// A row without a parent keeps NULL in its group columns, which identifies the default placement group. A missing parent is
// not an error yet, because ON CONFLICT may skip the row, or the parent may be inserted before the key is checked.
func (in *insertExecution) joinParents(ctx context.Context, c *constraint.Set, rows []plan.InsertedRow) error {
	wr, t := in.wr, in.n.Table
	if !t.Follows() {
		return nil
	}
	k := t.FollowedKey()
	key := func(i int) scans.ForeignKeyValue {
		return constraint.ReferenceOf(constraint.RowChange{New: rows[i].Values}, k)
	}
	groups, err := wr.Constraints.ParentGroups(ctx, t, len(rows), key)
	if err != nil {
		return err
	}
	tenant, err := wr.Plan.TenantKey(wr.Catalog(), t, &wr.Env)
	if err != nil {
		return err
	}
	orphans, grown := false, 0
	for i, group := range groups {
		if err := cmp.Or(interrupt.Poll(ctx, i), plan.CheckTenant(t, tenant, group)); err != nil {
			return err
		}
		if group == nil && !tenant.IsNull() && key(i).Values == nil { // a row with a NULL key may be in any placement group
			group = []datum.Datum{tenant}
		}
		if group == nil {
			if missing := key(i); missing.Values != nil {
				orphans = true
				if err := in.admitOrphan(ctx, c, missing); err != nil {
					return err
				}
			}
			if rows[i].Values[t.PrimaryKey[0]].IsNull() {
				continue
			}
			group = t.DefaultGroup() // an earlier pass still found the parent
		}
		row := &rows[i]
		grown -= len(row.ID) + len(row.Row)
		if *row, err = rowInGroup(ctx, t, row.Values, group); err != nil {
			return err
		}
		grown += len(row.ID) + len(row.Row)
	}
	in.ascending, in.seen = 0, nil
	if c != nil && !orphans && !in.joinsParentsLater() && len(in.n.Program.Set) == 0 { // all parents are locked, so the key needs no second check
		c.Keys = slices.DeleteFunc(c.Keys, func(other *catalog.ForeignKey) bool { return other.OID == k.OID })
	}
	if in.size += int64(grown); in.loader != nil {
		return in.loader.held.Add(ctx, int64(grown))
	}
	return wr.Held.Add(ctx, int64(grown))
}

// admitOrphan fails unless the INSERT can continue with a row whose parent does not exist. If the group columns name the
// row's region, no partition would accept it, so only ON CONFLICT can still avoid an error. The rows of a bulk load cannot
// be regrouped before the statement has ended.
func (in *insertExecution) admitOrphan(ctx context.Context, c *constraint.Set, key scans.ForeignKeyValue) error {
	wr, t := in.wr, in.n.Table
	k := t.FollowedKey()
	switch {
	case in.n.KeepsOrphans, c != nil && c.Waives(k) && in.loader.used():
		return wr.Constraints.DeferOrphans(ctx, t, key, t.DefaultGroup(), true)
	case c == nil, t.Rules.RegionKey != 0 && !in.resolvesConflicts():
	case !in.loader.used():
		return nil
	case wr.Tx.Deferred.Defers(k.OID, k.Deferrable, k.Deferred):
		return wr.Constraints.DeferOrphans(ctx, t, key, t.DefaultGroup(), false)
	}
	return wr.Constraints.ErrNoParent(t, k, key.Values)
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
			return in.wr.Constraints.ErrNoParent(t, k, constraint.ReferenceOf(constraint.RowChange{New: row.Values}, k).Values)
		}
	}
	return nil
}

// rowInGroup overwrites the group columns in the values of a following table's row, and returns the encoded row.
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
