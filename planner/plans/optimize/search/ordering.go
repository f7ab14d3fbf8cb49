package search

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// ordering describes the order in which a stage returns its rows. It refers to values instead of columns, so that it stays
// true if a stage drops or moves columns. Columns that are equal in every row hold the same value.
//
// The methods that only inspect an ordering accept nil, which means that the order is unknown.
type ordering struct {
	values []int             // the value in each output column
	keys   []command.SortKey // Column is a value
	// ascending lists values that never decrease from one row to the next, such as row numbers.
	ascending    []int
	dependencies []dependency
	expressions  []knownExpr
	// computed is the last value that newValue returned. The columns of the scanned table are values 0 and up.
	computed int
}

// dependency is a functional dependency: rows that are equal in the values from are also equal in the values to. If from
// is empty, the values are constant.
type dependency struct{ from, to []int }

// knownExpr is an expression that the scan computes, over the columns of the table, and the value that it yields.
type knownExpr struct {
	expr.Expr
	value int
}

// isOrderingExpr reports whether x has the same result whenever its columns are equal.
func isOrderingExpr(x expr.Expr) bool {
	return expr.HasColumns(x) && normalize.IsSmallExpr(x) && expr.VolatilityOf(x) == expr.Immutable && normalize.CanPushDown(x) && normalize.RespectsEquality(x)
}

// orderingOf returns the order that a stage guarantees, or nil if it guarantees none.
func orderingOf(stage plan.Stage) *ordering {
	switch s := stage.(type) {
	case *plan.Scan:
		return scanOrdering(s)
	case *plan.Filter:
		return orderingOf(s.Input)
	case *plan.Limit:
		return orderingOf(s.Input)
	case *plan.TrimColumns:
		return orderingOf(s.Input).resize(s.Columns)
	case *plan.Apply:
		if s.Fallback == nil {
			return applyOrdering(s, orderingOf)
		}
		if join := s.Fallback.Stage.(*plan.Join); join.Order != nil { // otherwise it may spill, like any hash join
			return orderingOf(s.Left).join(join)
		}
	case *plan.Project:
		return orderingOf(s.Input).project(s.Exprs)
	case *plan.Sort:
		o := orderingOf(s.Input)
		if o == nil {
			o = new(ordering).resize(s.Width())
		}
		return o.sortedBy(s.Order)
	case *plan.Distinct:
		if s.Sorted() {
			return orderingOf(s.Input)
		}
		if s.Presorted != nil {
			return orderingOf(s.Input).sortedBy(s.Presorted)
		}
	case *plan.Aggregate:
		if s.Presorted != nil {
			return orderingOf(s.Input).aggregate(s)
		}
	case *plan.Join:
		if s.Order != nil {
			return orderingOf(s.Left).join(s)
		}
	case *plan.SetOperation:
		if s.Order != nil {
			return new(ordering).resize(s.Width()).sortedBy(s.Order)
		}
	case *plan.Window:
		return orderingOf(s.Input).window(s)
	}
	return nil
}

// applyOrdering returns the order of a nested loop. That is the order of its right side if it has only one left row. The
// function argument finds the order of the left side.
func applyOrdering(s *plan.Apply, of func(plan.Stage) *ordering) *ordering {
	if scan := scanBelow(s.Left); scan == nil || !atMostOneRow(scan) || s.Kind != plan.InnerJoin {
		return of(s.Left).resize(s.Width())
	}
	o := orderingOf(s.Right).resize(s.Width())
	if o != nil {
		o.values = slices.Concat(o.values[s.Right.Width():], o.values[:s.Right.Width()])
	}
	return o
}

func scanOrdering(s *plan.Scan) *ordering {
	if s.Order == nil || s.Lock != nil && s.LockedBy == nil { // a row may change before the scan locks it
		return nil
	}
	t := s.Table
	o, all := &ordering{}, make([]int, len(t.Columns))
	for i := range all {
		all[i] = i
	}
	o.dependencies = []dependency{{nil, normalize.ConstantColumns(s.Access)}, {t.PrimaryKey, all}}
	for i := range t.Indexes {
		if !t.Indexes[i].Unique {
			continue
		}
		key := t.Indexes[i].Columns()
		if len(key) > 0 && t.UniqueIndex(key) != nil && !slices.ContainsFunc(key, func(c int) bool { return c < 0 || !t.Columns[c].NotNull }) {
			o.dependencies = append(o.dependencies, dependency{key, all})
		}
	}
	for _, x := range s.Program.Project {
		if c := normalize.UnderlyingColumn(x); c != nil {
			o.values = append(o.values, c.Index)
			continue
		}
		value := o.newValue()
		if o.values = append(o.values, value); isOrderingExpr(x) {
			used := map[int]bool{}
			expr.Columns(x, used)
			o.dependencies = append(o.dependencies, dependency{slices.Collect(maps.Keys(used)), []int{value}})
			o.expressions = append(o.expressions, knownExpr{x, value})
		}
	}
	return o.sortedBy(s.Order)
}

func (o *ordering) newValue() int {
	o.computed--
	return o.computed
}

// resize drops trailing columns, or appends columns about which nothing is known.
func (o *ordering) resize(width int) *ordering {
	if o != nil {
		for o.values = o.values[:min(width, len(o.values))]; len(o.values) < width; {
			o.values = append(o.values, o.newValue())
		}
	}
	return o
}

func (o *ordering) project(exprs []expr.Expr) *ordering {
	if o != nil {
		o.values = o.valuesOf(exprs)
	}
	return o
}

func (o *ordering) valuesOf(exprs []expr.Expr) []int {
	values := make([]int, len(exprs))
	for i, x := range exprs {
		values[i] = o.valueOf(x)
	}
	return values
}

func (o *ordering) valueOf(x expr.Expr) int {
	if c := normalize.UnderlyingColumn(x); c != nil {
		return o.values[c.Index]
	}
	if o.expressions != nil && normalize.IsSmallExpr(x) {
		if x, err := expr.MapColumns(x, func(column int) int { return o.values[column] }); err == nil {
			for _, known := range o.expressions {
				if normalize.Equivalent(known.Expr, x) {
					return known.value
				}
			}
		}
	}
	return o.newValue()
}

// sortedBy replaces the sort keys with an order on the output columns.
func (o *ordering) sortedBy(order []command.SortKey) *ordering {
	if o != nil {
		o.keys, o.ascending = slices.Clone(order), nil
		for i, k := range order {
			o.keys[i].Column = o.values[k.Column]
		}
	}
	return o
}

func (o *ordering) aggregate(s *plan.Aggregate) *ordering {
	if o.sortedBy(s.Presorted).project(s.Groups).resize(s.Width()) != nil {
		o.dependencies = append(o.dependencies, dependency{slices.Clone(o.values[:s.GroupCount]), slices.Clone(o.values[s.GroupCount:])})
	}
	return o
}

func (o *ordering) join(s *plan.Join) *ordering {
	if o.sortedBy(s.Order).resize(s.Width()) == nil || s.Kind != plan.InnerJoin {
		return o
	}
	for i := range s.LeftKeys {
		if l, r := normalize.UnderlyingColumn(s.LeftKeys[i]), normalize.UnderlyingColumn(s.RightKeys[i]); l != nil && r != nil {
			o.values[s.Left.Width()+r.Index] = o.values[l.Index]
		}
	}
	return o
}

func (o *ordering) window(s *plan.Window) *ordering {
	if o.resize(s.Width()) == nil {
		return nil
	}
	for i := range s.Functions {
		if s.Ascends(i) {
			o.ascending = append(o.ascending, o.values[s.Input.Width()+i])
		}
	}
	return o
}

// determined adds values to a set, together with all values that the set then determines. known may be nil.
func (o *ordering) determined(known map[int]bool, values ...int) map[int]bool {
	if known == nil {
		known = map[int]bool{}
	}
	for _, v := range values {
		known[v] = true
	}
	for size := -1; size < len(known); {
		size = len(known)
		for _, d := range o.dependencies {
			if !slices.ContainsFunc(d.from, func(v int) bool { return !known[v] }) {
				for _, v := range d.to {
					known[v] = true
				}
			}
		}
	}
	return known
}

// presorted returns the number of leading keys of a sort order that the rows already satisfy. It returns 0 if further
// keys remain and the satisfied ones are all constant.
func (o *ordering) presorted(order []command.SortKey) int {
	if o == nil {
		return 0
	}
	known, keys, varies := o.determined(nil), o.keys, false
	for i, k := range order {
		if k.Column = o.values[k.Column]; known[k.Column] {
			continue
		}
		for len(keys) > 0 && known[keys[0].Column] {
			keys = keys[1:]
		}
		if (len(keys) == 0 || keys[0] != k) && (k.Descending || !slices.Contains(o.ascending, k.Column)) {
			if !varies {
				return 0
			}
			return i
		}
		known, varies = o.determined(known, k.Column), true
	}
	return len(order)
}

// prefix returns the leading sort keys whose values are in output columns and pass a test, as an order on those columns.
func (o *ordering) prefix(passes func(value int) bool) (order []command.SortKey) {
	known := o.determined(nil)
	for _, k := range o.keys {
		if known[k.Column] {
			continue
		}
		at := slices.Index(o.values, k.Column)
		if at < 0 || !passes(k.Column) {
			break
		}
		known, k.Column = o.determined(known, k.Column), at
		order = append(order, k)
	}
	return order
}

// groupingPrefix returns a prefix of the order on which all rows tie that are equal in the given expressions.
func (o *ordering) groupingPrefix(groups []expr.Expr) []command.SortKey {
	if o == nil {
		return nil
	}
	grouped := o.determined(nil, o.valuesOf(groups)...)
	return o.prefix(func(value int) bool { return grouped[value] })
}

// sorted returns a stage with the rows of input in the given order. It sorts only as far as the input's own order requires.
// limit is as in plan.Sort.
func sorted(p *core.Planner, input plan.Stage, order []command.SortKey, limit *plan.Limit) plan.Stage {
	if len(order) == 0 {
		return input
	}
	presorted := orderingOf(input).presorted(order)
	if presorted > 0 && !p.Rules.Apply(rule.UseInputOrder) {
		presorted = 0
	}
	if presorted == len(order) {
		return input
	}
	return &plan.Sort{Input: input, Order: order, Presorted: presorted, Limit: limit}
}

// distinctRows returns a stage that keeps the first of all rows of input that are equal in their leading columns.
func distinctRows(p *core.Planner, input plan.Stage, columns int) plan.Stage {
	s := &plan.Distinct{Input: input, Columns: columns}
	if o := orderingOf(input); o != nil && !s.Sorted() && p.Rules.Apply(rule.UseInputOrder) {
		grouped := o.determined(nil, o.values[:columns]...)
		s.Presorted = o.prefix(func(value int) bool { return grouped[value] })
	}
	return s
}

// keepOrder makes a chain of joins preserve the order of its leftmost input. It returns the order of the result.
func keepOrder(stage plan.Stage) *ordering {
	switch s := stage.(type) {
	case *plan.Filter:
		return keepOrder(s.Input)
	case *plan.Apply:
		if s.Fallback == nil {
			return applyOrdering(s, keepOrder)
		}
		o, join := keepOrder(s.Left), s.Fallback.Stage.(*plan.Join)
		if o == nil {
			return nil
		}
		if join.Order = o.prefix(func(int) bool { return true }); join.Order == nil {
			return nil
		}
		return o.join(join)
	case *plan.Join:
		o := keepOrder(s.Left)
		if o == nil || s.Sorted || s.Kind == plan.FullJoin {
			return nil
		}
		if s.Order = o.prefix(func(int) bool { return true }); s.Order == nil {
			return nil
		}
		return o.join(s)
	}
	return orderingOf(stage)
}
