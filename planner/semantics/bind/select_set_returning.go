package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxSeries limits the set-returning functions in a select list.
const maxSeries = 64

// seriesBase is added to the column numbers of set-returning functions during binding, which puts them above all
// other placeholder columns.
const seriesBase = groupingBase << 1

// SetReturningCalls collects the set-returning functions of a select list. They are evaluated in lockstep, as in
// ROWS FROM. Their output is joined laterally to each row of FROM, or to each row of the grouped result.
type SetReturningCalls struct {
	Levels []*setReturningLevel
	// afterGrouping is true if the functions are evaluated after grouping and window functions.
	afterGrouping bool
	// afterDistinct is true if they are also evaluated after DISTINCT ON.
	afterDistinct bool
	// trigger is a volatile column of the input rows, which the optimizer cannot replace by a constant. Passing it to a volatile
	// level makes the join call its functions again for each row.
	trigger expr.Expr
}

// setReturningLevel is a list of set-returning functions that are evaluated in lockstep. A function whose arguments
// call other set-returning functions belongs to the level after theirs.
type setReturningLevel struct {
	base logical.ColumnID
	rows []*plan.Series
}

// column binds a set-returning function call in a select list and returns the placeholder column for its values.
// For a function with several output columns, it returns a row of placeholders.
func (s *SetReturningCalls) column(b *ExprBinder, call *ast.Call, p *ClauseContext) (expr.Expr, error) {
	list, err := b.series(call, p)
	if err != nil {
		return nil, err
	}
	return s.add(b, list, call, p)
}

// add is the second half of column. list holds the series of the bound call.
func (s *SetReturningCalls) add(b *ExprBinder, list []*plan.Series, call *ast.Call, p *ClauseContext) (expr.Expr, error) {
	at := 0
	for n, step := range s.Levels {
		if slices.ContainsFunc(list, func(f *plan.Series) bool { return slices.ContainsFunc(f.Args, step.usedBy) }) {
			at = n + 1
		}
	}
	if at == len(s.Levels) {
		s.Levels = append(s.Levels, &setReturningLevel{base: seriesBase + b.optimizer.NewColumnIDs(maxSeries)})
	}
	step := s.Levels[at]
	columns := make([]expr.Expr, len(list))
	for i, f := range list {
		n := -1
		if p.Name != "SELECT" { // ORDER BY and GROUP BY reuse identical calls from the select list
			n = slices.IndexFunc(step.rows, func(other *plan.Series) bool {
				return other.Kind == f.Kind && (f.Routine == nil || other.Routine.OID == f.Routine.OID) && slices.EqualFunc(other.Args, f.Args, expr.Same)
			})
		}
		if n < 0 {
			if n = len(step.rows); n == maxSeries {
				return nil, pgerror.New(pgerror.ProgramLimitExceeded, "a select list can have at most %d set-returning functions", maxSeries)
			}
			step.rows = append(step.rows, f)
		}
		columns[i] = expr.NewColumn(step.base+n, f.Type, call.Name)
	}
	if len(columns) == 1 {
		return columns[0], nil
	}
	return b.newRow(seriesColumnNames(call, list), columns, call)
}

// withoutSetReturning returns a context like p that rejects set-returning functions. name is the construct to name
// in the error.
func (p *ClauseContext) withoutSetReturning(name string) *ClauseContext {
	if p.series == nil {
		return p
	}
	inner := *p
	inner.series, inner.Name = nil, name
	return &inner
}

// usedBy reports whether x reads the output of a function of this level.
func (s *setReturningLevel) usedBy(x expr.Expr) bool {
	used := map[int]bool{}
	expr.Columns(x, used)
	for c := range used {
		if c >= s.base && c < s.base+maxSeries {
			return true
		}
	}
	return false
}

func (s *SetReturningCalls) usedBy(x expr.Expr) bool {
	return slices.ContainsFunc(s.Levels, func(step *setReturningLevel) bool { return step.usedBy(x) })
}

// isVolatile reports whether a function may return other rows for the same input row.
func (s *setReturningLevel) isVolatile() bool {
	volatile := func(x expr.Expr) bool { return expr.VolatilityOf(x) == expr.Volatile }
	return slices.ContainsFunc(s.rows, func(f *plan.Series) bool {
		return f.Routine != nil && f.Routine.Volatility == expr.Volatile || slices.ContainsFunc(f.Args, volatile)
	})
}

// each calls f for every argument of every function.
func (s *SetReturningCalls) each(f func(*expr.Expr) error) error {
	for _, step := range s.Levels {
		for _, series := range step.rows {
			for i := range series.Args {
				if err := f(&series.Args[i]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// placeSeries decides when the set-returning functions are evaluated. They are joined directly to the rows of FROM
// if the query has no grouping or window functions, or if it groups by their results. Otherwise they are evaluated
// after grouping and window functions. So are volatile ones, which must run once for each row that passes WHERE.
func (sel *SelectBuilder) placeSeries(s *ast.Select, grouped bool) error {
	series := sel.Series
	if series == nil {
		return nil
	}
	sel.keepEffectsInOrder()
	perRow := !sel.From.noFrom && slices.ContainsFunc(series.Levels, (*setReturningLevel).isVolatile)
	switch {
	case len(series.Levels) == 0:
		sel.Series = nil
		return nil
	case len(sel.distinctOn) > 0 && len(s.OrderBy) > 0 && !slices.ContainsFunc(sel.order, func(k sortKey) bool { return series.usedBy(k.expr(sel)) }):
		if slices.ContainsFunc(sel.groups, series.usedBy) {
			return pgerror.NotSupported("a set-returning function in GROUP BY of a query with DISTINCT ON").At(s.Position())
		}
		series.afterGrouping, series.afterDistinct = true, true
		return nil
	case !slices.ContainsFunc(sel.groups, series.usedBy):
		series.afterGrouping = grouped || len(sel.Windows.Calls) > 0 || perRow
		return nil
	case perRow:
		return pgerror.NotSupported("a volatile set-returning function in GROUP BY").At(s.Position())
	}
	for _, step := range series.Levels {
		for n := range step.rows {
			if !slices.ContainsFunc(sel.groups, func(x expr.Expr) bool {
				c, ok := x.(*expr.Column)
				return ok && c.Index == step.base+n
			}) {
				return pgerror.NotSupported("a set-returning function in the select list of a query that groups by another one").At(s.Position())
			}
		}
	}
	return nil
}

// keepEffectsInOrder moves the items with effects into the last level, if they precede its functions in the select list. Otherwise
// they would run after the functions, so that f would miss the setting in "SELECT set_config(...), f()".
func (sel *SelectBuilder) keepEffectsInOrder() {
	if len(sel.Series.Levels) == 0 {
		return
	}
	last := sel.Series.Levels[len(sel.Series.Levels)-1]
	if !last.seesEffects() {
		return
	}
	first := slices.IndexFunc(sel.Items, func(it OutputColumn) bool { return last.usedBy(it.X) })
	for i := 0; i < first && len(last.rows) < maxSeries; i++ {
		it := &sel.Items[i]
		hasEffect := expr.HasVolatileSessionCall(it.X) && expr.VolatilityOf(it.X) == expr.Volatile
		if !hasEffect || sel.isKey(i) {
			continue
		}
		each := &plan.Series{Kind: plan.EachRow, Args: []expr.Expr{it.X}, Type: it.X.Type()}
		it.X = expr.NewColumn(last.base+len(last.rows), each.Type, it.Name)
		last.rows = append(last.rows, each)
	}
}

// seesEffects reports whether the result of a function can depend on what ran before it.
func (s *setReturningLevel) seesEffects() bool {
	return slices.ContainsFunc(s.rows, func(f *plan.Series) bool {
		return f.Routine != nil || slices.ContainsFunc(f.Args, func(x expr.Expr) bool { return expr.VolatilityOf(x) != expr.Immutable })
	})
}

// isKey reports whether the query groups, sorts or deduplicates by an item. Such an item is computed before the set-returning
// functions.
func (sel *SelectBuilder) isKey(item int) bool {
	same := func(x expr.Expr) bool { return expr.Same(x, sel.Items[item].X) }
	return slices.ContainsFunc(sel.groups, same) || slices.ContainsFunc(sel.distinctOn, same) ||
		slices.ContainsFunc(sel.order, func(k sortKey) bool { return k.item == item })
}

// withSeries returns q with the output of the set-returning functions joined in.
func (sel *SelectBuilder) withSeries(q *logical.Select) *logical.Select {
	b := sel.Aggregates.Binder
	if !sel.Series.afterGrouping {
		number := func(i int) int { return i &^ seriesBase }
		out, err := q.RenumberColumns(nil, number)
		if err != nil { // not expected: renumbering does not deepen expressions
			return q
		}
		if out.From = q.From; sel.From.noFrom {
			out.From = nil
		}
		out.From = sel.Series.join(b.columns, out.From, number)
		return sel.addWindowStage(out)
	}
	inner, outer := splitAfterGrouping(q)
	if sel.Series.afterDistinct {
		inner.Distinct, inner.On, outer.Distinct, outer.On = true, q.On, false, nil
		for _, k := range sel.order {
			inner.Order = append(inner.Order, logical.SortKey{Column: -1, Expr: k.expr(sel), Descending: k.descending, NullsFirst: k.nullsFirst})
		}
	}
	s := querySplitter{sel: sel, inner: inner, columns: map[int]int{}, end: seriesBase}
	s.each(outer, s.projectColumns)
	_ = sel.Series.each(func(x *expr.Expr) error {
		s.projectColumns(x)
		return nil
	})
	s.ensureOutput()
	clock, err := expr.NewFunction("clock_timestamp")
	perRow := err == nil && slices.ContainsFunc(sel.Series.Levels, (*setReturningLevel).isVolatile)
	if perRow {
		inner.Output = append(inner.Output, logical.Column{Expr: clock, Name: "row"})
	}
	from := &logical.Subquery{Base: b.optimizer.NewColumnIDs(len(inner.Output)), Query: sel.addWindowStage(inner)}
	if perRow {
		sel.Series.trigger = expr.NewColumn(from.Base+len(inner.Output)-1, clock.Type(), "row")
	}
	number := func(i int) int {
		if i >= seriesBase {
			return i - seriesBase
		}
		return from.Base + s.columns[i]
	}
	s.each(outer, func(x *expr.Expr) { *x = s.renumber(*x, number) })
	outer.From = sel.Series.join(b.columns, from, number)
	return outer
}

// join adds a lateral join of the functions' output to the relation from, which is nil if the query has no FROM
// clause. The number callback maps the columns in the functions' arguments to their final column numbers.
func (s *SetReturningCalls) join(b *ColumnBinder, from logical.Relation, number func(int) int) logical.Relation {
	for _, step := range s.Levels {
		outer := &outerRefs{lateral: true}
		list := make([]*plan.Series, len(step.rows))
		for i, f := range step.rows {
			over := *f
			over.Args = slices.Clone(f.Args)
			for n := range over.Args {
				x, err := expr.MapColumns(f.Args[n], number)
				if err == nil {
					x, err = b.capture(outer, x)
				}
				if err == nil { // always true: renumbering does not deepen expressions
					over.Args[n] = x
				}
			}
			list[i] = &over
		}
		if s.trigger != nil && step.isVolatile() {
			_, _ = b.capture(outer, s.trigger) // a column cannot fail
		}
		rows := &logical.ComputedRows{Base: step.base - seriesBase, Stage: &plan.RowsFrom{Series: list}, Outer: outer.Outer}
		if len(list) == 1 {
			rows.Stage = list[0]
		}
		if from == nil {
			from = rows
			continue
		}
		from = &logical.Join{Kind: plan.InnerJoin, Left: from, Right: rows}
	}
	return from
}
