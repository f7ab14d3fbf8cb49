package validate

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// exprs checks expressions over an input row, and returns their types. They may be nil.
func (c *checker) exprs(what string, input row, list ...expr.Expr) row {
	types := make(row, len(list))
	if err := c.ctx.Err(); err != nil { // a walk of a small expression does not check, and VALUES can have many rows
		c.err = err
		return types
	}
	visit := func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column:
			c.column(what, input, x.Index, x.Typ)
		case *expr.Param:
			c.param(what, x)
		case *expr.Subquery:
			c.subquery(x)
		}
		return c.err == nil
	}
	for i, x := range list {
		if x == nil {
			continue
		}
		if err := expr.WalkInterruptible(c.ctx, x, visit); err != nil {
			c.err = err
		}
		types[i] = x.Type()
	}
	return types
}

// condition checks a Boolean expression, which may be nil.
func (c *checker) condition(what string, input row, x expr.Expr) {
	if t := c.exprs(what, input, x)[0]; !matches(t, datum.Bool) {
		c.fail("%s has the type %s", what, t)
	}
}

func (c *checker) column(what string, input row, position int, want datum.Type) {
	switch {
	case position < 0 || position >= len(input):
		c.fail("%s reads column %d of a row of %d columns", what, position, len(input))
	case !matches(input[position], want):
		c.fail("%s reads column %d as %s, but it is %s", what, position, want, input[position])
	}
}

func (c *checker) order(what string, input row, keys []command.SortKey) {
	for _, k := range keys {
		c.column(what, input, k.Column, datum.Type{})
	}
}

func (c *checker) isOuter(param int) bool {
	return param >= len(c.plan.Params) && param < len(c.plan.Params)+len(c.plan.OuterParams)
}

func (c *checker) param(what string, x *expr.Param) {
	switch {
	case x.Index < 0 || x.Index >= len(c.params):
		c.fail("%s reads $%d of %d parameters", what, x.Index+1, len(c.params))
	case !matches(c.params[x.Index], x.Type()):
		c.fail("%s reads $%d as %s, but it is %s", what, x.Index+1, x.Type(), c.params[x.Index])
	case c.isOuter(x.Index):
		c.free = append(c.free, x.Index)
	case x.Index >= len(c.plan.Params) && (c.program == nil || !slices.Contains(c.program.LazyParams, x.Index-c.plan.FirstLazyParam)):
		c.fail("%s reads the lazy parameter $%d, which is not computed for it", what, x.Index+1)
	}
}

// assignment checks that an operator may set a parameter to a value of the given type.
func (c *checker) assignment(what string, param int, value datum.Type) {
	switch {
	case !c.isOuter(param):
		c.fail("%s sets $%d, which is no outer parameter", what, param+1)
	case !matches(value, c.params[param]):
		c.fail("%s sets $%d of type %s to a value of type %s", what, param+1, c.params[param], value)
	}
}

func (c *checker) subquery(x *expr.Subquery) {
	if x.Number >= len(c.plan.Subqueries) || c.plan.Subqueries[x.Number].Stage == nil {
		c.fail("subquery %d has no plan", x.Number)
		return
	}
	s := &c.plan.Subqueries[x.Number]
	if len(x.Args) != len(s.Params) {
		c.fail("subquery %d has %d arguments for %d parameters", x.Number, len(x.Args), len(s.Params))
		return
	}
	for i, arg := range x.Args {
		c.assignment("a subquery", s.Params[i], arg.Type())
	}
	r := c.subqueries[x.Number]
	if r == nil {
		r = c.checkSubquery(s)
		c.subqueries[x.Number] = r
	}
	c.free = append(c.free, r.free...)
	if s.Kind == plan.ScalarSubquery {
		c.column("a scalar subquery", r.row, 0, x.Typ)
	}
}

func (c *checker) checkSubquery(s *plan.Subquery) *result {
	r := &result{}
	r.free = c.freeIn(s.Params[:s.Outer], func() { r.row = c.stage(s.Stage) })
	if s.Outer == 0 || s.Deterministic || s.KeepsLast {
		c.requireNone("a subquery whose result is cached", r.free)
	}
	r.free = append(r.free, c.freeIn(s.Params, func() { c.condition("the test of ANY or ALL", r.row, s.Test) })...)
	return r
}
