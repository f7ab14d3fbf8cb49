package subtable

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Value is a decoded catalog.BoundValue.
type Value struct {
	Infinity int
	Datum    datum.Datum
}

// Bound is a decoded catalog.Bound.
type Bound struct {
	Default            bool
	In, From, To       []Value
	Modulus, Remainder int
}

// DecodeBound decodes b.
func DecodeBound(b *catalog.Bound) (_ *Bound, err error) {
	decode := func(list []catalog.BoundValue) (values []Value) {
		for _, v := range list {
			value := Value{Infinity: v.Infinity}
			if v.Infinity == 0 && err == nil {
				var x expr.Expr
				if x, err = expr.Decode(v.Const); err == nil {
					value.Datum, err = x.Eval(&expr.Env{})
				}
			}
			values = append(values, value)
		}
		return values
	}
	decoded := &Bound{Default: b.Default, In: decode(b.In), From: decode(b.From), To: decode(b.To), Modulus: b.Modulus, Remainder: b.Remainder}
	return decoded, err
}

func compareValues(a, b Value) int {
	if a.Infinity != 0 || b.Infinity != 0 {
		return cmp.Compare(a.Infinity, b.Infinity)
	}
	return datum.Compare(a.Datum, b.Datum)
}

func compareKeys(a, b []Value) int { return slices.CompareFunc(a, b, compareValues) }

// IsEmpty reports whether b is a range that has no keys.
func (b *Bound) IsEmpty() bool { return b.From != nil && compareKeys(b.From, b.To) >= 0 }

// Overlaps reports whether a key can be in both bounds. Of two moduli, one must divide the other.
func (b *Bound) Overlaps(other *Bound) bool {
	switch {
	case b.Default || other.Default:
		return b.Default == other.Default
	case b.Modulus > 0:
		smaller := min(b.Modulus, other.Modulus)
		return b.Remainder%smaller == other.Remainder%smaller
	case b.From != nil:
		return compareKeys(b.From, other.To) < 0 && compareKeys(other.From, b.To) < 0
	}
	return slices.ContainsFunc(b.In, func(v Value) bool {
		return slices.ContainsFunc(other.In, func(w Value) bool { return compareValues(v, w) == 0 })
	})
}

// Keys returns the dividing key of a table, as expressions over the columns of in. in is that table, or one above or below it.
func Keys(divided, in *catalog.Table) ([]expr.Expr, error) {
	keys := make([]expr.Expr, len(divided.Division.Keys))
	for i, k := range divided.Division.Keys {
		var err error
		if k.Value == nil {
			keys[i] = expr.NewColumn(k.Column, k.Type, divided.Columns[k.Column].Name)
		} else if keys[i], err = expr.Decode(k.Value.Expr); err != nil {
			return nil, err
		}
		if keys[i], err = Translate(keys[i], divided, in); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// Condition returns the condition that a row of t is within the bounds of t and of all tables above it. The condition is never
// NULL. It is nil if it would always be true.
func Condition(snap *catalog.Snapshot, t *catalog.Table) (expr.Expr, error) {
	var b conditionBuilder
	var terms []expr.Expr
	lineage := snap.Lineage(t)
	for i := len(lineage) - 1; i > 0 && b.err == nil; i-- {
		parent := lineage[i]
		if b.keys, b.err = Keys(parent, t); b.err != nil {
			break
		}
		if own := lineage[i-1].Subtable.Bound; !own.Default {
			terms = append(terms, b.within(own)...)
		} else if others := b.withinOthers(snap.Subtables(parent)); others != nil {
			terms = append(terms, b.check(expr.NewNot(others)))
		}
	}
	if terms == nil {
		return nil, b.err
	}
	return b.and(terms...), b.err
}

// conditionBuilder keeps the first error. Its methods then return placeholders.
type conditionBuilder struct {
	keys []expr.Expr
	err  error
}

func (b *conditionBuilder) check(x expr.Expr, err error) expr.Expr {
	if b.err = cmp.Or(b.err, err); b.err != nil {
		return expr.NewBool(false)
	}
	return x
}

func (b *conditionBuilder) and(terms ...expr.Expr) expr.Expr {
	if len(terms) == 1 {
		return terms[0]
	}
	return b.check(expr.NewAnd(terms...))
}

func (b *conditionBuilder) or(terms ...expr.Expr) expr.Expr {
	if len(terms) == 1 {
		return terms[0]
	}
	return b.check(expr.NewOr(terms...))
}

func (b *conditionBuilder) constant(key int, v Value) expr.Expr {
	return expr.NewConst(v.Datum, b.keys[key].Type().WithMod(-1))
}

func (b *conditionBuilder) compare(key int, op string, v Value) expr.Expr {
	return b.check(expr.NewOperator(op, b.keys[key], b.constant(key, v)))
}

// withinOthers returns the condition that a row belongs to one of the subtables other than the default, or nil if there are none.
func (b *conditionBuilder) withinOthers(subtables []*catalog.Table) expr.Expr {
	var terms []expr.Expr
	var listed catalog.Bound
	for _, t := range subtables {
		if bound := t.Subtable.Bound; bound.In != nil {
			listed.In = append(listed.In, bound.In...)
		} else if !bound.Default {
			terms = append(terms, b.and(b.within(bound)...))
		}
	}
	if listed.In != nil {
		terms = append(terms, b.and(b.within(&listed)...))
	}
	if terms == nil {
		return nil
	}
	return b.or(terms...)
}

// within returns the terms that all hold if a row is within a bound other than the default.
func (b *conditionBuilder) within(encoded *catalog.Bound) (terms []expr.Expr) {
	bound, err := DecodeBound(encoded)
	switch {
	case err != nil:
		return []expr.Expr{b.check(nil, err)}
	case bound.Modulus > 0:
		number := func(n int, t datum.Type) expr.Expr { return expr.NewConst(datum.NewInt(int64(n)), t) }
		args := []expr.Expr{number(0, datum.OID), number(bound.Modulus, datum.Int4), number(bound.Remainder, datum.Int4)}
		return []expr.Expr{b.check(expr.NewFunction("satisfies_hash_partition", append(args, b.keys...)...))}
	case bound.In != nil:
		return b.inList(bound.In)
	}
	for _, k := range b.keys {
		terms = append(terms, b.check(expr.NewIsNull(k, true)))
	}
	if bound.From[0].Infinity == 0 {
		terms = append(terms, b.beyond(0, bound.From, ">", -1))
	}
	if bound.To[0].Infinity == 0 {
		terms = append(terms, b.beyond(0, bound.To, "<", 1))
	}
	return terms
}

// beyond compares the keys from the given one on with one end of a range. open is the infinity that admits all values at that
// end. A lower end is inclusive.
func (b *conditionBuilder) beyond(key int, end []Value, op string, open int) expr.Expr {
	switch last := key+1 == len(end); {
	case last && open < 0, !last && end[key+1].Infinity == open:
		return b.compare(key, op+"=", end[key])
	case last, end[key+1].Infinity != 0:
		return b.compare(key, op, end[key])
	}
	return b.or(b.compare(key, op, end[key]), b.and(b.compare(key, "=", end[key]), b.beyond(key+1, end, op, open)))
}

func (b *conditionBuilder) inList(values []Value) []expr.Expr {
	var list []expr.Expr
	for _, v := range values {
		if !v.Datum.IsNull() {
			list = append(list, b.constant(0, v))
		}
	}
	acceptsNull := len(list) < len(values)
	test := b.check(expr.NewIsNull(b.keys[0], !acceptsNull))
	if list == nil {
		return []expr.Expr{test}
	}
	in := b.check(expr.NewIn(context.Background(), b.keys[0], list, false))
	if acceptsNull {
		return []expr.Expr{b.or(test, in)}
	}
	return []expr.Expr{test, in}
}
