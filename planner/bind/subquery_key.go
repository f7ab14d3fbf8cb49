package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// A subquery with an effect runs when a row first needs it, which keeps its condition on the coordinator. The exception is a
// condition on a key, as in id = (SELECT id FROM job LIMIT 1 FOR UPDATE SKIP LOCKED). The scan needs that value to find its
// rows. PostgreSQL too computes the keys of an index scan when the scan starts.

// allowEarlyKeys lets the subqueries of those terms of cond that may select keys run when their scan starts. The scope may be nil.
func (b *ExprBinder) allowEarlyKeys(cond expr.Expr, scope *Scope) (expr.Expr, error) {
	if scope == nil || !expr.HasSubqueryWithEffect(cond) {
		return cond, nil
	}
	return b.allowEarlyKeysIn(cond, scope.unindexedColumns())
}

func (b *ExprBinder) allowEarlyKeysIn(cond expr.Expr, unindexed map[logical.ColumnID]bool) (expr.Expr, error) {
	if !expr.HasSubqueryWithEffect(cond) {
		return cond, nil
	}
	if and, ok := cond.(*expr.And); ok {
		terms := make([]expr.Expr, len(and.Args))
		for i, term := range and.Args {
			var err error
			if terms[i], err = b.allowEarlyKeysIn(term, unindexed); err != nil {
				return nil, err
			}
		}
		return expr.NewAndInterruptible(b.ctx, terms)
	}
	read := map[int]bool{}
	expr.Columns(cond, read)
	for column := range read {
		if unindexed[column] {
			return cond, nil
		}
	}
	return expr.IgnoreSubqueryEffects(b.ctx, cond)
}

// unindexedColumns returns the columns of the scope's tables that belong to no key or index. It omits the columns of views
// and subqueries, which may stand for keys.
func (s *Scope) unindexedColumns() map[logical.ColumnID]bool {
	unindexed := map[logical.ColumnID]bool{}
	for _, r := range s.relations {
		for i := range r.columns {
			c := &r.columns[i]
			owner := r
			if c.relation != nil {
				owner = c.relation
			}
			if t := owner.table; t != nil && !t.IsView() && c.attr > 0 && !c.derived && !isIndexed(t, int(c.attr)-1) {
				unindexed[c.index] = true
			}
		}
	}
	return unindexed
}

func isIndexed(t *catalog.Table, column int) bool {
	return slices.Contains(t.PrimaryKey, column) || slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return slices.Contains(x.Reads, column) })
}
