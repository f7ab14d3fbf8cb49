package optimize

import (
	"math/bits"
	"sort"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// relationSet is a bit set of a query's relations, indexed by leaf number.
type leaves []uint64

func (s leaves) has(i int) bool { return i>>6 < len(s) && s[i>>6]&(1<<(i&63)) != 0 }

func (s *leaves) add(i int) {
	for i>>6 >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[i>>6] |= 1 << (i & 63)
}

func (s *leaves) addAll(t leaves) {
	for len(*s) < len(t) {
		*s = append(*s, 0)
	}
	for i, w := range t {
		(*s)[i] |= w
	}
}

func (s leaves) within(t leaves) bool {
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

func (s leaves) meets(t leaves) bool {
	for i := range min(len(s), len(t)) {
		if s[i]&t[i] != 0 {
			return true
		}
	}
	return false
}

// first returns the lowest number in the set, or -1 if the set is empty.
func (s leaves) first() int {
	for i, w := range s {
		if w != 0 {
			return i<<6 + bits.TrailingZeros64(w)
		}
	}
	return -1
}

func (s leaves) empty() bool { return !s.meets(s) }

// condition is a predicate together with the relations whose columns it uses.
type condition struct {
	expr.Expr
	of leaves
	// rank is the condition's position in evaluation order. Conditions of ON clauses and of subqueries in FROM come
	// before those of the enclosing query.
	rank int
}

// columnOwners maps column ids to the relations that they belong to.
type numbered struct {
	bases []logical.ColumnID // first column id of each relation, ascending
	leaf  []*leaf
}

func (n *numbered) add(base logical.ColumnID, l *leaf) {
	i := sort.SearchInts(n.bases, base+1)
	n.bases = append(n.bases, 0)
	n.leaf = append(n.leaf, nil)
	copy(n.bases[i+1:], n.bases[i:])
	copy(n.leaf[i+1:], n.leaf[i:])
	n.bases[i], n.leaf[i] = base, l
}

// leafOf returns the relation that a column belongs to, or nil if the column is not from this query.
func (n *numbered) of(c logical.ColumnID) *leaf {
	i := sort.SearchInts(n.bases, c+1) - 1
	if i < 0 {
		return nil
	}
	return n.leaf[i]
}

func (j *joining) condition(x expr.Expr) condition {
	j.conditioned++
	c := condition{Expr: x, rank: j.conditioned}
	_ = expr.WalkWithin(j.planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if col, ok := e.(*expr.Column); ok {
			if l := j.of(col.Index); l != nil {
				c.of.add(l.number)
			}
		}
		return expr.HasColumns(e)
	})
	return c
}
