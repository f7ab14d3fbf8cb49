package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// joinPlanner chooses the order and the methods of one query's joins.
type joinPlanner struct {
	transform.Joins
	needed map[logical.ColumnID]*expr.Column // columns that are used above the scans
	scans  map[*logical.Table][]*plan.Scan   // scans created since build began
	// joinedGroups holds the placement groups that tables inherit; see inheritGroups.
	joinedGroups map[*logical.Table]*plan.JoinedGroup
	// driver is the relation whose first rows are read (see chooseDriver), or nil.
	driver *transform.Leaf
	// singleRow is a table whose only row supplies parameters to the driver (see bindSingleRow), or nil.
	singleRow *transform.Leaf
	// mayStopEarly is true if the query may finish after the first rows of the join.
	mayStopEarly bool
	optimistic   bool                            // see assumeSelectiveKeys
	paths        map[pathKey][]parameterizedPath // results of parameterizedPaths
	restricted   []restrictedSet                 // see restrictionOf
	restrictions int                             // number of calls of planInner so far
	reversing    *transform.OuterJoin            // the semi-join whose reversal is on trial, or nil
}

// Query returns the stages that compute the result of q.
func Query(p *core.Planner, q *logical.Select) (plan.Stage, error) {
	if err := p.CountStep(); err != nil {
		return nil, err
	}
	if err := p.CountNodes(q.Size()); err != nil {
		return nil, err
	}
	if len(q.Precomputed) > 0 {
		return planPrecomputed(p, q)
	}
	if slices.ContainsFunc(q.LimitExprs(), func(x expr.Expr) bool { return normalize.ExprMayChange(p, x) }) {
		return planWithVolatileLimit(p, q)
	}
	q, err := transform.MoveHavingToWhere(p, transform.WithFilterAsWhere(p, q))
	if err == nil {
		q, err = normalize.ChooseSortKeys(p, q)
	}
	if err != nil {
		return nil, err
	}
	q = withoutConstantSortKeys(p, q)
	if q.Limit != nil { // the limit becomes a stage, and q may be planned again
		own, limit := *q, *q.Limit
		own.Limit, q = &limit, &own
	}
	if early, columns, err := postponeProjections(p, q); early != nil || err != nil {
		if err != nil {
			return nil, err
		}
		if skipsEffects(q.Limit, columns) {
			return planBelowOffset(p, early, columns)
		}
		if q.Limit != nil && slices.ContainsFunc(columns, func(x expr.Expr) bool { return transform.HasDecorrelatableSubquery(p, x) }) {
			return planAboveLimit(p, early, columns)
		}
		stage, err := Query(p, early)
		return &plan.Project{Input: stage, Exprs: columns}, err
	}
	if t, ok := q.From.(*logical.Table); ok && !normalize.HasSubqueryOrCoordinatorExpr(q) && !transform.FiltersOnCoordinator(t.RowSecurityFilter) && !needsDriver(q) &&
		splitOr(p, t, q.Where) == nil && (q.Where == nil || p.Rules.Enabled(rule.PushDownCondition)) && p.Rules.Apply(rule.PushDownQuery) {
		joined, err := withPageOfKeys(p, q, t)
		switch {
		case err != nil:
			return nil, err
		case joined != nil:
			return Query(p, joined)
		}
		return planSingleTable(p, q, t, q.Where)
	}
	j := &joinPlanner{Joins: transform.NewJoins(p, q)}
	tree, err := j.BuildTree(q.From, false)
	if err != nil {
		return nil, err
	}
	where, err := j.SplitConditions(q.Where)
	if err != nil {
		return nil, err
	}
	where, late := j.LateConditions(where)
	top := &transform.InnerJoin{Conds: where}
	top.Add(tree)
	if tree, err = j.PushDown(top); err != nil {
		return nil, err
	}
	if err := j.AllowEffectsInKeys(); err != nil {
		return nil, err
	}
	if err := j.MarkEmptyLeaves(tree, nil); err != nil {
		return nil, err
	}
	if len(j.Leaves) > 1 && p.Rules.Enabled(rule.CopyOneTimeFilter) {
		transform.CopyOneTimeFilters(tree, nil)
	}
	q, err = q.Rewrite(j.Resolve)
	if err != nil {
		return nil, err
	}
	q = withoutConstantSortKeys(p, q)
	q.Where = nil // its conditions are now in the join tree
	if tree, q, err = j.DecorrelateSubqueries(tree, q, late, j.prefersProbes); err != nil {
		return nil, err
	}
	if tree, err = j.Narrow(tree, q); err != nil {
		return nil, err
	}
	j.inheritGroups(tree)
	if onlyTable(tree) == nil || normalize.HasCoordinatorExpr(q) || needsDriver(q) {
		if err := j.chooseDriver(tree, q); err != nil {
			return nil, err
		}
	}
	if l := onlyTable(tree); l != nil && !normalize.HasCoordinatorExpr(q) && j.driver == nil {
		cond, err := normalize.AllOf(p, l.Conds)
		if err != nil {
			return nil, err
		}
		if t := l.Rel.(*logical.Table); splitOr(p, t, cond) == nil && p.Rules.Apply(rule.PushDownQuery) {
			return planSingleTable(p, q, t, cond)
		}
	}
	return j.planJoins(tree, q)
}

// planWithVolatileLimit computes LIMIT and OFFSET once, into parameters. Several stages evaluate them, and must agree.
func planWithVolatileLimit(p *core.Planner, q *logical.Select) (plan.Stage, error) {
	own, limit := *q, *q.Limit
	own.Limit = &limit
	var bind []plan.ParamBinding
	for _, x := range []*expr.Expr{&limit.Offset, &limit.Count} {
		if *x != nil && normalize.ExprMayChange(p, *x) {
			param := p.NewOuterParam((*x).Type())
			bind = append(bind, plan.ParamBinding{Param: param, Value: *x})
			*x = param
		}
	}
	stage, err := Query(p, &own)
	if err != nil {
		return nil, err
	}
	return withParams(stage, bind), nil
}

// withParams returns a stage that sets parameters to values that need no row, and then runs stage.
func withParams(stage plan.Stage, bind []plan.ParamBinding) plan.Stage {
	one := &plan.Values{Rows: [][]expr.Expr{nil}}
	return &plan.Apply{Kind: plan.InnerJoin, Left: one, Right: stage, Bind: bind}
}

// planJoinQuery creates the stages of a query over a join tree whose tables are read separately.
func (j *joinPlanner) planJoinQuery(tree transform.Node, q *logical.Select) (plan.Stage, error) {
	j.assumeSelectiveKeys()
	locked, provisional := j.tablesLockedAboveJoin(tree, q)
	rows, err := j.build(tree, q, locked)
	if err != nil {
		return nil, err
	}
	rows.skipIfEmpty()
	var locks *pendingRowLocks
	if len(locked) > 1 || len(locked) == 1 && (q.Limit != nil || len(q.Order) > 0 || locked[0].LockedRelation() != nil || !returnsAllLookedUpRows(rows.stage)) {
		if locks, err = j.lockRows(locked, provisional, rows); err != nil {
			return nil, err
		}
	}
	if j.driver != nil {
		keepOrder(rows.stage)
	}
	if d := demandOf(q); d != nil && d.exact && len(q.Order) == 0 && len(locked) == 0 {
		limitMatches(j.Planner, rows.stage, q.Limit)
	}
	if q, err = q.RenumberColumns(j.Planner.Folder.Interrupt, rows.position); err != nil {
		return nil, err
	}
	line := &pipelineBuilder{planner: j.Planner, q: q, stage: rows.stage, locks: locks}
	return line.build(), nil
}

// planSingleTable creates the stages of a query over one table. It pushes as much work as possible to the
// partitions.
func planSingleTable(p *core.Planner, q *logical.Select, t *logical.Table, where expr.Expr) (plan.Stage, error) {
	if t.Base != 0 {
		own := func(id logical.ColumnID) int { return id - t.Base }
		var err error
		if q, err = q.RenumberColumns(p.Folder.Interrupt, own); err != nil {
			return nil, err
		}
		if where != nil {
			if where, err = expr.MapColumnsInterruptible(p.Folder.Interrupt, where, own); err != nil {
				return nil, err
			}
		}
	}
	row, err := planMultiMinMax(p, q, t, where)
	if err != nil {
		return nil, err
	}
	if row != nil {
		line := &pipelineBuilder{planner: p, q: q, stage: row, aggregated: true}
		return line.build(), nil
	}
	scan, err := scan(p, t, where)
	if err != nil {
		return nil, err
	}
	line := &pipelineBuilder{planner: p, q: q, scan: scan, stage: scan}
	return line.build(), nil
}

// scan returns a scan of the rows of t that satisfy where. The condition refers to columns by their position in the
// table.
func scan(p *core.Planner, t *logical.Table, where expr.Expr) (*plan.Scan, error) {
	scan := &plan.Scan{Table: t.Table, Lock: t.Lock}
	var err error
	if scan.Access, err = access.Choose(p, &scan.Program, t.Table, t.RowSecurityFilter, where); err == nil {
		scan.Access.Alias = t.Alias
		recordScanEstimate(p, scan, t, where)
	}
	return scan, err
}

// onlyTable returns the single table that a join tree consists of, provided that all its conditions can be pushed
// down. Otherwise it returns nil.
func onlyTable(n transform.Node) *transform.Leaf {
	for {
		g, ok := n.(*transform.InnerJoin)
		if !ok {
			break
		}
		if len(g.Items) != 1 || len(g.Conds) > 0 {
			return nil
		}
		n = g.Items[0]
	}
	l, ok := n.(*transform.Leaf)
	if !ok {
		return nil
	}
	if _, ok := l.Rel.(*logical.Table); !ok {
		return nil
	}
	for _, c := range l.Conds {
		if !normalize.CanPushDown(c.Expr) {
			return nil
		}
	}
	return l
}

// planPrecomputed plans a query that has Precomputed values. A one-time filter that is always true evaluates them.
func planPrecomputed(p *core.Planner, q *logical.Select) (plan.Stage, error) {
	own := *q
	own.Precomputed = nil
	stage, err := Query(p, &own)
	if err != nil {
		return nil, err
	}
	for _, x := range slices.Backward(q.Precomputed) {
		if x, err = expr.NewIsNull(x, false); err == nil {
			x, err = expr.NewBoolTest(x, expr.IsUnknown, true)
		}
		if err != nil {
			return nil, err
		}
		stage = &plan.Filter{Input: stage, Cond: x, OneTime: true}
	}
	return stage, nil
}

// planAboveLimit plans a query that evaluates the given column expressions over the result of page. The page query
// has a LIMIT, so the expressions are evaluated for only a few rows.
func planAboveLimit(p *core.Planner, page *logical.Select, columns []expr.Expr) (plan.Stage, error) {
	order := slices.Clone(page.Order)
	for i, k := range order {
		if k.Column < 0 {
			page.Output = append(page.Output, logical.Column{Expr: k.Expr})
			k.Column = len(page.Output) - 1
			page.Order[i] = logical.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
		}
		order[i].Column = k.Column
	}
	base := p.NewColumnIDs(len(page.Output))
	for i, k := range order {
		x := page.Output[k.Column].Expr
		order[i].Column, order[i].Expr = -1, expr.NewColumn(base+k.Column, x.Type(), expr.ColumnLabel(x))
	}
	q := &logical.Select{From: &logical.Subquery{Base: base, Query: page}, Order: order}
	for _, x := range columns {
		x, err := expr.MapColumnsInterruptible(p.Folder.Interrupt, x, func(i int) int { return base + i })
		if err != nil {
			return nil, err
		}
		q.Output = append(q.Output, logical.Column{Expr: x})
	}
	return Query(p, q)
}

// prefersProbes reports whether an EXISTS should stay a subquery, which stops at the first match for each row. As a join it
// would read all matches.
func (j *joinPlanner) prefersProbes(tree transform.Node, e *logical.SubqueryExpr) bool {
	t, ok := e.Query.From.(*logical.Table)
	if !ok || !normalize.CanPushDown(e.Query.Where) || transform.FiltersOnCoordinator(t.RowSecurityFilter) {
		return false
	}
	scan, err := j.scanOf(t, e.Query.Where)
	if err != nil || (costModel{planner: j.Planner}).scan(scan).keyed == 0 { // an error recurs when the join is built
		return false
	}
	j.Planner.UsesStatistics = true
	return preferLookUps(j.Planner, j.estimateRows(tree)*estimate.IndexLookUpCost, estimate.FullScanCost(j.Planner, t))
}
