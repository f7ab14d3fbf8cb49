package expr

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/arrayfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// In is Left [NOT] IN (List). Eq compares Left with each element. All operands already have the types that Eq
// expects.
type In struct {
	Left Expr
	List []Expr
	Eq   *Overload
	Not  bool

	all []Expr // Left followed by List
	ext treeExtent
	eq  *Call
	set *constSet // set of the values in List; nil if a set cannot be used
}

// AnyAll is Left op ANY (array), or ALL.
type AnyAll struct {
	Left, Array Expr
	Fn          *Overload
	Op          string
	All         bool
	ext         treeExtent
	call        *Call
	canUseSet   bool // true if a lookup in a set of the array's elements gives the result
}

// ArrayExpr is ARRAY[...].
type ArrayExpr struct {
	Elems []Expr
	Typ   datum.Type // the array's type
	ext   treeExtent
}

// NewIn builds left [NOT] IN (list). If left and the elements have no common type, the result is an OR of
// comparisons, as in PostgreSQL. NewIn fails if ctx is done.
func NewIn(ctx context.Context, left Expr, list []Expr, not bool) (Expr, error) {
	if len(list) == 0 {
		return nil, pgerror.New(pgerror.SyntaxError, "an IN list must not be empty")
	}
	if RowKey(left) != nil && len(list) == 1 {
		e, err := NewOperator("=", left, list[0])
		if err != nil || !not {
			return e, err
		}
		return NewNot(e)
	}
	types := append(make([]datum.Type, 0, 1+len(list)), left.Type())
	for i, e := range list {
		if err := sqlfn.PollInterrupt(ctx, i); err != nil {
			return nil, err
		}
		types = append(types, e.Type())
	}
	if t, ok := commonType(types); ok {
		return newInCommon(ctx, left, list, t, not)
	}
	terms := make([]Expr, len(list))
	typed := map[datum.Type]Expr{} // a literal on the left is parsed once per element type
	for i, e := range list {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		l, known := typed[e.Type()]
		if !known {
			l = left
			if _, literal := left.(*Const); literal && e.Type() != datum.Unknown {
				if err := resolvePair("=", &l, &e); err != nil {
					return nil, err
				}
				typed[e.Type()] = l
			}
		}
		var err error
		if terms[i], err = NewOperator("=", l, e); err != nil {
			return nil, err
		}
	}
	e, err := NewOrInterruptible(ctx, terms)
	if err != nil || !not {
		return e, err
	}
	return NewNot(e)
}

func newInCommon(ctx context.Context, left Expr, list []Expr, t datum.Type, not bool) (Expr, error) {
	var err error
	all := append([]Expr{left}, list...)
	list = all[1:]
	for i := range list {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if list[i], err = Coerce(list[i], t, Implicit); err != nil {
			return nil, err
		}
	}
	fn, args, err := resolveOperator("=", left, list[0])
	if err != nil {
		return nil, err
	}
	want := args[1].Type()
	if t.Mod < 0 { // the first item's precision must not round the others
		want = base(want)
	}
	for i := range list {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if list[i], err = Coerce(list[i], want, Implicit); err != nil {
			return nil, err
		}
	}
	all[0] = args[0]
	return makeIn(ctx, fn, all, not)
}

// makeIn builds an In node. The slice holds the left operand, followed by the elements of the list. The node retains
// the slice.
func makeIn(stop Interrupter, eq *Overload, all []Expr, not bool) (Expr, error) {
	left, list := all[0], all[1:]
	e := &In{Left: left, List: list, Eq: eq, Not: not, all: all, set: newConstSet(stop, left.Type(), list)}
	right := left.Type()
	if len(list) > 0 {
		right = list[0].Type()
	}
	e.eq = pairCall(eq, left.Type(), right)
	d, err := extentOverList(stop, all)
	e.ext = d
	return e, err
}

// NewAnyAll builds left op ANY (array), or left op ALL (array) if all is true.
func NewAnyAll(left Expr, op string, array Expr, all bool) (Expr, error) {
	if k := RowKey(left); k != nil && op == "=" && array.Type().Is(datum.TIDArray) {
		values, err := RowValue(array, k.Type())
		if err != nil {
			return nil, err
		}
		left, array = k, values
	}
	word := "ANY/ALL (array)"
	at := array.Type()
	var elem Expr = newCaseTest(datum.Unknown)
	if at != datum.Unknown {
		t, ok := at.Elem()
		if !ok {
			return nil, pgerror.New(pgerror.WrongObjectType, "op %s requires array on right side", word)
		}
		elem = newCaseTest(t)
	}
	fn, args, err := resolveOperator(op, left, elem)
	if err != nil {
		return nil, err
	}
	if fn.Result != datum.Bool {
		return nil, pgerror.New(pgerror.WrongObjectType, "op %s requires operator to yield boolean", word)
	}
	want, ok := args[1].Type().Array()
	if !ok {
		return nil, pgerror.New(pgerror.UndefinedObject, "could not find array type for data type %s", args[1].Type())
	}
	array, err = Coerce(array, want, Implicit)
	if err != nil {
		return nil, err
	}
	return makeAnyAll(fn, op, args[0], array, all)
}

func makeAnyAll(fn *Overload, op string, left, array Expr, all bool) (Expr, error) {
	d, err := extentOver(left, array)
	if err != nil {
		return nil, err
	}
	elem, _ := array.Type().Elem()
	call := pairCall(fn, left.Type(), elem)
	search := (op == "=" && !all || op == "<>" && all) && sameEquality(left.Type(), elem)
	return &AnyAll{Left: left, Array: array, Fn: fn, Op: op, All: all, ext: d, call: call, canUseSet: search}, nil
}

// NewArray builds ARRAY[...]. An array without elements has an unknown type, which a cast must supply.
func NewArray(stop Interrupter, elems ...Expr) (Expr, error) {
	if len(elems) == 0 {
		return &ArrayExpr{Typ: datum.Unknown, ext: leafExtent}, nil
	}
	list := append([]Expr(nil), elems...)
	t, err := unify(stop, list, "ARRAY")
	if err != nil {
		return nil, err
	}
	if t.IsArray() { // ARRAY[ARRAY[...], ...] adds a dimension
		return makeArray(stop, list, base(t))
	}
	at, ok := t.Array()
	if !ok {
		return nil, pgerror.New(pgerror.UndefinedObject, "could not find array type for data type %s", t)
	}
	return makeArray(stop, list, at)
}

// NewArrayOf builds ARRAY[...] of the array type t. The elements must all have t's element type, or all have type
// t.
func NewArrayOf(stop Interrupter, t datum.Type, elems ...Expr) (Expr, error) {
	return makeArray(stop, elems, t.WithMod(-1))
}

func makeArray(stop Interrupter, elems []Expr, t datum.Type) (Expr, error) {
	d, err := extentOverList(stop, elems)
	if err != nil {
		return nil, err
	}
	return &ArrayExpr{Elems: elems, Typ: t, ext: d}, nil
}

// Type returns boolean.
func (*In) Type() datum.Type { return datum.Bool }

// Type returns boolean.
func (*AnyAll) Type() datum.Type { return datum.Bool }

// Type returns the array's type.
func (e *ArrayExpr) Type() datum.Type { return e.Typ }

// Eval returns NULL if no element matches and one of the operands is NULL.
func (e *In) Eval(env *Env) (datum.Datum, error) {
	l, err := e.Left.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	if e.set != nil && l.IsNull() {
		return datum.Datum{}, nil
	}
	switch set, err := e.searchSet(env); {
	case err != nil, set != nil && l.IsNull():
		return datum.Datum{}, err
	case set != nil:
		return set.membership(l, e.Not), nil
	}
	env.Charge(int64(len(e.List)))
	null := l.IsNull()
	for i, x := range e.List {
		r, err := env.evalAfter(e.Left, &l, x)
		if err == nil {
			err = env.InterruptedAt(i)
		}
		if err != nil {
			return datum.Datum{}, err
		}
		if l.IsNull() || r.IsNull() {
			null = true
			continue
		}
		eq, err := e.eq.applyTo(env, l, r)
		if err != nil {
			return datum.Datum{}, err
		}
		if eq.Bool() {
			return datum.NewBool(!e.Not), nil
		}
	}
	if null {
		return datum.Datum{}, nil
	}
	return datum.NewBool(e.Not), nil
}

// Eval applies the operator to the elements until the result is known.
func (e *AnyAll) Eval(env *Env) (datum.Datum, error) {
	l, err := e.Left.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	switch set, err := e.searchSet(env); {
	case err != nil, set != nil && l.IsNull():
		return datum.Datum{}, err
	case set != nil:
		return set.membership(l, e.All), nil
	}
	a, err := env.evalAfter(e.Left, &l, e.Array)
	if err != nil || a.IsNull() {
		return datum.Datum{}, err
	}
	if e.canUseSet && l.IsNull() && len(a.Array().Elems) > 0 && !env.WorkIsLimited() {
		return datum.Datum{}, nil
	}
	if e.canUseSet && !l.IsNull() {
		set, err := env.setOf(&a)
		if err != nil {
			return datum.Datum{}, err
		}
		if set != nil {
			return set.membership(l, e.All), nil
		}
	}
	null := false
	for _, r := range a.Array().Elems {
		v, err := e.call.applyTo(env, l, r)
		switch {
		case err != nil:
			return datum.Datum{}, err
		case v.IsNull():
			null = true
		case v.Bool() != e.All:
			return v, nil
		}
	}
	if null {
		return datum.Datum{}, nil
	}
	return datum.NewBool(e.All), nil
}

// Eval builds the array.
func (e *ArrayExpr) Eval(env *Env) (datum.Datum, error) {
	list, err := env.AppendValues(make([]datum.Datum, 0, len(e.Elems)), e.Elems)
	if err != nil {
		return datum.Datum{}, err
	}
	if err := env.ReserveValue(UnreservedBytes(e.Elems, list)); err != nil {
		return datum.Datum{}, err
	}
	return arrayfn.Build(&env.Env, e.Typ, list, len(list) > 0 && e.Elems[0].Type().IsArray())
}

// BuildArray builds an array of type t from one value per row, as ARRAY(SELECT ...) does.
func (e *Env) BuildArray(t datum.Type, list []datum.Datum) (datum.Datum, error) {
	nested := slices.ContainsFunc(list, func(d datum.Datum) bool { return d.Kind() == datum.KindArray })
	for i := 0; nested && i < len(list); i++ {
		if err := arrayfn.CheckAccumulable(list[0], list[i]); err != nil {
			return datum.Datum{}, err
		}
	}
	return arrayfn.Build(&e.Env, t, list, nested)
}

func (e *In) children() []Expr { return e.all }

func (e *AnyAll) children() []Expr { return []Expr{e.Left, e.Array} }

func (e *ArrayExpr) children() []Expr { return e.Elems }

func (e *In) extent() treeExtent { return e.ext }

func (e *AnyAll) extent() treeExtent { return e.ext }

func (e *ArrayExpr) extent() treeExtent { return e.ext }

func (e *In) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	return makeIn(stop, e.Eq, c, e.Not)
}

func (e *AnyAll) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return makeAnyAll(e.Fn, e.Op, c[0], c[1], e.All)
}

func (e *ArrayExpr) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	return makeArray(stop, c, e.Typ)
}
