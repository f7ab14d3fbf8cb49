package expr

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Case is CASE [Operand] WHEN ... THEN ... ELSE ... END. If there is an operand, the conditions refer to its value
// through a *CaseTest.
type Case struct {
	Operand Expr // may be nil
	Whens   []When
	Else    Expr
	Typ     datum.Type
	all     []Expr // all child expressions
	ext     treeExtent
}

// When is one branch of a Case.
type When struct{ Cond, Then Expr }

// CaseTest is a placeholder for the value of the innermost Case's operand.
type CaseTest struct {
	Typ  datum.Type
	kind datum.Kind
}

func newCaseTest(t datum.Type) *CaseTest { return &CaseTest{Typ: t, kind: valueKind(t)} }

// Coalesce is COALESCE, which returns its first non-NULL argument.
type Coalesce struct {
	Args []Expr
	Typ  datum.Type
	ext  treeExtent
}

// NullIf is NULLIF, which returns NULL if Left equals Right according to Eq, and Left otherwise.
type NullIf struct {
	Left, Right Expr
	Eq          *Overload
	ext         treeExtent
	eq          *Call
}

// MinMax is GREATEST or LEAST. It ignores NULL arguments.
type MinMax struct {
	Greatest bool
	Args     []Expr
	Typ      datum.Type
	ext      treeExtent
}

// NewCase builds a CASE expression. If operand is not nil, the Cond of each When is a value to compare the operand
// with. If otherwise is nil, the ELSE branch is NULL.
func NewCase(operand Expr, whens []When, otherwise Expr) (Expr, error) {
	return NewCaseInterruptible(context.Background(), operand, whens, otherwise)
}

// NewCaseInterruptible is like NewCase, but fails if ctx is done. Use it if there may be many branches.
func NewCaseInterruptible(ctx context.Context, operand Expr, whens []When, otherwise Expr) (Expr, error) {
	if otherwise == nil {
		otherwise = NewNull()
	}
	results := make([]Expr, 0, len(whens)+1)
	results = append(results, otherwise)
	list := make([]When, len(whens))
	var err error
	if operand != nil {
		if operand, err = ResolveUnknown(operand); err != nil {
			return nil, err
		}
	}
	for i, w := range whens {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if operand != nil {
			w.Cond, err = NewOperator("=", newCaseTest(operand.Type()), w.Cond)
		} else {
			w.Cond, err = CoerceBool(w.Cond, "CASE/WHEN")
		}
		if err != nil {
			return nil, err
		}
		list[i] = w
		results = append(results, w.Then)
	}
	t, err := unify(ctx, results, "CASE")
	if err != nil {
		return nil, err
	}
	for i := range list {
		list[i].Then = results[i+1]
	}
	return makeCase(ctx, operand, list, results[0], t)
}

func makeCase(stop Interrupter, operand Expr, whens []When, otherwise Expr, t datum.Type) (Expr, error) {
	all := make([]Expr, 0, 2*len(whens)+2)
	if operand != nil {
		all = append(all, operand)
	}
	for _, w := range whens {
		all = append(all, w.Cond, w.Then)
	}
	e := &Case{Operand: operand, Whens: whens, Else: otherwise, Typ: t, all: append(all, otherwise)}
	d, err := extentOverList(stop, e.all)
	e.ext = d
	return e, err
}

// NewCoalesce builds a COALESCE expression.
func NewCoalesce(stop Interrupter, args ...Expr) (Expr, error) {
	list := append([]Expr(nil), args...)
	t, err := unify(stop, list, "COALESCE")
	if err != nil {
		return nil, err
	}
	d, err := extentOverList(stop, list)
	if err != nil {
		return nil, err
	}
	return &Coalesce{Args: list, Typ: t, ext: d}, nil
}

// NewNullIf builds a NULLIF expression.
func NewNullIf(l, r Expr) (Expr, error) {
	fn, args, err := resolveOperator("=", l, r)
	if err != nil {
		return nil, err
	}
	return makeNullIf(fn, args[0], args[1])
}

func makeNullIf(eq *Overload, l, r Expr) (Expr, error) {
	d, err := extentOver(l, r)
	if err != nil {
		return nil, err
	}
	return &NullIf{Left: l, Right: r, Eq: eq, ext: d, eq: pairCall(eq, l.Type(), r.Type())}, nil
}

// NewMinMax builds a GREATEST or LEAST expression.
func NewMinMax(stop Interrupter, greatest bool, args ...Expr) (Expr, error) {
	name := "LEAST"
	if greatest {
		name = "GREATEST"
	}
	list := append([]Expr(nil), args...)
	t, err := unify(stop, list, name)
	if err != nil {
		return nil, err
	}
	if err := sqlfn.CheckOrderable(t); err != nil {
		return nil, err
	}
	d, err := extentOverList(stop, list)
	if err != nil {
		return nil, err
	}
	return &MinMax{Greatest: greatest, Args: list, Typ: t, ext: d}, nil
}

// Type returns the common type of the results.
func (e *Case) Type() datum.Type { return e.Typ }

// Type returns the operand's type.
func (e *CaseTest) Type() datum.Type { return e.Typ }

// Type returns the common type of the arguments.
func (e *Coalesce) Type() datum.Type { return e.Typ }

// Type returns the type of the left argument after coercion for Eq.
func (e *NullIf) Type() datum.Type { return e.Left.Type() }

// Type returns the common type of the arguments.
func (e *MinMax) Type() datum.Type { return e.Typ }

// Eval evaluates the result of the matching branch only.
func (e *Case) Eval(env *Env) (datum.Datum, error) {
	if err := env.spendOn(&e.ext); err != nil {
		return datum.Datum{}, err
	}
	if e.Operand != nil {
		v, err := e.Operand.Eval(env)
		if err != nil {
			return datum.Datum{}, err
		}
		then, err := e.chooseBy(env, v)
		if err != nil {
			return datum.Datum{}, err
		}
		return then.Eval(env)
	}
	then, err := e.choose(env)
	if err != nil {
		return datum.Datum{}, err
	}
	return then.Eval(env)
}

// chooseBy calls choose with v as the value of the CASE operand.
func (e *Case) chooseBy(env *Env, v datum.Datum) (Expr, error) {
	defer env.releasePending(env.pending)
	if err := env.addPending(e.Operand, &v); err != nil {
		return nil, err
	}
	outer := env.caseValue
	env.caseValue = v
	then, err := e.choose(env)
	env.caseValue = outer
	return then, err
}

func (e *Case) choose(env *Env) (Expr, error) {
	for i := range e.Whens {
		c, err := e.Whens[i].Cond.Eval(env)
		if err == nil {
			err = env.InterruptedAt(i)
		}
		if err != nil {
			return nil, err
		}
		if !c.IsNull() && c.Bool() {
			return e.Whens[i].Then, nil
		}
	}
	return e.Else, nil
}

// Eval returns the operand of the enclosing CASE.
func (e *CaseTest) Eval(env *Env) (datum.Datum, error) {
	if k := env.caseValue.Kind(); k != e.kind && k != datum.KindNull {
		return datum.Datum{}, wrongKind("the operand of a CASE", env.caseValue, e.Typ)
	}
	return env.caseValue, nil
}

// Eval evaluates arguments up to the first that is not NULL.
func (e *Coalesce) Eval(env *Env) (datum.Datum, error) {
	if err := env.spendOn(&e.ext); err != nil {
		return datum.Datum{}, err
	}
	for i, a := range e.Args {
		if err := env.InterruptedAt(i); err != nil {
			return datum.Datum{}, err
		}
		if v, err := a.Eval(env); err != nil || !v.IsNull() {
			return v, err
		}
	}
	return datum.Datum{}, nil
}

// Eval returns the left argument unless it equals the right one.
func (e *NullIf) Eval(env *Env) (datum.Datum, error) {
	l, err := e.Left.Eval(env)
	if err != nil {
		return datum.Datum{}, err
	}
	r, err := env.evalAfter(e.Left, &l, e.Right)
	if err != nil || l.IsNull() || r.IsNull() {
		return l, err
	}
	eq, err := e.eq.applyTo(env, l, r)
	if err != nil || (!eq.IsNull() && eq.Bool()) {
		return datum.Datum{}, err
	}
	return l, nil
}

// Eval returns the greatest or least of the arguments that are not NULL.
func (e *MinMax) Eval(env *Env) (datum.Datum, error) {
	if err := env.spendOn(&e.ext); err != nil {
		return datum.Datum{}, err
	}
	var best datum.Datum
	for i, a := range e.Args {
		v, err := env.evalAfter(e, &best, a)
		if err == nil {
			err = env.InterruptedAt(i)
		}
		if err != nil {
			return datum.Datum{}, err
		}
		if v.IsNull() {
			continue
		}
		order := 0
		if !best.IsNull() {
			order = datum.Compare(v, best)
		}
		if best.IsNull() || order > 0 && e.Greatest || order < 0 && !e.Greatest {
			best = v
		}
	}
	return best, nil
}

func (e *Case) children() []Expr { return e.all }

func (*CaseTest) children() []Expr { return nil }

func (e *Coalesce) children() []Expr { return e.Args }

func (e *NullIf) children() []Expr { return []Expr{e.Left, e.Right} }

func (e *MinMax) children() []Expr { return e.Args }

func (e *Case) extent() treeExtent { return e.ext }

func (*CaseTest) extent() treeExtent { return leafExtent }

func (e *Coalesce) extent() treeExtent { return e.ext }

func (e *NullIf) extent() treeExtent { return e.ext }

func (e *MinMax) extent() treeExtent { return e.ext }

func (e *Case) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	var operand Expr
	if e.Operand != nil {
		operand, c = c[0], c[1:]
	}
	whens := make([]When, len(e.Whens))
	for i := range whens {
		whens[i] = When{Cond: c[2*i], Then: c[2*i+1]}
	}
	return makeCase(stop, operand, whens, c[len(c)-1], e.Typ)
}

func (e *CaseTest) withChildren(Interrupter, []Expr) (Expr, error) { return e, nil }

func (e *Coalesce) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	d, err := extentOverList(stop, c)
	return &Coalesce{Args: c, Typ: e.Typ, ext: d}, err
}

func (e *NullIf) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return makeNullIf(e.Eq, c[0], c[1])
}

func (e *MinMax) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	d, err := extentOverList(stop, c)
	return &MinMax{Greatest: e.Greatest, Args: c, Typ: e.Typ, ext: d}, err
}
