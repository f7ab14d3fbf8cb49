package finish

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// LockOnDemand sets the plan.Demand of the locking stages below a LIMIT or an EXISTS in a finished plan. This is not optional: as
// in PostgreSQL, a subquery must lock only the rows that are read from it, or one worker would take all jobs of a queue.
func LockOnDemand(p *plan.Plan) {
	w := demandWalker{plan: p}
	switch r := p.Root.(type) {
	case *plan.Query:
		w.visit(r.Stage, nil)
	case *plan.Insert:
		w.visit(r.Source, nil)
	case *plan.ModifyRows:
		w.visit(r.Source, nil)
	case *plan.Modify:
	default:
		return
	}
	for _, s := range p.Subqueries {
		if s.Kind == plan.ExistsSubquery {
			w.visit(&plan.Limit{Input: s.Stage, Count: normalize.OneRow()}, nil)
		} else {
			w.visit(s.Stage, nil)
		}
	}
	for i, s := range slices.Backward(p.Shared) { // a shared query can read only earlier ones
		w.visit(s, w.shared[i])
	}
}

// demandWalker passes demands down a plan. A nil demand means that all rows are read.
type demandWalker struct {
	plan   *plan.Plan
	shared map[int]*plan.Demand // by the number of the shared query
}

func (w *demandWalker) visit(stage plan.Stage, d *plan.Demand) {
	var below *plan.Demand
	switch s := stage.(type) {
	case nil:
		return
	case *plan.Scan:
		if s.Lock != nil && s.LockedBy == nil && (d != nil && s.CanLockOnFetch() || narrows(d, s.Limit)) {
			s.Demand = d
			w.plan.LocksOnDemand = w.plan.LocksOnDemand || s.Limit == nil
		}
	case *plan.LockRows:
		if d != nil && s.Limit == nil || narrows(d, s.Limit) {
			s.Demand = d
			w.plan.LocksOnDemand = w.plan.LocksOnDemand || s.Limit == nil
		}
	case *plan.SharedScan:
		w.addReader(s.Number, d)
	case *plan.Colocated:
		w.visit(s.Separate, nil)
	case *plan.Join:
		w.visitFallback(s.Fallback)
	case *plan.Apply:
		w.visitFallback(s.Fallback)
	default:
		below = demandOnInput(stage, d)
	}
	for _, input := range plan.Inputs(stage) {
		w.visit(input, below)
	}
}

func (w *demandWalker) visitFallback(f *plan.FullScanFallback) {
	if f != nil {
		w.visit(f.Stage, nil)
	}
}

// narrows reports whether d has a limit in addition to the stage's own, which may be nil.
func narrows(d *plan.Demand, own *plan.Limit) bool {
	return d != nil && own != nil && slices.ContainsFunc(d.Limits, func(l *plan.Limit) bool { return l != own })
}

// addReader adds the demand of one reader to that of a shared query. The query runs once, so only a limit that is the same for
// all its readers and all their runs can apply.
func (w *demandWalker) addReader(number int, d *plan.Demand) {
	earlier, hasReader := w.shared[number]
	switch {
	case d == nil || hasReader && earlier == nil:
		d = nil
	case hasReader:
		d = &plan.Demand{}
	default:
		varies := func(l *plan.Limit) bool { return readsOuterRow(l.Count) || readsOuterRow(l.Offset) }
		d = &plan.Demand{Limits: slices.DeleteFunc(slices.Clone(d.Limits), varies)}
	}
	if w.shared == nil {
		w.shared = make(map[int]*plan.Demand)
	}
	w.shared[number] = d
}

func readsOuterRow(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		p, isParam := x.(*expr.Param)
		found = found || isParam && p.Outer
		return !found
	})
	return found
}

// demandOnInput returns the demand on the inputs of a stage, given that on the stage.
func demandOnInput(stage plan.Stage, d *plan.Demand) *plan.Demand {
	if l, ok := stage.(*plan.Limit); ok && (l.Count != nil || d != nil) {
		return demandBelowLimit(l, d)
	}
	if d == nil {
		return nil
	}
	switch s := stage.(type) {
	case *plan.Project, *plan.TrimColumns, *plan.WithScope:
		return d
	case *plan.Filter, *plan.Materialize:
		return &plan.Demand{}
	case *plan.SetOperation:
		if s.Op == plan.Union && s.All {
			return &plan.Demand{}
		}
	case *plan.Sort:
		if s.BeforeLocks {
			return &plan.Demand{Limits: d.Limits, Sort: s}
		}
	}
	return nil
}

// demandBelowLimit is demandOnInput for a Limit stage.
func demandBelowLimit(l *plan.Limit, d *plan.Demand) *plan.Demand {
	below := &plan.Demand{}
	if !transform.CanEvaluateTwice(l.Offset) {
		return below
	}
	if l.Count != nil && !l.WithTies && transform.CanEvaluateTwice(l.Count) {
		below.Limits = append(below.Limits, l)
	}
	if d == nil {
		return below
	}
	for _, outer := range d.Limits {
		if l.Offset == nil {
			below.Limits = append(below.Limits, outer)
		} else if outer.Offset == nil {
			below.Limits = append(below.Limits, &plan.Limit{Count: outer.Count, Offset: l.Offset})
		}
	}
	return below
}
