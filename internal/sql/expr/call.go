package expr

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Volatility classifies when a function's result may change.
type Volatility uint8

// The volatility categories, as in PostgreSQL.
const (
	Immutable Volatility = iota // the result depends only on the arguments
	Stable                      // the result also depends on session settings
	Volatile                    // the result may change with every call
)

// String returns PostgreSQL's name for the volatility.
func (v Volatility) String() string {
	switch v {
	case Immutable:
		return "immutable"
	case Stable:
		return "stable"
	}
	return "volatile"
}

// Overload is a function with one particular list of argument types. Operators and casts are also implemented by
// overloads.
type Overload struct {
	// ID is the function's OID in PostgreSQL 15. It identifies the function in encoded expressions.
	ID   uint32
	Name string
	// Args holds the declared argument types, which may be polymorphic (anyelement, ...).
	Args []datum.Type
	// Variadic is true if the last of Args accepts any number of arguments of its element type.
	Variadic   bool
	Result     datum.Type
	Volatility Volatility
	// Strict is true if the result is NULL whenever an argument is NULL.
	Strict bool
	// Session is true if evaluating the function requires Env.Session. See ParameterizeSession.
	Session bool
	// Supported is false for PostgreSQL functions that ssmr does not implement. They are listed so that a call
	// fails with "not supported" instead of "does not exist".
	Supported bool
	// Extension names the extension that has registered the function, if any. See also bundled.OfFunction.
	Extension string

	impl  any  // an sqlfn.Implementation
	byRow bool // see EvaluateByRow
}

// Call is a function applied to arguments, or an operator to its operands.
type Call struct {
	Fn   *Overload
	Args []Expr
	Typ  datum.Type // resolved result type
	Op   string     // the operator as written; empty for a function call

	ext      treeExtent
	op       sqlfn.Opcode
	strict   bool
	f1       sqlfn.Fn1
	f2       sqlfn.Fn2
	f3       sqlfn.Fn3
	fx       sqlfn.GeneralFn
	patterns sqlfn.PatternCache
}

// newCall builds a call whose arguments already have the right types.
func newCall(fn *Overload, args []Expr, typ datum.Type, op string) (*Call, error) {
	d, err := extentOver(args...)
	if err != nil {
		return nil, err
	}
	c := &Call{Fn: fn, Args: args, Typ: typ, Op: op, ext: d, strict: fn.Strict}
	switch f := fn.impl.(type) {
	case sqlfn.Opcode:
		c.op = f
	case sqlfn.Fn1:
		c.op, c.f1 = sqlfn.OpFn1, f
	case sqlfn.Fn2:
		c.op, c.f2 = sqlfn.OpFn2, f
	case sqlfn.Fn3:
		c.op, c.f3 = sqlfn.OpFn3, f
	case sqlfn.MeteredFn1:
		c.op, c.fx = sqlfn.OpFnx, func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) { return f(env, a[0]) }
	case sqlfn.MeteredFn2:
		c.op, c.fx = sqlfn.OpFnx, func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) { return f(env, a[0], a[1]) }
	case sqlfn.MeteredFn3:
		c.op, c.fx = sqlfn.OpFnx, func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
			return f(env, a[0], a[1], a[2])
		}
	case sqlfn.GeneralFn:
		c.op, c.fx = sqlfn.OpFnx, f
	default:
		return nil, notSupportedCall(fn)
	}
	return c, nil
}

// Type returns the result's type.
func (c *Call) Type() datum.Type { return c.Typ }

// FunctionName returns the name of the called function.
func (c *Call) FunctionName() string { return c.Fn.Name }

// ArgType returns the type of argument i, or text if the call has no such argument.
func (c *Call) ArgType(i int) datum.Type {
	if i < len(c.Args) {
		return c.Args[i].Type()
	}
	return datum.Text
}

// Patterns returns the cache in which the function keeps its compiled pattern.
func (c *Call) Patterns() *sqlfn.PatternCache { return &c.patterns }

// Eval evaluates all arguments and then calls the function.
func (c *Call) Eval(env *Env) (datum.Datum, error) {
	switch c.op {
	case sqlfn.OpFn1:
		a, err := c.Args[0].Eval(env)
		if err != nil || (c.strict && a.IsNull()) {
			return datum.Datum{}, err
		}
		work := sqlfn.Weight(&a)
		if err := env.Spend(sqlfn.CallWork + work); err != nil {
			return datum.Datum{}, err
		}
		if work > backgroundWork && env.canRunInBackground(a) {
			return c.runInBackground(env, a)
		}
		v, err := c.f1(a)
		if env.Charge(sqlfn.Weight(&v)); err == nil && env.mayShare(&v) {
			return env.detach(v, a)
		}
		return v, err
	case sqlfn.OpFn3:
		return c.eval3(env)
	case sqlfn.OpFnx:
		return c.evalGeneral(env)
	case sqlfn.OpInBloom:
		ok, err := c.inBloom(env)
		return datum.NewBool(ok), err
	}
	var left, right datum.Datum
	a, err := fetch(c.Args[0], env, &left)
	if err != nil {
		return datum.Datum{}, err
	}
	b := &right
	if c.ext.depth > shallowDepth {
		right, err = env.evalAfter(c.Args[0], a, c.Args[1])
	} else {
		b, err = fetch(c.Args[1], env, &right)
	}
	if err != nil || (c.strict && (a.IsNull() || b.IsNull())) {
		return datum.Datum{}, err
	}
	env.Charge(sqlfn.CallWork)
	var v datum.Datum
	switch op := c.op; {
	case op == sqlfn.OpFn2:
		work := sqlfn.Weight(a) + sqlfn.Weight(b)
		if err := env.Spend(work); err != nil {
			return datum.Datum{}, err
		}
		if work > backgroundWork && env.canRunInBackground(*a, *b) {
			return c.runInBackground(env, *a, *b)
		}
		v, err = c.f2(*a, *b)
		if env.Charge(sqlfn.Weight(&v)); err == nil && env.mayShare(&v) {
			return env.detach(v, *a, *b)
		}
		return v, err
	case op >= sqlfn.OpIntEq && op <= sqlfn.OpIntGe:
		return datum.NewBool(sqlfn.CompareInt(op, a.Int(), b.Int())), nil
	case op >= sqlfn.OpInt2Add:
		return apply(op, a, b)
	default:
		v, err = env.apply(op, a, b)
	}
	if err == nil {
		err = env.Spend(sqlfn.Weight(a) + sqlfn.Weight(b))
	}
	return v, err
}

// compareInts evaluates a comparison of integers, dates or timestamps.
func (c *Call) compareInts(env *Env) (isTrue, isNull bool, err error) {
	var left, right datum.Datum
	a, err := fetch(c.Args[0], env, &left)
	if err != nil {
		return false, false, err
	}
	b, err := fetch(c.Args[1], env, &right)
	if err != nil || a.IsNull() || b.IsNull() {
		return false, err == nil, err
	}
	env.Charge(sqlfn.CallWork)
	return sqlfn.CompareInt(c.op, a.Int(), b.Int()), false, nil
}

// fetch evaluates an operand. For columns, parameters and constants it returns a pointer to the existing value. It
// stores other results in buf.
func fetch(e Expr, env *Env, buf *datum.Datum) (*datum.Datum, error) {
	switch e := e.(type) {
	case *Column:
		if uint(e.Index) < uint(len(env.Row)) {
			if v := &env.Row[e.Index]; v.Kind() == e.kind && e.kind != datum.KindArray {
				return v, nil
			}
		}
	case *Const:
		return &e.Value, nil
	case *Param:
		if uint(e.Index) < uint(len(env.Params)) {
			if v := &env.Params[e.Index]; v.Kind() == e.kind && e.kind != datum.KindArray {
				return v, nil
			}
		}
	}
	v, err := e.Eval(env)
	*buf = v
	return buf, err
}

// EvalTo evaluates e and stores the result in *to. It is faster than Eval for columns, because a Datum is too large
// to be returned in registers.
func EvalTo(to *datum.Datum, e Expr, env *Env) error {
	v, err := fetch(e, env, to)
	if v != to {
		*to = *v
	}
	return err
}

func (c *Call) eval3(env *Env) (datum.Datum, error) {
	var buf [3]datum.Datum
	v, err := env.AppendValues(buf[:0], c.Args)
	if err != nil || c.strict && datum.HasNull(v) {
		return datum.Datum{}, err
	}
	if err := env.Spend(sqlfn.CallWork + sqlfn.Weight(&v[0]) + sqlfn.Weight(&v[1]) + sqlfn.Weight(&v[2])); err != nil {
		return datum.Datum{}, err
	}
	result, err := c.f3(v[0], v[1], v[2])
	if env.Charge(sqlfn.Weight(&result)); err == nil && env.mayShare(&result) {
		return env.detach(result, v...)
	}
	return result, err
}

// evalGeneral evaluates a call of a GeneralFn. It keeps the arguments on env's stack, so calls do not allocate once
// the stack has grown.
func (c *Call) evalGeneral(env *Env) (datum.Datum, error) {
	base := len(env.stack)
	defer env.pop(base, env.pending)
	if err := env.push(c.Args); err != nil {
		return datum.Datum{}, err
	}
	args := env.stack[base:len(env.stack):len(env.stack)]
	if c.strict && datum.HasNull(args) {
		return datum.Datum{}, nil
	}
	v, err := c.callGeneral(env, args)
	if err == nil && env.mayShare(&v) {
		return env.detach(v, args...)
	}
	return v, err
}

// callGeneral calls a GeneralFn with evaluated arguments and charges the work to env.
func (c *Call) callGeneral(env *Env, args []datum.Datum) (datum.Datum, error) {
	units := int64(sqlfn.CallWork)
	for i := range args {
		units += sqlfn.Weight(&args[i])
	}
	if err := env.Spend(units); err != nil {
		return datum.Datum{}, err
	}
	if units > backgroundWork && c.Typ.OID == datum.Numeric.OID && env.canRunInBackground(args...) {
		return c.runInBackground(env, args...)
	}
	v, err := c.fx(&env.Env, c, args)
	if err != nil {
		if ended := env.Spend(1); ended != nil { // an interrupt or the work limit may have caused err
			err = ended
		}
		return datum.Datum{}, err
	}
	if v.Kind() == datum.KindArray {
		if err := env.CheckArray(&v); err != nil {
			return datum.Datum{}, err
		}
	}
	return v, env.Spend(1 + sqlfn.Weight(&v))
}

// backgroundWork is the weight of a numeric with about 27,000 digits. Above this size a single division takes
// milliseconds, so calls use runInBackground.
const backgroundWork = 1 << 18

// canRunInBackground reports whether a call can run in the background and be abandoned on an interrupt. All
// arguments must be numbers, because numbers share no memory with the row.
func (e *Env) canRunInBackground(args ...datum.Datum) bool {
	for i := range args {
		if k := args[i].Kind(); k != datum.KindNumeric && k != datum.KindInt {
			return false
		}
	}
	return e.Interrupt != nil && !e.WorkIsLimited()
}

// runInBackground calls a function of very large numbers through timeslice.RunDetached, because the arithmetic cannot be
// interrupted.
func (c *Call) runInBackground(env *Env, numbers ...datum.Datum) (datum.Datum, error) {
	wanted, drop := context.WithCancel(context.Background())
	defer drop()
	args, own := slices.Clone(numbers), &sqlfn.Env{Interrupt: wanted, TimeSlices: env.TimeSlices}
	return timeslice.RunDetached(env.Interrupt, func() (datum.Datum, error) {
		switch c.op {
		case sqlfn.OpFn1:
			return c.f1(args[0])
		case sqlfn.OpFn2:
			return c.f2(args[0], args[1])
		}
		return c.fx(own, c, args)
	})
}

// pairCall builds a Call of the binary function fn for operands of types l and r. It is used by nodes that apply an
// operator but have no Call child, such as IN, ANY and NULLIF.
func pairCall(fn *Overload, l, r datum.Type) *Call {
	c, err := newCall(fn, []Expr{newCaseTest(l), newCaseTest(r)}, fn.Result, "")
	if err != nil {
		return &Call{Fn: fn, op: sqlfn.OpFn2, f2: func(_, _ datum.Datum) (datum.Datum, error) { return datum.Datum{}, err }}
	}
	return c
}

// applyTo applies a two-argument call to already evaluated values.
func (c *Call) applyTo(env *Env, a, b datum.Datum) (datum.Datum, error) {
	if c.strict && (a.IsNull() || b.IsNull()) {
		return datum.Datum{}, nil
	}
	if err := env.Spend(sqlfn.CallWork + (sqlfn.Weight(&a)+sqlfn.Weight(&b))/4); err != nil {
		return datum.Datum{}, err
	}
	switch c.op {
	case sqlfn.OpFn2:
		return c.f2(a, b)
	case sqlfn.OpFnx:
		base := len(env.stack)
		env.stack = append(env.stack, a, b)
		args := env.stack[base : base+2 : base+2]
		v, err := c.callGeneral(env, args)
		clear(args)
		env.stack = env.stack[:base]
		return v, err
	case sqlfn.OpFn1, sqlfn.OpFn3:
		return datum.Datum{}, notSupportedCall(c.Fn)
	}
	return env.apply(c.op, &a, &b)
}

func (c *Call) children() []Expr { return c.Args }

func (c *Call) extent() treeExtent { return c.ext }

func (c *Call) withChildren(_ Interrupter, args []Expr) (Expr, error) {
	return newCall(c.Fn, args, c.Typ, c.Op)
}
