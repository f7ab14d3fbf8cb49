package subtable

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// Node is a table with its subtables at all levels. It is immutable. Rows and expressions have the columns of the table at the
// top of the tree.
type Node struct {
	Table    *catalog.Table
	Children []*Node // in the order of their bounds, with the default last
	bound    *Bound
	keys     []expr.Expr // nil unless Table is divided

	// The values of the first key fall into slots. Slot 2i+1 is points[i], and the even slots lie around the points. NULL has the
	// last slot. With PARTITION BY HASH, slot i is Children[i] instead, and the last slot has the remainders without a subtable.
	points []datum.Datum
	owners [][]int // the children that can have values of each slot

	moduli     []int
	remainders map[[2]int]int // the child of each modulus and remainder
}

// NewTree returns the tree below t.
func NewTree(snap *catalog.Snapshot, t *catalog.Table) (*Node, error) { return newNode(snap, t, t) }

func newNode(snap *catalog.Snapshot, t, top *catalog.Table) (n *Node, err error) {
	n = &Node{Table: t}
	for _, sub := range snap.Subtables(t) {
		child, err := newNode(snap, sub, top)
		if err == nil && sub.HasBound() {
			child.bound, err = DecodeBound(sub.Subtable.Bound)
		}
		if err != nil {
			return nil, err
		}
		n.Children = append(n.Children, child)
	}
	if t.Division == nil {
		return n, nil
	}
	if n.keys, err = Keys(t, top); err != nil {
		return nil, err
	}
	slices.SortFunc(n.Children, func(a, b *Node) int { return compareBounds(a.bound, b.bound) })
	if t.Division.Strategy == catalog.ByHash {
		n.indexRemainders()
	} else {
		n.indexValues()
	}
	return n, nil
}

func compareBounds(a, b *Bound) int {
	switch {
	case a.Default != b.Default && a.Default:
		return 1
	case a.Default != b.Default:
		return -1
	case a.In != nil:
		return compareValues(slices.MinFunc(a.In, compareValues), slices.MinFunc(b.In, compareValues))
	}
	return cmp.Or(compareKeys(a.From, b.From), cmp.Compare(a.Modulus, b.Modulus), cmp.Compare(a.Remainder, b.Remainder))
}

func (n *Node) indexRemainders() {
	n.remainders, n.owners = make(map[[2]int]int), make([][]int, len(n.Children)+1)
	for i, c := range n.Children {
		n.remainders[[2]int{c.bound.Modulus, c.bound.Remainder}], n.owners[i] = i, []int{i}
		n.moduli = append(n.moduli, c.bound.Modulus)
	}
	n.moduli = slices.Compact(n.moduli)
}

func (n *Node) indexValues() {
	for _, c := range n.Children {
		values := c.bound.In
		if c.bound.From != nil {
			values = []Value{c.bound.From[0], c.bound.To[0]}
		}
		for _, v := range values {
			if v.Infinity == 0 && !v.Datum.IsNull() {
				n.points = append(n.points, v.Datum)
			}
		}
	}
	slices.SortFunc(n.points, datum.Compare)
	n.points = slices.CompactFunc(n.points, datum.Equal)
	n.owners = make([][]int, 2*len(n.points)+2)
	for i, c := range n.Children {
		for _, v := range c.bound.In {
			n.owners[n.slotOf(v)] = []int{i}
		}
		if c.bound.From == nil {
			continue
		}
		first, last := n.slotOf(c.bound.From[0]), n.slotOf(c.bound.To[0])
		if len(n.keys) == 1 && c.bound.To[0].Infinity == 0 {
			last--
		}
		for slot := first; slot <= last; slot++ {
			n.owners[slot] = append(n.owners[slot], i)
		}
	}
}

func (n *Node) lastSlot() int { return len(n.owners) - 1 }

func (n *Node) slotOf(v Value) int {
	switch {
	case v.Infinity < 0:
		return 0
	case v.Infinity > 0:
		return n.lastSlot() - 1
	case v.Datum.IsNull():
		return n.lastSlot()
	}
	i, found := slices.BinarySearchFunc(n.points, v.Datum, datum.Compare)
	if found {
		return 2*i + 1
	}
	return 2 * i
}

// slotOfHash is slotOf for PARTITION BY HASH. It takes the whole key.
func (n *Node) slotOfHash(env *expr.Env, key []datum.Datum) (int, error) {
	h, err := textfn.PartitionHash(&env.Env, key, func(i int) datum.Type { return n.keys[i].Type() })
	for _, m := range n.moduli {
		if i, ok := n.remainders[[2]int{m, int(h % uint64(m))}]; ok {
			return i, err
		}
	}
	return n.lastSlot(), err
}

// defaultChild returns the child whose bound is DEFAULT, or nil if there is none.
func (n *Node) defaultChild() *Node {
	if last := len(n.Children) - 1; last >= 0 && n.Children[last].bound.Default {
		return n.Children[last]
	}
	return nil
}

// Route returns the subtable in which the row in env belongs. If there is none, it returns the divided table that lacks a
// subtable, together with the row's key in that table.
func (n *Node) Route(env *expr.Env) (_ *catalog.Table, key []datum.Datum, err error) {
	for n.keys != nil {
		key = key[:0]
		for _, k := range n.keys {
			v, err := k.Eval(env)
			if err != nil {
				return nil, nil, err
			}
			key = append(key, v)
		}
		child, err := n.childOf(env, key)
		if child == nil || err != nil {
			return n.Table, key, err
		}
		n = child
	}
	return n.Table, nil, nil
}

func (n *Node) childOf(env *expr.Env, key []datum.Datum) (_ *Node, err error) {
	var slot int
	if n.remainders == nil {
		slot = n.slotOf(Value{Datum: key[0]})
	} else if slot, err = n.slotOfHash(env, key); err != nil {
		return nil, err
	}
	compare := func(v datum.Datum, end Value) int { return compareValues(Value{Datum: v}, end) }
	for _, i := range n.owners[slot] {
		b := n.Children[i].bound
		if b.From == nil || !datum.HasNull(key) && slices.CompareFunc(key, b.From, compare) >= 0 && slices.CompareFunc(key, b.To, compare) < 0 {
			return n.Children[i], nil
		}
	}
	return n.defaultChild(), nil
}

// Tables returns all tables of the tree. Each comes before its subtables.
func (n *Node) Tables() []*catalog.Table {
	list := []*catalog.Table{n.Table}
	for _, c := range n.Children {
		list = append(list, c.Tables()...)
	}
	return list
}

// AnyKey reports whether a part of a dividing key in the tree satisfies the callback.
func (n *Node) AnyKey(holds func(expr.Expr) bool) bool {
	return slices.ContainsFunc(n.keys, holds) || slices.ContainsFunc(n.Children, func(c *Node) bool { return c.AnyKey(holds) })
}

// SharesKey reports whether the key of the top table identifies the rows of each table in the tree.
func (n *Node) SharesKey() bool {
	return !slices.ContainsFunc(n.Tables(), func(t *catalog.Table) bool {
		key := Renumber(n.Table.OwnKey(), Columns(n.Table, t))
		_, unique := t.UniqueKey(key)
		return !unique && !slices.Equal(key, t.OwnKey())
	})
}
