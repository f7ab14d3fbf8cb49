package subtable

import (
	"math/big"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Test is the part of a condition that concerns dividing keys. The zero Test admits all rows.
type Test struct {
	// Op is And or Or, which combine Args, or IsNull, "=", "<", "<=", ">" or ">=", which apply to Key.
	Op   string
	Args []Test
	Key  expr.Expr
	// Values has the alternatives that Key is compared with. If Array is set, its elements take their place. They depend only on
	// the client's parameters, and on stable functions.
	Values []expr.Expr
	Array  expr.Expr
}

// The operators of a Test that compare no values.
const (
	And    = "AND"
	Or     = "OR"
	IsNull = "IS NULL"
)

// HasParams reports whether the result of Prune depends on parameters.
func (t Test) HasParams() bool {
	return t.anyValue(expr.HasParams)
}

// NeedsSession reports whether the result of Prune depends on the time or on settings.
func (t Test) NeedsSession() bool {
	return t.anyValue(func(x expr.Expr) bool { return expr.NeedsSession(x) || expr.VolatilityOf(x) != expr.Immutable })
}

func (t Test) anyValue(holds func(expr.Expr) bool) bool {
	return t.Array != nil && holds(t.Array) || slices.ContainsFunc(t.Values, holds) ||
		slices.ContainsFunc(t.Args, func(arg Test) bool { return arg.anyValue(holds) })
}

// Prune returns the tables that a statement must read to find the rows that pass a test. env supplies the parameters and the session.
//
// The result includes a divided table itself if the test admits keys that have no subtable. That table has no rows. But reading
// it makes the partitions reject a plan that is older than a new subtable.
func (n *Node) Prune(env *expr.Env, t Test) (list []*catalog.Table) {
	if n.keys == nil {
		list = append(list, n.Table)
		for _, c := range n.Children {
			list = append(list, c.Prune(env, t)...)
		}
		return list
	}
	var children []int
	slots, unowned := n.slots(env, t), len(n.keys) > 1 && n.remainders == nil // a later key may be NULL
	for slot := int(slots.TrailingZeroBits()); slot < slots.BitLen(); slot++ {
		if slots.Bit(slot) != 0 {
			children = append(children, n.owners[slot]...)
			unowned = unowned || n.owners[slot] == nil
		}
	}
	slices.Sort(children)
	for _, i := range slices.Compact(children) {
		list = append(list, n.Children[i].Prune(env, t)...)
	}
	switch rest := n.defaultChild(); {
	case !unowned:
		return list
	case rest != nil:
		return append(list, rest.Prune(env, t)...)
	}
	return append(list, n.Table)
}

// span returns the set of the slots from first up to and including last.
func span(first, last int) *big.Int {
	set := new(big.Int).SetBit(new(big.Int), last+1, 1)
	return set.Sub(set, new(big.Int).SetBit(new(big.Int), first, 1))
}

// allSlots returns the slots that a key can have. If the subtables have all remainders, no other one can be added.
func (n *Node) allSlots() *big.Int {
	if len(n.moduli) > 0 {
		largest, covered := slices.Max(n.moduli), 0
		for _, c := range n.Children {
			covered += largest / c.bound.Modulus
		}
		if covered == largest {
			return span(0, n.lastSlot()-1)
		}
	}
	return span(0, n.lastSlot())
}

// slots returns the set of the slots that can have rows that pass the test.
func (n *Node) slots(env *expr.Env, t Test) *big.Int {
	if set := n.restrictedSlots(env, t); set != nil {
		return set
	}
	return n.allSlots()
}

// restrictedSlots is like slots, but returns nil if the test says nothing about the key.
func (n *Node) restrictedSlots(env *expr.Env, t Test) (set *big.Int) {
	switch {
	case t.Op == Or:
		set = new(big.Int)
		for _, arg := range t.Args {
			some := n.restrictedSlots(env, arg)
			if some == nil {
				return nil
			}
			set.Or(set, some)
		}
	case t.Op == And && n.remainders != nil && len(n.keys) > 1:
		return n.slotOfEqualities(env, t.Args)
	case t.Op == And:
		for _, arg := range t.Args {
			if some := n.restrictedSlots(env, arg); set == nil {
				set = some
			} else if some != nil {
				set.And(set, some)
			}
		}
	case n.remainders == nil || len(n.keys) == 1:
		return n.comparedSlots(env, t)
	}
	return set
}

func (n *Node) comparedSlots(env *expr.Env, t Test) *big.Int {
	values, ok := t.valuesFor(env, n.keys[0])
	if !ok {
		return nil
	}
	set := new(big.Int)
	for _, v := range values {
		switch slot := n.slotOf(Value{Datum: v}); {
		case n.remainders != nil:
			slot, err := n.slotOfHash(env, []datum.Datum{v})
			if err != nil || t.Op != "=" && t.Op != IsNull {
				return nil
			}
			set.SetBit(set, slot, 1)
		case t.Op == "<":
			set.Or(set, span(0, slot-slot%2))
		case t.Op == "<=":
			set.Or(set, span(0, slot))
		case t.Op == ">":
			set.Or(set, span(slot+slot%2, n.lastSlot()-1))
		case t.Op == ">=":
			set.Or(set, span(slot, n.lastSlot()-1))
		default:
			set.SetBit(set, slot, 1)
		}
	}
	return set
}

// slotOfEqualities is restrictedSlots for a hash of several keys. Each must have a test that gives it one value.
func (n *Node) slotOfEqualities(env *expr.Env, tests []Test) *big.Int {
	var key []datum.Datum
	for i, k := range n.keys {
		for _, t := range tests {
			if values, ok := t.valuesFor(env, k); ok && len(key) == i && len(values) == 1 && (t.Op == "=" || t.Op == IsNull) {
				key = append(key, values[0])
			}
		}
		if len(key) == i {
			return nil
		}
	}
	slot, err := n.slotOfHash(env, key)
	if err != nil {
		return nil
	}
	return span(slot, slot)
}

// valuesFor returns the values that t compares a key with. Only IsNull yields NULL. ok is false if t is no comparison of that
// key, or if a value cannot be computed or compared with the bounds.
func (t Test) valuesFor(env *expr.Env, key expr.Expr) (values []datum.Datum, ok bool) {
	switch {
	case t.Key == nil || !expr.Same(t.Key, key):
		return nil, false
	case t.Op == IsNull:
		return []datum.Datum{datum.Null}, true
	case t.Array != nil:
		array, err := t.Array.Eval(env)
		if err != nil {
			return nil, false
		}
		if !array.IsNull() {
			values = slices.Clone(array.Array().Elems)
		}
	}
	for _, x := range t.Values {
		v, err := x.Eval(env)
		if err != nil {
			return nil, false
		}
		values = append(values, v)
	}
	values = slices.DeleteFunc(values, func(v datum.Datum) bool { return v.IsNull() })
	return values, !slices.ContainsFunc(values, func(v datum.Datum) bool { return v.Kind() != key.Type().Kind() })
}
