package validate

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Plan returns an internal error that describes the first inconsistency of p. It returns early if ctx ends.
func Plan(ctx context.Context, p *plan.Plan) error {
	if e, ok := p.Root.(*plan.Explain); ok {
		p = e.Plan
	}
	c := &checker{ctx: ctx, plan: p, subqueries: map[int]*result{}, shared: map[int]*result{}, working: map[int]row{}}
	c.params = slices.Concat(p.Params, p.OuterParams)
	for _, x := range p.LazyParams {
		c.params = append(c.params, x.Type())
	}
	c.closed("the statement", func() {
		c.exprs("a lazy parameter", nil, p.LazyParams...)
		c.root(p.Root)
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return c.err
}

// row holds the types of the columns of a row. The zero Type stands for any type.
type row []datum.Type

// result describes a query that is checked only once, however many readers it has.
type result struct {
	row  row
	free []int // the outer parameters that it reads and does not set
}

// checker holds the state of one call of Plan.
type checker struct {
	ctx    context.Context
	plan   *plan.Plan
	params []datum.Type
	// free collects the outer parameters that were read since the innermost call of freeIn began.
	free       []int
	program    *plan.PushdownExpr // see pushedDown
	subqueries map[int]*result
	shared     map[int]*result
	working    map[int]row
	err        error
}

func (c *checker) fail(format string, args ...any) {
	if c.err == nil {
		c.err = pgerror.New(pgerror.InternalError, "invalid plan: %s", fmt.Sprintf(format, args...))
	}
}

// freeIn calls check, and returns the outer parameters that it has read, except for the bound ones.
func (c *checker) freeIn(bound []int, check func()) []int {
	outer := c.free
	c.free = nil
	check()
	inner := c.free
	c.free = outer
	slices.Sort(inner)
	return slices.DeleteFunc(slices.Compact(inner), func(param int) bool { return slices.Contains(bound, param) })
}

// binding calls check for a part of the plan that runs while the given outer parameters are set.
func (c *checker) binding(bound []int, check func()) {
	free := c.freeIn(bound, check)
	c.free = append(c.free, free...)
}

// closed calls check for a part of the plan that must not depend on an outer row.
func (c *checker) closed(what string, check func()) { c.requireNone(what, c.freeIn(nil, check)) }

func (c *checker) requireNone(what string, free []int) {
	if len(free) > 0 {
		c.fail("%s reads the outer parameter $%d, which nothing sets for it", what, free[0]+1)
	}
}

// matches reports whether a reader that expects one type can use a value of the other. The integer types share one
// representation, and so do the plain string types. A lookup of per-group extremes relies on that: it returns the value that it
// was given in place of a narrower grouping column.
func matches(have, want datum.Type) bool {
	isAny := func(t datum.Type) bool { return t.OID == 0 || t.Is(datum.Unknown) }
	isText := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) || t.Is(datum.Name) }
	return have.OID == want.OID || isAny(have) || isAny(want) || have.IsInteger() && want.IsInteger() || isText(have) && isText(want)
}

// sameRow checks two rows that take each other's place.
func (c *checker) sameRow(what string, a, b row) {
	if !slices.EqualFunc(a, b, matches) {
		c.fail("%s have the different columns %v and %v", what, a, b)
	}
}
