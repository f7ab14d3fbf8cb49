package bind

import (
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// queryBinder binds a query and its clauses to a logical.Select.
type queryBinder struct {
	ctx        context.Context
	config     *Config
	budget     *Budget
	names      *Resolver
	privileges *Privileges
	exprs      *ExprBinder
	columns    *columnBinder
	ctes       *cteBinder
	views      *viewBinder
	security   *rowSecurityBinder
	optimizer  *core.Planner

	// The next two fields save information about the views in FROM, because the locking clause needs it after those
	// views have been bound. viewLocks maps each view to the privilege that locking its rows requires.
	// tableOwnerViews maps each table that is read through a view to the view whose owner's privileges apply.
	viewLocks       map[*logical.Subquery]catalog.RequiredPrivilege
	tableOwnerViews map[*logical.Table]object.OID
	// inlinedCalls holds the subqueries that replace functions. A locking clause does not apply to them.
	inlinedCalls []*logical.Subquery
	expansions   []*expansion // the references to tables with subtables
	// unpopulated is the first materialized view without data that the statement reads, or nil if there is none.
	unpopulated *catalog.Table
}

// boundQuery is a fully bound query and the description of its result columns.
type boundQuery struct {
	logical    *logical.Select
	columns    []session.Column
	at         []ast.Node    // the syntax node of each column, for error positions
	collations []*derivation // of each column; may be nil
	domains    checked.Row
	fromXmin   []int // the columns that are computed from xmin
}

// outputColumn is a bound item of a select list or RETURNING list.
type outputColumn struct {
	x         expr.Expr
	name      string
	table     object.OID // the source table, if the item is a plain column reference
	attr      uint16
	known     checked.Domain
	fromXmin  bool // see scopeColumn
	collation *derivation
	at        ast.Node
	origin    *FromColumn // set for a column of an expanded *, while Bindings are recorded
}

// selectBuilder accumulates the clauses of a query during binding.
type selectBuilder struct {
	from           *fromClause
	isSetOperation bool // if true, ORDER BY can only name output columns
	items          []outputColumn
	where          expr.Expr // nil if there is no WHERE clause
	groups         []expr.Expr
	groupIndex     expr.PositionMap
	ownKeys        map[int]int // maps output columns to indexes into groups; see bindGroupingKey
	sets           [][]int     // grouping sets as indexes into groups; nil for a plain GROUP BY
	grouped        bool        // the query has GROUP BY, HAVING or aggregates
	having         expr.Expr
	order          []sortKey
	outerSort      *outerSort // nil unless an enclosing query executes order and limit
	distinct       bool
	distinctOn     []expr.Expr
	limit          *plan.Limit // its input is not set yet; nil without LIMIT and OFFSET
	aggregates     aggregateCollector
	windows        windowCollector
	series         *setReturningCalls // the set-returning functions in the select list, or nil
	with           *withScope         // nil without a WITH clause
}

// sortKey is an ORDER BY key: either an output column or a separate expression.
type sortKey struct {
	item       int // index of the output column, or -1 to sort by x
	x          expr.Expr
	descending bool
	nullsFirst bool
	collation  *derivation
	at         ast.Node
}

// query binds a query at nesting level l, which is nil at the top level. If the result will be stored in table
// columns, the targets argument holds their types. Untyped literals and parameters in the select list then take
// those types instead of text.
func (b *queryBinder) query(s *ast.Select, targets []datum.Type, l *queryLevel) (boundQuery, error) {
	sel, err := b.buildSelect(s, l)
	if err != nil {
		return boundQuery{}, err
	}
	if err := resolveItems(sel, targets); err != nil {
		return boundQuery{}, err
	}
	return sel.query(), nil
}

// buildSelect binds a query, but does not assign types to output columns whose type is still unknown. The caller can
// do that with resolveItems.
func (b *queryBinder) buildSelect(s *ast.Select, l *queryLevel) (*selectBuilder, error) {
	if err := b.budget.countNode(); err != nil {
		return nil, err
	}
	outerXmin := b.columns.system.enter()
	sel := &selectBuilder{}
	if s.With != nil {
		defer b.ctes.restoreScope(b.ctes.scope)
		if err := b.ctes.withClause(s.With, l, sel); err != nil {
			return nil, err
		}
	}
	sel.aggregates.binder = b
	b.names.bindings().noteSelection(s, sel)
	var err error
	switch {
	case s.Op != ast.NoSetOp:
		err = b.setOperation(s, sel, l)
	case s.Values != nil:
		err = b.valuesSource(s, sel, l)
	default:
		err = b.selectParts(s, sel, l)
	}
	if err != nil {
		return nil, err
	}
	if err := b.orderBy(s.OrderBy, sel); err != nil {
		return nil, err
	}
	if err := b.columns.system.leaveQuery(sel, outerXmin); err != nil {
		return nil, err
	}
	if err := b.distinctClause(s, sel); err != nil {
		return nil, err
	}
	if err := b.collateOrder(sel); err != nil {
		return nil, err
	}
	if sel.from.hasRecursiveRef && len(sel.aggregates.calls) > 0 {
		return nil, pgerror.New(pgerror.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term").At(s.Position())
	}
	if err := b.groupBy(s, sel); err != nil {
		return nil, err
	}
	if sel.limit, err = b.limit(s, sel.from.scope); err != nil {
		return nil, err
	}
	if err := checkLockingAllowed(s, sel); err != nil {
		return nil, err
	}
	if err := b.exprs.markQuery(s, sel); err != nil {
		return nil, err
	}
	if b.names.describing {
		return sel, nil
	}
	return sel, b.locking(s.Locking, sel.from)
}

// query returns the finished query. All clauses must be bound.
func (sel *selectBuilder) query() boundQuery {
	q := boundQuery{logical: sel.toLogical(), columns: resultColumns(sel.items), domains: resultDomains(sel.items)}
	for i := range sel.items {
		q.at, q.collations = append(q.at, sel.items[i].at), append(q.collations, sel.items[i].collation)
		if sel.items[i].fromXmin {
			q.fromXmin = append(q.fromXmin, i)
		}
	}
	return q
}

// toLogical converts sel to a logical.Select, without the state that was only needed for name resolution.
func (sel *selectBuilder) toLogical() *logical.Select {
	q := sel.clausesToLogical()
	if sel.with == nil || len(sel.with.scoped) == 0 {
		return q
	}
	return sel.aggregates.binder.ctes.enclose(q, sel.with.scoped)
}

// clausesToLogical is like toLogical, but ignores the WITH clause.
func (sel *selectBuilder) clausesToLogical() *logical.Select {
	if sel.outerSort != nil {
		return sel.outerSort.toLogical(sel)
	}
	q := &logical.Select{
		From: sel.from.rows, Where: sel.where,
		Grouped: sel.grouped, Groups: sel.groups, Aggregates: sel.aggregates.calls, Sets: sel.sets, Having: sel.having,
		Distinct: sel.distinct, On: sel.distinctOn, Limit: sel.limit,
	}
	for i := range sel.items {
		q.Output = append(q.Output, logical.Column{Expr: sel.items[i].x, Name: sel.items[i].name})
	}
	for _, k := range sel.order {
		q.Order = append(q.Order, logical.SortKey{Column: k.item, Expr: k.x, Descending: k.descending, NullsFirst: k.nullsFirst})
	}
	if sel.series != nil {
		return sel.withSeries(q)
	}
	return sel.addWindowStage(q)
}

// selectParts binds FROM, the select list, WHERE and HAVING, in PostgreSQL's order.
func (b *queryBinder) selectParts(s *ast.Select, sel *selectBuilder, l *queryLevel) error {
	var err error
	if sel.from, err = b.from(s.From, l); err != nil {
		return err
	}
	if s.Distinct || len(s.GroupBy) > 0 {
		sel.from.scope.subqueries = map[string]*expr.Subquery{}
	}
	sel.windows.named = s.Windows
	if err := b.items(s.Items, sel); err != nil {
		return err
	}
	if s.Where != nil {
		if sel.where, err = b.exprs.Condition(s.Where, "WHERE", &ClauseContext{Name: "WHERE", Scope: sel.from.scope, selectsRows: true}); err != nil {
			return err
		}
	}
	b.restrict(sel.from.rows, sel.where)
	if s.Having != nil {
		sel.grouped = true
		p := &ClauseContext{Name: "HAVING", Scope: sel.from.scope, aggregates: &sel.aggregates}
		if sel.having, err = b.exprs.Condition(s.Having, "HAVING", p); err != nil {
			return err
		}
	}
	return b.windowClause(sel, sel.clauseContext("SELECT"))
}

// clauseContext returns the context for a clause that allows aggregates and window functions.
func (sel *selectBuilder) clauseContext(clause string) *ClauseContext {
	return &ClauseContext{Name: clause, Scope: sel.from.scope, aggregates: &sel.aggregates, windows: &sel.windows}
}

// items binds the select list.
func (b *queryBinder) items(list []ast.SelectItem, sel *selectBuilder) error {
	if sel.series == nil {
		sel.series = &setReturningCalls{}
	}
	p := sel.clauseContext("SELECT")
	p.series = sel.series
	for _, it := range list {
		columns, expanded, err := b.exprs.expandStar(it.Expr, p)
		if err != nil {
			return err
		}
		if expanded {
			sel.items = append(sel.items, columns...)
			continue
		}
		bound, err := b.item(it, p)
		if err != nil {
			return err
		}
		sel.items = append(sel.items, bound)
	}
	if len(sel.items) > maxResultColumns {
		return errTooManyColumns()
	}
	return nil
}

// maxResultColumns limits the number of output columns, grouping keys and sort keys.
const maxResultColumns = 1664

func errTooManyColumns() error {
	return pgerror.New(pgerror.TooManyColumns, "target lists can have at most %d entries", maxResultColumns)
}

// item binds one output column.
func (b *queryBinder) item(it ast.SelectItem, p *ClauseContext) (outputColumn, error) {
	x, err := b.exprs.Expr(it.Expr, p)
	if err != nil {
		return outputColumn{}, err
	}
	out := outputColumn{x: x, name: it.Name(), at: it.Expr, collation: b.exprs.collations.last, known: b.columns.domains.of(x)}
	if ref, ok := it.Expr.(*ast.ColumnRef); ok && p.Scope != nil {
		if c, _, err := b.columns.findColumn(p.Scope, ref); err == nil {
			out.table, out.attr = c.table, c.attr
		}
	}
	return out, nil
}

// resolveItems assigns a type to each output column whose type is still unknown: the corresponding type in targets,
// or else text.
func resolveItems(sel *selectBuilder, targets []datum.Type) error {
	for i := range sel.items {
		var err error
		if i < len(targets) && sel.items[i].x.Type() == datum.Unknown {
			if sel.items[i].x, err = expr.Coerce(sel.items[i].x, targets[i], expr.Assignment); err != nil {
				return At(err, sel.items[i].at)
			}
		}
		if sel.items[i].x, err = expr.ResolveUnknown(sel.items[i].x); err != nil {
			return At(err, sel.items[i].at)
		}
	}
	return nil
}

func resultColumns(items []outputColumn) []session.Column {
	columns := make([]session.Column, len(items))
	for i, it := range items {
		columns[i] = session.Column{Name: it.name, Type: it.x.Type(), Table: uint32(it.table), Position: it.attr}
	}
	return columns
}

// limit binds LIMIT and OFFSET. It returns nil if the query has neither.
func (b *queryBinder) limit(s *ast.Select, sc *Scope) (*plan.Limit, error) {
	if s.Limit == nil && s.Offset == nil {
		return nil, nil
	}
	l := &plan.Limit{WithTies: s.WithTies}
	var err error
	// PostgreSQL binds OFFSET first.
	if l.Offset, err = b.exprs.rowCount(s.Offset, "OFFSET", sc); err != nil {
		return nil, err
	}
	if l.Count, err = b.exprs.rowCount(s.Limit, "LIMIT", sc); err != nil {
		return nil, err
	}
	return l, nil
}

func (b *ExprBinder) rowCount(e ast.Expr, clause string, sc *Scope) (expr.Expr, error) {
	if e == nil {
		return nil, nil
	}
	p := &ClauseContext{Name: clause, Scope: sc, NoColumns: pgerror.New(pgerror.InvalidColumnReference, "argument of %s must not contain variables", clause)}
	x, err := b.Expr(e, p)
	if err != nil {
		return nil, err
	}
	if !expr.CanCoerce(x.Type(), datum.Int8, expr.Assignment) {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of %s must be type bigint, not type %s", clause, x.Type()).At(startPosition(e))
	}
	x, err = expr.Coerce(x, datum.Int8, expr.Assignment)
	return x, At(err, e)
}

// valuesSource binds VALUES (..), (..) as a query.
func (b *queryBinder) valuesSource(s *ast.Select, sel *selectBuilder, l *queryLevel) error {
	var collations []*derivation
	rows, types, err := b.valuesRows(s.Values, l, &collations)
	if err != nil {
		return err
	}
	r := &scopeRelation{name: "*VALUES*"}
	first := b.optimizer.NewColumnIDs(len(types))
	for i, t := range types {
		if d := collations[i]; d != nil && d.explicit && d.conflict != nil {
			return At(b.exprs.collations.mismatch(d), s)
		}
		c := scopeColumn{name: "column" + strconv.Itoa(i+1), typ: t, index: first + i, collation: collations[i].asColumn()}
		c.known = commonDomain(rows, func(row []expr.Expr) checked.Domain { return b.columns.domains.of(row[i]) })
		r.columns = append(r.columns, c)
		sel.items = append(sel.items, outputColumn{x: expr.NewColumn(c.index, t, c.name), name: c.name, at: s, collation: c.collation, known: c.known})
	}
	sel.from = &fromClause{scope: &Scope{relations: []*scopeRelation{r}, level: l}, rows: &logical.ComputedRows{Base: first, Stage: &plan.Values{Rows: rows, Columns: len(types)}}}
	return nil
}

// valuesRows binds the rows of a VALUES list, which must have equal lengths, and coerces each column to a common
// type. It stores the derivation of each column in collations.
func (b *queryBinder) valuesRows(list [][]ast.Expr, l *queryLevel, collations *[]*derivation) ([][]expr.Expr, []datum.Type, error) {
	rows := make([][]expr.Expr, len(list))
	p := &ClauseContext{Name: "VALUES", Scope: &Scope{level: l}}
	list = slices.Clone(list)
	for i, written := range list {
		list[i] = nil
		if err := b.exprs.eachField(written, p, func(x expr.Expr, at ast.Expr, d *derivation) {
			c := len(rows[i])
			if c == len(*collations) {
				*collations = append(*collations, nil)
			}
			rows[i], list[i], (*collations)[c] = append(rows[i], x), append(list[i], at), b.exprs.collations.combine((*collations)[c], d)
		}); err != nil {
			return nil, nil, err
		}
	}
	for _, l := range list {
		if len(l) != len(list[0]) {
			var n ast.Node
			if len(l) > 0 {
				n = l[0]
			}
			return nil, nil, At(pgerror.New(pgerror.SyntaxError, "VALUES lists must all be the same length"), n)
		}
	}
	types := make([]datum.Type, len(list[0]))
	for c := range types {
		seen := make([]datum.Type, len(rows))
		for i := range rows {
			seen[i] = rows[i][c].Type()
		}
		t, err := expr.CommonType(seen, "VALUES")
		if err != nil {
			column := make([]ast.Expr, len(list))
			for i := range list {
				column[i] = list[i][c]
			}
			return nil, nil, At(withMismatchPosition(err, seen, column), list[0][c])
		}
		for i := range rows {
			if err := b.budget.Interrupted(); err != nil {
				return nil, nil, err
			}
			if rows[i][c], err = expr.Coerce(rows[i][c], t, expr.Implicit); err != nil {
				return nil, nil, At(err, list[i][c])
			}
		}
		types[c] = t
	}
	return rows, types, nil
}
