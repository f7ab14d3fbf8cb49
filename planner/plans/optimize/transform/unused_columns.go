package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A view often has more columns and joins than a query needs.

// unusedRemover removes from a join tree the columns and left joins that nothing refers to.
type unusedRemover struct {
	*Joins
	references map[logical.ColumnID]int // by the query and by the conditions in the tree
	byRelation map[*Leaf]int            // the sum of references to each relation's columns
}

// removeUnused removes the left joins that do not affect the result of q, and replaces the unused columns of subqueries
// with NULL. It returns the new tree.
func (j *Joins) removeUnused(tree Node, q *logical.Select) (Node, error) {
	if !mayHaveUnused(tree) {
		return tree, nil
	}
	r := &unusedRemover{j, map[logical.ColumnID]int{}, map[*Leaf]int{}}
	q.AnyExpr(func(x expr.Expr) bool { r.count(x, 1); return false })
	r.countTree(tree, 1)
	tree = r.removeJoins(tree)
	for number := range tree.Relations().Each {
		if err := r.removeColumns(j.Leaves[number]); err != nil {
			return nil, err
		}
	}
	return tree, nil
}

// mayHaveUnused reports whether a tree has anything but inner joins of tables.
func mayHaveUnused(n Node) bool {
	switch n := n.(type) {
	case *Leaf:
		switch n.Rel.(type) {
		case *logical.Table, *logical.ComputedRows:
			return false
		}
	case *InnerJoin:
		return slices.ContainsFunc(n.Items, mayHaveUnused)
	}
	return true
}

// count adds delta to the count of each column reference in x.
func (r *unusedRemover) count(x expr.Expr, delta int) {
	_ = expr.WalkInterruptible(r.Planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if c, ok := e.(*expr.Column); ok {
			r.references[c.Index] += delta
			r.byRelation[r.LeafOf(c.Index)] += delta
		}
		return expr.HasColumns(e)
	})
}

func (r *unusedRemover) countConditions(conds []normalize.Condition, delta int) {
	for _, c := range conds {
		r.count(c.Expr, delta)
	}
}

func (r *unusedRemover) countTree(n Node, delta int) {
	switch n := n.(type) {
	case *Leaf:
		r.countConditions(n.Conds, delta)
		for _, w := range n.LateralParams {
			r.count(w.Value.Expr, delta)
		}
	case *InnerJoin:
		r.countConditions(n.Conds, delta)
		for _, item := range n.Items {
			r.countTree(item, delta)
		}
	case *OuterJoin:
		r.countTree(n.Left, delta)
		r.countJoin(n, delta)
	}
}

// countJoin is countTree for the conditions and the right side of n.
func (r *unusedRemover) countJoin(n *OuterJoin, delta int) {
	r.countConditions(n.On, delta)
	r.countTree(n.Right, delta)
}

// removeJoins returns n without the left joins that return each left row once and supply no used column. It visits later
// joins first, because their conditions may be the only use of earlier ones.
func (r *unusedRemover) removeJoins(n Node) Node {
	switch n := n.(type) {
	case *InnerJoin:
		for i, item := range slices.Backward(n.Items) {
			n.Items[i] = r.removeJoins(item)
		}
		rebuilt := &InnerJoin{Conds: slices.DeleteFunc(n.Conds, func(c normalize.Condition) bool { return r.makeAntiJoin(n, c) })}
		for _, item := range n.Items {
			rebuilt.Add(item)
		}
		if len(rebuilt.Items) == 1 && len(rebuilt.Conds) == 0 {
			return rebuilt.Items[0]
		}
		*n = *rebuilt
	case *OuterJoin:
		n.Right = r.removeJoins(n.Right)
		if l, ok := n.Right.(*Leaf); ok && n.Kind == plan.LeftJoin && r.matchesAtMostOnce(l, n) && r.isRightSideUnused(n) &&
			r.Planner.Rules.Apply(rule.RemoveUnusedJoin) {
			r.countJoin(n, -1)
			return r.removeJoins(n.Left)
		}
		n.Left, n.All = r.removeJoins(n.Left), nil
		n.All.AddAll(n.Left.Relations())
		n.All.AddAll(n.Right.Relations())
	}
	return n
}

// makeAntiJoin turns a left join among the items of g into an anti-join if the condition c of g keeps just its unmatched rows, and
// nothing else uses its right side. It reports whether it did, in which case c must be removed.
func (r *unusedRemover) makeAntiJoin(g *InnerJoin, c normalize.Condition) bool {
	test, ok := normalize.AsComparison(c.Expr)
	column, plain := test.Operand.(*expr.Column)
	if !ok || !plain || test.Op != normalize.IsNull {
		return false
	}
	at := slices.IndexFunc(g.Items, func(item Node) bool {
		n, ok := item.(*OuterJoin)
		return ok && n.Kind == plan.LeftJoin && c.Relations.Overlaps(n.Right.Relations())
	})
	if at < 0 {
		return false
	}
	n := g.Items[at].(*OuterJoin)
	if !r.isNotNullInMatches(n, column) {
		return false
	}
	r.count(c.Expr, -1)
	if !r.isRightSideUnused(n) || !r.Planner.Rules.Apply(rule.LeftToAntiJoin) {
		r.count(c.Expr, 1)
		return false
	}
	n.Kind = plan.AntiJoin
	return true
}

// isNotNullInMatches reports whether a column of the right side of n has a value in each row that matches.
func (j *Joins) isNotNullInMatches(n *OuterJoin, column *expr.Column) bool {
	if slices.ContainsFunc(n.On, func(c normalize.Condition) bool {
		return normalize.RejectsNulls(c.Expr, func(id int) bool { return id == column.Index })
	}) {
		return true
	}
	l := j.LeafOf(column.Index)
	t := TableOf(l)
	if t == nil || !NonNullableRelations(n.Right).Has(l.Number) {
		return false
	}
	position := StoredColumn(t, column)
	return position >= 0 && t.Table.Columns[position].NotNull
}

// isRightSideUnused reports whether only n itself refers to the columns of its right side.
func (r *unusedRemover) isRightSideUnused(n *OuterJoin) bool {
	r.countJoin(n, -1)
	defer r.countJoin(n, 1)
	for number := range n.Right.Relations().Each {
		if r.byRelation[r.Leaves[number]] > 0 {
			return false
		}
	}
	return true
}

// matchesAtMostOnce reports whether l, the right side of n, has at most one match for each left row and can be read
// without side effects.
func (j *Joins) matchesAtMostOnce(l *Leaf, n *OuterJoin) bool {
	var fixed []logical.ColumnID
	for _, c := range slices.Concat(n.On, l.Conds) {
		call, ok := c.Expr.(*expr.Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 || expr.VolatilityOf(call) == expr.Volatile {
			continue
		}
		for i, side := range call.Args {
			column, other := normalize.UnderlyingColumn(side), call.Args[1-i]
			if column != nil && j.LeafOf(column.Index) == l && plan.Comparable(column.Typ, other.Type()) && !j.Condition(other).Relations.Has(l.Number) {
				fixed = append(fixed, column.Index)
			}
		}
	}
	switch r := l.Rel.(type) {
	case *logical.Table:
		return r.Lock == nil && hasUniqueKey(r.Table, func(column int) bool { return slices.Contains(fixed, r.Base+column) })
	case *logical.Subquery:
		return !hasSideEffects(j.Planner, r) && isUniqueIn(r.Query, func(column int) bool { return slices.Contains(fixed, r.Base+column) })
	}
	return false
}

// hasUniqueKey reports whether the columns that the callback selects include a key whose uniqueness is guaranteed.
func hasUniqueKey(t *catalog.Table, selected func(column int) bool) bool {
	covered := func(key []int) bool {
		_, unique := t.UniqueKey(key)
		return unique && !slices.ContainsFunc(key, func(column int) bool { return column < 0 || !selected(column) })
	}
	return covered(t.PrimaryKey) || slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool {
		key := x.Columns()
		return x.Unique && len(key) == len(x.Keys) && covered(key)
	})
}

// isUniqueIn reports whether no two rows of q are equal and not NULL in all output columns that the callback selects.
func isUniqueIn(q *logical.Select, selected func(column int) bool) bool {
	var known []expr.Expr
	for i, c := range q.Output {
		if selected(i) {
			known = append(known, c.Expr)
		}
	}
	hasColumn := func(id int) bool {
		return slices.ContainsFunc(known, func(x expr.Expr) bool { c := normalize.UnderlyingColumn(x); return c != nil && c.Index == id })
	}
	switch {
	case len(q.On) > 0:
		return !slices.ContainsFunc(q.On, func(on expr.Expr) bool {
			return !slices.ContainsFunc(known, func(x expr.Expr) bool { return expr.Same(x, on) })
		})
	case q.Distinct && len(known) == len(q.Output):
		return true
	case q.Grouped:
		for i := range q.Groups {
			if !hasColumn(i) {
				return false
			}
		}
		return q.Sets == nil
	}
	if q.Limit != nil && !q.Limit.WithTies {
		count, _ := expr.Fold(q.Limit.Count)
		if c, ok := count.(*expr.Const); ok && !c.Value.IsNull() && c.Value.Int() == 1 {
			return true
		}
	}
	if set, ok := q.From.(*logical.SetOperation); ok && !set.All {
		for i := range set.Left.Output {
			if !hasColumn(set.Base + i) {
				return false
			}
		}
		return true
	}
	t, ok := q.From.(*logical.Table)
	return ok && hasUniqueKey(t.Table, func(column int) bool { return hasColumn(t.Base + column) })
}

// hasSideEffects reports whether reading a relation locks rows or calls volatile functions.
func hasSideEffects(p *core.Planner, r logical.Relation) bool {
	return normalize.CallsVolatile(p, r) || LocksRows(r)
}

// LocksRows reports whether r has a locking clause.
func LocksRows(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		return r.Lock != nil
	case *logical.Subquery:
		return r.Locks != nil || LocksRows(r.Query.From)
	case *logical.Windows:
		return LocksRows(r.Query.From)
	case *logical.SetOperation:
		return r.Locks != nil || LocksRows(r.Left.From) || LocksRows(r.Right.From)
	case *logical.Join:
		return LocksRows(r.Left) || LocksRows(r.Right)
	case *logical.WithScope:
		return LocksRows(r.Query.From)
	case *logical.CTEReference:
		return r.With.References == 1 && r.With.Query != nil && LocksRows(r.With.Query.From)
	}
	return false
}

// removeColumns spares a relation the computation of its unused columns.
func (r *unusedRemover) removeColumns(l *Leaf) (err error) {
	if !r.Planner.Rules.Enabled(rule.RemoveUnusedColumns) {
		return nil
	}
	usedFrom := func(base logical.ColumnID) func(int) bool {
		return func(column int) bool { return r.references[base+column] > 0 }
	}
	if l.LockedRelation() != nil {
		for _, c := range l.LockingColumns() {
			r.references[c.Index]++
		}
	}
	switch rel := l.Rel.(type) {
	case *logical.Subquery:
		if !r.Planner.Decorrelated[rel.Query] {
			narrowed := *rel
			l.Rel = &narrowed
			narrowed.Query, err = withOnlyColumns(r.Planner, rel.Query, usedFrom(rel.Base))
		}
	case *logical.SetOperation:
		if IsUnionAll(rel) { // the other operations compare all columns
			narrowed := *rel
			l.Rel = &narrowed
			if narrowed.Left, err = withOnlyColumns(r.Planner, rel.Left, usedFrom(rel.Base)); err == nil {
				narrowed.Right, err = withOnlyColumns(r.Planner, rel.Right, usedFrom(rel.Base))
			}
		}
	case *logical.Windows:
		ofInput := 0
		for i := range rel.Query.Output {
			ofInput += r.references[rel.Base+i]
		}
		if ofInput == r.byRelation[l] { // no window function is used
			l.Rel = &logical.Subquery{Base: rel.Base, Query: rel.Query}
			if err = r.removeColumns(l); err == nil {
				err = r.absorbConditions(l)
			}
		}
	}
	return err
}

// withOnlyColumns returns a copy of q that outputs NULL in the columns that the callback does not select, unless q needs
// their values itself or computing them has side effects.
func withOnlyColumns(p *core.Planner, q *logical.Select, used func(column int) bool) (*logical.Select, error) {
	if q.Distinct && len(q.On) == 0 {
		return q, nil
	}
	out := *q
	out.Output = slices.Clone(q.Output)
	if q.Limit != nil { // planning turns it into a stage
		out.Limit = new(*q.Limit)
	}
	for i, c := range q.Output {
		sorts := slices.ContainsFunc(q.Order, func(k logical.SortKey) bool { return k.Column == i })
		if !used(i) && !sorts && hasNoEffects(p, c.Expr) {
			rule.RemoveUnusedColumns.Record()
			out.Output[i].Expr = expr.NewConst(datum.Null, c.Expr.Type())
		}
	}
	return &out, removeUnusedAggregates(p, &out)
}

func hasNoEffects(p *core.Planner, x expr.Expr) bool {
	return expr.VolatilityOf(x) != expr.Volatile && normalize.NoVolatileSubquery(p, x)
}

// removeUnusedAggregates removes the aggregates that q does not refer to. It modifies q and its Output.
func removeUnusedAggregates(p *core.Planner, q *logical.Select) error {
	if len(q.Aggregates) == 0 {
		return nil
	}
	q.On, q.Order = slices.Clone(q.On), slices.Clone(q.Order)
	clauses := []*expr.Expr{&q.Having}
	for i := range q.Output {
		clauses = append(clauses, &q.Output[i].Expr)
	}
	for i := range q.On {
		clauses = append(clauses, &q.On[i])
	}
	for i := range q.Order {
		clauses = append(clauses, &q.Order[i].Expr)
	}
	used := map[int]bool{}
	for _, x := range clauses {
		expr.Columns(*x, used)
	}
	if len(q.Groups) == 0 && len(used) == 0 { // a stage needs at least one column
		used[0] = true
	}
	var kept []*expr.Aggregate
	moved := map[int]int{}
	for i, a := range q.Aggregates {
		if at := len(q.Groups) + i; used[at] || a.IsUserDefined() || slices.ContainsFunc(a.Exprs(), func(x expr.Expr) bool { return !hasNoEffects(p, x) }) {
			moved[at], kept = len(q.Groups)+len(kept), append(kept, a)
		}
	}
	moved[len(q.Groups)+len(q.Aggregates)] = len(q.Groups) + len(kept) // the number of the grouping set
	q.Aggregates = kept
	for _, x := range clauses {
		var err error
		*x, err = expr.MapColumnsInterruptible(p.Folder.Interrupt, *x, func(column int) int {
			if column < len(q.Groups) {
				return column
			}
			return moved[column]
		})
		if err != nil {
			return err
		}
	}
	return nil
}
