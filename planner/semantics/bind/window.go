package bind

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// windowBase is the first of the placeholder column numbers that represent window function calls during binding.
// They lie above those of aggregates and grouping keys.
const windowBase = groupBase << 1

// maxWindows limits the windows in one query, because each becomes a plan stage and can refer to another.
const maxWindows = 1000

func errTooManyWindows() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "a query can have at most %d windows", maxWindows)
}

// windowCollector collects the window function calls of one query and their window definitions.
type windowCollector struct {
	named   []ast.Window // the definitions in the WINDOW clause
	windows []windowDef
	Calls   []windowCall
	known   callIndex // index into calls or windows, keyed by encoding
}

// windowDef holds the bound PARTITION BY and ORDER BY of a window.
type windowDef struct {
	partition []expr.Expr
	order     []windowSortKey
}

// windowSortKey is a key of a window's ORDER BY.
type windowSortKey struct {
	x                      expr.Expr
	descending, nullsFirst bool
}

// windowCall is a window function call with the index of its window.
type windowCall struct {
	window int
	plan.WindowFunction
}

func windowError(n ast.Node, format string, args ...any) error {
	return pgerror.New(pgerror.WindowingError, format, args...).At(n.Position())
}

// overWindow binds a call with an OVER clause and returns the placeholder column for its value.
func (b *ExprBinder) overWindow(e *ast.Call, p *ClauseContext) (expr.Expr, error) {
	switch {
	case p.inAggregate:
		return nil, pgerror.New(pgerror.GroupingError, "aggregate function calls cannot contain window function calls").At(e.Position())
	case p.inWindowCall:
		return nil, windowError(e, "window function calls cannot be nested")
	case p.windows == nil:
		return nil, windowError(e, "window functions are not allowed in %s", p.Name)
	}
	inner := *p.withoutSetReturning("window function calls")
	inner.inWindowCall = true
	args, err := b.list(e.Args, &inner)
	if err != nil {
		return nil, err
	}
	result, err := b.collations.collateAggregate(e, args)
	if err != nil {
		return nil, err
	}
	call := windowCall{}
	var value expr.Expr
	if expr.IsAggregate(e.Name) || e.WithinGroup || len(b.Names.aggregateMatches(e)) > 0 {
		if call.Aggregate, err = b.windowAggregate(e, args, p); err != nil {
			return nil, err
		}
		value, err = expr.NewColumn(0, call.Aggregate.Type(), e.Name), b.Names.CheckFunctionVersion(call.Aggregate.Fn.ID, e.Name)
	} else {
		if err := checkWindowCall(e, args); err != nil {
			return nil, err
		}
		if call.Call, err = expr.NewWindowCall(e.Name, args); err != nil {
			return nil, resolve.WithErrorPosition(err, e, e.Args)
		}
		value, err = expr.NewColumn(0, call.Call.Typ, e.Name), b.Names.CheckFunctionVersion(call.Call.Fn.ID, e.Name)
	}
	if err != nil {
		return nil, resolve.At(err, e)
	}
	if err := b.window(e.Over, &call, p); err != nil {
		return nil, err
	}
	i := p.windows.add(b.Ctx, call, args, e, p)
	if i >= maxCalls {
		return nil, errTooManyCalls("window functions")
	}
	return result(expr.NewColumn(windowBase+i, preserveRowType(value.Type(), args), e.Name))
}

func (b *ExprBinder) windowAggregate(e *ast.Call, args []expr.Expr, p *ClauseContext) (*expr.Aggregate, error) {
	switch {
	case e.WithinGroup:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "OVER is not supported for ordered-set aggregate %s", e.Name).At(e.Position())
	case e.Distinct:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "DISTINCT is not implemented for window functions").At(e.Position())
	case len(e.OrderBy) > 0:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "aggregate ORDER BY is not implemented for window functions").At(e.Position())
	}
	var filter expr.Expr
	var err error
	if e.Filter != nil {
		if filter, err = b.Condition(e.Filter, "FILTER", &ClauseContext{Name: "FILTER", Scope: p.Scope}); err != nil {
			return nil, err
		}
	}
	a, err := b.resolveAggregate(e, args, nil, filter, p)
	return a, resolve.WithErrorPosition(err, e, e.Args)
}

// checkWindowCall validates a non-aggregate call with an OVER clause. It must call a window function and must not
// use DISTINCT, ORDER BY or FILTER.
func checkWindowCall(e *ast.Call, args []expr.Expr) error {
	switch {
	case !expr.IsWindowFunction(e.Name):
		if _, err := expr.NewFunction(e.Name, args...); err != nil {
			return resolve.WithErrorPosition(err, e, e.Args)
		}
		return pgerror.New(pgerror.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", e.Name).At(e.Position())
	case e.Distinct:
		return pgerror.New(pgerror.FeatureNotSupported, "DISTINCT is not implemented for window functions").At(e.Position())
	case len(e.OrderBy) > 0:
		return pgerror.New(pgerror.FeatureNotSupported, "aggregate ORDER BY is not implemented for window functions").At(e.Position())
	case e.Filter != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "FILTER is not implemented for non-aggregate window functions").At(e.Position())
	}
	return nil
}

// add registers a call with the given arguments, and returns its index.
func (g *windowCollector) add(ctx context.Context, c windowCall, args []expr.Expr, e *ast.Call, p *ClauseContext) int {
	i := g.known.position(string(c.append(ctx, []byte{1})), args, e, p, len(g.Calls))
	if i == len(g.Calls) {
		g.Calls = append(g.Calls, c)
	}
	return i
}

func (g *windowCollector) remember(key string, i int) {
	if g.known == nil {
		g.known = map[string]int{}
	}
	g.known[key] = i
}

// append appends an encoding of c to key. The encoding is used to detect identical calls.
func (c *windowCall) append(ctx context.Context, key []byte) []byte {
	key = append(key, byte(c.window), byte(c.window>>8), byte(c.Frame.Mode), byte(c.Frame.Start.Kind), byte(c.Frame.End.Kind), byte(c.Frame.Exclude))
	key = expr.Append(expr.Append(key, c.Frame.Start.Offset), c.Frame.End.Offset)
	if c.Aggregate != nil {
		return expr.AppendAggregate(ctx, append(key, 1), c.Aggregate)
	}
	key = append(append(key, 0), c.Call.Fn.Name...)
	for _, x := range c.Call.Args {
		key = expr.AppendInterruptible(ctx, key, x)
	}
	return key
}

// window binds the window of a call, and its frame.
func (b *ExprBinder) window(w *ast.Window, call *windowCall, p *ClauseContext) error {
	if len(p.windows.named) > maxWindows {
		return errTooManyWindows()
	}
	full, err := resolveNamedWindow(w, p.windows.named)
	if err != nil {
		return err
	}
	return b.defineWindow(full, call, p)
}

// resolveNamedWindow returns w with the clauses that it inherits from a named window filled in.
func resolveNamedWindow(w *ast.Window, named []ast.Window) (*ast.Window, error) {
	name := w.Base
	if name == "" {
		name = w.Name
	}
	if name == "" {
		return w, nil
	}
	for i := range named {
		if named[i].Name != name {
			continue
		}
		base, err := resolveNamedWindow(&ast.Window{Pos: named[i].Pos, Base: named[i].Base, PartitionBy: named[i].PartitionBy, OrderBy: named[i].OrderBy,
			Frame: named[i].Frame, Start: named[i].Start, End: named[i].End, Exclude: named[i].Exclude}, named[:i])
		if err != nil || w.Base == "" {
			return base, err
		}
		full := *w
		full.Base = ""
		switch {
		case len(w.PartitionBy) > 0:
			return nil, windowError(w, "cannot override PARTITION BY clause of window %q", name)
		case len(w.OrderBy) > 0 && len(base.OrderBy) > 0:
			return nil, windowError(w, "cannot override ORDER BY clause of window %q", name)
		case base.Frame != ast.NoFrame:
			err := pgerror.New(pgerror.WindowingError, "cannot copy window %q because it has a frame clause", name).At(w.Position())
			if w.Name == "" && len(w.OrderBy) == 0 && w.Frame == ast.NoFrame {
				err = err.WithHint("Omit the parentheses in this OVER clause.")
			}
			return nil, err
		}
		full.PartitionBy = base.PartitionBy
		if len(w.OrderBy) == 0 {
			full.OrderBy = base.OrderBy
		}
		return &full, nil
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "window %q does not exist", name).At(w.Position())
}

// windowClause binds the definitions in a WINDOW clause, so that errors are reported even for unused windows.
func (b *QueryBinder) windowClause(sel *SelectBuilder, p *ClauseContext) error {
	named := sel.Windows.named
	for i := range named {
		if err := b.budget.Interrupted(); err != nil {
			return err
		}
		for _, other := range named[:i] {
			if other.Name == named[i].Name {
				return windowError(&named[i], "window %q is already defined", other.Name)
			}
		}
		if err := b.exprs.window(&ast.Window{Pos: named[i].Pos, Name: named[i].Name}, &windowCall{}, p); err != nil {
			return err
		}
	}
	return nil
}

// defineWindow binds a window's PARTITION BY and ORDER BY, and the frame of call.
func (b *ExprBinder) defineWindow(w *ast.Window, call *windowCall, p *ClauseContext) error {
	g := p.windows
	p = &ClauseContext{Name: "window definitions", Scope: p.Scope, aggregates: p.aggregates}
	def := windowDef{}
	var key []byte
	one := func(e ast.Expr) (expr.Expr, error) {
		x, _, err := b.separateExpr(e, p)
		if err != nil {
			return nil, err
		}
		x, err = expr.ResolveUnknown(x)
		return x, resolve.At(err, e)
	}
	for _, e := range w.PartitionBy {
		x, err := one(e)
		if err != nil {
			return err
		}
		if err := checkOrderable(x.Type(), e); err != nil {
			return err
		}
		def.partition = append(def.partition, x)
		key = expr.Append(key, x)
	}
	key = append(key, 0xff)
	for _, o := range w.OrderBy {
		if err := normalizeSortDirection(&o); err != nil {
			return err
		}
		x, err := one(o.Expr)
		if err != nil {
			return err
		}
		if err := cmp.Or(checkOrderable(x.Type(), o.Expr), b.Columns.system.checkSortKey(x, o.Expr)); err != nil {
			return err
		}
		if x, err = b.collations.sortKey(b.collations.last, x); err != nil {
			return resolve.At(err, o.Expr)
		}
		k := windowSortKey{x: x, descending: o.Desc, nullsFirst: nullsFirst(o)}
		def.order = append(def.order, k)
		key = append(expr.Append(key, x), boolByte(k.descending), boolByte(k.nullsFirst))
	}
	i, ok := g.known[string(key)]
	if !ok {
		if i = len(g.windows); i == maxWindows {
			return errTooManyWindows()
		}
		g.windows = append(g.windows, def)
		g.remember(string(key), i)
	}
	call.window = i
	return b.frame(w, &def, call, p)
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// frame binds the frame of a window.
func (b *ExprBinder) frame(w *ast.Window, def *windowDef, call *windowCall, p *ClauseContext) error {
	f := &call.Frame
	if w.Frame == ast.NoFrame {
		*f = plan.Frame{Mode: plan.RangeFrame, Start: plan.FrameBound{Kind: plan.UnboundedPreceding}, End: plan.FrameBound{Kind: plan.CurrentRow}}
		return nil
	}
	f.Mode = map[ast.FrameMode]plan.FrameMode{ast.RowsFrame: plan.RowsFrame, ast.RangeFrame: plan.RangeFrame, ast.GroupsFrame: plan.GroupsFrame}[w.Frame]
	f.Exclude = plan.FrameExclusion(w.Exclude)
	offsets := w.Start.Offset != nil || w.End.Offset != nil
	switch {
	case f.Mode == plan.RangeFrame && offsets && len(def.order) != 1:
		return windowError(w, "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	case f.Mode == plan.GroupsFrame && len(def.order) == 0:
		return windowError(w, "GROUPS mode requires an ORDER BY clause")
	}
	for _, end := range []struct {
		in   *ast.Bound
		out  *plan.FrameBound
		last bool
	}{{&w.Start, &f.Start, false}, {&w.End, &f.End, true}} {
		end.out.Kind = plan.BoundKind(end.in.Kind) + plan.UnboundedPreceding
		if end.in.Offset == nil {
			continue
		}
		var err error
		if f.Mode != plan.RangeFrame {
			clause := map[plan.FrameMode]string{plan.RowsFrame: "ROWS", plan.GroupsFrame: "GROUPS"}[f.Mode]
			end.out.Offset, err = b.rowCount(end.in.Offset, clause, p.Scope)
		} else {
			err = b.rangeOffset(end.in.Offset, &def.order[0], end.out, end.last, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rangeOffset binds the offset of a RANGE frame bound, which is added to or subtracted from the window's sort key.
func (b *ExprBinder) rangeOffset(e ast.Expr, k *windowSortKey, bound *plan.FrameBound, last bool, p *ClauseContext) error {
	column := k.x.Type()
	x, err := b.Expr(e, &ClauseContext{Name: "RANGE", Scope: p.Scope,
		NoColumns: pgerror.New(pgerror.InvalidColumnReference, "argument of RANGE must not contain variables")})
	if err != nil {
		return err
	}
	offset, value, ok := rangeTypes(column, x.Type())
	if !ok {
		if _, _, some := rangeTypes(column, datum.Unknown); some {
			return pgerror.New(pgerror.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s and offset type %s",
				column.WithMod(-1), x.Type().WithMod(-1)).WithHint("Cast the offset value to an appropriate type.").At(resolve.StartPosition(e))
		}
		return pgerror.New(pgerror.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s",
			column.WithMod(-1)).At(resolve.StartPosition(e))
	}
	if bound.Offset, err = expr.Coerce(x, offset, expr.Implicit); err != nil {
		return resolve.At(err, e)
	}
	bound.Within, err = expr.NewRangeFrameCheck(column, offset, value, bound.Kind == plan.OffsetPreceding != k.descending, last != k.descending)
	return resolve.At(err, e)
}

// rangeTypes returns the type that a RANGE offset is coerced to, and the type in which it is added to the sort
// column. ok is false if the combination is not supported.
func rangeTypes(column, offset datum.Type) (as, value datum.Type, ok bool) {
	column = column.WithMod(-1)
	implicit := func(t datum.Type) bool { return offset == datum.Unknown || expr.CanCoerce(offset, t, expr.Implicit) }
	switch column {
	case datum.Int2, datum.Int4, datum.Int8:
		return datum.Int8, datum.Numeric, implicit(datum.Int8)
	case datum.Float4, datum.Float8:
		return datum.Float8, datum.Float8, implicit(datum.Float8)
	case datum.Numeric:
		return datum.Numeric, datum.Numeric, implicit(datum.Numeric)
	case datum.Date:
		return datum.Interval, datum.Timestamp, implicit(datum.Interval)
	case datum.Time:
		return datum.Interval, datum.Interval, implicit(datum.Interval)
	case datum.Timestamp, datum.TimestampTZ, datum.Interval:
		return datum.Interval, column, implicit(datum.Interval)
	}
	return column, column, false
}

// each calls f for every expression in the window definitions and window function calls.
func (g *windowCollector) each(f func(*expr.Expr) error) error {
	for i := range g.windows {
		w := &g.windows[i]
		for j := range w.partition {
			if err := f(&w.partition[j]); err != nil {
				return err
			}
		}
		for j := range w.order {
			if err := f(&w.order[j].x); err != nil {
				return err
			}
		}
	}
	for i := range g.Calls {
		c := &g.Calls[i]
		var list []expr.Expr
		if c.Aggregate != nil {
			list = c.Aggregate.Exprs()
		} else {
			list = slices.Clone(c.Call.Args)
		}
		for j := range list {
			if err := f(&list[j]); err != nil {
				return err
			}
		}
		if c.Aggregate != nil {
			c.Aggregate = c.Aggregate.WithExprs(list)
		} else {
			call := *c.Call
			call.Args = list
			c.Call = &call
		}
	}
	return nil
}

// addWindowStage splits q if it calls window functions. An inner query produces their input, a logical.Windows node
// computes them, and the returned outer query reads the results.
func (sel *SelectBuilder) addWindowStage(q *logical.Select) *logical.Select {
	if len(sel.Windows.Calls) == 0 {
		return q
	}
	inner, outer := splitAfterGrouping(q)
	r := &logical.Windows{Query: inner}
	outer.From = r
	s := querySplitter{sel: sel, inner: inner, columns: map[int]int{}, end: windowBase}
	s.each(outer, s.projectColumns)
	values := s.windows(r)
	s.ensureOutput()
	r.Base = sel.Aggregates.Binder.optimizer.NewColumnIDs(len(inner.Output) + len(values))
	s.each(outer, func(x *expr.Expr) {
		*x = s.renumber(*x, func(i int) int {
			if i >= windowBase {
				return r.Base + len(inner.Output) + values[i-windowBase]
			}
			return r.Base + s.columns[i]
		})
	})
	return outer
}

// splitAfterGrouping splits q into an inner query, up to and including HAVING, and an outer query with the
// remaining clauses. The caller must fill in the inner query's output and the outer query's FROM.
func splitAfterGrouping(q *logical.Select) (inner, outer *logical.Select) {
	inner = &logical.Select{From: q.From, Where: q.Where, Grouped: q.Grouped, Groups: q.Groups, Aggregates: q.Aggregates, Sets: q.Sets, Having: q.Having}
	return inner, &logical.Select{Output: q.Output, Distinct: q.Distinct, On: q.On, Order: q.Order, Limit: q.Limit}
}

// querySplitter splits a query into an inner query that runs before its window functions or set-returning
// functions, and an outer query that runs after them.
type querySplitter struct {
	sel     *SelectBuilder
	inner   *logical.Select
	columns map[int]int // maps a column number to its index in inner.Output
	end     int         // column numbers from end upward do not come from inner
}

// ensureOutput adds a dummy column if the inner query has no output columns.
func (s *querySplitter) ensureOutput() {
	if len(s.inner.Output) == 0 {
		s.add(expr.NewBool(true), "")
	}
}

// each calls f for every expression of the outer query q. It copies q's slices first, so f may replace the
// expressions.
func (s *querySplitter) each(q *logical.Select, f func(*expr.Expr)) {
	q.Output, q.On, q.Order = slices.Clone(q.Output), slices.Clone(q.On), slices.Clone(q.Order)
	for i := range q.Output {
		f(&q.Output[i].Expr)
	}
	for i := range q.On {
		f(&q.On[i])
	}
	for i := range q.Order {
		if q.Order[i].Expr != nil {
			f(&q.Order[i].Expr)
		}
	}
}

// projectColumns adds the columns that x references to the inner query's output.
func (s *querySplitter) projectColumns(x *expr.Expr) {
	_ = expr.WalkInterruptible(s.sel.Aggregates.Binder.ctx, *x, func(e expr.Expr) bool {
		if c, ok := e.(*expr.Column); ok && c.Index < s.end {
			if _, known := s.columns[c.Index]; !known {
				s.columns[c.Index] = s.add(c, c.Name)
			}
		}
		return true
	})
}

func (s *querySplitter) add(x expr.Expr, name string) int {
	s.inner.Output = append(s.inner.Output, logical.Column{Expr: x, Name: name})
	return len(s.inner.Output) - 1
}

// outputIndex adds x to the inner query's output, unless it is a column that is already there, and returns its
// index.
func (s *querySplitter) outputIndex(x expr.Expr) int {
	if c, ok := x.(*expr.Column); ok {
		s.projectColumns(&x)
		return s.columns[c.Index]
	}
	return s.add(x, expr.ColumnLabel(x))
}

func (s *querySplitter) renumber(x expr.Expr, index func(int) int) expr.Expr {
	out, err := expr.MapColumnsInterruptible(s.sel.Aggregates.Binder.ctx, x, index)
	if err != nil { // only on cancellation, which the next check reports
		return x
	}
	return out
}

// windows adds a plan.Window to r for each window in use. It returns, for each call, the position of its value
// among the window results.
func (s *querySplitter) windows(r *logical.Windows) []int {
	g := &s.sel.Windows
	values := make([]int, len(g.Calls))
	count := 0
	for n := range g.windows {
		w := &plan.Window{}
		for i := range g.Calls {
			c := &g.Calls[i]
			if c.window != n {
				continue
			}
			values[i] = count
			count++
			w.Functions = append(w.Functions, s.function(c))
		}
		if w.Functions == nil {
			continue
		}
		for _, x := range g.windows[n].partition {
			w.Partition = append(w.Partition, s.outputIndex(x))
		}
		for _, k := range g.windows[n].order {
			w.Order = append(w.Order, command.SortKey{Column: s.outputIndex(k.x), Descending: k.descending, NullsFirst: k.nullsFirst})
		}
		r.Windows = append(r.Windows, w)
	}
	return values
}

// function returns call c rewritten to read the inner query's output.
func (s *querySplitter) function(c *windowCall) plan.WindowFunction {
	own := windowCollector{Calls: []windowCall{*c}}
	_ = own.each(func(x *expr.Expr) error {
		s.projectColumns(x)
		*x = s.renumber(*x, func(i int) int { return s.columns[i] })
		return nil
	})
	return own.Calls[0].WindowFunction
}
