package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// groupingBase is the first of the placeholder column numbers that represent GROUPING calls during binding.
const groupingBase = windowBase << 1

// groupingCall is a call of GROUPING. Its value is a bit mask of the arguments that are not in the current row's
// grouping set.
type groupingCall struct {
	args []expr.Expr
	at   *ast.Grouping
}

// groupingSets binds the elements of GROUP BY. Each element expands to a list of grouping sets; a plain expression
// is one set with one key. The query's grouping sets are the cross product of those lists.
func (b *QueryBinder) groupingSets(s *ast.Select, sel *SelectBuilder) error {
	sets := [][]int{nil}
	for _, e := range s.GroupBy {
		of, err := b.expandGroupingElement(e, sel)
		if err != nil {
			return err
		}
		if len(sets)*len(of) > resolve.MaxGroupingSets {
			return pgerror.New("54001", "too many grouping sets present (maximum %d)", resolve.MaxGroupingSets)
		}
		var all [][]int
		for _, set := range sets {
			for _, more := range of {
				both := union(set, more)
				if err := b.budget.CountGroupingSet(both); err != nil {
					return err
				}
				all = append(all, both)
			}
		}
		sets = all
	}
	if s.GroupDistinct {
		slices.SortFunc(sets, slices.Compare[[]int])
		sets = slices.CompactFunc(sets, slices.Equal[[]int])
	}
	if len(sets) > 1 {
		sel.sets = sets
	}
	return nil
}

// union returns the union of two grouping sets, in ascending order.
func union(a, b []int) []int {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// expandGroupingElement returns the grouping sets that one element of GROUP BY expands to.
func (b *QueryBinder) expandGroupingElement(e ast.Expr, sel *SelectBuilder) ([][]int, error) {
	if err := b.budget.CountNode(); err != nil {
		return nil, err
	}
	g, ok := e.(*ast.GroupingSet)
	if !ok {
		set, err := b.groupList(e, sel)
		return [][]int{set}, err
	}
	var sets [][]int
	switch g.Kind {
	case ast.EmptySet:
		return [][]int{nil}, nil
	case ast.Sets:
		for _, arg := range g.Args {
			more, err := b.expandGroupingElement(arg, sel)
			if err != nil {
				return nil, err
			}
			if sets = append(sets, more...); len(sets) > resolve.MaxGroupingSets {
				return nil, pgerror.New("54001", "too many grouping sets present (maximum %d)", resolve.MaxGroupingSets)
			}
		}
		return sets, nil
	}
	parts := make([][]int, len(g.Args))
	for i, arg := range g.Args {
		var err error
		if parts[i], err = b.groupList(arg, sel); err != nil {
			return nil, err
		}
	}
	if g.Kind == ast.Rollup {
		for n := len(parts); n >= 0; n-- {
			set := union(nil, slices.Concat(parts[:n]...))
			if err := b.budget.CountGroupingSet(set); err != nil {
				return nil, err
			}
			sets = append(sets, set)
		}
		return sets, nil
	}
	if len(parts) > resolve.MaxCube {
		return nil, pgerror.New(pgerror.TooManyColumns, "CUBE is limited to %d elements", resolve.MaxCube).At(g.Position())
	}
	for mask := 1<<len(parts) - 1; mask >= 0; mask-- {
		var set []int
		for i, part := range parts {
			if mask>>i&1 == 1 {
				set = union(set, part)
			}
		}
		if err := b.budget.CountGroupingSet(set); err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	return sets, nil
}

// groupList binds an expression, or a parenthesized list of expressions, as one grouping set.
func (b *QueryBinder) groupList(e ast.Expr, sel *SelectBuilder) ([]int, error) {
	list := []ast.Expr{e}
	if row, ok := e.(*ast.Row); ok && !row.Explicit {
		list = row.Args
	}
	var set []int
	for _, e := range list {
		i, err := b.bindGroupingKey(e, sel)
		if err = cmp.Or(err, b.budget.Interrupted()); err != nil {
			return nil, err
		}
		set = append(set, i)
	}
	return union(nil, set), nil
}

func (sel *SelectBuilder) inAllSets(group int) bool {
	return !slices.ContainsFunc(sel.sets, func(set []int) bool { return !inSet(set, group) })
}

func inSet(set []int, group int) bool {
	_, found := slices.BinarySearch(set, group)
	return found
}

// grouping binds GROUPING(...). It returns a placeholder column, which is replaced once the grouping sets are
// known.
func (b *ExprBinder) grouping(e *ast.Grouping, p *ClauseContext) (expr.Expr, error) {
	if len(e.Args) > resolve.MaxGroupingArgs {
		return nil, pgerror.New("54023", "GROUPING must have fewer than %d arguments", resolve.MaxGroupingArgs+1).At(e.Position())
	}
	known := p.Scope.outerParamCounts()
	args, err := b.list(e.Args, &ClauseContext{Name: "GROUPING", Scope: p.Scope})
	if err != nil {
		return nil, err
	}
	if out := p.Scope.outer(); out != nil && readsOnlyOuterColumns(args) {
		p.Scope.truncateOuterParams(known)
		x, err := b.grouping(e, p.Scope.level.outer)
		if err != nil {
			return nil, err
		}
		return b.Columns.correlate(x, out, p.Scope)
	}
	if p.inAggregate {
		return nil, pgerror.New(pgerror.GroupingError, "aggregate function calls cannot be nested").At(e.Position())
	}
	if p.aggregates == nil {
		return nil, pgerror.New(pgerror.GroupingError, "grouping operations are not allowed in %s", p.Name).At(e.Position())
	}
	g := p.aggregates
	g.groupings = append(g.groupings, groupingCall{args, e})
	return expr.NewColumn(groupingBase+len(g.groupings)-1, datum.Int4, "grouping"), nil
}

// resolveGroupingCalls replaces each GROUPING placeholder in x with a lookup by grouping set number. That number is
// the column after the aggregates.
func (b *QueryBinder) resolveGroupingCalls(x expr.Expr, sel *SelectBuilder) (expr.Expr, error) {
	if len(sel.Aggregates.groupings) == 0 {
		return x, nil
	}
	return expr.RewriteInterruptible(b.ctx, x, func(n expr.Expr) (expr.Expr, error) {
		c, ok := n.(*expr.Column)
		if !ok || c.Index < groupingBase || c.Index >= seriesBase {
			return n, nil
		}
		if err := b.budget.ReserveMemory(len(sel.sets) * int(datum.SlotBytes)); err != nil { // one precomputed value per grouping set
			return nil, err
		}
		return sel.groupingValue(&sel.Aggregates.groupings[c.Index-groupingBase])
	})
}

func (sel *SelectBuilder) groupingValue(g *groupingCall) (expr.Expr, error) {
	places := make([]int, len(g.args))
	for i, x := range g.args {
		place, ok := sel.groupIndex.Find(x)
		if !ok {
			return nil, pgerror.New(pgerror.GroupingError, "arguments to GROUPING must be grouping expressions of the associated query level").
				At(resolve.StartPosition(g.at.Args[i]))
		}
		places[i] = place
	}
	if sel.sets == nil {
		return expr.NewConst(datum.NewInt(0), datum.Int4), nil
	}
	values := make([]datum.Datum, len(sel.sets))
	for n, set := range sel.sets {
		mask := int64(0)
		for _, place := range places {
			mask <<= 1
			if !inSet(set, place) {
				mask |= 1
			}
		}
		values[n] = datum.NewInt(mask)
	}
	// This is a placeholder column number. groupByRewriter.assignColumns assigns the final one.
	set := expr.NewColumn(aggregateBase+len(sel.Aggregates.Calls), datum.Int4, "grouping set")
	number, err := expr.NewOperator("+", set, expr.NewConst(datum.NewInt(1), datum.Int4))
	if err != nil {
		return nil, err
	}
	return expr.NewSubscript(expr.NewConst(datum.NewArray(datum.Int4, values), datum.Int4Array), number)
}
