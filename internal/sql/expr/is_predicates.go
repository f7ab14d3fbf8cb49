package expr

import "github.com/ssmr/ssmr/internal/sql/datum"

// IsNull is IS [NOT] NULL.
type IsNull struct {
	Arg Expr
	Not bool
	ext treeExtent
}

// TruthValue is the value that a BoolTest tests for. The values are stored in encoded expressions, so add new ones
// only at the end.
type TruthValue uint8

// The truth values.
const (
	IsTrue TruthValue = iota
	IsFalse
	IsUnknown
)

// String returns the keyword.
func (t TruthValue) String() string { return [...]string{"TRUE", "FALSE", "UNKNOWN"}[t%3] }

// BoolTest is IS [NOT] TRUE, FALSE or UNKNOWN.
type BoolTest struct {
	Arg   Expr
	Truth TruthValue
	Not   bool
	ext   treeExtent
}

// IsDistinct is IS [NOT] DISTINCT FROM. Eq compares the operands if neither is NULL.
type IsDistinct struct {
	Left, Right Expr
	Eq          *Overload
	Not         bool
	ext         treeExtent
	eq          *Call
}

// NewIsNull builds "arg IS NULL". If the parameter not is true, it builds "arg IS NOT NULL" instead. For a row, the
// test applies to all of its fields. An untyped literal or parameter remains untyped.
func NewIsNull(arg Expr, not bool) (Expr, error) {
	d, err := extentOver(arg)
	if err != nil {
		return nil, err
	}
	return &IsNull{Arg: arg, Not: not, ext: d}, nil
}

// NewBoolTest builds arg IS [NOT] TRUE, FALSE or UNKNOWN.
func NewBoolTest(arg Expr, truth TruthValue, not bool) (Expr, error) {
	what := "IS "
	if not {
		what = "IS NOT "
	}
	arg, err := CoerceBool(arg, what+truth.String())
	if err != nil {
		return nil, err
	}
	d, err := extentOver(arg)
	if err != nil {
		return nil, err
	}
	return &BoolTest{Arg: arg, Truth: truth, Not: not, ext: d}, nil
}

// NewIsDistinct builds l IS [NOT] DISTINCT FROM r, which treats two NULLs as equal.
func NewIsDistinct(l, r Expr, not bool) (Expr, error) {
	fn, args, err := resolveOperator("=", l, r)
	if err != nil {
		return nil, err
	}
	return makeIsDistinct(fn, args[0], args[1], not)
}

func makeIsDistinct(eq *Overload, l, r Expr, not bool) (Expr, error) {
	d, err := extentOver(l, r)
	if err != nil {
		return nil, err
	}
	return &IsDistinct{Left: l, Right: r, Eq: eq, Not: not, ext: d, eq: pairCall(eq, l.Type(), r.Type())}, nil
}

// Type returns boolean.
func (*IsNull) Type() datum.Type { return datum.Bool }

// Type returns boolean.
func (*BoolTest) Type() datum.Type { return datum.Bool }

// Type returns boolean.
func (*IsDistinct) Type() datum.Type { return datum.Bool }

// Eval returns true or false, never NULL.
func (e *IsNull) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Arg.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	if v.Kind() == datum.KindRecord {
		return datum.NewBool(allNull(v, e.Not)), nil
	}
	return datum.NewBool(v.IsNull() != e.Not), nil
}

// Eval returns true or false, never NULL.
func (e *BoolTest) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Arg.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	is := v.IsNull()
	if e.Truth != IsUnknown {
		is = !is && v.Bool() == (e.Truth == IsTrue)
	}
	return datum.NewBool(is != e.Not), nil
}

// Eval returns true or false, never NULL.
func (e *IsDistinct) Eval(env *Env) (datum.Datum, error) {
	l, err := e.Left.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	r, err := env.evalAfter(e.Left, &l, e.Right)
	if err != nil {
		return datum.Datum{}, err
	}
	distinct := l.IsNull() != r.IsNull()
	if !l.IsNull() && !r.IsNull() {
		eq, err := e.eq.applyTo(env, l, r)
		if err != nil {
			return datum.Datum{}, err
		}
		distinct = !eq.Bool()
	}
	return datum.NewBool(distinct != e.Not), nil
}

func (e *IsNull) children() []Expr { return []Expr{e.Arg} }

func (e *BoolTest) children() []Expr { return []Expr{e.Arg} }

func (e *IsDistinct) children() []Expr { return []Expr{e.Left, e.Right} }

func (e *IsNull) extent() treeExtent { return e.ext }

func (e *BoolTest) extent() treeExtent { return e.ext }

func (e *IsDistinct) extent() treeExtent { return e.ext }

func (e *IsNull) withChildren(_ Interrupter, c []Expr) (Expr, error) { return NewIsNull(c[0], e.Not) }

func (e *BoolTest) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return NewBoolTest(c[0], e.Truth, e.Not)
}

func (e *IsDistinct) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return makeIsDistinct(e.Eq, c[0], c[1], e.Not)
}
