package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// PreservesRows reports whether every row of the given relation appears at least once in the result of the join tree
// n.
func (j *Joins) PreservesRows(n Node, of *Leaf) bool {
	switch n := n.(type) {
	case *Leaf:
		return n == of
	case *OuterJoin:
		return n.Kind == plan.LeftJoin && j.PreservesRows(n.Left, of)
	case *InnerJoin:
		return j.innerJoinPreservesRows(n, of)
	}
	return false
}

// innerJoinPreservesRows is PreservesRows for an inner join. Every other item must be a foreign key parent of a
// relation that is already known to be preserved.
func (j *Joins) innerJoinPreservesRows(g *InnerJoin, of *Leaf) bool {
	conds := slices.Clone(g.Conds)
	var kept normalize.RelationSet
	var left []Node
	for _, item := range g.Items {
		if item.Relations().Has(of.Number) {
			if !j.PreservesRows(item, of) {
				return false
			}
			kept.AddAll(NonNullableRelations(item))
		} else {
			left = append(left, item)
		}
	}
	for len(left) > 0 {
		at := slices.IndexFunc(left, func(n Node) bool {
			l, ok := n.(*Leaf)
			return ok && j.isForeignKeyParent(l, kept, &conds)
		})
		if at < 0 {
			return false
		}
		kept.AddAll(left[at].Relations())
		left = slices.Delete(left, at, at+1)
	}
	return len(conds) == 0
}

// NonNullableRelations returns the relations of a join tree that contribute to every row, because no outer join
// replaces them with NULLs.
func NonNullableRelations(n Node) (all normalize.RelationSet) {
	switch n := n.(type) {
	case *Leaf:
		return n.Self
	case *OuterJoin:
		if n.Kind != plan.FullJoin {
			return NonNullableRelations(n.Left)
		}
	case *InnerJoin:
		for _, item := range n.Items {
			all.AddAll(NonNullableRelations(item))
		}
	}
	return all
}

// isForeignKeyParent reports whether a foreign key guarantees that each row from the relations in the kept argument
// has a matching row in l. If so, it removes the corresponding join conditions from conds.
func (j *Joins) isForeignKeyParent(l *Leaf, kept normalize.RelationSet, conds *[]normalize.Condition) bool {
	t, ok := l.Rel.(*logical.Table)
	if !ok || t.Lock != nil || t.RowSecurityFilter != nil || len(l.LateralParams) > 0 {
		return false
	}
	var child *logical.Table
	var from, to []int
	var rest []normalize.Condition
	same := map[int]*expr.Column{} // maps a column of l to the child column that it equals
	for _, c := range *conds {
		with := slices.Clone(kept)
		with.AddAll(l.Self)
		if !c.Relations.Has(l.Number) || !c.Relations.SubsetOf(with) {
			rest = append(rest, c)
			continue
		}
		a, b := EqualColumns(c.Expr)
		if a == nil {
			return false
		}
		if j.LeafOf(a.Index) != l {
			a, b = b, a
		}
		other := j.LeafOf(b.Index)
		if other == nil || other == l {
			return false
		}
		of, ok := other.Rel.(*logical.Table)
		if !ok || child != nil && child != of {
			return false
		}
		child, same[a.Index] = of, b
		from, to = append(from, b.Index-of.Base), append(to, a.Index-t.Base)
	}
	if child == nil || !slices.ContainsFunc(child.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return guaranteesParent(child.Table, &k, t.Table, from, to) }) {
		return false
	}
	for _, c := range l.Conds { // each must also be a condition on the child
		implied := false
		for own, b := range same {
			if known := j.LeafOf(b.Index); comparesWithConstants(c.Expr, own) && known != nil {
				x, err := substituteColumn(c.Expr, b)
				implied = implied || err == nil && normalize.ContainsCondition(known.Conds, x)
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

// StoredColumn returns the position of a column in its table, or -1 for a system column or any other expression.
func StoredColumn(t *logical.Table, x expr.Expr) int {
	if c, ok := x.(*expr.Column); ok && c.Index-t.Base < len(t.Table.Columns) {
		return c.Index - t.Base
	}
	return -1
}
