package finish

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// UseTableOrder sets plan.Scan.TableOrder in the scans of a finished plan whose order can be observed: by the client,
// by a write, by a LIMIT, or by an aggregate, a window function or an array that depends on it.
func UseTableOrder(p *plan.Plan) {
	w := tableOrderWalker{}
	switch r := p.Root.(type) {
	case *plan.Query:
		w.visit(r.Stage, true)
	case *plan.Insert:
		w.visit(r.Source, true)
	case *plan.ModifyRows:
		w.visit(r.Source, true)
	}
	for _, s := range p.Subqueries {
		if s.Kind != plan.ExistsSubquery {
			w.visit(s.Stage, s.Kind == plan.ArraySubquery)
		}
	}
	for i := len(p.Shared) - 1; i >= 0; i-- { // backwards: a shared query can read only earlier ones
		w.visit(p.Shared[i], w.observedShared[i])
	}
}

type tableOrderWalker struct {
	observedShared map[int]bool // the shared queries whose order can be observed
}

// visit handles a stage and its inputs. observed is true if the order of the stage's rows can be observed.
func (w *tableOrderWalker) visit(stage plan.Stage, observed bool) {
	switch s := stage.(type) {
	case nil:
	case *plan.Scan:
		if observed {
			setTableOrder(s)
		}
	case *plan.SharedScan:
		if w.observedShared == nil {
			w.observedShared = map[int]bool{}
		}
		w.observedShared[s.Number] = w.observedShared[s.Number] || observed
	case *plan.Colocated:
		w.visit(s.Separate, observed)
	case *plan.Join:
		w.visit(s.Left, observed && s.Kind != plan.InnerJoin && s.Kind != plan.FullJoin) // such a join may stand for a subquery
		w.visit(s.Right, false)
		if s.Fallback != nil {
			w.visit(s.Fallback.Stage, false)
		}
	case *plan.Apply:
		parameterized := s.Fallback != nil || s.BatchRows > 1 // a join, and not a subquery or a function
		w.visit(s.Left, observed && (!parameterized || s.Kind != plan.InnerJoin))
		w.visit(s.Right, observed && !parameterized)
		if s.Fallback != nil {
			w.visit(s.Fallback.Stage.(*plan.Join).Right, false)
		}
	case *plan.Window:
		input := s.Input
		if sort, ok := input.(*plan.Sort); ok && len(s.Order) == 0 { // a sort by PARTITION BY keeps the order within each
			input = sort.Input
		}
		w.visit(input, true)
	default:
		observed = observesInput(s, observed)
		for _, input := range plan.Inputs(s) {
			w.visit(input, observed)
		}
	}
}

// observesInput reports whether the order of a stage's input can be observed, given whether that of its output can.
func observesInput(stage plan.Stage, observed bool) bool {
	switch s := stage.(type) {
	case *plan.Limit, *plan.ModifyingCTE:
		return true
	case *plan.Aggregate: // an aggregate that can be computed in parts does not depend on the order
		return slices.ContainsFunc(s.Aggregates, func(a *expr.Aggregate) bool { return a.PartialWidth() == 0 && !a.Ordered() })
	case *plan.Sort:
		return false
	case *plan.SetOperation:
		return observed && s.Op == plan.Union && s.All
	}
	return observed
}

// setTableOrder makes a scan return its first rows in table order, unless it has another order or nothing to order.
func setTableOrder(s *plan.Scan) {
	p, a := &s.Program, s.Access
	switch {
	case s.Order != nil, s.Goal != nil, s.TableOrder != nil, s.Joined != nil, p.Distinct, len(p.OrderBy)+len(p.GroupBy)+len(p.Aggregates) > 0:
		return
	case a.IsSingleKey(), a.Entries != nil && a.Index.Unique && a.Entries.IsSingleKey() && a.Or == nil, !slices.ContainsFunc(p.Project, expr.HasColumns):
		return
	case s.Provisional, s.Lock != nil && s.Limit != nil: // workers that take any rows from a queue
		return
	}
	t, order := s.Table, &plan.TableOrder{}
	fixed := a.FixedColumns()
	columns := slices.DeleteFunc(slices.Clone(t.OrderColumns()), func(c int) bool { return slices.Contains(t.PrimaryKey[:fixed], c) })
	for _, c := range columns {
		at := slices.IndexFunc(p.Project, func(x expr.Expr) bool {
			column, ok := x.(*expr.Column)
			return ok && column.Index == c
		})
		if at < 0 {
			at = len(p.Project) + len(p.OrderKey)
			p.OrderKey = append(p.OrderKey, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
		}
		order.Keys = append(order.Keys, command.SortKey{Column: at})
	}
	if order.Stored = slices.Equal(columns, t.PrimaryKey[fixed:]); len(columns) > 0 {
		s.TableOrder = order
	}
}
