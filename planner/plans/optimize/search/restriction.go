package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// restriction holds conditions on the inner side of a join, in which parameters stand for values of the outer side.
type restriction struct {
	*joinPlanner
	inner  transform.Node
	conds  []normalize.Condition
	params []*expr.Param
	values []expr.Expr           // the expression over the outer side that supplies each parameter
	rest   []normalize.Condition // the join conditions that conds does not enforce
}

// restrictedSet holds the relations to which a running call of planInner has added conditions.
type restrictedSet struct {
	number    int // unique among the calls
	relations normalize.RelationSet
}

// restrictionOf returns the number of the innermost running call of planInner that has changed the conditions of n, or 0. The trials of a
// nested join stay valid while that number is the same, so that the work does not multiply with each level.
func (j *joinPlanner) restrictionOf(n transform.Node) int {
	for _, set := range slices.Backward(j.restricted) {
		if set.relations.Overlaps(n.Relations()) {
			return set.number
		}
	}
	return 0
}

// restrictByRow turns the join conditions into conditions on inner that hold for one outer row.
func (j *joinPlanner) restrictByRow(inner transform.Node, on []normalize.Condition) (*restriction, error) {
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
			r.conds = append(r.conds, j.Condition(x))
		} else {
			r.params, r.values, r.rest = r.params[:before], r.values[:before], append(r.rest, c)
		}
	}
	return r, nil
}

// isParameterizable reports whether c relates inner to other relations, and may be evaluated at either side.
func (j *joinPlanner) isParameterizable(c normalize.Condition, inner transform.Node) bool {
	own := inner.Relations()
	return c.Relations.Overlaps(own) && !c.Relations.SubsetOf(own) && !expr.HasSubquery(c.Expr) && expr.VolatilityOf(c.Expr) != expr.Volatile
}

// mayPushDown reports whether the inner side may evaluate x. Below its own joins and filters, x would see rows that the
// join never sees, so it must not be able to fail.
func (r *restriction) mayPushDown(x expr.Expr) bool {
	return transform.TableOf(r.inner) != nil || normalize.CannotFail(r.Planner, x, nil)
}

// isOuterValue reports whether x uses columns, and only those of the outer side.
func (r *restriction) isOuterValue(x expr.Expr) bool {
	return expr.HasColumns(x) && !r.Condition(x).Relations.Overlaps(r.inner.Relations())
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
	x, err := expr.RewriteInterruptible(r.Planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		if operands[e] {
			return r.paramFor(e), nil
		}
		return e, nil
	})
	if err != nil {
		return nil, err
	}
	return expr.RewriteInterruptible(r.Planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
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
	p := r.Planner.NewOuterParam(value.Type())
	r.params, r.values = append(r.params, p), append(r.values, value)
	return p
}

// repeat extends a restriction for one outer row to the given number of rows. The conditions become an OR with one branch
// for each row, and each branch has its own parameters.
func (r *restriction) repeat(rows int) error {
	all, err := normalize.AllOf(r.Planner, r.conds)
	if err != nil {
		return err
	}
	branches, count := []expr.Expr{all}, len(r.params)
	for len(branches) < rows {
		first := len(r.params)
		for _, v := range r.values[:count] {
			r.params, r.values = append(r.params, r.Planner.NewOuterParam(v.Type())), append(r.values, v)
		}
		x, err := expr.RewriteInterruptible(r.Planner.Folder.Interrupt, all, func(e expr.Expr) (expr.Expr, error) {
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
	r.conds = []normalize.Condition{r.Condition(or)}
	return r.Planner.CountNodes(expr.Size(or))
}

// restrictByBatch turns the join condition c into a condition on inner that holds for every row that matches some row of
// a batch of outer rows. Each parameter is an array of the values of the whole batch. It returns nil if c does not
// consist of equalities.
func (j *joinPlanner) restrictByBatch(inner transform.Node, c normalize.Condition) *restriction {
	if !j.isParameterizable(c, inner) {
		return nil
	}
	r := &restriction{joinPlanner: j, inner: inner}
	x := r.batchForm(c.Expr)
	if x == nil || len(r.values) > normalize.MaxOrBranches || !r.mayPushDown(x) {
		return nil
	}
	// The values are computed for every outer row. That is also true of the key of a hash join, but a branch of an OR may
	// be guarded by an earlier one.
	if _, equality := c.Expr.(*expr.Call); !equality && slices.ContainsFunc(r.values, func(v expr.Expr) bool { return !normalize.CannotFail(j.Planner, v, nil) }) {
		return nil
	}
	r.conds = []normalize.Condition{j.Condition(x)}
	return r
}

// batchForm implements restrictByBatch for one expression.
func (r *restriction) batchForm(x expr.Expr) expr.Expr {
	var branches []expr.Expr
	switch x := x.(type) {
	case *expr.Call:
		c := r.Condition(x)
		if value, key := r.equalSides(c, c.Relations.Without(r.inner.Relations()), r.inner.Relations()); key != nil && !value.Type().IsArray() {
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
		for i := 0; i < len(x.List) && i <= normalize.MaxOrBranches && !x.Not && !x.Left.Type().IsArray(); i++ {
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
	if !ok || !r.isOuterValue(value) || !expr.HasColumns(key) || !r.Condition(key).Relations.SubsetOf(r.inner.Relations()) {
		return nil
	}
	array := r.Planner.NewOuterParam(list)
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
	outer := r.restricted
	var leaves []*transform.Leaf
	var saved []transform.Leaf
	n := copyJoins(r.inner, func(l *transform.Leaf) {
		leaves, saved = append(leaves, l), append(saved, *l)
		l.Conds = slices.Clip(l.Conds)
	})
	defer func() {
		r.restricted = outer
		for i, l := range leaves {
			if len(l.Conds) > len(saved[i].Conds) { // the other relations keep their cached estimates
				*l = saved[i]
			}
		}
	}()
	for _, c := range r.conds {
		n = r.WithCondition(n, c)
	}
	if g, ok := n.(*transform.InnerJoin); ok {
		if err := r.PropagateEqualities(g); err != nil {
			return nil, err
		}
	}
	r.restrictions++
	own := restrictedSet{number: r.restrictions}
	for _, c := range r.conds {
		own.relations.AddAll(c.Relations)
	}
	for i, l := range leaves {
		if len(l.Conds) > len(saved[i].Conds) {
			own.relations.AddAll(l.Self)
		}
	}
	r.restricted = append(slices.Clip(outer), own)
	right, err := r.planNode(n)
	if err != nil {
		return nil, err
	}
	right.filterable = nil
	if scan, ok := right.stage.(*plan.Scan); ok && firstRowOnly && transform.TableOf(r.inner) != nil && scan.Lock == nil {
		scan.Limit = &plan.Limit{Count: normalize.OneRow()}
	} else if !ok && firstRowOnly {
		for _, b := range unionBranches(r.Planner, right.stage, nil) {
			b.scan.Limit = &plan.Limit{Count: normalize.OneRow()}
		}
	}
	return right, nil
}

// copyJoins returns a copy of a join tree that shares the leaves with it. It calls visit for each leaf.
func copyJoins(n transform.Node, visit func(*transform.Leaf)) transform.Node {
	switch n := n.(type) {
	case *transform.InnerJoin:
		g := *n
		g.Items, g.Conds, g.All = make([]transform.Node, len(n.Items)), slices.Clone(n.Conds), slices.Clone(n.All)
		for i, item := range n.Items {
			g.Items[i] = copyJoins(item, visit)
		}
		return &g
	case *transform.OuterJoin:
		out := *n
		out.Left, out.Right, out.On = copyJoins(n.Left, visit), copyJoins(n.Right, visit), slices.Clone(n.On)
		return &out
	}
	visit(n.(*transform.Leaf))
	return n
}

// canRescan reports whether the part n of a join tree may be run many times, each time for some of its rows. own holds
// the relations of the whole inner side.
func (j *joinPlanner) canRescan(n transform.Node, own normalize.RelationSet) bool {
	stable := func(conds []normalize.Condition) bool {
		return !slices.ContainsFunc(conds, func(c normalize.Condition) bool {
			return !c.Relations.SubsetOf(own) || normalize.ExprMayChange(j.Planner, c.Expr)
		})
	}
	switch n := n.(type) {
	case *transform.InnerJoin:
		return stable(n.Conds) && !slices.ContainsFunc(n.Items, func(item transform.Node) bool { return !j.canRescan(item, own) })
	case *transform.OuterJoin:
		return stable(n.On) && j.canRescan(n.Left, own) && j.canRescan(n.Right, own)
	case *transform.Leaf:
		if n.TopN != nil || !stable(n.Conds) || slices.ContainsFunc(n.LateralParams, func(w transform.LateralParam) bool { return !stable([]normalize.Condition{w.Value}) }) {
			return false
		}
		return transform.TableOf(n) != nil || canRescanRelation(j.Planner, n.Rel) // the rows of a table are locked after the join
	}
	return false
}

// canRescanRelation reports whether r has the same rows in each execution, and has no side effects. A LIMIT may select
// different rows each time.
func canRescanRelation(p *core.Planner, r logical.Relation) bool {
	if p.CountStep() != nil { // WITH queries can be referenced exponentially often
		return false
	}
	query := func(q *logical.Select, correlated bool) bool {
		clauses := *q
		clauses.From = nil
		return (q.Limit == nil || correlated) && normalize.Repeatable(p, &clauses) && canRescanRelation(p, q.From)
	}
	switch r := r.(type) {
	case *logical.Subquery:
		return query(r.Query, len(r.Params) > 0)
	case *logical.Windows:
		return query(r.Query, false)
	case *logical.SetOperation:
		return query(r.Left, false) && query(r.Right, false)
	case *logical.Join:
		return canRescanRelation(p, r.Left) && canRescanRelation(p, r.Right) && (r.On == nil || !normalize.ExprMayChange(p, r.On))
	case *logical.CTEReference:
		w := r.With
		return w.Query != nil && (!normalize.ShouldInlineCTE(p, w) || p.MayTryPlans() && query(w.Query, false))
	case *logical.ComputedRows:
		return IsStableSource(p, r.Stage)
	}
	return normalize.RelationRepeatable(p, r)
}

// IsStableSource reports whether s is a system catalog, a VALUES list or a built-in function whose arguments are not volatile.
func IsStableSource(p *core.Planner, s plan.Stage) bool {
	switch s := s.(type) {
	case *plan.VirtualScan:
		return s.Table.Kind == plan.CatalogRelation
	case *plan.Values:
		return !slices.ContainsFunc(s.Rows, func(row []expr.Expr) bool {
			return slices.ContainsFunc(row, func(x expr.Expr) bool { return normalize.ExprMayChange(p, x) })
		})
	case *plan.Series:
		return s.Routine == nil && !slices.ContainsFunc(s.Args, func(x expr.Expr) bool { return normalize.ExprMayChange(p, x) })
	case *plan.RowsFrom:
		return !slices.ContainsFunc(s.Series, func(s *plan.Series) bool { return !IsStableSource(p, s) })
	}
	return false
}
