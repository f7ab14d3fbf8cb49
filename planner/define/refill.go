package define

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
)

// refill has all rows get a new value of a column when the change is made. x is over a row as it was; nil:
// the column's sequence gives the value.
func (a *alterer) refill(column int, x expr.Expr) {
	a.refilled = append(a.refilled, bind.NewValue{Column: column, Value: x})
}

// overOldRow makes an expression over the new row one over the row as it was.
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
				return nil, pgerror.NotSupported("a generated column that reads a sequence's column of the same statement")
			}
		}
		return e, nil
	})
}

// refilling returns what plans the statement that gives all rows their new values. Where their keys change, an
// empty table takes the place of the old one, and they are inserted into it.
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

// rekey has the rows get other keys. what is what the statement does, for messages.
func (a *alterer) rekey(what string) error {
	t := a.table
	if t.Placement.Group.Columns > 0 {
		return pgerror.NotSupported("%s of a table whose rows live in groups", what).WithDetail("The columns of its groups count as a part of its key.").
			WithHint("ALTER TABLE ... RESET ('%s') takes the rows out of their groups.", catalog.GroupOption)
	}
	a.reinsert()
	return nil
}

// reinsert has the rows inserted into an empty table that takes the place of this one.
func (a *alterer) reinsert() {
	if !a.plan.Spec.Rekeyed {
		a.plan.Spec.Rekeyed = true
		for i := range a.table.Indexes { // their entries name rows by their keys
			if x := &a.table.Indexes[i]; x.Global() {
				x.Entries, x.Building = 0, true
			}
		}
	}
	a.changed, a.replace = true, true
}

// dropKey takes the primary key from the table, as removeIndex does an index; it may get another one.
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
