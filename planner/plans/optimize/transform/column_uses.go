package transform

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
)

// columnUseCount counts a query's references to a column of its FROM clause, in total and in the select list.
type columnUseCount struct{ all, inSelectList int }

// onlyInSelectListOnce reports whether column belongs to a joined subquery and is referenced at most once, and only
// in the select list.
func (j *Joins) onlyInSelectListOnce(column logical.ColumnID) bool {
	if j.uses == nil {
		j.countUses()
	}
	u, joined := j.uses[column]
	return joined && u.all == u.inSelectList && u.all <= 1
}

func (j *Joins) countUses() {
	j.uses = make(map[logical.ColumnID]columnUseCount)
	q := j.query
	if _, joins := q.From.(*logical.Join); !joins || q.Grouped {
		return
	}
	count := func(x expr.Expr, add columnUseCount) {
		if x == nil {
			return
		}
		_ = expr.WalkInterruptible(j.Planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
			if c, ok := e.(*expr.Column); ok {
				if u, joined := j.uses[c.Index]; joined {
					j.uses[c.Index] = columnUseCount{u.all + add.all, u.inSelectList + add.inSelectList}
				}
			}
			return expr.HasColumns(e)
		})
	}
	var visit func(r logical.Relation) // left to right: a relation cannot refer to later ones
	visit = func(r logical.Relation) {
		for _, x := range outerOf(r).Args {
			count(x, columnUseCount{all: 1})
		}
		base, query := logical.ColumnID(0), (*logical.Select)(nil)
		switch r := r.(type) {
		case *logical.Join:
			visit(r.Left)
			visit(r.Right)
			count(r.On, columnUseCount{all: 1})
		case *logical.Subquery:
			base, query = r.Base, r.Query
		case *logical.CTEReference:
			base, query = r.Base, r.With.Query
		}
		for i := 0; query != nil && i < len(query.Output); i++ {
			j.uses[base+i] = columnUseCount{}
		}
	}
	visit(q.From)
	q.AnyExpr(func(x expr.Expr) bool { count(x, columnUseCount{all: 1}); return false })
	for _, c := range q.Output {
		count(c.Expr, columnUseCount{inSelectList: 1})
	}
}
