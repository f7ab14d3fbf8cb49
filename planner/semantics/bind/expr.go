package bind

import (
	"cmp"
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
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
	series *SetReturningCalls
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
	// SelectsRows means that the clause may supply the keys of a scan. Its subqueries count as having no effect until
	// transform.AllowEffectsInKeys has seen the table that they apply to.
	SelectsRows bool
	// PrefersArrays binds IN, ANY and ALL with an uncorrelated subquery as a comparison with an array, which partitions can
	// evaluate.
	PrefersArrays bool
	// HintTable is a table whose columns are out of scope here but are likely to be referenced by mistake. It is
	// used only for an error hint.
	HintTable *catalog.Table
	// arguments holds the values of $1, $2 and so on in the body of a function that is being inlined.
	arguments []expr.Expr
}

// ExprBinder binds scalar expressions. It owns the statement's parameter types and row types, and parses its
// literals.
type ExprBinder struct {
	Ctx        context.Context
	Config     *Config
	Budget     *resolve.Budget
	Names      *Resolver
	Columns    *ColumnBinder
	Subqueries *SubqueryBinder
	ctes       *CTEBinder
	optimizer  *core.Planner
	Inliner    *Inliner // nil if calls must be preserved, because the expression may be stored

	CallsVolatile bool            // see plan.Plan.CallsVolatile
	Routines      plan.RoutineUse // see plan.Plan.Routines
	variables     []plan.Variable // see plan.Plan.Variables
	targetUses    int             // the number of references to the variable RoutineScope.SuffixOf

	ChangesSequences bool // see NoteStateChanges
	SettingCalls     settingCalls

	format     datum.Format // the session's settings for parsing literals
	RowTypes   rowTypeRegistry
	collations collationBinder
	// The literals and params fields are replaced while a view query or row security condition is being bound; see
	// ViewBinder.EnterStoredText.
	Literals *expr.LiteralParser
	params   *expr.ParamTypes

	versionChecked map[expr.Expr]bool // the subexpressions that checkVersion has visited
}

// NoteRoutine records that the statement may call a user-defined routine. See
// plan.Plan.Routines.
func (b *ExprBinder) NoteRoutine(v expr.Volatility) {
	b.Routines.Add(v)
	b.optimizer.ChangesSettings = b.optimizer.ChangesSettings || v == expr.Volatile
}

// Expr binds an expression. The result has type unknown if it is a literal or parameter whose type the context has
// not yet determined.
func (b *ExprBinder) Expr(e ast.Expr, p *ClauseContext) (expr.Expr, error) {
	if err := b.Budget.EnterExpr(); err != nil {
		return nil, err
	}
	defer b.Budget.LeaveExpr()
	var x expr.Expr
	var err error
	outer := b.collations.inputs
	b.collations.inputs = nil
	outerXmin := b.Columns.system.enter()
	if m := b.Names.Bindings(); m != nil {
		x, err = m.expr(e, p)
	} else {
		x, err = b.expr(e, p)
	}
	if err != nil {
		b.collations.inputs = outer
		return x, err
	}
	if x, err = b.collations.finish(e, x, outer); err != nil {
		return nil, resolve.At(err, e)
	}
	if err := b.Columns.system.leave(e, x, outerXmin); err != nil {
		return nil, resolve.At(err, e)
	}
	if err := b.Names.CheckExtensionType(x.Type()); err != nil {
		return nil, resolve.At(err, e)
	}
	b.finishDomain(e, x)
	return x, b.checkVersion(x, e)
}

func (b *ExprBinder) expr(e ast.Expr, p *ClauseContext) (expr.Expr, error) {
	switch e := e.(type) {
	case *ast.Literal:
		x, err := b.literal(e)
		return x, resolve.At(err, e)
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
		return b.Subqueries.dedupe(e, p, x, err)
	case *ast.AnyAll:
		x, err := b.anyAll(e, p)
		return b.Subqueries.dedupe(e, p, x, err)
	case *ast.Case:
		return b.caseExpr(e, p.withoutSetReturning("CASE"))
	case *ast.Coalesce:
		return b.bindWithArgs(e, p.withoutSetReturning("COALESCE"), e.Args, func(x []expr.Expr) (expr.Expr, error) { return expr.NewCoalesce(b.Ctx, x...) })
	case *ast.NullIf:
		build := func(x []expr.Expr) (expr.Expr, error) { return expr.NewNullIf(x[0], x[1]) }
		return b.bindWithArgs(e, p, []ast.Expr{e.L, e.R}, b.implyingEquality("NULLIF", build))
	case *ast.MinMax:
		return b.bindWithArgs(e, p, e.Args, func(x []expr.Expr) (expr.Expr, error) { return b.minMax(e, x) })
	case *ast.Cast:
		return b.cast(e, p)
	case *ast.Collate:
		return b.collate(e, p)
	case *ast.Call:
		return b.call(e, p)
	case *ast.Value:
		return valueFunction(e)
	case *ast.Row:
		return b.row(e, p)
	case *ast.Array:
		return b.bindWithArgs(e, p, e.Elems, func(x []expr.Expr) (expr.Expr, error) { return expr.NewArray(b.Ctx, x...) })
	case *ast.Subscript:
		return b.subscript(e, p)
	case *ast.Subquery:
		x, err := b.Subqueries.scalarQuery(e, p)
		return b.Subqueries.dedupe(e, p, x, err)
	case *ast.Exists:
		x, err := b.Subqueries.exists(e, p)
		return b.Subqueries.dedupe(e, p, x, err)
	case *ast.ArraySubquery:
		x, err := b.Subqueries.arrayQuery(e, p)
		return b.Subqueries.dedupe(e, p, x, err)
	case *ast.Grouping:
		return b.grouping(e, p)
	}
	return nil, unsupportedExprError(e)
}

// unsupportedExprError returns the error for an expression that is unsupported or not allowed in its context.
func unsupportedExprError(e ast.Expr) error {
	switch e := e.(type) {
	case *ast.Default:
		return pgerror.New(pgerror.SyntaxError, "DEFAULT is not allowed in this context").At(e.Position())
	case nil:
		return pgerror.New(pgerror.InternalError, "an expression is missing")
	default:
		return pgerror.NotSupported("this expression").At(e.Position())
	}
}

func (b *ExprBinder) list(list []ast.Expr, p *ClauseContext) ([]expr.Expr, error) {
	out := make([]expr.Expr, len(list))
	for i, e := range list {
		var err error
		if out[i], err = b.Expr(e, p); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// bindWithArgs binds args and passes the results to the make callback, which builds the expression for n. It
// attaches a position to any error.
func (b *ExprBinder) bindWithArgs(n ast.Expr, p *ClauseContext, args []ast.Expr, make func([]expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	bound, err := b.list(args, p)
	if err != nil {
		return nil, err
	}
	x, err := make(bound)
	if err != nil {
		return nil, resolve.WithErrorPosition(resolve.WithMismatchPosition(err, resolve.TypesOf(bound), args), n, args)
	}
	return x, nil
}

func (b *ExprBinder) literal(l *ast.Literal) (expr.Expr, error) {
	switch l.Kind {
	case ast.Null:
		return expr.NewNull(), nil
	case ast.Bool:
		return expr.NewBool(l.Text == "true"), nil
	case ast.String:
		if m := b.Names.Bindings(); m != nil {
			return m.stringLiteral(l), nil
		}
		return b.Literals.String(l.Text), nil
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

func (b *ExprBinder) param(e *ast.Param, p *ClauseContext) (expr.Expr, error) {
	if 1 <= e.Number && e.Number <= len(p.arguments) {
		c := &p.Scope.Relations[0].Columns[e.Number-1]
		b.collations.inputs = c.Collation
		b.Columns.NoteDomain(p.arguments[e.Number-1], c.Known)
		return p.arguments[e.Number-1], nil
	}
	if p.NoParams != nil {
		err := *p.NoParams
		return nil, err.At(e.Position())
	}
	if b.Config.Routine != nil {
		return b.numberedVariable(e, p.Scope)
	}
	if e.Number < 1 || b.Config.NoParams {
		return nil, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", e.Number).At(e.Position())
	}
	x, err := b.params.Param(e.Number - 1)
	if err != nil {
		return nil, resolve.At(err, e)
	}
	if e.Number <= len(b.Config.Params) {
		if d, array := b.Config.domainOf(b.Config.Params[e.Number-1]); d != nil {
			return b.applyDomainChecks(x, b.Names.UseDomain(d, array))
		}
	}
	return x, nil
}

func (b *ExprBinder) columnRef(e *ast.ColumnRef, p *ClauseContext) (expr.Expr, error) {
	if len(e.Parts) == 0 {
		return nil, pgerror.New(pgerror.SyntaxError, "a star is not allowed here").At(e.Position())
	}
	s := p.Scope
	if s == nil {
		s = &Scope{}
	}
	if x, err := b.variable(e, s); x != nil || err != nil {
		return x, err
	}
	if e.Star { // outside a select list, t.* means the whole row of t
		if x, err := b.wholeRow(e, s); x != nil || err != nil {
			return x, err
		}
		_, _, err := b.Columns.findRelation(s, e.Parts, e)
		return nil, err
	}
	c, in, err := b.Columns.findColumn(s, e)
	if isUndefinedColumn(err) && len(e.Parts) == 1 && p.NoColumns == nil {
		if x, failed := b.wholeRow(e, s); x != nil || failed != nil {
			return x, failed
		}
	}
	if call := b.attributeCall(e, s, err); call != nil {
		return b.equivalent(e, call, p)
	}
	if p.NoColumns != nil && (in == s || p.Scope == nil) {
		err := *p.NoColumns
		return nil, err.At(e.Position())
	}
	if err != nil {
		pe := pgerror.As(err)
		if pe != nil && pe.Code == pgerror.UndefinedColumn {
			suggestColumns(pe, s, e)
		}
		if p.HintTable != nil && len(e.Parts) == 1 && pe != nil {
			if _, exists := ColumnByName(p.HintTable, ast.Ident{Name: e.Parts[0]}); exists == nil {
				pe.WithHint("There is a column named %q in table %q, but it cannot be referenced from this part of the query.", e.Parts[0], p.HintTable.Name)
			}
		}
		return nil, err
	}
	b.collations.inputs = c.Collation
	return b.Columns.correlate(b.Columns.reference(c, e), in, s)
}

// Condition binds a boolean expression. The string argument names the construct in error messages, for example
// "WHERE".
func (b *ExprBinder) Condition(e ast.Expr, what string, p *ClauseContext) (expr.Expr, error) {
	x, err := b.Expr(e, p)
	if err != nil {
		return nil, err
	}
	boolean, err := expr.CoerceBool(x, what)
	if pe := pgerror.As(err); pe != nil {
		pe.At(resolve.StartPosition(e))
	}
	if err == nil && p.SelectsRows {
		return expr.IgnoreSubqueryEffects(b.Ctx, boolean)
	}
	return boolean, err
}

// checkVersion rejects an expression that has a built-in function or type that is newer than the cluster's version. It
// does no work unless an upgrade is waiting to be finalized.
func (b *ExprBinder) checkVersion(x expr.Expr, at ast.Expr) (err error) {
	if b.Config.Catalog.Cluster.Has(expr.NewestBuiltins()) {
		return nil
	}
	if b.versionChecked == nil {
		b.versionChecked = make(map[expr.Expr]bool)
	}
	expr.Walk(x, func(x expr.Expr) bool {
		if err != nil || b.versionChecked[x] {
			return false
		}
		if expr.Size(x) > 1 { // a leaf is cheaper to check again than to remember
			b.versionChecked[x] = true
		}
		err = cmp.Or(b.Budget.Interrupted(), b.Names.CheckTypeVersion(x.Type()))
		for _, fn := range expr.OverloadsOf(x) {
			if err == nil && fn != nil {
				err = b.Names.CheckFunctionVersion(fn.ID, fn.Name)
			}
		}
		return err == nil
	})
	return resolve.At(err, at)
}
