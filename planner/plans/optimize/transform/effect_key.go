package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
)

// A subquery with an effect runs when a row first needs it, which keeps its condition on the coordinator. The exception is a
// condition on a key, as in id = (SELECT id FROM job LIMIT 1 FOR UPDATE SKIP LOCKED). The scan needs that value to find its
// rows. PostgreSQL too computes the keys of an index scan when the scan starts.

// AllowEffectsInKeys sets expr.Subquery.OnDemand in a condition on t, whose columns start at base. It is false in the terms that
// read only indexed columns. cond may be nil.
func AllowEffectsInKeys(p *core.Planner, cond expr.Expr, t *catalog.Table, base logical.ColumnID) (expr.Expr, error) {
	if !expr.HasSubquery(cond) || !normalize.SubqueriesHaveEffect(p, cond) {
		return cond, nil
	}
	terms := slices.Clone(normalize.Conjuncts(cond))
	for i, term := range terms {
		onDemand := !readsOnlyKeys(term, t, base)
		var err error
		terms[i], err = expr.RewriteInterruptible(p.Folder.Interrupt, term, func(x expr.Expr) (expr.Expr, error) {
			s, ok := x.(*expr.Subquery)
			if !ok || !p.Subqueries[s.Number].HasEffect {
				return x, nil
			}
			marked := *s
			marked.OnDemand = onDemand
			return &marked, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return expr.NewAndInterruptible(p.Folder.Interrupt, terms)
}

// AllowEffectsInKeys calls AllowEffectsInKeys for the conditions of all tables.
func (j *Joins) AllowEffectsInKeys() (err error) {
	for _, l := range j.Leaves {
		t, ok := l.Rel.(*logical.Table)
		for i := 0; ok && i < len(l.Conds); i++ {
			if l.Conds[i].Expr, err = AllowEffectsInKeys(j.Planner, l.Conds[i].Expr, t.Table, t.Base); err != nil {
				return err
			}
		}
	}
	return nil
}

// selectsKeys reports whether a condition may select keys. It is false if c reads an unindexed column of a table.
func (j *Joins) selectsKeys(c normalize.Condition) bool {
	for number := range c.Relations.Each {
		if t, ok := j.Leaves[number].Rel.(*logical.Table); ok && !readsOnlyKeys(c.Expr, t.Table, t.Base) {
			return false
		}
	}
	return true
}

// readsOnlyKeys reports whether each column of x is a system column, or belongs to the primary key or to an index.
func readsOnlyKeys(x expr.Expr, t *catalog.Table, base logical.ColumnID) bool {
	read := map[logical.ColumnID]bool{}
	expr.Columns(x, read)
	for id := range read {
		column := id - base
		indexes := func(x catalog.Index) bool { return slices.Contains(x.Reads, column) }
		if column >= 0 && column < len(t.Columns) && !slices.Contains(t.PrimaryKey, column) && !slices.ContainsFunc(t.Indexes, indexes) {
			return false
		}
	}
	return true
}
