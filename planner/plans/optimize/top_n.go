package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// This file optimizes queries with a LIMIT. Per-row subqueries in the select list are evaluated only for the rows
// that pass the limit. If the joins preserve the rows of the driver (see row_goal.go), the limit applies to that table.

// postponeProjections arranges for the output columns that cannot be pushed down, such as correlated subqueries, to
// be computed after the LIMIT of q. The first result is a copy of q that outputs the inputs of those columns instead
// of computing them. The second result holds the expressions that compute all of q's original output from the rows
// of the copy. It returns nil if there is nothing to postpone.
//
// As in PostgreSQL, calls of volatile user-defined functions are postponed until after ORDER BY even without a limit, so
// that their side effects happen in that order. So are the later columns that may see those effects.
func (p *Planner) postponeProjections(q *logical.Select) (*logical.Select, []expr.Expr, error) {
	limited := q.Limit != nil && q.Limit.Count != nil
	if !limited && len(q.Order) == 0 || q.Grouped || q.Distinct || len(q.On) > 0 {
		return nil, nil, nil
	}
	late := make([]bool, len(q.Output))
	hasEffects := false
	for i, c := range q.Output {
		hasEffects = hasEffects || expr.HasRoutine(c.Expr) && expr.VolatilityOf(c.Expr) == expr.Volatile
		keepsOrder := hasEffects && p.exprMayChange(c.Expr)
		savesWork := limited && !CanPushDown(c.Expr) && (p.Rules.Apply(rule.PostponeProjection) || p.exprMayChange(c.Expr))
		late[i] = (keepsOrder || savesWork) && !slices.ContainsFunc(q.Order, func(k logical.SortKey) bool { return k.Column == i })
	}
	if !slices.Contains(late, true) {
		return nil, nil, nil
	}
	early := *q
	early.Output = nil
	var output expr.IndexedList
	place := func(c logical.Column) int {
		at := output.FindOrAppend(c.Expr)
		if at == len(early.Output) {
			early.Output = append(early.Output, c)
		}
		return at
	}
	places := make([]int, len(q.Output))
	for i, c := range q.Output {
		if !late[i] {
			places[i] = len(early.Output)
			early.Output, output.Exprs = append(early.Output, c), append(output.Exprs, c.Expr)
		}
	}
	early.Order = slices.Clone(q.Order)
	for i, k := range early.Order {
		if k.Column >= 0 {
			early.Order[i].Column = places[k.Column]
		}
	}
	all := make([]expr.Expr, len(q.Output))
	for i, c := range q.Output {
		if !late[i] {
			all[i] = expr.NewColumn(places[i], c.Expr.Type(), c.Name)
			continue
		}
		var err error
		all[i], err = expr.Rewrite(c.Expr, func(e expr.Expr) (expr.Expr, error) {
			if column, ok := e.(*expr.Column); ok {
				return column.At(place(logical.Column{Expr: column, Name: column.Name})), nil
			}
			return e, nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	return &early, all, nil
}

// skipsEffects reports whether the OFFSET of a limit, which may be nil, would skip rows whose columns have effects.
func skipsEffects(l *plan.Limit, columns []expr.Expr) bool {
	return l != nil && l.Offset != nil && !l.WithTies && slices.ContainsFunc(columns, func(x expr.Expr) bool {
		return expr.HasVolatileSessionCall(x) && expr.VolatilityOf(x) == expr.Volatile
	})
}

// planBelowOffset plans the results of postponeProjections so that the columns are also computed for the rows that OFFSET skips,
// as in PostgreSQL.
func (p *Planner) planBelowOffset(early *logical.Select, columns []expr.Expr) (plan.Stage, error) {
	limit := early.Limit
	early.Limit = nil
	if limit.Count != nil {
		count, err := p.rowsToRead(limit)
		if err != nil {
			return nil, err
		}
		if count != nil {
			early.Limit = &plan.Limit{Count: count}
		}
	}
	stage, err := p.Query(early)
	limit.Input = &plan.Project{Input: stage, Exprs: columns}
	return limit, err
}

// filteredOnCoordinator reports whether a relation has conditions that the partitions cannot evaluate.
func (l *relationLeaf) filteredOnCoordinator() bool {
	return slices.ContainsFunc(l.conds, func(c condition) bool { return !CanPushDown(c.Expr) })
}

// oneRow returns the count of LIMIT 1.
func oneRow() expr.Expr { return expr.NewConst(datum.NewInt(1), datum.Int8) }

// defaultLimitRows is the assumed row count of a LIMIT whose value is unknown at planning time.
const defaultLimitRows = 100

// limitRows estimates the number of rows that a limit consumes, including its offset.
func (p *Planner) limitRows(l *plan.Limit) float64 {
	rows := 0.0
	for _, x := range []expr.Expr{l.Count, l.Offset} {
		if x == nil {
			continue
		}
		p.assumeMagnitude(x)
		x, known, err := p.bindToSample(&statistics.Table{}, 0, x)
		if err != nil || !known {
			return defaultLimitRows
		}
		env := p.sampleEnv()
		v, err := x.Eval(env)
		if err != nil || v.IsNull() {
			return defaultLimitRows
		}
		rows += float64(v.Int())
	}
	return max(rows, 1)
}

// preservesRows reports whether every row of the given relation appears at least once in the result of the join tree
// n.
func (j *joinPlanner) preservesRows(n joinNode, of *relationLeaf) bool {
	switch n := n.(type) {
	case *relationLeaf:
		return n == of
	case *outerJoin:
		return n.kind == plan.LeftJoin && j.preservesRows(n.left, of)
	case *innerJoin:
		return j.innerJoinPreservesRows(n, of)
	}
	return false
}

// innerJoinPreservesRows is preservesRows for an inner join. Every other item must be a foreign key parent of a
// relation that is already known to be preserved.
func (j *joinPlanner) innerJoinPreservesRows(g *innerJoin, of *relationLeaf) bool {
	conds := slices.Clone(g.conds)
	var kept relationSet
	var left []joinNode
	for _, item := range g.items {
		if item.relations().has(of.number) {
			if !j.preservesRows(item, of) {
				return false
			}
			kept.addAll(nonNullableRelations(item))
		} else {
			left = append(left, item)
		}
	}
	for len(left) > 0 {
		at := slices.IndexFunc(left, func(n joinNode) bool {
			l, ok := n.(*relationLeaf)
			return ok && j.isForeignKeyParent(l, kept, &conds)
		})
		if at < 0 {
			return false
		}
		kept.addAll(left[at].relations())
		left = slices.Delete(left, at, at+1)
	}
	return len(conds) == 0
}

// nonNullableRelations returns the relations of a join tree that contribute to every row, because no outer join
// replaces them with NULLs.
func nonNullableRelations(n joinNode) (all relationSet) {
	switch n := n.(type) {
	case *relationLeaf:
		return n.self
	case *outerJoin:
		if n.kind != plan.FullJoin {
			return nonNullableRelations(n.left)
		}
	case *innerJoin:
		for _, item := range n.items {
			all.addAll(nonNullableRelations(item))
		}
	}
	return all
}

// isForeignKeyParent reports whether a foreign key guarantees that each row from the relations in the kept argument
// has a matching row in l. If so, it removes the corresponding join conditions from conds.
func (j *joinPlanner) isForeignKeyParent(l *relationLeaf, kept relationSet, conds *[]condition) bool {
	t, ok := l.rel.(*logical.Table)
	if !ok || t.Lock != nil || t.RowSecurityFilter != nil || len(l.lateralParams) > 0 {
		return false
	}
	var child *logical.Table
	var from, to []int
	var rest []condition
	same := map[int]*expr.Column{} // maps a column of l to the child column that it equals
	for _, c := range *conds {
		with := slices.Clone(kept)
		with.addAll(l.self)
		if !c.relations.has(l.number) || !c.relations.subsetOf(with) {
			rest = append(rest, c)
			continue
		}
		a, b := equalColumns(c.Expr)
		if a == nil {
			return false
		}
		if j.leafOf(a.Index) != l {
			a, b = b, a
		}
		other := j.leafOf(b.Index)
		if other == nil || other == l {
			return false
		}
		of, ok := other.rel.(*logical.Table)
		if !ok || child != nil && child != of {
			return false
		}
		child, same[a.Index] = of, b
		from, to = append(from, b.Index-of.Base), append(to, a.Index-t.Base)
	}
	if child == nil || !slices.ContainsFunc(child.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return guaranteesParent(child.Table, &k, t.Table, from, to) }) {
		return false
	}
	for _, c := range l.conds { // each must also be a condition on the child
		implied := false
		for own, b := range same {
			if known := j.leafOf(b.Index); comparesWithConstants(c.Expr, own) && known != nil {
				x, err := substituteColumn(c.Expr, b)
				implied = implied || err == nil && containsCondition(known.conds, x)
			}
		}
		if !implied {
			return false
		}
	}
	*conds = rest
	return true
}

// guaranteesParent reports whether k is a foreign key on exactly the given columns that guarantees a parent row for
// every row of t.
func guaranteesParent(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table, from, to []int) bool {
	if !k.Valid() || k.Deferrable || k.Parent != parent.OID || len(k.Columns) != len(from) {
		return false
	}
	for i, c := range k.Columns {
		at := slices.Index(from, c)
		if at < 0 || to[at] != k.ParentColumns[i] || !t.Columns[c].NotNull || !plan.Comparable(parent.Columns[k.ParentColumns[i]].Type, t.Columns[c].Type) {
			return false
		}
	}
	return true
}
