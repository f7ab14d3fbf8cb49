package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// CoercionContext is the situation in which a value is converted. It determines which casts are allowed.
type CoercionContext uint8

// The coercion contexts, from the most to the least restrictive. The values are stored in encoded expressions, so
// add new ones only at the end.
const (
	Implicit   CoercionContext = iota // argument of an operator or function
	Assignment                        // value stored in a column
	Explicit                          // CAST or ::
	Input                             // field of a record; text is parsed with the type modifier, as in COPY
)

// Cast converts a value to another type and applies the type modifier.
type Cast struct {
	Arg     Expr
	Typ     datum.Type
	Context CoercionContext
	ext     treeExtent
	conv    conversion
	// relabel is true if the cast leaves the value unchanged.
	relabel bool
}

// CanCoerce reports whether Coerce can convert from one type to the other in the given context.
func CanCoerce(from, to datum.Type, ctx CoercionContext) bool {
	if from == datum.Unknown || from.OID == to.OID {
		return true
	}
	_, ok := findConversion(from, to, ctx)
	return ok
}

// Coerce converts an expression to the type to, adding a cast if necessary. Untyped literals and parameters take on
// the type. Literals are parsed immediately, which may fail with errors such as 22P02. If no cast exists, Coerce
// fails with 42846. A caller that wants a more specific message should call CanCoerce first.
func Coerce(e Expr, to datum.Type, ctx CoercionContext) (Expr, error) {
	from := e.Type()
	if from == datum.Unknown {
		return coerceUnknown(e, to, ctx)
	}
	if from == to {
		return e, nil
	}
	if from.OID == to.OID && to.Mod < 0 && !needsPadding(from, to) {
		return e, nil
	}
	if row, ok := e.(*RowExpr); ok && row.Convert != nil && from.Is(datum.Record) && to.IsComposite() {
		return row.Convert(to, ctx)
	}
	conv, ok := findConversion(from, to, ctx)
	if !ok {
		return nil, pgerror.New(pgerror.CannotCoerce, "cannot cast type %s to %s", typeName(from), typeName(to))
	}
	return makeCast(e, to, ctx, conv)
}

// ResolveUnknown gives the type text to an untyped literal or parameter. Use it if the context does not require a
// type, as in a select list.
func ResolveUnknown(e Expr) (Expr, error) {
	if e.Type() != datum.Unknown {
		return e, nil
	}
	return Coerce(e, datum.Text, Implicit)
}

// coerceUnknown gives the type to to an expression of unknown type.
func coerceUnknown(e Expr, to datum.Type, ctx CoercionContext) (Expr, error) {
	if to == datum.Unknown {
		return e, nil
	}
	switch e := e.(type) {
	case *Param:
		p, err := e.inferType(to)
		if err != nil {
			return nil, err
		}
		return Coerce(p, to, ctx)
	case *Const:
		if elem, _ := to.Elem(); ctx == Explicit && to.Mod > sqlfn.PieceBytes/64 && (to.OID == datum.Bit.OID || elem.OID == datum.Bit.OID) {
			short, err := e.read(base(to), true) // pad at evaluation time, when memory can be reserved
			if err != nil {
				return nil, err
			}
			return Coerce(short, to, ctx)
		}
		return e.read(to, ctx == Explicit)
	case *ArrayExpr:
		if _, ok := to.Elem(); !ok {
			return nil, pgerror.New(pgerror.IndeterminateDatatype, "cannot determine type of empty array").
				WithHint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
		}
		return &ArrayExpr{Typ: base(to), ext: leafExtent}, nil
	case *CaseTest:
		return newCaseTest(base(to)), nil
	}
	conv, _ := findConversion(datum.Text, to, Explicit)
	return makeCast(e, to, ctx, conv)
}

// storedCast rebuilds a decoded or rewritten cast by looking up its conversion again.
func storedCast(arg Expr, to datum.Type, ctx CoercionContext) (Expr, error) {
	from := arg.Type()
	if from == datum.Unknown {
		from = datum.Text
	}
	conv, ok := findConversion(from, to, ctx)
	if !ok {
		if conv, ok = findConversion(from, to, Explicit); !ok {
			return nil, pgerror.New(pgerror.CannotCoerce, "cannot cast type %s to %s", typeName(from), typeName(to))
		}
	}
	return makeCast(arg, to, ctx, conv)
}

func makeCast(e Expr, to datum.Type, ctx CoercionContext, conv conversion) (Expr, error) {
	d, err := extentOver(e)
	if err != nil {
		return nil, err
	}
	if k, ok := e.(*Const); ok && ctx == Implicit && k.Typ.IsInteger() && to.IsInteger() {
		return &Const{Value: k.Value, Typ: to}, nil // implicit integer casts only widen
	}
	c := &Cast{
		Arg: e, Typ: to, Context: ctx, ext: d, conv: conv,
		relabel: conv.method == byRelabel && (to.Mod < 0 || to == e.Type()),
	}
	if k, ok := e.(*Const); ok && ctx == Implicit && castVolatility(k.Typ, to) == Immutable && !losesName(k.Typ, to) {
		if v, err := c.Eval(constEnv()); err == nil {
			return &Const{Value: v, Typ: to}, nil
		}
	}
	return c, nil
}

// Type returns the target type.
func (e *Cast) Type() datum.Type { return e.Typ }

// Eval converts the value.
func (e *Cast) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Arg.Eval(env)
	if err != nil || e.relabel || v.IsNull() {
		return v, err
	}
	out, err := e.conv.apply(env, v, e.Typ, e.Context == Explicit)
	if err == nil {
		err = env.Spend(sqlfn.CallWork + sqlfn.Weight(&v) + sqlfn.Weight(&out))
	}
	if err == nil && env.mayShare(&out) {
		return env.detach(out, v)
	}
	return out, err
}

func (e *Cast) children() []Expr { return []Expr{e.Arg} }

func (e *Cast) extent() treeExtent { return e.ext }

func (e *Cast) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return storedCast(c[0], e.Typ, e.Context)
}

// CommonType returns the type to which PostgreSQL converts the branches of a construct such as CASE, IN, VALUES,
// UNION, COALESCE or ARRAY. context names the construct in error messages. If all types are unknown, the result is
// text. CommonType fails with 42804 if the types cannot be matched.
func CommonType(types []datum.Type, context string) (datum.Type, error) {
	t, a, b := findCommonType(types)
	if a != b {
		return t, pgerror.New(pgerror.DatatypeMismatch, "%s types %s and %s cannot be matched",
			context, typeName(a), typeName(b))
	}
	return t, nil
}

func commonType(types []datum.Type) (datum.Type, bool) {
	t, a, b := findCommonType(types)
	return t, a == b
}

// findCommonType implements CommonType. If a common type exists, it is t, and a equals b. Otherwise a and b differ,
// and are two types that cannot be matched.
func findCommonType(types []datum.Type) (t, a, b datum.Type) {
	t = datum.Unknown
	same := true
	for _, n := range types {
		if n == datum.Unknown {
			same = false
			continue
		}
		if t == datum.Unknown {
			t = n
			continue
		}
		if n.OID == t.OID {
			if n.Mod != t.Mod {
				t.Mod = -1
			}
			continue
		}
		same = false
		cat := category(t)
		if category(n) != cat {
			return t, t, n
		}
		if !preferred(cat, t) && CanCoerce(t, n, Implicit) && !CanCoerce(n, t, Implicit) {
			t = n
		}
	}
	if t == datum.Unknown {
		t = datum.Text
	}
	if !same && !t.Is(datum.Record) && !t.Is(datum.RecordArray) { // a row keeps its field types when mixed with NULL
		t.Mod = -1
	}
	return t, a, b
}

// unify coerces the expressions in list to their common type, in place.
func unify(stop Interrupter, list []Expr, context string) (datum.Type, error) {
	types := make([]datum.Type, len(list))
	for i, e := range list {
		if err := sqlfn.PollInterrupt(stop, i); err != nil {
			return datum.Unknown, err
		}
		types[i] = e.Type()
	}
	t, err := CommonType(types, context)
	if err != nil {
		return t, err
	}
	for i, e := range list {
		if err := sqlfn.PollInterrupt(stop, i); err != nil {
			return t, err
		}
		if !CanCoerce(e.Type(), t, Implicit) {
			return t, pgerror.New(pgerror.CannotCoerce, "%s could not convert type %s to %s",
				context, typeName(e.Type()), typeName(t))
		}
		if list[i], err = Coerce(e, t, Implicit); err != nil {
			return t, err
		}
	}
	return t, nil
}

// pushdownEnumCast builds a cast from text to an enum, or from a text array to an enum array, that a partition can
// evaluate without knowing the enum. The cast needs two inputs from the catalog: the enum's values and its name.
// pushdownEnumCast builds an expression for each, and calls the callback param to replace it with a parameter that
// the session computes.
func pushdownEnumCast(arg Expr, to datum.Type, param func(Expr) (Expr, error)) (Expr, error) {
	labels := datum.Text
	if to.IsArray() {
		labels, _ = labels.Array()
	}
	arg, err := Coerce(arg, labels, Explicit)
	if err != nil {
		return nil, err
	}
	to = elementType(to)
	values, err := NewFunction("enum_range", NewConst(datum.Null, to))
	if err == nil {
		values, err = param(values)
	}
	if err != nil {
		return nil, err
	}
	name, err := NewFunction("format_type", NewConst(datum.NewInt(int64(to.OID)), datum.OID), NewConst(datum.Null, datum.Int4))
	if err == nil {
		name, err = param(name)
	}
	if err != nil {
		return nil, err
	}
	return NewFunction("enum_labelled", arg, values, name)
}
