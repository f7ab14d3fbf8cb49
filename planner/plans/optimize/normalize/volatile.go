package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// IsVolatileCTE reports whether a WITH query calls a volatile function in any clause, relation or subquery. The WITH queries
// that it references do not count, because a volatile one runs once for all its readers.
func IsVolatileCTE(p *core.Planner, w *logical.CTE) bool {
	s := newVolatileSearch(p)
	return s.query(w.Query) || s.query(w.Base) || s.query(w.Step)
}

// CallsVolatile reports whether reading a relation calls a volatile function in any clause, relation or subquery.
func CallsVolatile(p *core.Planner, r logical.Relation) bool { return newVolatileSearch(p).relation(r) }

// NoVolatileSubquery reports whether none of the subqueries in x calls a volatile function.
func NoVolatileSubquery(p *core.Planner, x expr.Expr) bool {
	return !expr.HasSubquery(x) || !newVolatileSearch(p).subqueries(x)
}

// HasEffect reports whether running q may write, lock rows or change the state of the session. The data-modifying WITH queries
// that it references do not count, because they run in any case.
func HasEffect(p *core.Planner, q *logical.Select) bool {
	return volatileSearch{planner: p, effects: true, visited: map[int]bool{}}.query(q)
}

// SubqueriesHaveEffect is like HasEffect for the subqueries of x.
func SubqueriesHaveEffect(p *core.Planner, x expr.Expr) bool {
	return volatileSearch{planner: p, effects: true, visited: map[int]bool{}}.subqueries(x)
}

// QueryCallsVolatile is like CallsVolatile, for a query.
func QueryCallsVolatile(p *core.Planner, q *logical.Select) bool {
	return newVolatileSearch(p).query(q)
}

// volatileSearch looks for a call of a volatile function. Its methods report whether they have found one.
type volatileSearch struct {
	planner *core.Planner
	// effects makes it look for effects instead. Functions such as random have none, and locking clauses have one.
	effects bool
	visited map[int]bool // subqueries, by number; one can appear in many expressions
}

func newVolatileSearch(p *core.Planner) volatileSearch {
	return volatileSearch{planner: p, visited: map[int]bool{}}
}

func (s volatileSearch) query(q *logical.Select) bool {
	return q != nil && (clauseMayChange(q, s.expr) || s.relation(q.From))
}

func (s volatileSearch) relation(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		return s.effects && (r.Lock != nil || s.expr(r.RowSecurityFilter))
	case *logical.CTEReference:
		return s.effects && r.With.HasEffect
	case *logical.ComputedRows:
		return s.stage(r.Stage)
	case *logical.Subquery:
		return s.query(r.Query)
	case *logical.SetOperation:
		return s.effects && r.Locks != nil || s.query(r.Left) || s.query(r.Right)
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
	if s.effects {
		return expr.HasVolatileSessionCall(x) && expr.VolatilityOf(x) == expr.Volatile || s.subqueries(x)
	}
	return x != nil && (expr.VolatilityOf(x) == expr.Volatile || s.subqueries(x))
}

func (s volatileSearch) subqueries(x expr.Expr) bool {
	return expr.AnySubquery(x, func(sub *expr.Subquery) bool {
		if s.visited[sub.Number] {
			return false
		}
		s.visited[sub.Number] = true
		e := s.planner.Subqueries[sub.Number]
		return s.effects && e.HasEffect || !s.effects && s.query(e.Query)
	})
}

// callsVolatileRoutine reports whether the stage of a function in FROM or of VALUES calls a volatile user-defined function.
func callsVolatileRoutine(s plan.Stage) bool {
	calls := func(list []expr.Expr) bool {
		return slices.ContainsFunc(list, func(x expr.Expr) bool { return expr.HasRoutine(x) && expr.VolatilityOf(x) == expr.Volatile })
	}
	switch s := s.(type) {
	case *plan.Values:
		return slices.ContainsFunc(s.Rows, calls)
	case *plan.Series:
		return calls(s.Args) || s.Routine != nil && s.Routine.Volatility == expr.Volatile
	case *plan.RowsFrom:
		return slices.ContainsFunc(s.Series, func(s *plan.Series) bool { return callsVolatileRoutine(s) })
	}
	return false
}

// IsVolatileQuery reports whether q has volatile expressions, so that running it again could return different rows.
func IsVolatileQuery(q *logical.Select) bool {
	changes := func(x expr.Expr) bool { return expr.VolatilityOf(x) == expr.Volatile }
	if w, ok := q.From.(*logical.Windows); ok && IsVolatileQuery(w.Query) {
		return true
	}
	return clauseMayChange(q, changes)
}
