package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// IsVolatileCTE reports whether a WITH query calls a volatile function in any clause, relation or subquery. The WITH queries
// that it references do not count, because a volatile one runs once for all its readers.
func (p *Planner) IsVolatileCTE(w *logical.CTE) bool {
	s := volatileSearch{planner: p, visited: map[int]bool{}}
	return s.query(w.Query) || s.query(w.Base) || s.query(w.Step)
}

// volatileSearch looks for a call of a volatile function. Its methods report whether they have found one.
type volatileSearch struct {
	planner *Planner
	visited map[int]bool // subqueries, by number; one can appear in many expressions
}

func (s volatileSearch) query(q *logical.Select) bool {
	return q != nil && (clauseMayChange(q, s.expr) || s.relation(q.From))
}

func (s volatileSearch) relation(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.ComputedRows:
		return s.stage(r.Stage)
	case *logical.Subquery:
		return s.query(r.Query)
	case *logical.SetOperation:
		return s.query(r.Left) || s.query(r.Right)
	case *logical.Windows:
		return s.query(r.Query) || slices.ContainsFunc(r.Windows, s.window)
	case *logical.WithScope:
		return s.query(r.Query) || slices.ContainsFunc(r.With, func(w *logical.CTE) bool { return w.Volatile })
	case *logical.Join:
		return s.relation(r.Left) || s.relation(r.Right) || s.expr(r.On)
	}
	return false
}

func (s volatileSearch) window(w *plan.Window) bool {
	return slices.ContainsFunc(w.Functions, func(f plan.WindowFunction) bool {
		if f.Aggregate != nil {
			return f.Aggregate.CallsVolatile() || s.exprs(f.Aggregate.Exprs())
		}
		return s.exprs(f.Call.Args)
	})
}

func (s volatileSearch) stage(stage plan.Stage) bool {
	switch stage := stage.(type) {
	case *plan.Values:
		return slices.ContainsFunc(stage.Rows, s.exprs)
	case *plan.Series:
		return callsVolatileRoutine(stage) || s.exprs(stage.Args)
	case *plan.RowsFrom:
		return slices.ContainsFunc(stage.Series, func(series *plan.Series) bool { return s.stage(series) })
	}
	return false
}

func (s volatileSearch) exprs(list []expr.Expr) bool { return slices.ContainsFunc(list, s.expr) }

func (s volatileSearch) expr(x expr.Expr) bool {
	if x == nil {
		return false
	}
	found := expr.VolatilityOf(x) == expr.Volatile
	expr.Walk(x, func(x expr.Expr) bool {
		if sub, ok := x.(*expr.Subquery); ok && !found && !s.visited[sub.Number] {
			s.visited[sub.Number] = true
			found = s.query(s.planner.subqueries[sub.Number].Query)
		}
		return !found && expr.HasSubquery(x)
	})
	return found
}
