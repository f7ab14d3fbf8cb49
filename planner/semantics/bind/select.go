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
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// QueryBinder binds a query and its clauses to a logical.Select.
type QueryBinder struct {
	ctx        context.Context
	config     *Config
	budget     *resolve.Budget
	names      *Resolver
	privileges *resolve.Privileges
	exprs      *ExprBinder
	columns    *ColumnBinder
	ctes       *CTEBinder
	views      *ViewBinder
	security   *RowSecurityBinder
	optimizer  *core.Planner

	// The next two fields save information about the views in FROM, because the locking clause needs it after those
	// views have been bound. viewLocks maps each view to the privilege that locking its rows requires.
	// tableOwnerViews maps each table that is read through a view to the view whose owner's privileges apply.
	viewLocks       map[*logical.Subquery]catalog.RequiredPrivilege
	tableOwnerViews map[*logical.Table]object.OID
	// inlinedCalls holds the subqueries that replace functions. A locking clause does not apply to them.
	inlinedCalls []*logical.Subquery
	expansions   []*Expansion // the references to tables with subtables
	// unpopulated is the first materialized view without data that the statement reads, or nil if there is none.
	unpopulated *catalog.Table
}

// BoundQuery is a fully bound query and the description of its result columns.
type BoundQuery struct {
	Logical    *logical.Select
	Columns    []session.Column
	At         []ast.Node    // the syntax node of each column, for error positions
	Collations []*derivation // of each column; may be nil
	Domains    checked.Row
	fromXmin   []int // the columns that are computed from xmin
}

// OutputColumn is a bound item of a select list or RETURNING list.
type OutputColumn struct {
	X         expr.Expr
	Name      string
	table     object.OID // the source table, if the item is a plain column reference
	attr      uint16
	Known     checked.Domain
	fromXmin  bool // see ScopeColumn
	collation *derivation
	at        ast.Node
	origin    *FromColumn // set for a column of an expanded *, while Bindings are recorded
}

// SelectBuilder accumulates the clauses of a query during binding.
type SelectBuilder struct {
	From           *FromClause
	IsSetOperation bool // if true, ORDER BY can only name output columns
	Items          []OutputColumn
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
	Aggregates     aggregateCollector
	Windows        windowCollector
	Series         *SetReturningCalls // the set-returning functions in the select list, or nil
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

// Query binds a query at nesting level l, which is nil at the top level. If the result will be stored in table
// columns, the targets argument holds their types. Untyped literals and parameters in the select list then take
// those types instead of text.
func (b *QueryBinder) Query(s *ast.Select, targets []datum.Type, l *QueryLevel) (BoundQuery, error) {
	sel, err := b.BuildSelect(s, l)
	if err != nil {
		return BoundQuery{}, err
	}
	if err := ResolveItems(sel, targets); err != nil {
		return BoundQuery{}, err
	}
	return sel.Query(), nil
}

// BuildSelect binds a query, but does not assign types to output columns whose type is still unknown. The caller can
// do that with ResolveItems.
func (b *QueryBinder) BuildSelect(s *ast.Select, l *QueryLevel) (*SelectBuilder, error) {
	if err := b.budget.CountNode(); err != nil {
		return nil, err
	}
	outerXmin := b.columns.system.enter()
	sel := &SelectBuilder{}
	if s.With != nil {
		defer b.ctes.RestoreScope(b.ctes.Scope)
		if err := b.ctes.WithClause(s.With, l, sel); err != nil {
			return nil, err
		}
	}
	sel.Aggregates.Binder = b
	b.names.Bindings().noteSelection(s, sel)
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
	if sel.From.hasRecursiveRef && len(sel.Aggregates.Calls) > 0 {
		return nil, pgerror.New(pgerror.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term").At(s.Position())
	}
	if err := b.groupBy(s, sel); err != nil {
		return nil, err
	}
	if sel.limit, err = b.limit(s, sel.From.Scope); err != nil {
		return nil, err
	}
	if err := checkLockingAllowed(s, sel); err != nil {
		return nil, err
	}
	if err := b.exprs.markQuery(s, sel); err != nil {
		return nil, err
	}
	if b.names.Describing {
		return sel, nil
	}
	return sel, b.locking(s.Locking, sel.From)
}

// Query returns the finished query. All clauses must be bound.
func (sel *SelectBuilder) Query() BoundQuery {
	q := BoundQuery{Logical: sel.toLogical(), Columns: ResultColumns(sel.Items), Domains: resultDomains(sel.Items)}
	for i := range sel.Items {
		q.At, q.Collations = append(q.At, sel.Items[i].at), append(q.Collations, sel.Items[i].collation)
		if sel.Items[i].fromXmin {
			q.fromXmin = append(q.fromXmin, i)
		}
	}
	return q
}

// toLogical converts sel to a logical.Select, without the state that was only needed for name resolution.
func (sel *SelectBuilder) toLogical() *logical.Select {
	q := sel.clausesToLogical()
	if sel.with == nil || len(sel.with.scoped) == 0 {
		return q
	}
	return sel.Aggregates.Binder.ctes.enclose(q, sel.with.scoped)
}

// clausesToLogical is like toLogical, but ignores the WITH clause.
func (sel *SelectBuilder) clausesToLogical() *logical.Select {
	if sel.outerSort != nil {
		return sel.outerSort.toLogical(sel)
	}
	q := &logical.Select{
		From: sel.From.Rows, Where: sel.where,
		Grouped: sel.grouped, Groups: sel.groups, Aggregates: sel.Aggregates.Calls, Sets: sel.sets, Having: sel.having,
		Distinct: sel.distinct, On: sel.distinctOn, Limit: sel.limit,
	}
	for i := range sel.Items {
		q.Output = append(q.Output, logical.Column{Expr: sel.Items[i].X, Name: sel.Items[i].Name})
	}
	for _, k := range sel.order {
		q.Order = append(q.Order, logical.SortKey{Column: k.item, Expr: k.x, Descending: k.descending, NullsFirst: k.nullsFirst})
	}
	if sel.Series != nil {
		return sel.withSeries(q)
	}
	return sel.addWindowStage(q)
}

// selectParts binds FROM, the select list, WHERE and HAVING, in PostgreSQL's order.
func (b *QueryBinder) selectParts(s *ast.Select, sel *SelectBuilder, l *QueryLevel) error {
	var err error
	if sel.From, err = b.From(s.From, l); err != nil {
		return err
	}
	if s.Distinct || len(s.GroupBy) > 0 {
		sel.From.Scope.subqueries = map[string]*expr.Subquery{}
	}
	sel.Windows.named = s.Windows
	if err := b.Items(s.Items, sel); err != nil {
		return err
	}
	if s.Where != nil {
		if sel.where, err = b.exprs.Condition(s.Where, "WHERE", &ClauseContext{Name: "WHERE", Scope: sel.From.Scope, SelectsRows: true}); err != nil {
			return err
		}
	}
	b.Restrict(sel.From.Rows, sel.where)
	if s.Having != nil {
		sel.grouped = true
		p := &ClauseContext{Name: "HAVING", Scope: sel.From.Scope, aggregates: &sel.Aggregates}
		if sel.having, err = b.exprs.Condition(s.Having, "HAVING", p); err != nil {
			return err
		}
	}
	return b.windowClause(sel, sel.clauseContext("SELECT"))
}

// clauseContext returns the context for a clause that allows aggregates and window functions.
func (sel *SelectBuilder) clauseContext(clause string) *ClauseContext {
	return &ClauseContext{Name: clause, Scope: sel.From.Scope, aggregates: &sel.Aggregates, windows: &sel.Windows}
}

// Items binds the select list.
func (b *QueryBinder) Items(list []ast.SelectItem, sel *SelectBuilder) error {
	if sel.Series == nil {
		sel.Series = &SetReturningCalls{}
	}
	p := sel.clauseContext("SELECT")
	p.series = sel.Series
	for _, it := range list {
		columns, expanded, err := b.exprs.ExpandStar(it.Expr, p)
		if err != nil {
			return err
		}
		if expanded {
			sel.Items = append(sel.Items, columns...)
			continue
		}
		bound, err := b.Item(it, p)
		if err != nil {
			return err
		}
		sel.Items = append(sel.Items, bound)
	}
	if len(sel.Items) > MaxResultColumns {
		return ErrTooManyColumns()
	}
	return nil
}

// MaxResultColumns limits the number of output columns, grouping keys and sort keys.
const MaxResultColumns = 1664

// ErrTooManyColumns returns the error for a result with more than MaxResultColumns columns.
func ErrTooManyColumns() error {
	return pgerror.New(pgerror.TooManyColumns, "target lists can have at most %d entries", MaxResultColumns)
}

// Item binds one output column.
func (b *QueryBinder) Item(it ast.SelectItem, p *ClauseContext) (OutputColumn, error) {
	x, err := b.exprs.Expr(it.Expr, p)
	if err != nil {
		return OutputColumn{}, err
	}
	out := OutputColumn{X: x, Name: it.Name(), at: it.Expr, collation: b.exprs.collations.last, Known: b.columns.Domains.Of(x)}
	if ref, ok := it.Expr.(*ast.ColumnRef); ok && p.Scope != nil {
		if c, _, err := b.columns.findColumn(p.Scope, ref); err == nil {
			out.table, out.attr = c.table, c.Attr
		}
	}
	return out, nil
}

// ResolveItems assigns a type to each output column whose type is still unknown: the corresponding type in targets,
// or else text.
func ResolveItems(sel *SelectBuilder, targets []datum.Type) error {
	for i := range sel.Items {
		var err error
		if i < len(targets) && sel.Items[i].X.Type() == datum.Unknown {
			if sel.Items[i].X, err = expr.Coerce(sel.Items[i].X, targets[i], expr.Assignment); err != nil {
				return resolve.At(err, sel.Items[i].at)
			}
		}
		if sel.Items[i].X, err = expr.ResolveUnknown(sel.Items[i].X); err != nil {
			return resolve.At(err, sel.Items[i].at)
		}
	}
	return nil
}

// ResultColumns describes output columns to the client.
func ResultColumns(items []OutputColumn) []session.Column {
	columns := make([]session.Column, len(items))
	for i, it := range items {
		columns[i] = session.Column{Name: it.Name, Type: it.X.Type(), Table: uint32(it.table), Position: it.attr}
	}
	return columns
}

// limit binds LIMIT and OFFSET. It returns nil if the query has neither.
func (b *QueryBinder) limit(s *ast.Select, sc *Scope) (*plan.Limit, error) {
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
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of %s must be type bigint, not type %s", clause, x.Type()).At(resolve.StartPosition(e))
	}
	x, err = expr.Coerce(x, datum.Int8, expr.Assignment)
	return x, resolve.At(err, e)
}

// valuesSource binds VALUES (..), (..) as a query.
func (b *QueryBinder) valuesSource(s *ast.Select, sel *SelectBuilder, l *QueryLevel) error {
	var collations []*derivation
	rows, types, err := b.valuesRows(s.Values, l, &collations)
	if err != nil {
		return err
	}
	r := &ScopeRelation{Name: "*VALUES*"}
	first := b.optimizer.NewColumnIDs(len(types))
	for i, t := range types {
		if d := collations[i]; d != nil && d.explicit && d.conflict != nil {
			return resolve.At(b.exprs.collations.mismatch(d), s)
		}
		c := ScopeColumn{Name: "column" + strconv.Itoa(i+1), Typ: t, Index: first + i, Collation: collations[i].AsColumn()}
		c.Known = CommonDomain(rows, func(row []expr.Expr) checked.Domain { return b.columns.Domains.Of(row[i]) })
		r.Columns = append(r.Columns, c)
		sel.Items = append(sel.Items, OutputColumn{X: expr.NewColumn(c.Index, t, c.Name), Name: c.Name, at: s, collation: c.Collation, Known: c.Known})
	}
	sel.From = &FromClause{Scope: &Scope{Relations: []*ScopeRelation{r}, level: l}, Rows: &logical.ComputedRows{Base: first, Stage: &plan.Values{Rows: rows, Columns: len(types)}}}
	return nil
}

// valuesRows binds the rows of a VALUES list, which must have equal lengths, and coerces each column to a common
// type. It stores the derivation of each column in collations.
func (b *QueryBinder) valuesRows(list [][]ast.Expr, l *QueryLevel, collations *[]*derivation) ([][]expr.Expr, []datum.Type, error) {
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
			return nil, nil, resolve.At(pgerror.New(pgerror.SyntaxError, "VALUES lists must all be the same length"), n)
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
			return nil, nil, resolve.At(resolve.WithMismatchPosition(err, seen, column), list[0][c])
		}
		for i := range rows {
			if err := b.budget.Interrupted(); err != nil {
				return nil, nil, err
			}
			if rows[i][c], err = expr.Coerce(rows[i][c], t, expr.Implicit); err != nil {
				return nil, nil, resolve.At(err, list[i][c])
			}
		}
		types[c] = t
	}
	return rows, types, nil
}
