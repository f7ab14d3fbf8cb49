package bind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// aggregateBase is the first of the placeholder column numbers that represent aggregates during binding. Column
// aggregateBase+i is the value of aggregateCollector.Calls[i].
const aggregateBase = 1 << 24

// maxCalls limits the number of distinct aggregate calls in a query. The same limit applies separately to window
// function calls. It allows three calls per column in a result with the maximum number of columns.
const maxCalls = 5000

func errTooManyCalls(what string) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "a query can have at most %d %s", maxCalls, what)
}

// aggregateCollector collects the aggregate calls of one query.
type aggregateCollector struct {
	Binder *QueryBinder
	Calls  []*expr.Aggregate
	known  callIndex
	// groupings holds the query's GROUPING calls. Column groupingBase+i is the placeholder for groupings[i].
	groupings []groupingCall
}

// aggregate binds an aggregate call and returns the placeholder column for its value.
func (b *ExprBinder) aggregate(e *ast.Call, p *ClauseContext) (expr.Expr, error) {
	if len(e.OrderBy) > MaxResultColumns {
		return nil, ErrTooManyColumns()
	}
	inner := &ClauseContext{Name: p.Name, Scope: p.Scope, inAggregate: true, aggregates: p.aggregates}
	known, again := p.Scope.outerParamCounts(), b.ctes.rebinds // outer references of a rebound WITH query are not arguments
	args, err := b.list(e.Args, inner)
	if err != nil {
		return nil, err
	}
	inputs := slices.Clone(args)
	result, err := b.collations.collateAggregate(e, args)
	if err != nil {
		return nil, err
	}
	var order []expr.AggregateOrder
	var filter expr.Expr
	for i, o := range e.OrderBy {
		if err := normalizeSortDirection(&o); err != nil {
			return nil, err
		}
		x, collation, err := b.separateExpr(o.Expr, inner)
		if err != nil {
			return nil, err
		}
		if x, err = expr.ResolveUnknown(x); err != nil {
			return nil, resolve.At(err, o.Expr)
		}
		if err := b.Columns.system.checkSortKey(x, o.Expr); err != nil {
			return nil, err
		}
		inputs = append(inputs, x)
		key, err := b.collations.sortKey(collation, x)
		if err != nil {
			return nil, resolve.At(err, o.Expr)
		}
		if key != x && isHypothetical(e) {
			pair := []expr.Expr{args[i], x}
			if _, err := b.collations.sortKeys(collation, pair); err != nil {
				return nil, resolve.At(err, o.Expr)
			}
			args[i], key = pair[0], pair[1]
		} else if key != x && e.WithinGroup {
			result, b.collations.inputs = keyToValue(x.Type()), collation
		}
		order = append(order, expr.AggregateOrder{Expr: key, Descending: o.Desc, NullsFirst: nullsFirst(o)})
	}
	if e.Distinct && len(order) == 0 && len(args) > 0 && (e.Name == "array_agg" || e.Name == "string_agg" || e.Name == "json_agg" || e.Name == "jsonb_agg") {
		if key, err := b.collations.sortKey(b.collations.inputs, args[0]); err == nil && key != args[0] { // DISTINCT sorts the input
			order = []expr.AggregateOrder{{Expr: key}}
		}
	}
	if e.Filter != nil {
		if filter, err = b.Condition(e.Filter, "FILTER", &ClauseContext{Name: "FILTER", Scope: p.Scope}); err != nil {
			return nil, err
		}
		inputs = append(inputs, filter)
	}
	if out := p.Scope.outer(); out != nil && b.ctes.rebinds == again && readsOnlyOuterColumns(inputs) {
		p.Scope.truncateOuterParams(known)
		x, err := b.aggregate(e, p.Scope.level.outer)
		if err != nil {
			return nil, err
		}
		return b.Columns.correlate(x, out, p.Scope)
	}
	switch {
	case p.inAggregate:
		return nil, pgerror.New(pgerror.GroupingError, "aggregate function calls cannot be nested").At(e.Position())
	case p.aggregates == nil:
		return nil, pgerror.New(pgerror.GroupingError, "aggregate functions are not allowed in %s", p.Name).At(e.Position())
	}
	a, err := b.resolveAggregate(e, args, order, filter, p)
	if err != nil {
		if pe := pgerror.As(err); pe != nil && len(e.Args) > 0 && strings.HasPrefix(pe.Message, "could not identify") {
			pe.At(e.Args[0].Position())
		}
		return nil, resolve.WithErrorPosition(err, e, e.Args)
	}
	if err := b.Names.CheckFunctionVersion(a.Fn.ID, a.Fn.Name); err != nil {
		return nil, resolve.At(err, e)
	}
	x := p.aggregates.add(a, e, p)
	if len(p.aggregates.Calls) > maxCalls {
		return nil, errTooManyCalls("aggregates")
	}
	x, err = result(x)
	return x, resolve.At(err, e)
}

// newAggregate resolves an aggregate call. If a function that does not accept WITHIN GROUP is called with it, the
// errors follow PostgreSQL's order. The function is first looked up by its direct and ORDER BY arguments together.
// Only if that succeeds does the error say that the function is of the wrong kind.
func newAggregate(e *ast.Call, args []expr.Expr, order []expr.AggregateOrder, filter expr.Expr) (*expr.Aggregate, error) {
	switch {
	case !e.WithinGroup:
		return expr.NewAggregate(e.Name, e.Star, args, filter, e.Distinct, order)
	case expr.IsOrderedSet(e.Name) || expr.IsWindowFunction(e.Name):
		return expr.NewOrderedSet(e.Name, args, order, filter)
	}
	for _, o := range order {
		args = append(args, o.Expr)
	}
	if expr.IsAggregate(e.Name) {
		if _, err := expr.NewAggregate(e.Name, false, args, nil, false, nil); err != nil {
			return nil, err
		}
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", e.Name)
	}
	if _, err := expr.NewFunction(e.Name, args...); err != nil {
		return nil, err
	}
	return nil, pgerror.New(pgerror.WrongObjectType, "WITHIN GROUP specified, but %s is not an aggregate function", e.Name)
}

// missingWithinGroupError returns the error for an ordered-set aggregate that is called without WITHIN GROUP.
func (b *ExprBinder) missingWithinGroupError(e *ast.Call, p *ClauseContext) error {
	args, err := b.list(e.Args, p)
	if err != nil {
		return err
	}
	var order []expr.AggregateOrder
	if n := len(args) - 1; n >= 0 {
		args, order = args[:n], []expr.AggregateOrder{{Expr: args[n]}}
	}
	if _, err := expr.NewOrderedSet(e.Name, args, order, nil); err != nil {
		return resolve.WithErrorPosition(err, e, e.Args)
	}
	return pgerror.New(pgerror.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", e.Name).At(e.Position())
}

// readsOnlyOuterColumns reports whether args reference columns of an outer query and none of the current query. An
// aggregate with such arguments belongs to the outer query.
func readsOnlyOuterColumns(args []expr.Expr) bool {
	outer, own := false, false
	for _, x := range args {
		expr.Walk(x, func(n expr.Expr) bool {
			switch n := n.(type) {
			case *expr.Column:
				own = true
			case *expr.Param:
				outer = outer || n.Outer
			}
			return !own
		})
	}
	return outer && !own
}

// callIndex maps the encodings of aggregate or window function calls to their positions in a list.
type callIndex map[string]int

// position returns the position of a call, or assigns next to it. Identical calls share a position, unless they have a
// volatile argument. As in PostgreSQL, a sort key always refers to an identical call in the select list.
func (c *callIndex) position(key string, args []expr.Expr, e *ast.Call, p *ClauseContext, next int) int {
	own := key
	if p.Name != "ORDER BY" && p.Name != "DISTINCT ON" && slices.ContainsFunc(args, func(x expr.Expr) bool { return expr.VolatilityOf(x) == expr.Volatile }) {
		own = fmt.Sprint(key, "@", e.Position())
	}
	if i, known := (*c)[own]; known {
		return i
	}
	if *c == nil {
		*c = callIndex{}
	}
	if _, known := (*c)[key]; !known {
		(*c)[key] = next
	}
	(*c)[own] = next
	return next
}

// add registers an aggregate call and returns its placeholder column.
func (g *aggregateCollector) add(a *expr.Aggregate, e *ast.Call, p *ClauseContext) expr.Expr {
	i := g.known.position(string(expr.AppendAggregate(g.Binder.ctx, nil, a)), a.Exprs(), e, p, len(g.Calls))
	if i == len(g.Calls) {
		g.Calls = append(g.Calls, a)
	}
	return expr.NewColumn(aggregateBase+i, preserveRowType(a.Type(), a.Args), a.Fn.Name)
}

// nullsFirst reports whether a sort key puts NULLs first. By default NULL sorts as larger than any other value.
func nullsFirst(o ast.SortItem) bool {
	switch o.Nulls {
	case ast.NullsFirst:
		return true
	case ast.NullsLast:
		return false
	}
	return o.Desc
}
