package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// build creates the stages for the join tree n of query q. The locked argument lists the tables whose rows are
// locked after the join. The output includes the columns that identify those rows.
func (j *joinPlanner) build(n joinNode, q *logical.Select, locked []*relationLeaf) (*subplan, error) {
	j.needed, j.scans = map[logical.ColumnID]*expr.Column{}, map[*logical.Table][]*plan.Scan{}
	j.mayStopEarly = q.Limit != nil && !q.Grouped && len(q.Order) == 0
	for _, l := range locked {
		for _, c := range l.lockingColumns() {
			j.markNeeded(c)
		}
	}
	if _, err := q.Rewrite(func(x expr.Expr) (expr.Expr, error) { j.markNeeded(x); return x, nil }); err != nil {
		return nil, err
	}
	if j.driver != nil {
		for _, k := range j.driver.topN.order {
			j.markNeeded(k.Expr)
		}
	}
	j.markTreeNeeded(n)
	return j.planNode(n)
}

// markNeeded records the columns of an expression that the coordinator evaluates.
func (j *joinPlanner) markNeeded(x expr.Expr) {
	_ = expr.WalkInterruptible(j.planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if c, ok := e.(*expr.Column); ok {
			j.needed[c.Index] = c
		}
		return expr.HasColumns(e)
	})
}

func (j *joinPlanner) markTreeNeeded(n joinNode) {
	conds := func(list []condition) {
		for _, c := range list {
			j.markNeeded(c.Expr)
		}
	}
	switch n := n.(type) {
	case *relationLeaf:
		for _, w := range n.lateralParams {
			j.markNeeded(w.value.Expr)
		}
		_, table := n.rel.(*logical.Table)
		for _, c := range n.conds {
			if !table || !CanPushDown(c.Expr) {
				j.markNeeded(c.Expr)
			}
		}
	case *innerJoin:
		conds(n.conds)
		for _, item := range n.items {
			j.markTreeNeeded(item)
		}
	case *outerJoin:
		conds(n.on)
		j.markTreeNeeded(n.left)
		j.markTreeNeeded(n.right)
	}
}

func (j *joinPlanner) planNode(n joinNode) (*subplan, error) {
	if err := j.planner.countStep(); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case *relationLeaf:
		return j.planLeaf(n, nil)
	case *innerJoin:
		return j.planInnerJoin(n)
	case *outerJoin:
		if found, err := j.reverseSemiJoin(n); found != nil || err != nil {
			return found, err
		}
		left, err := j.planNode(n.left)
		if err != nil {
			return nil, err
		}
		return j.planJoin(n.kind, left, n.right, n.on)
	}
	return nil, nil
}

// planLeaf creates the stages for one relation. It applies the relation's own conditions and also those in the more
// argument.
func (j *joinPlanner) planLeaf(l *relationLeaf, more []condition) (*subplan, error) {
	p := &subplan{planner: j.planner, relations: l.self, lateralParams: slices.Clone(l.lateralParams)}
	conds := append(l.conds[:len(l.conds):len(l.conds)], more...)
	if t, ok := l.rel.(*logical.Table); ok {
		p.rows = j.estimateRows(l) * defaultSelectivity(more)
		err := j.planTable(p, t, conds)
		if l.topN != nil && err == nil {
			err = p.applyTopN(t, l.topN)
		} else if scan := scanBelow(p.stage); scan != nil && scan.Lock == nil {
			p.filterable = []filterableScan{{scan, t.Base, -1, l.self, p.rows}}
		}
		j.planner.recordEstimate(p.stage, p.rows)
		return p, err
	}
	var err error
	p.rows = j.estimateRows(l) * defaultSelectivity(more)
	if catalogOf(l.rel) != nil {
		return p, j.planCatalogScan(p, l, conds)
	}
	correlated, invariant := countCorrelated(conds), true
	switch r := l.rel.(type) {
	case *logical.ComputedRows:
		p.stage = r.Stage
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.Subquery:
		own := *r
		own.Query = j.planner.withGoal(r.Query, l.goalFor(r.Base))
		if p.stage, conds, err = j.planner.planDerivedTable(&own, conds); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, len(r.Query.Output), j)
		if !isVolatileQuery(r.Query) {
			p.filterable = j.filterableScans(p.stage, r.Base, l.self)
		}
	case *logical.SetOperation:
		if r, conds, err = pushConditions(r, conds, j.planner.pushIntoSetOperation); err != nil {
			return nil, err
		}
		if p.stage, err = j.planner.setOperation(r, l.goalFor(r.Base)); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.Windows:
		var searched []condition // withheld, because the windows would stop early for one outer row
		if j.hashesWindows(l, r, conds) {
			conds, searched = splitCorrelated(conds)
		}
		if p.stage, conds, err = j.planner.windows(r, conds, l.goalFor(r.Base)); err != nil {
			return nil, err
		}
		conds, invariant = append(conds, searched...), searched != nil
		p.setAllColumns(r.Base, p.stage.Width(), j)
	case *logical.WithScope:
		if p.stage, err = j.planner.planWithScope(r); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, len(r.Query.Output), j)
	case *logical.CTEReference:
		if p.stage, err = j.planner.planCTEReference(r); err != nil {
			return nil, err
		}
		p.setAllColumns(r.Base, p.stage.Width(), j)
	default:
		return nil, errRelation(r)
	}
	if len(plan.Inputs(p.stage)) == 0 && scanBelow(p.stage) == nil && j.planner.Estimates != nil {
		j.planner.recordEstimate(p.stage, j.relationRows(l.rel))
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
func (j *joinPlanner) planTable(p *subplan, t *logical.Table, conds []condition) error {
	var here, exists []condition
	for _, c := range conds {
		if CanPushDown(c.Expr) {
			exists = append(exists, c)
		} else {
			here = append(here, c)
		}
	}
	where, err := j.planner.allOf(exists)
	if err != nil {
		return err
	}
	if parts := j.planner.splitOr(t, where); parts != nil {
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
func (j *joinPlanner) useIndexOnCalls(scan *plan.Scan, t *logical.Table, kept, pushed []condition) error {
	a := scan.Access
	restricted := !a.All || a.Entries != nil || a.Lookup != nil && !readsWholeIndex(a.Lookup)
	if len(kept) == 0 || restricted || t.Table.IndexRoutines() == nil {
		return nil
	}
	kept = slices.DeleteFunc(slices.Clone(kept), func(c condition) bool {
		return expr.HasSubquery(c.Expr) || expr.VolatilityOf(c.Expr) == expr.Volatile
	})
	where, err := j.planner.allOf(append(kept, pushed...))
	if err == nil {
		where, err = expr.MapColumns(where, func(id logical.ColumnID) int { return id - t.Base })
	}
	if err != nil {
		return err
	}
	a, err = j.planner.ChooseAccess(&plan.PushdownExpr{}, t.Table, nil, where)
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
		if where, err = expr.MapColumnsInterruptible(j.planner.Folder.Interrupt, where, func(id logical.ColumnID) int { return id - t.Base }); err != nil {
			return nil, err
		}
	}
	scan, err := j.planner.scan(t, where)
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
func (j *joinPlanner) projectScan(p *subplan, t *logical.Table, scan *plan.Scan, here []condition) error {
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
