package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// build creates the stages for the join tree n of query q. The locked argument lists the tables whose rows are
// locked after the join. The output includes the columns that identify those rows.
func (j *joinPlanner) build(n transform.Node, q *logical.Select, locked []*transform.Leaf) (*subplan, error) {
	j.needed, j.scans = map[logical.ColumnID]*expr.Column{}, map[*logical.Table][]*plan.Scan{}
	j.mayStopEarly = q.Limit != nil && !q.Grouped && len(q.Order) == 0
	for _, l := range locked {
		for _, c := range l.LockingColumns() {
			j.markNeeded(c)
		}
	}
	if _, err := q.Rewrite(func(x expr.Expr) (expr.Expr, error) { j.markNeeded(x); return x, nil }); err != nil {
		return nil, err
	}
	if j.driver != nil {
		for _, k := range j.driver.TopN.Order {
			j.markNeeded(k.Expr)
		}
	}
	j.markTreeNeeded(n)
	return j.planNode(n)
}

// markNeeded records the columns of an expression that the coordinator evaluates.
func (j *joinPlanner) markNeeded(x expr.Expr) {
	_ = expr.WalkInterruptible(j.Planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if c, ok := e.(*expr.Column); ok {
			j.needed[c.Index] = c
		}
		return expr.HasColumns(e)
	})
}

func (j *joinPlanner) markTreeNeeded(n transform.Node) {
	conds := func(list []normalize.Condition) {
		for _, c := range list {
			j.markNeeded(c.Expr)
		}
	}
	switch n := n.(type) {
	case *transform.Leaf:
		for _, w := range n.LateralParams {
			j.markNeeded(w.Value.Expr)
		}
		_, table := n.Rel.(*logical.Table)
		for _, c := range n.Conds {
			if !table || !normalize.CanPushDown(c.Expr) {
				j.markNeeded(c.Expr)
			}
		}
	case *transform.InnerJoin:
		conds(n.Conds)
		for _, item := range n.Items {
			j.markTreeNeeded(item)
		}
	case *transform.OuterJoin:
		conds(n.On)
		j.markTreeNeeded(n.Left)
		j.markTreeNeeded(n.Right)
	}
}

func (j *joinPlanner) planNode(n transform.Node) (*subplan, error) {
	if err := j.Planner.CountStep(); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case *transform.Leaf:
		return j.planLeaf(n, nil)
	case *transform.InnerJoin:
		return j.planInnerJoin(n)
	case *transform.OuterJoin:
		if found, err := j.reverseSemiJoin(n); found != nil || err != nil {
			return found, err
		}
		left, err := j.planNode(n.Left)
		if err != nil {
			return nil, err
		}
		return j.planJoin(n.Kind, left, n.Right, n.On)
	}
	return nil, nil
}

// planLeaf creates the stages for one relation. It applies the relation's own conditions and also those in the more
// argument.
func (j *joinPlanner) planLeaf(l *transform.Leaf, more []normalize.Condition) (*subplan, error) {
	p := &subplan{planner: j.Planner, relations: l.Self, lateralParams: slices.Clone(l.LateralParams)}
	conds := append(l.Conds[:len(l.Conds):len(l.Conds)], more...)
	if t, ok := l.Rel.(*logical.Table); ok {
		p.rows = j.estimateRows(l) * estimate.DefaultSelectivity(more)
		err := j.planTable(p, t, conds)
		if l.TopN != nil && err == nil {
			err = p.applyTopN(t, l.TopN)
		} else if scan := scanBelow(p.stage); scan != nil && scan.Lock == nil {
			p.filterable = []filterableScan{{scan, t.Base, -1, l.Self, p.rows}}
		}
		estimate.RecordEstimate(j.Planner, p.stage, p.rows)
		return p, err
	}
	var err error
	p.rows = j.estimateRows(l) * estimate.DefaultSelectivity(more)
	if normalize.CatalogOf(l.Rel) != nil {
		return p, j.planCatalogScan(p, l, conds)
	}
	correlated, invariant := countCorrelated(conds), true
	switch r := l.Rel.(type) {
	case *logical.ComputedRows:
		p.stage = r.Stage
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.Subquery:
		own := *r
		own.Query = withGoal(j.Planner, r.Query, goalFor(l, r.Base))
		if p.stage, conds, err = planDerivedTable(j.Planner, &own, conds); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, len(r.Query.Output), j)
		if !normalize.IsVolatileQuery(r.Query) {
			p.filterable = j.filterableScans(p.stage, r.Base, l.Self)
		}
	case *logical.SetOperation:
		if r, conds, err = transform.PushConditions(r, conds, func(r *logical.SetOperation, cond expr.Expr) (*logical.SetOperation, error) {
			return transform.PushIntoSetOperation(j.Planner, r, cond)
		}); err != nil {
			return nil, err
		}
		if p.stage, err = setOperation(j.Planner, r, goalFor(l, r.Base)); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.Windows:
		var searched []normalize.Condition // withheld, because the windows would stop early for one outer row
		if j.hashesWindows(l, r, conds) {
			conds, searched = splitCorrelated(conds)
		}
		if p.stage, conds, err = windows(j.Planner, r, conds, goalFor(l, r.Base)); err != nil {
			return nil, err
		}
		conds, invariant = append(conds, searched...), searched != nil
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.WithScope:
		if p.stage, err = planWithScope(j.Planner, r); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, len(r.Query.Output), j)
	case *logical.CTEReference:
		if p.stage, err = planCTEReference(j.Planner, r); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, p.stage.Width(), j)
	default:
		return nil, core.ErrRelation(r)
	}
	if len(plan.Inputs(p.stage)) == 0 && scanBelow(p.stage) == nil && j.Planner.Estimates != nil {
		estimate.RecordEstimate(j.Planner, p.stage, j.relationRows(l.Rel))
	}
	if invariant && countCorrelated(conds) == correlated { // none was pushed into the relation
		if err := j.materialize(p, l, conds); err != nil {
			return nil, err
		}
	}
	p.bindConstants()
	return p, p.filter(conds)
}

// setAllColumns assigns column ids, starting at base, to a stage that outputs every column of its relation.
func (p *subplan) setAllColumns(base logical.ColumnID, width int, j *joinPlanner) {
	p.columns = make([]*expr.Column, width)
	for i := range p.columns {
		if p.columns[i] = j.needed[base+i]; p.columns[i] == nil {
			p.columns[i] = &expr.Column{Index: base + i}
		}
	}
}

// planTable scans the needed columns of a table. Conditions are pushed down if possible.
func (j *joinPlanner) planTable(p *subplan, t *logical.Table, conds []normalize.Condition) error {
	var here, exists []normalize.Condition
	for _, c := range conds {
		if normalize.CanPushDown(c.Expr) {
			exists = append(exists, c)
		} else {
			here = append(here, c)
		}
	}
	where, err := normalize.AllOf(j.Planner, exists)
	if err != nil {
		return err
	}
	if parts := splitOr(j.Planner, t, where); parts != nil {
		return j.planScanUnion(p, t, parts, here)
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return err
	}
	if err := j.useIndexOnCalls(scan, t, here, exists); err != nil {
		return err
	}
	return j.projectScan(p, t, scan, here)
}

// useIndexOnCalls lets a scan of a whole table use an index whose expressions call user-defined functions. The conditions
// with such calls are among kept, which the coordinator evaluates, so the scan's own access path has not seen them.
func (j *joinPlanner) useIndexOnCalls(scan *plan.Scan, t *logical.Table, kept, pushed []normalize.Condition) error {
	a := scan.Access
	restricted := !a.All || a.Entries != nil || a.Lookup != nil && !access.ReadsWholeIndex(a.Lookup)
	if len(kept) == 0 || restricted || t.Table.IndexRoutines() == nil {
		return nil
	}
	kept = slices.DeleteFunc(slices.Clone(kept), func(c normalize.Condition) bool {
		return expr.HasSubquery(c.Expr) || expr.VolatilityOf(c.Expr) == expr.Volatile
	})
	where, err := normalize.AllOf(j.Planner, append(kept, pushed...))
	if err == nil {
		where, err = expr.MapColumns(where, func(id logical.ColumnID) int { return id - t.Base })
	}
	if err != nil {
		return err
	}
	a, err = access.Choose(j.Planner, &plan.PushdownExpr{}, t.Table, nil, where)
	if err == nil && a.All {
		a.Alias, scan.Access = t.Alias, a
		j.confine(t, a)
	}
	return err
}

// scanOf returns a scan of the rows of t that satisfy where. The condition refers to columns by id.
func (j *joinPlanner) scanOf(t *logical.Table, where expr.Expr) (*plan.Scan, error) {
	if where != nil && t.Base != 0 {
		var err error
		if where, err = expr.MapColumnsInterruptible(j.Planner.Folder.Interrupt, where, func(id logical.ColumnID) int { return id - t.Base }); err != nil {
			return nil, err
		}
	}
	scan, err := scan(j.Planner, t, where)
	if err == nil {
		j.confine(t, scan.Access)
	}
	if j.scans != nil {
		j.scans[t] = append(j.scans[t], scan)
	}
	return scan, err
}

// projectScan makes a scan return the needed columns, and adds a filter stage that evaluates the given conditions on
// the coordinator.
func (j *joinPlanner) projectScan(p *subplan, t *logical.Table, scan *plan.Scan, here []normalize.Condition) error {
	for i := range len(t.Table.Columns) + len(catalog.SystemColumns) {
		if c := j.needed[t.Base+i]; c != nil {
			p.columns = append(p.columns, c)
			scan.Program.Project = append(scan.Program.Project, c.At(i))
		}
	}
	if len(p.columns) == 0 { // only the existence of a row matters
		p.columns = []*expr.Column{{Index: -1}}
		scan.Program.Project = []expr.Expr{expr.NewBool(true)}
	}
	scan.Columns = len(p.columns)
	p.stage = scan
	return p.filter(here)
}
