package optimize

import (
	"math/bits"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
)

// relationSet is a bit set of a query's relations, indexed by leaf number.
type relationSet []uint64

func (s relationSet) has(i int) bool { return i>>6 < len(s) && s[i>>6]&(1<<(i&63)) != 0 }

func (s *relationSet) add(i int) {
	for i>>6 >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[i>>6] |= 1 << (i & 63)
}

func (s *relationSet) addAll(t relationSet) {
	for len(*s) < len(t) {
		*s = append(*s, 0)
	}
	for i, w := range t {
		(*s)[i] |= w
	}
}

func (s relationSet) subsetOf(t relationSet) bool {
	for i, w := range s {
		if w == 0 {
			continue
		}
		if i >= len(t) || w&^t[i] != 0 {
			return false
		}
	}
	return true
}

func (s relationSet) overlaps(t relationSet) bool {
	for i := range min(len(s), len(t)) {
		if s[i]&t[i] != 0 {
			return true
		}
	}
	return false
}

// without returns the relations of s that are not in t.
func (s relationSet) without(t relationSet) relationSet {
	out := slices.Clone(s)
	for i := range min(len(s), len(t)) {
		out[i] &^= t[i]
	}
	return out
}

// first returns the lowest number in the set, or -1 if the set is empty.
func (s relationSet) first() int {
	for i, w := range s {
		if w != 0 {
			return i<<6 + bits.TrailingZeros64(w)
		}
	}
	return -1
}

func (s relationSet) empty() bool { return !s.overlaps(s) }

// condition is a predicate together with the relations whose columns it uses.
type condition struct {
	expr.Expr
	relations relationSet
	// rank is the condition's position in evaluation order. Conditions of ON clauses and of subqueries in FROM come
	// before those of the enclosing query.
	rank int
}

// columnOwners maps column ids to the relations that they belong to.
type columnOwners struct {
	bases []logical.ColumnID // first column id of each relation, ascending
	leaf  []*relationLeaf
}

func (n *columnOwners) add(base logical.ColumnID, l *relationLeaf) {
	i := sort.SearchInts(n.bases, base+1)
	n.bases = append(n.bases, 0)
	n.leaf = append(n.leaf, nil)
	copy(n.bases[i+1:], n.bases[i:])
	copy(n.leaf[i+1:], n.leaf[i:])
	n.bases[i], n.leaf[i] = base, l
}

// leafOf returns the relation that a column belongs to, or nil if the column is not from this query.
func (n *columnOwners) leafOf(c logical.ColumnID) *relationLeaf {
	i := sort.SearchInts(n.bases, c+1) - 1
	if i < 0 {
		return nil
	}
	return n.leaf[i]
}

func (j *joinPlanner) condition(x expr.Expr) condition {
	j.conditionCount++
	c := condition{Expr: x, rank: j.conditionCount}
	_ = expr.WalkInterruptible(j.planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if col, ok := e.(*expr.Column); ok {
			if l := j.leafOf(col.Index); l != nil {
				c.relations.add(l.number)
			}
		}
		return expr.HasColumns(e)
	})
	return c
}
