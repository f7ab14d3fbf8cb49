package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// And is the conjunction of its arguments: false if one is false, else NULL if
// one is NULL. Evaluation stops at the first false one.
type And struct {
	Args []Expr
	ext  treeExtent
}

// Or is the disjunction of its arguments.
type Or struct {
	Args []Expr
	ext  treeExtent
}

// Not is the negation of its argument.
type Not struct {
	Arg Expr
	ext treeExtent
}

// NewAnd builds the AND of boolean conditions. It flattens nested ANDs.
func NewAnd(args ...Expr) (Expr, error) { return NewAndInterruptible(nil, args) }

// NewAndInterruptible is like NewAnd, but can be interrupted by stop. Use it if there may be many arguments.
func NewAndInterruptible(stop Interrupter, args []Expr) (Expr, error) {
	list, ext, err := flattenConditions(stop, "AND", args, func(e Expr) []Expr {
		if and, ok := e.(*And); ok {
			return and.Args
		}
		return nil
	})
	if err != nil || len(list) == 1 {
		return firstOrNil(list), err
	}
	return &And{Args: list, ext: ext}, nil
}

// NewOr builds the OR of boolean conditions. It flattens nested ORs.
func NewOr(args ...Expr) (Expr, error) { return NewOrInterruptible(nil, args) }

// NewOrInterruptible is like NewOr, but can be interrupted by stop. Use it if there may be many arguments.
func NewOrInterruptible(stop Interrupter, args []Expr) (Expr, error) {
	list, ext, err := flattenConditions(stop, "OR", args, func(e Expr) []Expr {
		if or, ok := e.(*Or); ok {
			return or.Args
		}
		return nil
	})
	if err != nil || len(list) == 1 {
		return firstOrNil(list), err
	}
	return &Or{Args: list, ext: ext}, nil
}

// flattenConditions coerces the arguments of an AND or OR to boolean, and replaces nested nodes of the same kind
// with their arguments. It also returns the extent of the resulting node.
func flattenConditions(stop Interrupter, word string, args []Expr, nested func(Expr) []Expr) ([]Expr, treeExtent, error) {
	list := make([]Expr, 0, len(args))
	for i, a := range args {
		a, err := CoerceBool(a, word)
		if err == nil {
			err = sqlfn.PollInterrupt(stop, i)
		}
		if err != nil {
			return nil, treeExtent{}, err
		}
		if inner := nested(a); inner != nil {
			list = append(list, inner...)
		} else {
			list = append(list, a)
		}
	}
	if len(list) == 1 {
		return list, treeExtent{}, nil
	}
	ext, err := extentOverList(stop, list)
	if err != nil {
		return nil, treeExtent{}, err
	}
	if slices.ContainsFunc(list, isConst) { // see foldLogic
		ext.traits |= hasFoldable
	}
	return list, ext, nil
}

// firstOrNil returns the first expression of list, or nil if list is empty.
func firstOrNil(list []Expr) Expr {
	if len(list) == 0 {
		return nil
	}
	return list[0]
}

// NewNot negates a condition.
func NewNot(arg Expr) (Expr, error) {
	arg, err := CoerceBool(arg, "NOT")
	if err != nil {
		return nil, err
	}
	d, err := extentOver(arg)
	if err != nil {
		return nil, err
	}
	return &Not{Arg: arg, ext: d}, nil
}

// CoerceBool coerces an expression to boolean in a context that requires a condition. It fails with 42804 for other
// types. The parameter what names the context (AND, WHERE, HAVING, ...) in the error message.
func CoerceBool(e Expr, what string) (Expr, error) {
	if t := e.Type(); t != datum.Bool && t != datum.Unknown {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, t)
	}
	return Coerce(e, datum.Bool, Implicit)
}

// Type returns boolean.
func (*And) Type() datum.Type { return datum.Bool }

// Type returns boolean.
func (*Or) Type() datum.Type { return datum.Bool }

// Type returns boolean.
func (*Not) Type() datum.Type { return datum.Bool }

// Eval returns the conjunction.
func (e *And) Eval(env *Env) (datum.Datum, error) { return evalConnective(env, &e.ext, e.Args, false) }

// Eval returns the disjunction.
func (e *Or) Eval(env *Env) (datum.Datum, error) {
	if len(e.Args) >= minIndexedBranches {
		if v, done, err := e.evalIndexed(env); done || err != nil {
			return v, err
		}
	}
	return evalConnective(env, &e.ext, e.Args, true)
}

// evalConnective evaluates AND or OR. The parameter decisive is the argument value that determines the result and
// ends the evaluation: false for AND and true for OR.
func evalConnective(env *Env, ext *treeExtent, args []Expr, decisive bool) (datum.Datum, error) {
	if err := env.spendOn(ext); err != nil {
		return datum.Datum{}, err
	}
	null := false
	for i, a := range args {
		if err := env.InterruptedAt(i); err != nil {
			return datum.Datum{}, err
		}
		v, err := a.Eval(env)
		switch {
		case err != nil:
			return datum.Datum{}, err
		case v.IsNull():
			null = true
		case v.Bool() == decisive:
			return v, nil
		}
	}
	if null {
		return datum.Datum{}, nil
	}
	return datum.NewBool(!decisive), nil
}

// Eval returns the negation.
func (e *Not) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Arg.Eval(env)
	if err != nil || v.IsNull() {
		return datum.Datum{}, err
	}
	return datum.NewBool(!v.Bool()), nil
}

func (e *And) children() []Expr { return e.Args }

func (e *Or) children() []Expr { return e.Args }

func (e *Not) children() []Expr { return []Expr{e.Arg} }

func (e *And) extent() treeExtent { return e.ext }

func (e *Or) extent() treeExtent { return e.ext }

func (e *Not) extent() treeExtent { return e.ext }

func (e *And) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	return NewAndInterruptible(stop, c)
}

func (e *Or) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	return NewOrInterruptible(stop, c)
}

func (e *Not) withChildren(_ Interrupter, c []Expr) (Expr, error) { return NewNot(c[0]) }
