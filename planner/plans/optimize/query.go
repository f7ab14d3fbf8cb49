package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Query returns the stages that compute the result of q.
func (p *Planner) Query(q *logical.Select) (plan.Stage, error) {
	if err := p.countStep(); err != nil {
		return nil, err
	}
	if err := p.countNodes(q.Size()); err != nil {
		return nil, err
	}
	if len(q.Precomputed) > 0 {
		return p.planPrecomputed(q)
	}
	if slices.ContainsFunc(q.LimitExprs(), p.exprMayChange) {
		return p.planWithVolatileLimit(q)
	}
	q, err := p.moveHavingToWhere(p.withFilterAsWhere(q))
	if err == nil {
		q, err = p.chooseSortKeys(q)
	}
	if err != nil {
		return nil, err
	}
	q = p.withoutConstantSortKeys(q)
	if q.Limit != nil { // the limit becomes a stage, and q may be planned again
		own, limit := *q, *q.Limit
		own.Limit, q = &limit, &own
	}
	if early, columns, err := p.postponeProjections(q); early != nil || err != nil {
		if err != nil {
			return nil, err
		}
		if skipsEffects(q.Limit, columns) {
			return p.planBelowOffset(early, columns)
		}
		if q.Limit != nil && slices.ContainsFunc(columns, p.hasDecorrelatableSubquery) {
			return p.planAboveLimit(early, columns)
		}
		stage, err := p.Query(early)
		return &plan.Project{Input: stage, Exprs: columns}, err
	}
	if t, ok := q.From.(*logical.Table); ok && !hasSubqueryOrCoordinatorExpr(q) && !FiltersOnCoordinator(t.RowSecurityFilter) && !needsDriver(q) &&
		p.splitOr(t, q.Where) == nil && (q.Where == nil || p.Rules.Enabled(rule.PushDownCondition)) && p.Rules.Apply(rule.PushDownQuery) {
		return p.planSingleTable(q, t, q.Where)
	}
	j := &joinPlanner{planner: p, query: q, columns: map[logical.ColumnID]expr.Expr{}, params: map[*expr.Param]expr.Expr{}}
	tree, err := j.buildTree(q.From, false)
	if err != nil {
		return nil, err
	}
	where, err := j.splitConditions(q.Where)
	if err != nil {
		return nil, err
	}
	where, late := j.lateConditions(where)
	top := &innerJoin{conds: where}
	top.add(tree)
	if tree, err = j.pushDown(top); err != nil {
		return nil, err
	}
	if err := j.allowEffectsInKeys(); err != nil {
		return nil, err
	}
	if err := j.markEmptyLeaves(tree, nil); err != nil {
		return nil, err
	}
	if len(j.leaves) > 1 && p.Rules.Enabled(rule.CopyOneTimeFilter) {
		copyOneTimeFilters(tree, nil)
	}
	q, err = q.Rewrite(j.resolve)
	if err != nil {
		return nil, err
	}
	q = p.withoutConstantSortKeys(q)
	q.Where = nil // its conditions are now in the join tree
	if tree, q, err = j.decorrelateSubqueries(tree, q, late); err != nil {
		return nil, err
	}
	if tree, err = j.narrow(tree, q); err != nil {
		return nil, err
	}
	j.inheritGroups(tree)
	if onlyTable(tree) == nil || hasCoordinatorExpr(q) || needsDriver(q) {
		if err := j.chooseDriver(tree, q); err != nil {
			return nil, err
		}
	}
	if l := onlyTable(tree); l != nil && !hasCoordinatorExpr(q) && j.driver == nil {
		cond, err := p.allOf(l.conds)
		if err != nil {
			return nil, err
		}
		if t := l.rel.(*logical.Table); p.splitOr(t, cond) == nil && p.Rules.Apply(rule.PushDownQuery) {
			return p.planSingleTable(q, t, cond)
		}
	}
	return j.planJoins(tree, q)
}

// planWithVolatileLimit computes LIMIT and OFFSET once, into parameters. Several stages evaluate them, and must agree.
func (p *Planner) planWithVolatileLimit(q *logical.Select) (plan.Stage, error) {
	own, limit := *q, *q.Limit
	own.Limit = &limit
	var bind []plan.ParamBinding
	for _, x := range []*expr.Expr{&limit.Offset, &limit.Count} {
		if *x != nil && p.exprMayChange(*x) {
			param := p.NewOuterParam((*x).Type())
			bind = append(bind, plan.ParamBinding{Param: param, Value: *x})
			*x = param
		}
	}
	stage, err := p.Query(&own)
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
func (j *joinPlanner) planJoinQuery(tree joinNode, q *logical.Select) (plan.Stage, error) {
	j.assumeSelectiveKeys()
	locked, provisional := j.tablesLockedAboveJoin(tree, q)
	rows, err := j.build(tree, q, locked)
	if err != nil {
		return nil, err
	}
	rows.skipIfEmpty()
	var locks *pendingRowLocks
	if len(locked) > 1 || len(locked) == 1 && (q.Limit != nil || len(q.Order) > 0 || locked[0].lockedRelation() != nil || !returnsAllLookedUpRows(rows.stage)) {
		if locks, err = j.lockRows(locked, provisional, rows); err != nil {
			return nil, err
		}
	}
	if j.driver != nil {
		keepOrder(rows.stage)
	}
	if d := demandOf(q); d != nil && d.exact && len(q.Order) == 0 && len(locked) == 0 {
		j.planner.limitMatches(rows.stage, q.Limit)
	}
	if q, err = q.RenumberColumns(j.planner.Folder.Interrupt, rows.position); err != nil {
		return nil, err
	}
	line := &pipelineBuilder{planner: j.planner, q: q, stage: rows.stage, locks: locks}
	return line.build(), nil
}

// hasSubqueryOrCoordinatorExpr reports whether the per-row expressions of q contain a subquery or need the session
// for each row.
func hasSubqueryOrCoordinatorExpr(q *logical.Select) bool {
	return q.AnyExpr(func(x expr.Expr) bool { return expr.HasSubquery(x) || !CanPushDown(x) })
}

// hasCoordinatorExpr reports whether q has per-row expressions that only the coordinator can evaluate.
func hasCoordinatorExpr(q *logical.Select) bool {
	return q.AnyExpr(func(x expr.Expr) bool { return !CanPushDown(x) })
}

// planSingleTable creates the stages of a query over one table. It pushes as much work as possible to the
// partitions.
func (p *Planner) planSingleTable(q *logical.Select, t *logical.Table, where expr.Expr) (plan.Stage, error) {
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
	row, err := p.planMultiMinMax(q, t, where)
	if err != nil {
		return nil, err
	}
	if row != nil {
		line := &pipelineBuilder{planner: p, q: q, stage: row, aggregated: true}
		return line.build(), nil
	}
	scan, err := p.scan(t, where)
	if err != nil {
		return nil, err
	}
	line := &pipelineBuilder{planner: p, q: q, scan: scan, stage: scan}
	return line.build(), nil
}

// scan returns a scan of the rows of t that satisfy where. The condition refers to columns by their position in the
// table.
func (p *Planner) scan(t *logical.Table, where expr.Expr) (*plan.Scan, error) {
	scan := &plan.Scan{Table: t.Table, Lock: t.Lock}
	var err error
	if scan.Access, err = p.ChooseAccess(&scan.Program, t.Table, t.RowSecurityFilter, where); err == nil {
		scan.Access.Alias = t.Alias
		p.recordScanEstimate(scan, t, where)
	}
	return scan, err
}

// onlyTable returns the single table that a join tree consists of, provided that all its conditions can be pushed
// down. Otherwise it returns nil.
func onlyTable(n joinNode) *relationLeaf {
	for {
		g, ok := n.(*innerJoin)
		if !ok {
			break
		}
		if len(g.items) != 1 || len(g.conds) > 0 {
			return nil
		}
		n = g.items[0]
	}
	l, ok := n.(*relationLeaf)
	if !ok {
		return nil
	}
	if _, ok := l.rel.(*logical.Table); !ok {
		return nil
	}
	for _, c := range l.conds {
		if !CanPushDown(c.Expr) {
			return nil
		}
	}
	return l
}

// CanPushDown reports whether a partition should evaluate x. The coordinator computes subqueries and session-dependent
// values before it sends x, so a subquery must be uncorrelated and have no effect. x must not need the session or a
// user-defined function for each row. A subquery inside a CASE, COALESCE, AND or OR also stays on the coordinator, because
// the rows may not need it and it can be costly (but see isColumnEquality).
func CanPushDown(x expr.Expr) bool {
	ok := !expr.NeedsSessionByRow(x) && !expr.HasVolatileSessionCall(x) && !expr.HasOnDemandSubquery(x)
	expr.Walk(x, func(e expr.Expr) bool {
		switch e := e.(type) {
		case *expr.Subquery:
			ok = ok && len(e.Args) == 0
			return false
		case *expr.Or:
			ok = ok && (!expr.HasSubquery(e) || !slices.ContainsFunc(e.Args, func(x expr.Expr) bool { return !isColumnEquality(x) }))
		case *expr.Case, *expr.Coalesce, *expr.And:
			ok = ok && !expr.HasSubquery(e)
			return false
		}
		return ok && expr.HasSubquery(e)
	})
	return ok
}

// isColumnEquality reports whether x equates a column with a value that is the same for all rows. An OR of such terms can
// use indexes. Its subqueries then run in advance, as they do for a bitmap scan in PostgreSQL.
func isColumnEquality(x expr.Expr) bool {
	call, ok := x.(*expr.Call)
	return ok && call.Op == "=" && len(call.Args) == 2 && underlyingColumn(call.Args[0]) != nil && isRuntimeConstant(call.Args[1])
}

// allOf returns the conjunction of conds, or nil if conds is empty.
func (p *Planner) allOf(conds []condition) (expr.Expr, error) {
	if len(conds) == 0 {
		return nil, nil
	}
	list := make([]expr.Expr, len(conds))
	for i, c := range slices.SortedStableFunc(slices.Values(conds), func(a, b condition) int { return a.rank - b.rank }) {
		list[i] = c.Expr
	}
	return expr.NewAndInterruptible(p.Folder.Interrupt, p.orderTermsByCost(list))
}
