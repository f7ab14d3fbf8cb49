package bind

import (
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// ClauseContext describes the clause in which an expression appears, and thus which names and constructs the
// expression may use.
type ClauseContext struct {
	Name  string // the clause's name in error messages, such as "WHERE"
	Scope *Scope // the visible columns, or nil if there are none
	// NoColumns is the error for a reference to a column of the current query, in clauses that forbid those. If it
	// is nil, an unresolved column fails with SQLSTATE 42703.
	NoColumns *pgerror.Error
	// aggregates collects aggregate calls. If it is nil, they are rejected.
	aggregates  *aggregateCollector
	inAggregate bool // true within an aggregate's arguments
	// windows collects window function calls. If it is nil, they are rejected.
	windows      *windowCollector
	inWindowCall bool // true within a window function's arguments
	// series collects set-returning function calls. If it is nil, they are rejected.
	series *setReturningCalls
	// NoParams is the error to return for a parameter reference. If it is nil, parameters are allowed.
	NoParams *pgerror.Error
	// NoSubqueries is the error to return for a subquery. If it is nil, subqueries are allowed.
	NoSubqueries *pgerror.Error
	// KeepsDomains preserves casts to domains that have no constraints. A stored expression needs them, because the
	// domain may later gain constraints or be dropped.
	KeepsDomains bool
	// Sequences, if not nil, collects the string literals that name sequences in calls of nextval and related
	// functions.
	Sequences *[]*ast.Literal
	// uncorrelatedOnly requires subqueries that run once per statement rather than once per row. IN and EXISTS are
	// rewritten into that form if possible.
	uncorrelatedOnly bool
	// hintTable is a table whose columns are out of scope here but are likely to be referenced by mistake. It is
	// used only for an error hint.
	hintTable *catalog.Table
}

// Expr binds an expression. The result has type unknown if it is a literal or parameter whose type the context has
// not yet determined.
func (b *Binder) Expr(e ast.Expr, p *ClauseContext) (expr.Expr, error) {
	if err := b.countNode(); err != nil {
		return nil, err
	}
	if err := b.checkNesting(1); err != nil {
		return nil, err
	}
	b.depth++
	defer func() { b.depth-- }()
	if b.bindings != nil {
		return b.bindings.expr(e, p)
	}
	return b.expr(e, p)
}

// maxNesting limits the nesting depth of expressions, including the expressions of the views and WITH queries that
// they read. Evaluation is recursive, and a stack overflow would crash the process.
const maxNesting = 10_000

// checkNesting records that the construct being bound adds the given number of nesting levels. It fails if the
// total exceeds maxNesting.
func (b *Binder) checkNesting(levels int) error {
	if b.maxDepth = max(b.maxDepth, b.depth+levels); b.depth+levels > maxNesting {
		return pgerror.New("54001", "stack depth limit exceeded").
			WithHint("Expressions can be nested at most %d levels deep, including those in views and WITH queries.", maxNesting)
	}
	return nil
}

// measureNesting calls bind and returns the nesting depth of the expressions that it bound.
func (b *Binder) measureNesting(bind func() error) (int, error) {
	around := b.maxDepth
	b.maxDepth = b.depth
	err := bind()
	levels := b.maxDepth - b.depth
	b.maxDepth = max(b.maxDepth, around)
	return levels, err
}

func (b *Binder) expr(e ast.Expr, p *ClauseContext) (expr.Expr, error) {
	switch e := e.(type) {
	case *ast.Literal:
		x, err := b.literal(e)
		return x, At(err, e)
	case *ast.Param:
		return b.param(e, p)
	case *ast.ColumnRef:
		return b.columnRef(e, p)
	case *ast.Field:
		return b.field(e, p)
	case *ast.Unary:
		return b.unary(e, p)
	case *ast.Binary:
		return b.binary(e, p)
	case *ast.And:
		return b.logic(e.Args, "AND", e, p, expr.NewAndInterruptible)
	case *ast.Or:
		return b.logic(e.Args, "OR", e, p, expr.NewOrInterruptible)
	case *ast.Not:
		return b.logic([]ast.Expr{e.X}, "NOT", e, p, func(_ expr.Interrupter, x []expr.Expr) (expr.Expr, error) { return expr.NewNot(x[0]) })
	case *ast.IsNull:
		return b.isNull(e, p)
	case *ast.IsBool:
		return b.isBool(e, p)
	case *ast.IsDistinct:
		return b.distinct(e, p)
	case *ast.Between:
		return b.between(e, p)
	case *ast.Like:
		return b.like(e, p)
	case *ast.In:
		x, err := b.in(e, p)
		return b.dedupeSubquery(e, p, x, err)
	case *ast.AnyAll:
		x, err := b.anyAll(e, p)
		return b.dedupeSubquery(e, p, x, err)
	case *ast.Case:
		return b.caseExpr(e, p.withoutSetReturning("CASE"))
	case *ast.Coalesce:
		return b.bindWithArgs(e, p.withoutSetReturning("COALESCE"), e.Args, func(x []expr.Expr) (expr.Expr, error) { return expr.NewCoalesce(b.Context, x...) })
	case *ast.NullIf:
		return b.bindWithArgs(e, p, []ast.Expr{e.L, e.R}, func(x []expr.Expr) (expr.Expr, error) { return expr.NewNullIf(x[0], x[1]) })
	case *ast.MinMax:
		return b.bindWithArgs(e, p, e.Args, func(x []expr.Expr) (expr.Expr, error) { return expr.NewMinMax(b.Context, !e.Least, x...) })
	case *ast.Cast:
		return b.cast(e, p)
	case *ast.Collate:
		return b.collate(e, p)
	case *ast.Call:
		return b.call(e, p)
	case *ast.Value:
		return b.valueFunction(e)
	case *ast.Row:
		return b.row(e, p)
	case *ast.Array:
		return b.bindWithArgs(e, p, e.Elems, func(x []expr.Expr) (expr.Expr, error) { return expr.NewArray(b.Context, x...) })
	case *ast.Subscript:
		return b.subscript(e, p)
	case *ast.Subquery:
		x, err := b.scalarQuery(e, p)
		return b.dedupeSubquery(e, p, x, err)
	case *ast.Exists:
		x, err := b.exists(e, p)
		return b.dedupeSubquery(e, p, x, err)
	case *ast.ArraySubquery:
		x, err := b.arrayQuery(e, p)
		return b.dedupeSubquery(e, p, x, err)
	case *ast.Grouping:
		return b.grouping(e, p)
	}
	return nil, b.unsupportedExprError(e)
}

// countNode counts one bound expression and checks for cancellation and memory limits. A statement with more than
// expr.MaxNodes expressions is rejected, because it could not be sent to a partition.
func (b *Binder) countNode() error {
	if b.exprCount++; b.exprCount > expr.MaxNodes {
		return pgerror.New("54001", "statement is too complex").WithHint("A statement can have at most %d expressions.", expr.MaxNodes)
	}
	if err := b.reserveCountedMemory(); err != nil {
		return err
	}
	if b.rebindingCTE {
		b.countMemory(2 * nodeBytes) // once for binding, once for planning
		if b.reboundExprs++; b.reboundExprs > maxReboundExprs {
			return pgerror.New("54001", "statement is too complex").
				WithHint("A WITH query that refers to an outer query is planned again for each subquery that references it.")
		}
	}
	return b.Interrupted()
}

// Interrupted returns an error if the statement has been canceled or has timed out. It costs a few nanoseconds.
func (b *Binder) Interrupted() error {
	if b.Context.Err() != nil {
		return context.Cause(b.Context)
	}
	return nil
}

// unsupportedExprError returns the error for an expression that is unsupported or not allowed in its context.
func (b *Binder) unsupportedExprError(e ast.Expr) error {
	switch e := e.(type) {
	case *ast.Default:
		return pgerror.New(pgerror.SyntaxError, "DEFAULT is not allowed in this context").At(e.Position())
	case nil:
		return pgerror.New(pgerror.InternalError, "an expression is missing")
	default:
		return pgerror.NotSupported("this expression").At(e.Position())
	}
}

func (b *Binder) exprs(list []ast.Expr, p *ClauseContext) ([]expr.Expr, error) {
	out := make([]expr.Expr, len(list))
	for i, e := range list {
		var err error
		if out[i], err = b.Expr(e, p); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// bindWithArgs binds args and passes them to make, which builds the expression for n. It attaches a position to any
// error.
func (b *Binder) bindWithArgs(n ast.Expr, p *ClauseContext, args []ast.Expr, make func([]expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	bound, err := b.exprs(args, p)
	if err != nil {
		return nil, err
	}
	x, err := make(bound)
	if err != nil {
		return nil, withErrorPosition(withMismatchPosition(err, typesOf(bound), args), n, args)
	}
	return x, nil
}

func (b *Binder) literal(l *ast.Literal) (expr.Expr, error) {
	switch l.Kind {
	case ast.Null:
		return expr.NewNull(), nil
	case ast.Bool:
		return expr.NewBool(l.Text == "true"), nil
	case ast.String:
		if n := b.storedNames; n != nil && n.onLiteral != nil {
			return b.literals.WithObserver(func(v datum.Datum, t datum.Type) { n.onLiteral(l, v, t) }).String(l.Text), nil
		}
		return b.literals.String(l.Text), nil
	case ast.Integer:
		if n, err := strconv.ParseInt(l.Text, 10, 64); err == nil {
			if int64(int32(n)) == n {
				return expr.NewConst(datum.NewInt(n), datum.Int4), nil
			}
			return expr.NewConst(datum.NewInt(n), datum.Int8), nil
		}
		fallthrough
	case ast.Numeric:
		d, err := datum.ParseText(l.Text, datum.Numeric, &b.format)
		if err != nil {
			return nil, err
		}
		return expr.NewConst(d, datum.Numeric), nil
	case ast.Bits:
		return expr.NewConst(datum.NewByteString(l.Text), datum.Bit), nil
	}
	d, err := datum.ParseText("x"+l.Text, datum.Bit, &b.format) // ast.HexBits
	return expr.NewConst(d, datum.Bit), err
}

func (b *Binder) param(e *ast.Param, p *ClauseContext) (expr.Expr, error) {
	if p.NoParams != nil {
		err := *p.NoParams
		return nil, err.At(e.Position())
	}
	if e.Number < 1 || b.Config.NoParams {
		return nil, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", e.Number).At(e.Position())
	}
	x, err := b.params.Param(e.Number - 1)
	if err != nil {
		return nil, At(err, e)
	}
	if e.Number <= len(b.Config.Params) {
		if d, array := b.Config.domainOf(b.Config.Params[e.Number-1]); d != nil {
			return b.applyDomainChecks(x, b.useDomain(d, array))
		}
	}
	return x, nil
}

func (b *Binder) columnRef(e *ast.ColumnRef, p *ClauseContext) (expr.Expr, error) {
	if len(e.Parts) == 0 {
		return nil, pgerror.New(pgerror.SyntaxError, "a star is not allowed here").At(e.Position())
	}
	s := p.Scope
	if s == nil {
		s = &Scope{}
	}
	if e.Star { // outside a select list, t.* means the whole row of t
		if x, err := b.wholeRow(e, s); x != nil || err != nil {
			return x, err
		}
		_, _, err := b.findRelation(s, e.Parts, e)
		return nil, err
	}
	c, in, err := b.findColumn(s, e)
	if isUndefinedColumn(err) && len(e.Parts) == 1 && p.NoColumns == nil {
		if x, failed := b.wholeRow(e, s); x != nil || failed != nil {
			return x, failed
		}
	}
	if p.NoColumns != nil && (in == s || p.Scope == nil) {
		err := *p.NoColumns
		return nil, err.At(e.Position())
	}
	if err != nil {
		pe := pgerror.As(err)
		if pe != nil && pe.Code == pgerror.UndefinedColumn {
			b.suggestColumns(pe, s, e)
		}
		if p.hintTable != nil && len(e.Parts) == 1 && pe != nil {
			if _, there := ColumnByName(p.hintTable, ast.Ident{Name: e.Parts[0]}); there == nil {
				pe.WithHint("There is a column named %q in table %q, but it cannot be referenced from this part of the query.", e.Parts[0], p.hintTable.Name)
			}
		}
		return nil, err
	}
	return b.correlate(b.reference(c, e), in, s)
}

// Condition binds a boolean expression. what names the construct in error messages.
func (b *Binder) Condition(e ast.Expr, what string, p *ClauseContext) (expr.Expr, error) {
	x, err := b.Expr(e, p)
	if err != nil {
		return nil, err
	}
	boolean, err := expr.CoerceBool(x, what)
	if pe := pgerror.As(err); pe != nil {
		pe.At(startPosition(e))
	}
	return boolean, err
}
