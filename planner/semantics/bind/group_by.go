package bind

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// groupBy binds GROUP BY. It then rewrites the expressions that are evaluated after grouping to refer to grouping
// keys and aggregates.
func (b *QueryBinder) groupBy(s *ast.Select, sel *SelectBuilder) error {
	if len(s.GroupBy) > MaxResultColumns {
		return ErrTooManyColumns()
	}
	if hasGroupingSets(s) {
		sel.ownKeys = make(map[int]int)
	}
	if err := b.groupingSets(s, sel); err != nil {
		return err
	}
	for i := 0; len(sel.ownKeys) > 0 && i < len(sel.groups); i++ { // other uses of an expression read its first key
		if _, known := sel.groupIndex.Find(sel.groups[i]); !known {
			sel.groupIndex.Add(sel.groups[i], i)
		}
	}
	grouped := len(s.GroupBy) > 0 || sel.grouped || len(sel.Aggregates.Calls)+len(sel.Aggregates.groupings) > 0
	if err := sel.placeSeries(s, grouped); err != nil || !grouped {
		return err
	}
	sel.grouped = true
	return b.rewriteAfterGrouping(sel)
}

// bindGroupingKey binds a GROUP BY expression and returns its index in sel.groups. With grouping sets, an output column
// that repeats an earlier one is a key of its own, because a set may contain only one of the two.
func (b *QueryBinder) bindGroupingKey(e ast.Expr, sel *SelectBuilder) (int, error) {
	x, item, err := b.groupKey(e, sel)
	if err == nil && x == nil {
		x, err = groupItem(item, e, sel)
	}
	if err != nil {
		return 0, err
	}
	if err := checkComparable(x.Type(), e); err != nil {
		return 0, err
	}
	if sel.ownKeys != nil && slices.ContainsFunc(sel.Items[:item], func(c OutputColumn) bool { return expr.Same(c.X, x) }) {
		if _, known := sel.ownKeys[item]; !known {
			sel.ownKeys[item] = len(sel.groups)
			sel.groups = append(sel.groups, x)
		}
		return sel.ownKeys[item], nil
	}
	if i, known := sel.groupIndex.Find(x); known {
		return i, nil
	}
	return sel.addGroup(x), nil
}

// groupKey resolves a GROUP BY item. A bare name refers to an input column if there is one, and otherwise to an
// output column. It returns either an expression and 0, or nil and the index of an output column.
func (b *QueryBinder) groupKey(e ast.Expr, sel *SelectBuilder) (expr.Expr, int, error) {
	p := &ClauseContext{Name: "GROUP BY", Scope: sel.From.Scope, series: sel.Series}
	switch e := e.(type) {
	case *ast.ColumnRef:
		if e.Star || len(e.Parts) != 1 {
			break
		}
		c, _, err := b.columns.column(sel.From.Scope, e, postgresColumns)
		if err == nil {
			return b.columns.reference(c, e), 0, nil
		}
		if pe := pgerror.As(err); pe == nil || pe.Code == pgerror.AmbiguousColumn {
			return nil, 0, err
		}
		i, ambiguous := sel.byName(e, "GROUP BY")
		if ambiguous != nil {
			return nil, 0, ambiguous
		}
		if i < 0 {
			x, err := b.exprs.Expr(e, p)
			return x, 0, err
		}
		b.names.Bindings().noteOutput(e, i)
		return nil, i, nil
	case *ast.Literal:
		i, err := sel.byNumber(e, "GROUP BY")
		return nil, i, err
	}
	x, err := b.exprs.Expr(e, p)
	if err != nil {
		return nil, 0, err
	}
	x, err = expr.ResolveUnknown(x)
	return x, 0, resolve.At(err, e)
}

func groupItem(i int, e ast.Expr, sel *SelectBuilder) (expr.Expr, error) {
	if _, err := sortItem(i, e, sel); err != nil {
		return nil, err
	}
	x := sel.Items[i].X
	columns := map[int]bool{}
	expr.Columns(x, columns)
	for c := range columns {
		if c < aggregateBase || c >= seriesBase {
			continue
		}
		if c >= groupingBase {
			return nil, pgerror.New(pgerror.GroupingError, "grouping operations are not allowed in GROUP BY").At(resolve.StartPosition(sel.Items[i].at))
		}
		if c >= windowBase {
			return nil, windowError(sel.Items[i].at, "window functions are not allowed in GROUP BY")
		}
		return nil, pgerror.New(pgerror.GroupingError, "aggregate functions are not allowed in GROUP BY").At(resolve.StartPosition(sel.Items[i].at))
	}
	return x, nil
}

// addGroup appends a grouping key and returns its index.
func (sel *SelectBuilder) addGroup(x expr.Expr) int {
	sel.groups = append(sel.groups, x)
	sel.groupIndex.Add(x, len(sel.groups)-1)
	return len(sel.groups) - 1
}

// rewriteAfterGrouping rewrites the select list, HAVING and ORDER BY to refer to the aggregation's output row,
// which holds the grouping keys followed by the aggregates.
func (b *QueryBinder) rewriteAfterGrouping(sel *SelectBuilder) error {
	r := groupByRewriter{binder: b, sel: sel, keyed: sel.tablesGroupedByKey()}
	for _, a := range sel.Aggregates.Calls {
		for i := 0; a.OrderedSet() && i < len(a.Args); i++ {
			direct := a.Args[i]
			if err := r.rewrite(&direct); err != nil {
				if pe := pgerror.As(err); pe != nil {
					return pe.WithDetail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
				}
				return err
			}
			if sel.nullInSomeSet(direct) {
				return pgerror.NotSupported("a direct argument of an ordered-set aggregate that is not in all grouping sets")
			}
		}
	}
	for item, key := range sel.ownKeys {
		x := &sel.Items[item].X
		*x = expr.NewColumn(groupBase+key, (*x).Type(), expr.ColumnLabel(*x))
	}
	if err := sel.eachPostGroupExpr(r.rewrite); err != nil {
		return err
	}
	// Rewriting may have added grouping keys for columns that are functionally dependent on a primary key, so the
	// positions of the aggregates are known only now.
	return sel.eachPostGroupExpr(r.assignColumns)
}

// nullInSomeSet reports whether x reads a grouping key that is absent from some grouping set, and therefore NULL in
// that set's rows.
func (sel *SelectBuilder) nullInSomeSet(x expr.Expr) bool {
	used := map[int]bool{}
	expr.Columns(x, used)
	for c := range used {
		if c >= groupBase && !sel.inAllSets(c-groupBase) {
			return true
		}
	}
	return false
}

// eachPostGroupExpr calls f for every expression that is evaluated after aggregation.
func (sel *SelectBuilder) eachPostGroupExpr(f func(*expr.Expr) error) error {
	for i := range sel.Items {
		if err := f(&sel.Items[i].X); err != nil {
			return err
		}
	}
	if sel.having != nil {
		if err := f(&sel.having); err != nil {
			return err
		}
	}
	for i := range sel.distinctOn {
		if err := f(&sel.distinctOn[i]); err != nil {
			return err
		}
	}
	for i := range sel.order {
		if sel.order[i].item < 0 {
			if err := f(&sel.order[i].x); err != nil {
				return err
			}
		}
	}
	if sel.Series != nil && sel.Series.afterGrouping {
		if err := sel.Series.each(f); err != nil {
			return err
		}
	}
	return sel.Windows.each(f)
}

// tablesGroupedByKey reports for each table whether its whole primary key is in every grouping set. All columns of
// such a table are functionally dependent on the grouping keys.
func (sel *SelectBuilder) tablesGroupedByKey() map[*logical.Table]bool {
	grouped := map[logical.ColumnID]bool{}
	for i, g := range sel.groups {
		if c, ok := g.(*expr.Column); ok && sel.inAllSets(i) {
			grouped[c.Index] = true
		}
	}
	keyed := map[*logical.Table]bool{}
	for _, t := range sel.From.tables {
		key := t.Table.DeclaredKey()
		keyed[t] = key != nil && !slices.ContainsFunc(key, func(k int) bool { return !grouped[t.Base+k] })
	}
	return keyed
}

// tableOf returns the table that a column belongs to, or nil if it is not a table column.
func (sel *SelectBuilder) tableOf(column logical.ColumnID) *logical.Table {
	tables := sel.From.tables
	i := sort.Search(len(tables), func(i int) bool { return tables[i].Base > column }) - 1
	if i < 0 || column >= tables[i].Base+len(tables[i].Table.Columns)+len(catalog.SystemColumns) {
		return nil
	}
	return tables[i]
}

// groupBase is the first of the placeholder column numbers that represent grouping keys in groupByRewriter. These
// numbers are higher than the placeholder numbers of all aggregates.
const groupBase = aggregateBase << 1

type groupByRewriter struct {
	binder *QueryBinder
	sel    *SelectBuilder
	keyed  map[*logical.Table]bool
	// inSubquery is true while the outer references of a subquery are being visited.
	inSubquery bool
}

// rewrite replaces grouping keys in x with placeholder columns starting at groupBase, and rejects ungrouped
// columns.
func (r *groupByRewriter) rewrite(x *expr.Expr) error {
	groups := map[expr.Expr]expr.Expr{}
	var rejection error
	var visit func(n expr.Expr) bool
	visit = func(n expr.Expr) bool {
		if rejection == nil {
			rejection = r.binder.budget.Interrupted()
		}
		if rejection != nil {
			return false
		}
		if i, ok := r.sel.groupIndex.Find(n); ok {
			groups[n] = expr.NewColumn(groupBase+i, n.Type(), expr.ColumnLabel(n))
			return false
		}
		if q, ok := n.(*expr.Subquery); ok && !r.inSubquery {
			r.inSubquery = true
			for _, arg := range q.Args {
				expr.Walk(arg, visit)
			}
			r.inSubquery = false
			return false
		}
		c, ok := n.(*expr.Column)
		switch {
		case !ok || c.Index >= aggregateBase:
		case r.keyed[r.sel.tableOf(c.Index)]:
			r.binder.names.Stored.NotePrimaryKeyDependency(r.sel.tableOf(c.Index).Table)
			i := r.sel.addGroup(c)
			for n := range r.sel.sets {
				r.sel.sets[n] = append(r.sel.sets[n], i)
			}
			groups[n] = expr.NewColumn(groupBase+i, c.Type(), c.Name)
		default:
			rejection = r.ungroupedColumnError(c)
		}
		return rejection == nil
	}
	if err := expr.WalkInterruptible(r.binder.ctx, *x, visit); err != nil || rejection != nil {
		return cmp.Or(rejection, err)
	}
	out, err := expr.RewriteInterruptible(r.binder.ctx, *x, func(n expr.Expr) (expr.Expr, error) {
		if g, ok := groups[n]; ok {
			return g, nil
		}
		return n, nil
	})
	if err == nil {
		*x = out
	}
	return err
}

// assignColumns replaces the placeholders of grouping keys and aggregates with their final column numbers.
func (r *groupByRewriter) assignColumns(x *expr.Expr) error {
	out, err := r.binder.resolveGroupingCalls(*x, r.sel)
	if err != nil {
		return err
	}
	out, err = expr.MapColumnsInterruptible(r.binder.ctx, out, func(i int) int {
		switch {
		case i >= windowBase:
			return i
		case i >= groupBase:
			return i - groupBase
		case i >= aggregateBase:
			return len(r.sel.groups) + i - aggregateBase
		}
		return i
	})
	if err == nil {
		*x = out
	}
	return err
}

func (r *groupByRewriter) ungroupedColumnError(c *expr.Column) error {
	name := c.Name
	for _, rel := range r.sel.From.Scope.Relations {
		for _, col := range rel.Columns {
			if col.Index == c.Index && col.X == nil {
				name = rel.Name + "." + col.Name
			}
		}
	}
	if r.inSubquery {
		return pgerror.New(pgerror.GroupingError, "subquery uses ungrouped column %q from outer query", name).At(r.binder.columns.Positions[c])
	}
	return pgerror.New(pgerror.GroupingError, "column %q must appear in the GROUP BY clause or be used in an aggregate function", name).
		At(r.binder.columns.Positions[c])
}

func hasGroupingSets(s *ast.Select) bool {
	return slices.ContainsFunc(s.GroupBy, func(e ast.Expr) bool { _, ok := e.(*ast.GroupingSet); return ok })
}
