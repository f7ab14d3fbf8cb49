package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/bitfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// castMethod is the way in which a cast computes its result.
type castMethod uint8

const (
	byRelabel castMethod = iota // the value is unchanged
	byFunction
	byText   // through the value's text form
	byArray  // element by element
	byFields // field by field, from a record or a JSON object to a composite type
)

// conversion describes how to convert a value from one type to another.
type conversion struct {
	method castMethod
	from   datum.Type
	fn     sqlfn.MeteredFn1
	elem   *conversion // conversion of the elements, for byArray
	to     datum.Type  // target element type, for byArray
	input  bool        // true in the Input coercion context
}

// castEntry is a row of PostgreSQL's pg_cast.
type castEntry struct {
	context CoercionContext
	method  castMethod
	fn      sqlfn.MeteredFn1
}

type castKey struct{ from, to uint32 }

// needsPadding reports whether a cast converts character(n) to bpchar without a length, or does so for the elements
// of an array. The padding blanks of a character(n) are implied by its type's length. The target type has no length,
// so the cast must add the blanks to the value.
func needsPadding(from, to datum.Type) bool {
	elem, _ := from.Elem()
	return (from.OID == datum.Char.OID || elem.OID == datum.Char.OID) && from.OID == to.OID && from.Mod >= 0 && to.Mod < 0
}

// findConversion returns the conversion between two types that is allowed in a context, like PostgreSQL's
// find_coercion_pathway. It also handles a change of only the type modifier.
func findConversion(from, to datum.Type, ctx CoercionContext) (conversion, bool) {
	c := conversion{from: from, to: to}
	if from.OID == to.OID {
		if fe, array := from.Elem(); needsPadding(from, to) && array {
			te, _ := to.Elem()
			elem, _ := findConversion(fe, te, ctx)
			c.method, c.elem, c.to = byArray, &elem, te
		} else if needsPadding(from, to) {
			c.method, c.fn = byFunction, func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return v.BlankPadded(from), nil }
		}
		return c, true
	}
	if polymorphic(from.OID) || polymorphic(to.OID) {
		return c, false
	}
	if e, ok := builtins().casts[castKey{from.OID, to.OID}]; ok {
		c.method, c.fn = e.method, e.fn
		return c, ctx >= e.context
	}
	switch {
	case from.IsComposite() && to.Is(datum.Record):
		return c, true
	case to.IsComposite() && (from.Is(datum.Record) || ctx == Input && isJSON(from)):
		c.method = byFields
		return c, true
	}
	fe, fromArray := from.Elem()
	te, toArray := to.Elem()
	if to.IsCatalogVector() {
		toArray = false // otherwise vector types would compete with real arrays
	}
	if fromArray && toArray {
		elem, ok := findConversion(fe, te, ctx)
		c.method, c.elem, c.to = byArray, &elem, te
		if ok && elem.method == byRelabel {
			return c, true
		}
		return c, ok
	}
	c.method = byText
	if category(to) == 'S' {
		return c, ctx >= Assignment
	}
	c.input = ctx == Input
	return c, ctx >= Explicit && category(from) == 'S' && to.OID != datum.Void.OID && to != datum.Unknown
}

// apply converts a non-NULL value and applies the target's type modifier.
func (c *conversion) apply(env *Env, v datum.Datum, to datum.Type, explicit bool) (datum.Datum, error) {
	var err error
	switch c.method {
	case byFunction:
		if to.OID == datum.Bit.OID {
			return bitfn.FromInt(&env.Env, v.Int(), int(to.Mod)) // keeps the last bits; other casts to bit keep the first
		}
		v, err = c.fn(&env.Env, v)
	case byText:
		if category(to) == 'S' {
			var s string
			if s, err = env.TextOf(v, c.from); err != nil {
				return datum.Datum{}, err
			}
			v = datum.NewText(s)
			if to.OID == datum.Char.OID || to.OID == datum.Name.OID || to.OID == datum.CIText.OID {
				v, err = datum.ParseText(v.Text(), base(to), nil)
			}
		} else {
			s := v.Text()
			if c.from.OID == datum.Char.OID {
				if s, err = env.TextOf(v, c.from); err != nil {
					return datum.Datum{}, err
				}
			}
			if c.input {
				return env.Parse(s, to) // for example, '3' as interval day is three days
			}
			v, err = env.Parse(s, base(to))
		}
	case byFields:
		return toComposite(env, v, c.from, to, explicit)
	case byArray:
		return c.applyArray(env, v, to, explicit)
	}
	if err != nil || to.Mod < 0 {
		return v, err
	}
	if to.OID == datum.Bit.OID {
		if err := env.ReserveValue(2 * int64(to.Mod)); err != nil {
			return v, err
		}
	}
	return sqlfn.ApplyMod(v, to, explicit)
}

func (c *conversion) applyArray(env *Env, v datum.Datum, to datum.Type, explicit bool) (datum.Datum, error) {
	elem, _ := to.Elem()
	a := v.Array()
	if n, ok := elem.MaxLen(); ok && elem.OID == datum.Char.OID && n > sqlfn.MaxValueBytes/max(len(a.Elems), 1) {
		return datum.Datum{}, sqlfn.ErrArrayTooLarge()
	}
	list, err := env.AllocElements(len(a.Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	list = list[:len(a.Elems)]
	for i, x := range a.Elems {
		if err := env.Spend(sqlfn.CallWork + sqlfn.Weight(&x)); err != nil {
			return datum.Datum{}, err
		}
		if x.IsNull() {
			continue
		}
		var err error
		if list[i], err = c.elem.apply(env, x, elem, explicit); err != nil {
			return datum.Datum{}, err
		}
	}
	out := datum.NewArrayDims(elem, a.Dims, list)
	return out, env.CheckArray(&out)
}
