package constraint

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
)

// If triggers are disabled, rows of following tables can be committed without their parents. See "Disabled triggers" in ../DESIGN.md.

// adoptOrphans makes the commit search the default placement group for the children of new parents.
func (ce *Enforcer) adoptOrphans(ctx context.Context, c *Set, changes []RowChange) error {
	for _, r := range c.adopted {
		for i, change := range changes {
			err := interrupt.Poll(ctx, i)
			if values, whole := valuesOf(change.New, r.Key.ParentColumns); err == nil && whole && !change.hadValues(r.Key.ParentColumns, values) {
				err = ce.DeferOrphans(ctx, r.Table, scans.ForeignKeyValue{Values: values, FromParent: true}, r.Table.DefaultGroup(), true)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// PlaceOrphans moves rows that DeferOrphans has recorded as unchecked to their parents. If gather is true, it moves the others into
// the default placement group, which requires txn.SchemaChanges.MarkOrphans. Otherwise it reports whether there are others.
func (ce *Enforcer) PlaceOrphans(ctx context.Context, t *catalog.Table, keys []deferred.Key, gather bool) (remain bool, err error) {
	return ce.regroupOrphans(ctx, strayRows{table: t, unchecked: true, gathered: gather}, keys)
}

// MayHaveOrphans reports whether the default placement group has a row of the following table t that names a parent.
func (ce *Enforcer) MayHaveOrphans(ctx context.Context, t *catalog.Table) (bool, error) {
	c := t.FollowedKey().Columns[0]
	where, err := expr.NewIsNull(expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name), true)
	if err == nil {
		where, err = inGroupOf(where, t, t.DefaultGroup())
	}
	if err != nil {
		return false, err
	}
	return ce.findsRowWhere(ctx, t, where)
}
