package define

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
)

// rewriteColumn schedules a table rewrite that sets a column to x, an expression over the old row. If x is nil, the
// column's sequence supplies the values.
func (a *alterer) refill(column int, x expr.Expr) {
	a.refilled = append(a.refilled, bind.NewValue{Column: column, Value: x})
}

// overOldRow converts an expression over the rewritten row into an expression over the old row.
func (a *alterer) overOldRow(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		c, ok := e.(*expr.Column)
		if !ok {
			return e, nil
		}
		for _, n := range a.refilled {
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
func (a *alterer) refilling() func(ctx context.Context, t, old *catalog.Table) (*plan.Plan, error) {
	config, set, where := a.binder.Config, a.refilled, a.refilledRows
	switch {
	case a.plan.Spec.Rekeyed:
		return func(ctx context.Context, t, old *catalog.Table) (*plan.Plan, error) {
			return bind.Reinsert(ctx, config, t, old, set)
		}
	case len(set) > 0:
		return func(ctx context.Context, t, _ *catalog.Table) (*plan.Plan, error) {
			return bind.Refill(ctx, config, t, set, where)
		}
	}
	return nil
}

// changeStorageKey schedules the reinsert that a new storage key requires. It fails for a table with placement
// groups. what describes the operation in the error message.
func (a *alterer) rekey(what string) error {
	t := a.table
	if t.Placement.Group.Columns > 0 {
		return pgerror.NotSupported("%s of a table with placement groups", what).WithDetail("The placement group columns are part of the table's key.").
			WithHint("Use ALTER TABLE ... RESET ('%s') to remove the placement groups first.", catalog.GroupOption)
	}
	a.reinsert()
	return nil
}

// scheduleReinsert arranges for all rows to be inserted into an empty table that replaces this one.
func (a *alterer) reinsert() {
	if !a.plan.Spec.Rekeyed {
		a.plan.Spec.Rekeyed = true
		for i := range a.table.Indexes { // global index entries refer to rows by storage key
			if x := &a.table.Indexes[i]; x.Global() {
				x.Entries, x.Building = 0, true
			}
		}
	}
	a.changed, a.replace = true, true
}

// dropPrimaryKey drops a primary key that is the storage key, with the same cascade rules as removeIndex. A later
// action may add a new primary key.
func (a *alterer) dropKey(cascade bool) error {
	needing := a.dropReferrers(func(k *catalog.ForeignKey) bool {
		x, ok := a.base.UniqueKey(k.To)
		return ok && x == nil && asBuilt(a.table).UniqueIndex(k.To) == nil
	}, "index "+a.base.KeyName)
	if err := a.cascadeTo(needing, cascade, "constraint "+a.base.KeyName+" on table "+a.binder.Shown(a.base)); err != nil {
		return err
	}
	if err := a.rekey("dropping the primary key"); err != nil {
		return err
	}
	a.table.PrimaryKey, a.table.KeyName, a.keyed = nil, "", false
	return nil
}
