package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// restriction holds conditions on the inner side of a join, in which parameters stand for values of the outer side.
type restriction struct {
	*joinPlanner
	inner  joinNode
	conds  []condition
	params []*expr.Param
	values []expr.Expr // the expression over the outer side that supplies each parameter
	rest   []condition // the join conditions that conds does not enforce
}

// restrictByRow turns the join conditions into conditions on inner that hold for one outer row.
func (j *joinPlanner) restrictByRow(inner joinNode, on []condition) (*restriction, error) {
	r := &restriction{joinPlanner: j, inner: inner}
	for _, c := range on {
		if !j.isParameterizable(c, inner) {
			r.rest = append(r.rest, c)
			continue
		}
		before := len(r.params)
		x, err := r.replaceOuterValues(c.Expr)
		if err != nil {
			return nil, err
		}
		if r.mayPushDown(x) {
			r.conds = append(r.conds, j.condition(x))
		} else {
			r.params, r.values, r.rest = r.params[:before], r.values[:before], append(r.rest, c)
		}
	}
	return r, nil
}

// isParameterizable reports whether c relates inner to other relations, and may be evaluated at either side.
func (j *joinPlanner) isParameterizable(c condition, inner joinNode) bool {
	own := inner.relations()
	return c.relations.overlaps(own) && !c.relations.subsetOf(own) && !expr.HasSubquery(c.Expr) && expr.VolatilityOf(c.Expr) != expr.Volatile
}

// mayPushDown reports whether the inner side may evaluate x. Below its own joins and filters, x would see rows that the
// join never sees, so it must not be able to fail.
func (r *restriction) mayPushDown(x expr.Expr) bool {
	return tableOf(r.inner) != nil || r.planner.cannotFail(x, nil)
}

// tableOf returns the table that n reads, or nil if n is not a single table.
func tableOf(n joinNode) *logical.Table {
	if l, ok := n.(*relationLeaf); ok {
		t, _ := l.rel.(*logical.Table)
		return t
	}
	return nil
}

// isOuterValue reports whether x uses columns, and only those of the outer side.
func (r *restriction) isOuterValue(x expr.Expr) bool {
	return expr.HasColumns(x) && !r.condition(x).relations.overlaps(r.inner.relations())
}

// replaceOuterValues replaces the values of the outer side in x with parameters. An operand of a comparison becomes one
// parameter, so that it is computed once for each outer row.
func (r *restriction) replaceOuterValues(x expr.Expr) (expr.Expr, error) {
	operands := map[expr.Expr]bool{}
	expr.Walk(x, func(e expr.Expr) bool {
		switch e.(type) {
		case *expr.Column:
			return false
		case *expr.And, *expr.Or, *expr.Not:
			return true
		}
		if r.isOuterValue(e) {
			operands[e] = true
			return false
		}
		switch e.(type) {
		case *expr.Call, *expr.In, *expr.AnyAll, *expr.RowCompare:
			return true
		}
		return false
	})
	x, err := expr.RewriteInterruptible(r.planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		if operands[e] {
			return r.paramFor(e), nil
		}
		return e, nil
	})
	if err != nil {
		return nil, err
	}
	return expr.RewriteInterruptible(r.planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		if _, column := e.(*expr.Column); column && r.isOuterValue(e) {
			return r.paramFor(e), nil
		}
		return e, nil
	})
}

func (r *restriction) paramFor(value expr.Expr) *expr.Param {
	if i := slices.Index(r.values, value); i >= 0 {
		return r.params[i]
	}
	p := r.planner.NewOuterParam(value.Type())
	r.params, r.values = append(r.params, p), append(r.values, value)
	return p
}

// repeat extends a restriction for one outer row to the given number of rows. The conditions become an OR with one branch
// for each row, and each branch has its own parameters.
func (r *restriction) repeat(rows int) error {
	all, err := r.planner.allOf(r.conds)
	if err != nil {
		return err
	}
	branches, count := []expr.Expr{all}, len(r.params)
	for len(branches) < rows {
		first := len(r.params)
		for _, v := range r.values[:count] {
			r.params, r.values = append(r.params, r.planner.NewOuterParam(v.Type())), append(r.values, v)
		}
		x, err := expr.RewriteInterruptible(r.planner.Folder.Interrupt, all, func(e expr.Expr) (expr.Expr, error) {
			if p, ok := e.(*expr.Param); ok && slices.Contains(r.params[:count], p) {
				return r.params[first+slices.Index(r.params, p)], nil
			}
			return e, nil
		})
		if err != nil {
			return err
		}
		branches = append(branches, x)
	}
	or, err := expr.NewOr(branches...)
	if err != nil {
		return err
	}
	r.conds = []condition{r.condition(or)}
	return r.planner.countNodes(expr.Size(or))
}

// restrictByBatch turns the join condition c into a condition on inner that holds for every row that matches some row of
// a batch of outer rows. Each parameter is an array of the values of the whole batch. It returns nil if c does not
// consist of equalities.
func (j *joinPlanner) restrictByBatch(inner joinNode, c condition) *restriction {
	if !j.isParameterizable(c, inner) {
		return nil
	}
	r := &restriction{joinPlanner: j, inner: inner}
	x := r.batchForm(c.Expr)
	if x == nil || len(r.values) > maxOrBranches || !r.mayPushDown(x) {
		return nil
	}
	// The values are computed for every outer row. That is also true of the key of a hash join, but a branch of an OR may
	// be guarded by an earlier one.
	if _, equality := c.Expr.(*expr.Call); !equality && slices.ContainsFunc(r.values, func(v expr.Expr) bool { return !j.planner.cannotFail(v, nil) }) {
		return nil
	}
	r.conds = []condition{j.condition(x)}
	return r
}

// batchForm implements restrictByBatch for one expression.
func (r *restriction) batchForm(x expr.Expr) expr.Expr {
	var branches []expr.Expr
	switch x := x.(type) {
	case *expr.Call:
		c := r.condition(x)
		if value, key := r.equalSides(c, c.relations.without(r.inner.relations()), r.inner.relations()); key != nil && !value.Type().IsArray() {
			return r.among(key, value)
		}
	case *expr.AnyAll:
		if !x.All && x.Op == "=" && x.Array.Type().IsArray() {
			return r.among(x.Left, x.Array)
		}
	case *expr.And: // any one term selects a superset of the rows
		for _, term := range x.Args {
			before := len(r.params)
			if form := r.batchForm(term); form != nil {
				return form
			}
			r.params, r.values = r.params[:before], r.values[:before]
		}
	case *expr.In:
		for i := 0; i < len(x.List) && i <= maxOrBranches && !x.Not && !x.Left.Type().IsArray(); i++ {
			branches = append(branches, r.among(x.Left, x.List[i]))
		}
	case *expr.Or:
		for _, branch := range x.Args {
			branches = append(branches, r.batchForm(branch))
		}
	}
	if len(branches) == 0 || slices.Contains(branches, nil) {
		return nil
	}
	or, err := expr.NewOr(branches...)
	if err != nil {
		return nil
	}
	return or
}

// among returns key = ANY (parameter), where the parameter collects the outer value or, if that is an array, its
// elements. It returns nil if key and value do not belong to the inner and the outer side respectively.
func (r *restriction) among(key, value expr.Expr) expr.Expr {
	list, ok := value.Type(), true
	if !list.IsArray() {
		list, ok = list.Array()
	}
	if !ok || !r.isOuterValue(value) || !expr.HasColumns(key) || !r.condition(key).relations.subsetOf(r.inner.relations()) {
		return nil
	}
	array := r.planner.NewOuterParam(list)
	x, err := expr.NewAnyAll(key, "=", array, false)
	if err != nil {
		return nil
	}
	r.params, r.values = append(r.params, array), append(r.values, value)
	return x
}

// planInner plans the inner side with the conditions of the restriction pushed into it. If firstRowOnly is set, the join
// needs only one row from each execution.
func (r *restriction) planInner(firstRowOnly bool) (*subplan, error) {
	paths := r.paths
	r.paths = nil // they are valid only for the relations' current conditions
	var leaves []*relationLeaf
	var saved []relationLeaf
	n := copyJoins(r.inner, func(l *relationLeaf) {
		leaves, saved = append(leaves, l), append(saved, *l)
		l.conds = slices.Clip(l.conds)
	})
	defer func() {
		r.paths = paths
		for i, l := range leaves {
			if len(l.conds) > len(saved[i].conds) { // the other relations keep their cached estimates
				*l = saved[i]
			}
		}
	}()
	for _, c := range r.conds {
		n = r.withCondition(n, c)
	}
	if g, ok := n.(*innerJoin); ok {
		if err := r.propagateEqualities(g); err != nil {
			return nil, err
		}
	}
	right, err := r.planNode(n)
	if err != nil {
		return nil, err
	}
	right.filterable = nil
	if scan, ok := right.stage.(*plan.Scan); ok && firstRowOnly && tableOf(r.inner) != nil && scan.Lock == nil {
		scan.Limit = &plan.Limit{Count: oneRow()}
	} else if !ok && firstRowOnly {
		for _, b := range r.planner.unionBranches(right.stage, nil) {
			b.scan.Limit = &plan.Limit{Count: oneRow()}
		}
	}
	return right, nil
}

// copyJoins returns a copy of a join tree that shares the leaves with it. It calls visit for each leaf.
func copyJoins(n joinNode, visit func(*relationLeaf)) joinNode {
	switch n := n.(type) {
	case *innerJoin:
		g := *n
		g.items, g.conds, g.all = make([]joinNode, len(n.items)), slices.Clone(n.conds), slices.Clone(n.all)
		for i, item := range n.items {
			g.items[i] = copyJoins(item, visit)
		}
		return &g
	case *outerJoin:
		out := *n
		out.left, out.right, out.on = copyJoins(n.left, visit), copyJoins(n.right, visit), slices.Clone(n.on)
		return &out
	}
	visit(n.(*relationLeaf))
	return n
}

// canRescan reports whether the part n of a join tree may be run many times, each time for some of its rows. own holds
// the relations of the whole inner side.
func (j *joinPlanner) canRescan(n joinNode, own relationSet) bool {
	stable := func(conds []condition) bool {
		return !slices.ContainsFunc(conds, func(c condition) bool { return !c.relations.subsetOf(own) || j.planner.exprMayChange(c.Expr) })
	}
	switch n := n.(type) {
	case *innerJoin:
		return stable(n.conds) && !slices.ContainsFunc(n.items, func(item joinNode) bool { return !j.canRescan(item, own) })
	case *outerJoin:
		return stable(n.on) && j.canRescan(n.left, own) && j.canRescan(n.right, own)
	case *relationLeaf:
		if n.topN != nil || !stable(n.conds) || slices.ContainsFunc(n.lateralParams, func(w lateralParam) bool { return !stable([]condition{w.value}) }) {
			return false
		}
		return tableOf(n) != nil || j.planner.canRescanRelation(n.rel) // the rows of a table are locked after the join
	}
	return false
}

// canRescanRelation reports whether r has the same rows in each execution, and has no side effects. A LIMIT may select
// different rows each time.
func (p *Planner) canRescanRelation(r logical.Relation) bool {
	if p.countStep() != nil { // WITH queries can be referenced exponentially often
		return false
	}
	query := func(q *logical.Select, correlated bool) bool {
		clauses := *q
		clauses.From = nil
		return (q.Limit == nil || correlated) && p.Repeatable(&clauses) && p.canRescanRelation(q.From)
	}
	switch r := r.(type) {
	case *logical.Subquery:
		return query(r.Query, len(r.Params) > 0)
	case *logical.Windows:
		return query(r.Query, false)
	case *logical.SetOperation:
		return query(r.Left, false) && query(r.Right, false)
	case *logical.Join:
		return p.canRescanRelation(r.Left) && p.canRescanRelation(r.Right) && (r.On == nil || !p.exprMayChange(r.On))
	case *logical.CTEReference:
		w := r.With
		return w.Query != nil && (!p.shouldInlineCTE(w) || p.mayTryPlans() && query(w.Query, false))
	case *logical.ComputedRows:
		return p.isStableSource(r.Stage)
	}
	return p.relationRepeatable(r)
}

// isStableSource reports whether s is a system catalog, a VALUES list or a built-in function whose arguments are not volatile.
func (p *Planner) isStableSource(s plan.Stage) bool {
	switch s := s.(type) {
	case *plan.VirtualScan:
		return s.Table.Kind == plan.CatalogRelation
	case *plan.Values:
		return !slices.ContainsFunc(s.Rows, func(row []expr.Expr) bool { return slices.ContainsFunc(row, p.exprMayChange) })
	case *plan.Series:
		return s.Routine == nil && !slices.ContainsFunc(s.Args, p.exprMayChange)
	case *plan.RowsFrom:
		return !slices.ContainsFunc(s.Series, func(s *plan.Series) bool { return !p.isStableSource(s) })
	}
	return false
}
