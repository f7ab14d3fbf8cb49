package planner

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// prepare executes the SQL statement PREPARE.
func (r *statementRun) prepare(ctx context.Context, p *ast.Prepare) error {
	s := r.s
	if s.statements.Get(p.Name) != nil {
		return prepared.ErrExists(p.Name)
	}
	st := &prepared.Statement{Name: p.Name, Text: p.Text, FromSQL: true}
	types := dml.New(ctx, s.planner.BindConfig(ctx, st, s.names.Snapshot()))
	for _, n := range p.Types {
		t, domain, err := types.Names.TypeOrDomain(n)
		if err = cmp.Or(types.Privileges.ErrorOr(err), types.Budget.Interrupted()); err != nil {
			return err
		}
		if domain == nil {
			t = t.WithMod(-1) // PostgreSQL also treats char(3) as bpchar here
		} else {
			t = domain.Type()
		}
		st.Declared = append(st.Declared, t)
	}
	// Analyze the existing tree, whose positions are relative to the PREPARE. Parsing the inner text again would
	// make error positions relative to that text.
	if err := s.planner.AnalyzeTree(ctx, st, p.Statement); err != nil {
		return err
	}
	if st.Deferred {
		return pgerror.NotSupported("PREPARE of this statement").At(p.Position())
	}
	st.Tree = nil // replanning parses the statement's own text
	return s.statements.Store(ctx, st, r.st.Text)
}

// resolvePrepared returns the prepared statement that an EXECUTE names, and the values of its parameters.
func (r *statementRun) resolvePrepared(ctx context.Context, x *ast.Execute) (*prepared.Statement, []datum.Datum, error) {
	st := r.s.statements.Get(x.Name)
	if st == nil {
		return nil, nil, prepared.ErrNotFound(x.Name)
	}
	if _, nested := st.Tree.(*ast.Execute); nested {
		// Reject a prepared EXECUTE, because it could name itself and recurse forever.
		return nil, nil, pgerror.NotSupported("EXECUTE of a statement that is an EXECUTE itself").At(x.Position())
	}
	if len(x.Args) != len(st.Description.Params) {
		return nil, nil, pgerror.New(pgerror.SyntaxError, "wrong number of parameters for prepared statement \"%s\"", x.Name).
			WithDetail("Expected %d parameters but got %d.", len(st.Description.Params), len(x.Args))
	}
	params, err := r.s.evaluateArguments(ctx, x.Args, st.Description.Params)
	return st, params, prepared.ShiftErrorPosition(txnblock.AsConflict(err), r.st.Offset) // a restart would repeat the writes of functions
}

// preparedQuery is like resolvePrepared, but requires the statement to be a SELECT and returns a freshly parsed
// syntax tree.
func (r *statementRun) preparedQuery(ctx context.Context, x *ast.Execute) (*ast.Select, []datum.Type, []datum.Datum, error) {
	st, params, err := r.resolvePrepared(ctx, x)
	if err != nil {
		return nil, nil, nil, err
	}
	tree, err := dialect.Parse(ctx, st.Text)
	if err != nil {
		return nil, nil, nil, err
	}
	query, ok := tree.(*ast.Select)
	if !ok {
		return nil, nil, nil, pgerror.New(pgerror.WrongObjectType, "prepared statement is not a SELECT")
	}
	return query, st.Description.Params, params, nil
}

// executePrepared executes the SQL statement EXECUTE. It starts the named statement and adopts its result.
func (r *statementRun) executePrepared(ctx context.Context, x *ast.Execute) error {
	s := r.s
	st, params, err := r.resolvePrepared(ctx, x)
	if err != nil {
		return err
	}
	if st.Tree == nil && st.Text == "" {
		r.result, r.columns = &portals.StaticResult{}, nil
		return nil
	}
	inner := *st
	inner.Offset = 0
	in := statementRun{s: s, st: &inner, params: params}
	if err := in.start(ctx); err != nil {
		return err
	}
	if s.statements.AdjustPlanMemory(ctx, st, inner.Plan) == nil { // without memory for the new plan, replan next time
		st.Plan, st.Snap, st.Settings, st.Literals = inner.Plan, inner.Snap, inner.Settings, inner.Literals
	}
	r.result, r.columns, r.plan = &nestedResult{in}, in.columns, in.plan
	return nil
}

// nestedResult is the result of a statement that runs inside another statement, such as EXECUTE.
type nestedResult struct{ statementRun }

// Next returns the next row.
func (n *nestedResult) Next(ctx context.Context) ([]datum.Datum, bool, error) { return n.next(ctx) }

// Tag returns the inner statement's command tag.
func (n *nestedResult) Tag(rows int64) string { return n.result.Tag(rows) }

// Close ends the inner statement.
func (n *nestedResult) Close() { n.close() }

// evaluateArguments evaluates the arguments of EXECUTE like a select list and casts them to the parameter types.
func (s *Session) evaluateArguments(ctx context.Context, args []ast.Expr, types []datum.Type) ([]datum.Datum, error) {
	if len(args) == 0 {
		return nil, nil
	}
	query := &ast.Select{}
	for i, a := range args {
		if text, ok := a.(*ast.Literal); ok && text.Kind == ast.String && types[i].Mod >= 0 { // a domain's type modifier affects how the text is parsed
			format := *s.settings.Derived.Format
			format.Meter = &sessionenv.CancellationMeter{Ctx: ctx}
			value, err := datum.ParseText(text.Text, types[i], &format)
			if err != nil {
				return nil, resolve.At(err, a)
			}
			written := datum.AppendTextMetered(nil, &value, types[i], &format, format.Meter)
			if err := datum.ChargeBytes(format.Meter, len(written)); err != nil {
				return nil, err
			}
			a = &ast.Literal{Pos: text.Pos, Kind: ast.String, Text: string(written)}
		}
		query.Items = append(query.Items, ast.SelectItem{Expr: &ast.Cast{X: a, Type: astTypeName(s.names.Snapshot(), types[i])}})
	}
	p, err := s.planner.BindTo(ctx, &prepared.Statement{Tree: query, Values: []datum.Datum{}}, s.names.Snapshot())
	if err != nil {
		return nil, err
	}
	x, err := s.backend.deps.Executor.Start(ctx, p, nil, s.settings.Derived.Execution, nil)
	if err != nil {
		return nil, err
	}
	defer x.Close()
	row, ok, err := x.Next(ctx)
	if err != nil || !ok {
		return nil, err
	}
	return append([]datum.Datum(nil), row...), nil
}

// astTypeName returns the syntax tree node that names a type.
func astTypeName(snap *catalog.Snapshot, t datum.Type) ast.TypeName {
	name := ast.TypeName{Name: t.Name()}
	if elem, ok := t.Elem(); ok {
		name = ast.TypeName{Name: elem.Name(), Bounds: []int32{-1}}
	}
	if d := snap.Type(t); d != nil {
		name.Schema, name.Name = snap.SchemaName(d.Schema), d.Name
	}
	return name
}

// explainedExecute returns the EXECUTE inside an EXPLAIN EXECUTE, or nil for any other statement.
func explainedExecute(tree ast.Statement) *ast.Execute {
	e, ok := tree.(*ast.Explain)
	if !ok {
		return nil
	}
	x, _ := e.Statement.(*ast.Execute)
	return x
}

// explainPrepared executes EXPLAIN for the prepared statement that x names, with x's arguments as parameter values.
func (r *statementRun) explainPrepared(ctx context.Context, x *ast.Execute) error {
	st, params, err := r.resolvePrepared(ctx, x)
	if err != nil {
		return err
	}
	explain := *r.st.Tree.(*ast.Explain)
	if explain.Statement, err = dialect.Parse(ctx, st.Text); err != nil {
		return err
	}
	if _, nested := explain.Statement.(*ast.Explain); nested || explain.Statement == nil {
		return pgerror.NotSupported("EXPLAIN of this statement").At(x.Position())
	}
	in := statementRun{s: r.s, st: &prepared.Statement{Text: r.st.Text, Tree: &explain, Deferred: true, Declared: st.Description.Params}, params: params}
	if err := in.start(ctx); err != nil {
		return err
	}
	r.s.tx.Replay.Disable() // as with EXECUTE, the name may later refer to another statement
	r.result, r.columns, r.plan = &nestedResult{in}, in.columns, in.plan
	return nil
}
