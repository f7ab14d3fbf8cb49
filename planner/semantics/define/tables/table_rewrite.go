package tables

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/dml"
)

// RewriteColumn schedules a table rewrite that sets a column to x, an expression over the old row. If x is nil, the
// column's sequence supplies the values.
func (a *Alterer) RewriteColumn(column int, x expr.Expr) {
	a.rewriteValues = append(a.rewriteValues, dml.ColumnRewrite{Column: column, Value: x})
}

// overOldRow converts an expression over the rewritten row into an expression over the old row.
func (a *Alterer) overOldRow(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		c, ok := e.(*expr.Column)
		if !ok {
			return e, nil
		}
		for _, n := range a.rewriteValues {
			if n.Column == c.Index && n.Value != nil {
				return n.Value, nil
			} else if n.Column == c.Index {
				return nil, pgerror.NotSupported("a generated column that reads a serial or identity column added by the same statement")
			}
		}
		return e, nil
	})
}

// rewritePlanner returns a function that plans the table rewrite, or nil if none is needed. If the storage key
// changes, the rows are inserted into an empty table that replaces the old one. Otherwise they are updated in
// place.
func (a *Alterer) rewritePlanner() func(ctx context.Context, t, old *catalog.Table) (*plan.Plan, error) {
	config, set, where := a.Binder.Config, a.rewriteValues, a.RewriteFilter
	switch {
	case a.Plan.Spec.Rekeyed:
		return func(ctx context.Context, t, old *catalog.Table) (*plan.Plan, error) {
			return dml.PlanReinsert(ctx, config, t, old, set)
		}
	case len(set) > 0:
		return func(ctx context.Context, t, _ *catalog.Table) (*plan.Plan, error) {
			return dml.PlanTableRewrite(ctx, config, t, set, where)
		}
	}
	return nil
}

// ScheduleReinsert arranges for all rows to be inserted into an empty table that replaces this one.
func (a *Alterer) ScheduleReinsert() {
	if !a.Plan.Spec.Rekeyed {
		a.Plan.Spec.Rekeyed = true
		for i := range a.Table.Indexes { // global index entries refer to rows by storage key
			if x := &a.Table.Indexes[i]; x.NeedsEntryTable() {
				x.Entries, x.Building = 0, true
			}
		}
	}
	a.Changed, a.recheckPlacement = true, true
}

// dropPrimaryKey drops a primary key that is the storage key, with the same cascade rules as removeIndex. A later
// action may add a new primary key.
func (a *Alterer) dropPrimaryKey(cascade bool) error {
	needing := a.dropReferencingKeys(func(k *catalog.ForeignKey) bool {
		x, ok := a.Base.UniqueKey(k.ParentColumns)
		return ok && x == nil && withIndexesBuilt(a.Table).UniqueIndex(k.ParentColumns) == nil
	}, "index "+a.Base.KeyName)
	if err := a.reportCascade(needing, cascade, "constraint "+a.Base.KeyName+" on table "+a.Binder.Names.DisplayTableName(a.Base)); err != nil {
		return err
	}
	a.changeStorageKey()
	a.Table.PrimaryKey, a.Table.KeyName, a.HasPrimaryKey = nil, "", false
	a.Table.KeyOptions = nil
	return nil
}
