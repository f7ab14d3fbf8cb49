package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Invariance decides whether a relation has the same rows whenever it runs during one execution, and no side effects.
type Invariance struct {
	Planner *core.Planner
	bound   []*expr.Param // the outer parameters that are set within the relation
}

// Relation reports whether r is invariant.
func (v *Invariance) Relation(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		return r.Lock == nil && v.exprs(r.RowSecurityFilter)
	case *logical.ComputedRows:
		return v.bind(r.Outer) && v.stage(r.Stage)
	case *logical.Subquery:
		return r.Locks == nil && v.bind(r.Outer) && v.query(r.Query)
	case *logical.SetOperation:
		return r.Locks == nil && v.query(r.Left) && v.query(r.Right)
	case *logical.Windows:
		return v.query(r.Query) && !slices.ContainsFunc(r.Windows, func(w *plan.Window) bool { return !v.window(w) })
	case *logical.Join:
		return v.Relation(r.Left) && v.Relation(r.Right) && v.exprs(r.On)
	case *logical.CTEReference:
		w := r.With
		return !r.Working && !w.Correlated && (w.Query == nil || !ShouldInlineCTE(v.Planner, w) || v.query(w.Query))
	}
	return false
}

func (v *Invariance) bind(o logical.Outer) bool {
	v.bound = append(v.bound, o.Params...)
	return v.exprs(o.Args...)
}

func (v *Invariance) query(q *logical.Select) bool {
	if v.Planner.CountStep() != nil { // the next planning step reports the error
		return false
	}
	return v.Relation(q.From) && !clauseMayChange(q, func(x expr.Expr) bool { return !v.exprs(x) })
}

func (v *Invariance) window(w *plan.Window) bool {
	return !slices.ContainsFunc(w.Functions, func(f plan.WindowFunction) bool {
		return !v.exprs(f.Frame.Start.Offset, f.Frame.End.Offset) ||
			f.Aggregate != nil && !v.exprs(f.Aggregate.Exprs()...) || f.Call != nil && !v.exprs(f.Call.Args...)
	})
}

func (v *Invariance) stage(s plan.Stage) bool {
	switch s := s.(type) {
	case *plan.VirtualScan:
		return true
	case *plan.Values:
		return !slices.ContainsFunc(s.Rows, func(row []expr.Expr) bool { return !v.exprs(row...) })
	case *plan.Series:
		return v.exprs(s.Args...) && !callsVolatileRoutine(s)
	case *plan.RowsFrom:
		return !slices.ContainsFunc(s.Series, func(s *plan.Series) bool { return !v.stage(s) })
	}
	return false
}

// exprs reports whether all expressions are invariant. They may be nil.
func (v *Invariance) exprs(list ...expr.Expr) bool {
	return !slices.ContainsFunc(list, func(x expr.Expr) bool {
		return x != nil && (hasFreeParam(x, v.bound) || ExprMayChange(v.Planner, x))
	})
}

// hasFreeParam reports whether x refers to an outer row, other than through one of the parameters in bound.
func hasFreeParam(x expr.Expr, bound []*expr.Param) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		p, ok := x.(*expr.Param)
		found = found || ok && p.Outer && !slices.Contains(bound, p)
		return !found
	})
	return found
}
