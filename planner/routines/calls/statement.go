package calls

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// expressionPrefix turns an expression into a query.
const expressionPrefix = "SELECT "

// Evaluate implements routine.Host.
func (h *routineHost) Evaluate(ctx context.Context, src *routine.Statement, vars routine.Variables) (routine.Value, error) {
	defer h.stack.Frame.ReleaseMemory()
	v, _, err := h.evaluate(ctx, src, vars, nil)
	return v, h.note(inQuery(err, expressionPrefix, src.SQL))
}

// EvaluateSuffix implements routine.Host.
func (h *routineHost) EvaluateSuffix(ctx context.Context, src *routine.Statement, vars routine.Variables, slot int) (routine.Value, bool, error) {
	defer h.stack.Frame.ReleaseMemory()
	v, isSuffix, err := h.evaluate(ctx, src, vars, &slot)
	return v, isSuffix, h.note(inQuery(err, expressionPrefix, src.SQL))
}

func (h *routineHost) evaluate(ctx context.Context, src *routine.Statement, vars routine.Variables, suffixOf *int) (v routine.Value, isSuffix bool, err error) {
	scope := h.scope(src, vars)
	scope.IsExpression = true
	scope.SuffixOf = suffixOf
	st, err := h.prepare(ctx, src, expressionPrefix, scope)
	if err != nil {
		return v, false, err
	}
	if st.Plan == nil || st.Plan.Columns == nil {
		return v, false, pgerror.New(pgerror.SyntaxError, "query did not return data")
	}
	if n := len(st.Plan.Columns); n != 1 {
		return v, false, pgerror.New(pgerror.SyntaxError, "query returned %d columns", n)
	}
	if x := simpleExpression(st.Plan); x != nil {
		h.params, _ = scope.Values(h.params[:0], st.Plan)
		params, err := h.stack.Catalog.RefreshValues(ctx, h.params, st.Plan.Params)
		if err != nil {
			return v, false, err
		}
		domain := st.Plan.Domains.At(0)
		d, err := h.stack.evaluate(ctx, x, params)
		return routine.ValueOf(d, x.Type()).WithDomain(domain), st.Plan.ReturnsSuffix, err
	}
	result, err := h.run(ctx, st, scope, Demand{MaxRows: 2})
	if err != nil {
		return v, false, err
	}
	defer result.Close()
	if result.RowCount > 1 {
		return v, false, pgerror.New(pgerror.CardinalityViolation, "query returned more than one row")
	}
	row, ok, err := result.Next(ctx)
	if !ok {
		return routine.ValueOf(datum.Null, result.Columns.Types[0]).WithDomain(result.Domains.At(0)), result.IsSuffix, err
	}
	return routine.ValueOf(row[0], result.Columns.Types[0]).WithDomain(result.Domains.At(0)), result.IsSuffix, nil
}

// simpleExpression returns the expression that a query of one column computes, if it can be evaluated without an
// execution. It returns nil otherwise.
func simpleExpression(p *plan.Plan) expr.Expr {
	q, ok := p.Root.(*plan.Query)
	if !ok || p.Routines.Any() || len(p.Tables)+len(p.Subqueries)+len(p.Shared)+len(p.OuterParams)+len(p.LazyParams)+len(p.RequiredPrivileges) > 0 {
		return nil
	}
	switch stage := q.Stage.(type) {
	case *plan.Values:
		if len(stage.Rows) == 1 && len(stage.Rows[0]) == 1 {
			return stage.Rows[0][0]
		}
	case *plan.Project:
		if input, ok := stage.Input.(*plan.Values); ok && len(input.Rows) == 1 && len(input.Rows[0]) == 0 && len(stage.Exprs) == 1 {
			return stage.Exprs[0]
		}
	}
	return nil
}

// Execute implements routine.Host.
func (h *routineHost) Execute(ctx context.Context, src *routine.Statement, vars routine.Variables) (*routine.Result, error) {
	defer h.stack.Frame.ReleaseMemory()
	scope := h.scope(src, vars)
	if src.Dynamic {
		result, err := h.executeDynamic(ctx, src, scope)
		return result, h.note(err)
	}
	st, err := h.prepare(ctx, src, "", scope)
	if err != nil {
		return nil, h.note(inQuery(err, "", src.SQL))
	}
	result, err := h.run(ctx, st, scope, h.demandOf(src))
	return result, h.note(inQuery(err, "", src.SQL))
}

func (h *routineHost) demandOf(src *routine.Statement) Demand {
	return Demand{MaxRows: src.MaxRows, Loop: src.Loop, ReadsAhead: src.Loop && !h.nonAtomic}
}

// executeDynamic runs the statements of a string, and returns the result of the last one.
func (h *routineHost) executeDynamic(ctx context.Context, src *routine.Statement, scope *bind.RoutineScope) (*routine.Result, error) {
	if err := h.stack.Frame.PlanningMemory.Set(ctx, lexer.EstimateMemory(ctx, src.SQL)); err != nil {
		return nil, err
	}
	texts, err := lexer.Split(ctx, src.SQL)
	if err != nil {
		return nil, inQuery(err, "", src.SQL)
	}
	statements := make([]*prepared.Statement, len(texts))
	for i, t := range texts {
		if statements[i], err = parseNested(ctx, t.SQL); err != nil {
			return nil, inQuery(err, "", t.SQL)
		}
		statements[i].Cursor = src.Cursor
	}
	demand := h.demandOf(src)
	defer func(nonAtomic bool) { h.nonAtomic = nonAtomic }(h.nonAtomic)
	h.nonAtomic = false
	result := &routine.Result{Rows: &portals.StaticResult{}}
	for _, st := range statements {
		result.Close()
		if result, err = h.run(ctx, st, scope, demand); err != nil {
			return nil, inQuery(err, "", st.Text)
		}
	}
	return result, nil
}

func (h *routineHost) scope(src *routine.Statement, vars routine.Variables) *bind.RoutineScope {
	return &bind.RoutineScope{Variables: vars, Conflict: src.Conflict, Stored: src.Stored, Trigger: h.trigger, Collation: h.collation, MaxRows: src.MaxRows}
}

// parseNested parses a statement of a routine, and rejects the statements that a routine cannot run.
func parseNested(ctx context.Context, text string) (*prepared.Statement, error) {
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	st := &prepared.Statement{Text: text, Tree: tree, Deferred: true}
	if ast.ClassOf(tree).Subject == ast.TransactionSubject {
		return nil, pgerror.NotSupported("this transaction command in a function, procedure or DO block").
			WithHint("A PL/pgSQL procedure or DO block can run COMMIT and ROLLBACK, but not through EXECUTE. " +
				"Use a block with an EXCEPTION clause instead of a savepoint.")
	}
	switch tree.(type) {
	case nil:
		return nil, pgerror.New(pgerror.SyntaxError, "syntax error at end of input")
	case *ast.Copy, *ast.DeclareCursor:
		return nil, pgerror.NotSupported("%s in a function, procedure or DO block", commandName(st))
	}
	return st, nil
}

// topLevelCommand returns the name of a statement that PostgreSQL does not let a routine run, and "" for any other.
func topLevelCommand(tree ast.Statement) string {
	var name string
	rejected := true
	switch s := tree.(type) {
	case *ast.CreateDatabase:
		name = "CREATE DATABASE"
	case *ast.DropDatabase:
		name = "DROP DATABASE"
	case *ast.CreateIndex:
		name, rejected = "CREATE INDEX CONCURRENTLY", s.Concurrently
	case *ast.DropIndex:
		name, rejected = "DROP INDEX CONCURRENTLY", s.Concurrently
	case *ast.Vacuum:
		name, rejected = "VACUUM", !s.Analyze
	}
	if !rejected {
		return ""
	}
	return name
}

// commandName returns the first word of a statement, in upper case.
func commandName(st *prepared.Statement) string {
	if tokens, err := lexer.Tokens(context.Background(), st.Text); err == nil && len(tokens) > 0 {
		return strings.ToUpper(tokens[0].Text)
	}
	return "this statement"
}

// scopeFor returns the scope in which a statement is bound. As in PostgreSQL, DDL cannot refer to variables.
func scopeFor(tree ast.Statement, scope *bind.RoutineScope) *bind.RoutineScope {
	if as, ok := tree.(*ast.CreateTableAs); ok && as.Kind == ast.PlainTable || ast.ClassOf(tree).BindsEarly {
		return scope
	}
	return &bind.RoutineScope{}
}

// prepare returns the statement for prefix + src.SQL. Unless it is bound at execution, its plan is valid and matches
// the types of the variables.
func (h *routineHost) prepare(ctx context.Context, src *routine.Statement, prefix string, scope *bind.RoutineScope) (*prepared.Statement, error) {
	cached := h.plans.statement(src, func(c *cachedStatement) (ok bool) {
		ok = c.suits(h.trigger)
		if ok && c.Plan != nil {
			h.params, ok = scope.Values(h.params[:0], c.Plan)
		}
		return ok
	})
	isNew := cached == nil
	if isNew {
		if err := h.stack.Frame.PlanningMemory.Set(ctx, lexer.EstimateMemory(ctx, src.SQL)); err != nil {
			return nil, err
		}
		st, err := parseNested(ctx, prefix+src.SQL)
		if err != nil {
			return nil, err
		}
		st.Cursor = src.Cursor
		cached = newCachedStatement(st, h.trigger)
	}
	if ast.ClassOf(cached.Tree).BindsEarly {
		cached.Scope = scope
		_, err := h.stack.Planner.PlanFor(ctx, cached.Statement)
		cached.Scope = nil
		if err != nil {
			return nil, err
		}
	}
	if isNew && !src.Dynamic {
		cached.Normalized(ctx) // otherwise each sampled execution would compute it again, for its own copy of the statement
		h.plans.addStatement(src, cached, lexer.EstimateMemory(ctx, src.SQL)/4+cached.Plan.ExtraBytes())
	}
	return cached.Statement, nil
}

// Demand says how many of a statement's rows a routine will read. The fields are those of routine.Statement.
type Demand struct {
	MaxRows int64
	Loop    bool
	// ReadsAhead means that the loop fetches its rows in batches, because its routine cannot end the transaction.
	ReadsAhead bool
}

// run executes a statement.
func (h *routineHost) run(ctx context.Context, original *prepared.Statement, scope *bind.RoutineScope, demand Demand) (*routine.Result, error) {
	if what := topLevelCommand(original.Tree); what != "" {
		return nil, pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot be executed from a function", what)
	}
	h.steps.Yield()
	st := *original // a recursive call may replan the original
	st.Scope = scopeFor(st.Tree, scope)
	result, err := h.stack.Runner.Run(ctx, &st, h.nonAtomic && len(h.stack.Tx.Savepoints) == 0, demand)
	if err == nil && demand.Loop {
		result.Rows = loopRows{result.Rows, h}
	}
	return result, err
}

// loopRows reports the errors of a loop's rows to the host, because locking a row can end in a conflict.
type loopRows struct {
	routine.Rows
	host *routineHost
}

// Next implements routine.Rows.
func (r loopRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.Rows.Next(ctx)
	return row, ok, r.host.note(err)
}

// RowTypeOf converts result columns. It returns nil for nil.
func RowTypeOf(columns []session.Column) *datum.RowType {
	if columns == nil {
		return nil
	}
	row := &datum.RowType{Names: make([]string, len(columns)), Types: make([]datum.Type, len(columns))}
	for i := range columns {
		row.Names[i], row.Types[i] = columns[i].Name, columns[i].Type
	}
	return row
}

// SplitTag splits a command tag into the command and the row count. If the tag has no count, it returns rows.
func SplitTag(tag string, rows int64) (command string, count int64) {
	count, err := strconv.ParseInt(tag[strings.LastIndexByte(tag, ' ')+1:], 10, 64)
	if err != nil {
		return tag, rows
	}
	return strings.TrimRight(tag, " 0123456789"), count
}

// CheckStatement rejects a plan that the innermost routine must not run. It accepts every plan outside routines.
func (cs *Stack) CheckStatement(st *prepared.Statement, p *plan.Plan) error {
	if cs.top == nil {
		return nil
	}
	_, utility := p.Root.(*plan.Utility)
	if lock := p.RowLock(); cs.top.readOnly && (utility || !p.ReadOnly || p.Tag == plan.CallTag || lock != nil) {
		what := p.Tag
		switch {
		case utility:
			what = commandName(st)
		case lock != nil && what == "SELECT":
			what += " " + lock.Mode.String()
		}
		return pgerror.New(pgerror.FeatureNotSupported, "%s is not allowed in a non-volatile function", what)
	}
	redefined := portals.RedefinedTables(p, st.Tree)
	if c, ok := p.Root.(*plan.ChangeDefinitions); ok && c.TypeRewrite != nil { // a running statement would write values of the old type
		for _, a := range c.TypeRewrite.Tables {
			redefined = append(redefined, a.Spec.Base)
		}
	}
	for _, ref := range redefined {
		for f := cs.Frame.Outer; f != nil; f = f.Outer {
			if f.Starting != nil && f.Starting.Plan != nil && f.Starting.Plan.Routines.Any() && slices.ContainsFunc(f.Starting.Plan.Tables, portals.StoresRowsOf(ref)) {
				return portals.ErrTableInUse(p, ref)
			}
		}
	}
	return nil
}
