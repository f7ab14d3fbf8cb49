package bind

import (
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A call of an SQL function whose body is one expression is replaced by that expression. The result usually consists of
// built-in functions, so that partitions can evaluate it, and the statement needs no transaction of its own. The catalog
// only stores calls, so replacing a function takes effect everywhere.

// The limits of inlining. A call beyond them is executed as usual.
const (
	maxInlinedCalls  = 1000 // in one statement
	maxInlinedDepth  = 8
	MaxInlinedSource = 2048 // bytes
	maxInlinedNodes  = 512  // of a body, including the calls that are inlined in it
	maxRepeatedNodes = 10   // of an argument that the body uses more than once
)

// Inliner holds the state that a statement shares with the binders of the inlined bodies.
type Inliner struct {
	calls  int
	active []object.OID // the functions whose bodies are being bound
	// uncacheable is true if an inlined query has a literal that depends on the time or the catalog.
	uncacheable bool
}

// inlineOrCall returns the expression that computes a call of a function that returns one value.
func (b *ExprBinder) inlineOrCall(d *catalog.Definition, call *expr.RoutineCall) expr.Expr {
	if b.Config.Rules.Enabled(rule.InlineFunction) && b.mayInline(d, call) {
		if x := b.inline(d, call); x != nil {
			rule.InlineFunction.Record()
			return x
		}
	}
	b.NoteCall(call.Volatility)
	return call
}

// mayMatchIndex reports whether an index calls the function d. The statement's calls must then keep their stored form.
func (b *ExprBinder) mayMatchIndex(d *catalog.Definition) bool {
	return slices.ContainsFunc(b.Names.Tables, func(t *catalog.Table) bool { return t.IndexesCall(d.OID) })
}

// mayInline makes the checks that do not need the function's body.
func (b *ExprBinder) mayInline(d *catalog.Definition, call *expr.RoutineCall) bool {
	r, in := d.Routine, b.Inliner
	isRow := func(t datum.Type) bool { return t.Kind() == datum.KindRecord || t.Is(datum.RecordArray) }
	switch {
	case in == nil || b.Names.IsForDefinition():
		return false
	case r.Language != "sql" || r.SecurityDefiner || len(r.Settings) > 0:
		return false
	case r.Returns.Domain != 0 || call.Domains != "" || isRow(call.Typ) || call.Typ.Is(datum.Void):
		return false
	case in.calls >= maxInlinedCalls || len(in.active) >= maxInlinedDepth || len(r.Source) > MaxInlinedSource || slices.Contains(in.active, d.OID):
		return false
	case r.Body != nil && (len(r.Body.Statements) != 1 || len(r.Body.Statements[0].AsStored()) > MaxInlinedSource):
		return false
	case b.mayMatchIndex(d):
		return false
	}
	return !slices.ContainsFunc(call.Args, func(x expr.Expr) bool { return isRow(x.Type()) || expr.VolatilityOf(x) == expr.Volatile })
}

// inline returns the function's body with the arguments of call substituted, or nil if that is not equivalent to the
// call. An error in the body is left for the call to report.
func (b *ExprBinder) inline(d *catalog.Definition, call *expr.RoutineCall) expr.Expr {
	b.Inliner.calls++
	b.Inliner.active = append(b.Inliner.active, d.OID)
	defer func() { b.Inliner.active = b.Inliner.active[:len(b.Inliner.active)-1] }()

	inner, body := b.BindBody(d.Routine, call)
	if body == nil || expr.Size(body) > maxInlinedNodes || expr.VolatilityOf(body) > call.Volatility || inner.Exprs.Literals.DependsOnTimeOrCatalog() {
		return nil
	}
	uses := make([]int, len(call.Args))
	x, err := expr.Rewrite(body, func(x expr.Expr) (expr.Expr, error) {
		if c, ok := x.(*expr.Column); ok {
			uses[c.Index]++
			return call.Args[c.Index], nil
		}
		return x, nil
	})
	if err != nil || x.Type() != call.Typ || d.Routine.Strict && len(uses) > 0 && (slices.Contains(uses, 0) || !isStrict(body)) {
		return nil
	}
	for i, arg := range call.Args {
		if expr.HasSubquery(arg) || uses[i] > 1 && (expr.Size(arg) > maxRepeatedNodes || expr.HasRoutine(arg)) { // a subquery may be volatile
			return nil
		}
	}
	b.Budget.CountMemory(expr.Size(body) * maxRepeatedNodes * resolve.NodeBytes)
	b.Adopt(inner)
	return x
}

// BindBody binds the body of an SQL function with a separate binder. In the result, column i stands for argument i. The
// result is nil unless the body is one valid expression without subqueries.
func (b *ExprBinder) BindBody(r *catalog.Routine, call *expr.RoutineCall) (*Binder, expr.Expr) {
	c := b.Config
	inner := New(b.Ctx, Config{
		Environment: resolve.Environment{Catalog: c.Catalog, Database: c.Database, SearchPath: c.SearchPath, TempSchema: c.TempSchema, Role: c.Role},
		Format:      c.Format, Parse: c.Parse, NoParams: true, Reserve: c.Reserve,
	})
	params := &ScopeRelation{Name: r.Name}
	var stmt ast.Statement
	var err error
	if r.Body != nil {
		params.Name = r.Body.Statements[0].Names[0].Name
		stmt, err = inner.EnterBodyStatement(r.Body.Statements[0])
	} else {
		stmt, err = c.Parse(b.Ctx, r.Source)
	}
	s, ok := stmt.(*ast.Select)
	if err != nil || !ok || !isOneExpression(s) {
		return nil, nil
	}
	p := &ClauseContext{Scope: &Scope{Relations: []*ScopeRelation{params}}, NoSubqueries: pgerror.NotSupported("inlining a subquery")}
	for _, a := range r.Args {
		if i := len(p.arguments); a.Mode.IsInput() {
			params.Columns = append(params.Columns, ScopeColumn{Name: a.Name, Typ: call.Args[i].Type(), Index: i, Collation: implicitCollation(call.Collation)})
			p.arguments = append(p.arguments, expr.NewColumn(i, call.Args[i].Type(), a.Name))
			params.Columns[i].Known = inner.Names.followed(checked.OfType(a.Type))
		}
	}
	inner.Exprs.Inliner = b.Inliner
	defer inner.Exprs.RowTypes.release()
	x, err := inner.Exprs.Expr(s.Items[0].Expr, p)
	if err != nil || IsStar(s.Items[0].Expr) {
		return nil, nil
	}
	if x, err = expr.Coerce(x, call.Typ, expr.Assignment); err != nil {
		return nil, nil
	}
	return inner, x
}

// isOneExpression reports whether s has one output column and no other clause.
func isOneExpression(s *ast.Select) bool {
	return len(s.Items) == 1 && reflect.DeepEqual(*s, ast.Select{Pos: s.Pos, Items: s.Items})
}

// isStrict reports whether x is NULL whenever one of its columns is.
func isStrict(x expr.Expr) bool {
	strict := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Cast, *expr.Not:
		case *expr.Call:
			strict = strict && (x.Fn.Strict || !expr.HasColumns(x))
		default:
			strict = strict && !expr.HasColumns(x)
		}
		return strict && expr.HasColumns(x)
	})
	return strict
}

// Adopt adds the dependencies and the required privileges of an inlined body to the statement.
func (b *ExprBinder) Adopt(inner *Binder) {
	from, to := &inner.Names, b.Names
	for _, ref := range from.Definitions {
		if !slices.Contains(to.Definitions, ref) {
			to.Definitions = append(to.Definitions, ref)
		}
	}
	to.Schemas, to.SearchPathMisses = append(to.Schemas, from.Schemas...), append(to.SearchPathMisses, from.SearchPathMisses...)
	for _, t := range from.Tables {
		to.DependOnTable(t)
	}
	for name := range from.LookedUp {
		to.Overloads(name)
	}
	for _, n := range inner.Privileges.Required {
		to.Privileges.Record(n)
	}
	b.Routines |= inner.Exprs.Routines
	b.CallsVolatile = b.CallsVolatile || inner.Exprs.CallsVolatile
	b.ChangesSequences = b.ChangesSequences || inner.Exprs.ChangesSequences
	b.optimizer.ChangesSettings = b.optimizer.ChangesSettings || inner.Exprs.optimizer.ChangesSettings
}
