package planner

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/dialect"
)

// prepare is SQL's PREPARE, which is in a text.
func (s *Session) prepare(ctx context.Context, p *ast.Prepare, source string) error {
	if s.statements[p.Name] != nil {
		return errStatementExists(p.Name)
	}
	st := &statement{name: p.Name, text: p.Text, sql: true}
	types := bind.New(ctx, bind.Config{Catalog: s.catalog(), Path: s.now.path.schemas})
	for _, n := range p.Types {
		t, domain, err := types.TypeOrDomain(n)
		if err = cmp.Or(err, types.Interrupted()); err != nil {
			return err
		}
		if domain == nil {
			t = t.WithMod(-1) // PostgreSQL, too, reads char(3) as bpchar here
		} else {
			t = domain.Type()
		}
		st.declared = append(st.declared, t)
	}
	// Positions in the tree count from the PREPARE; a plan of the bare text would
	// count from there.
	if err := s.analyzeTree(ctx, st, p.Statement); err != nil {
		return err
	}
	if st.deferred {
		return pgerror.NotSupported("PREPARE of this statement").At(p.Position())
	}
	st.tree = nil // parsed from its own text when it is planned anew
	return s.keep(ctx, st, source)
}

// prepared returns the statement that an EXECUTE names, and its parameters.
func (r *running) prepared(ctx context.Context, x *ast.Execute) (*statement, []datum.Datum, error) {
	st := r.s.statements[x.Name]
	if st == nil {
		return nil, nil, errNoStatement(x.Name)
	}
	if _, nested := st.tree.(*ast.Execute); nested {
		// It could execute itself, without end.
		return nil, nil, pgerror.NotSupported("EXECUTE of a statement that is an EXECUTE itself").At(x.Position())
	}
	if len(x.Args) != len(st.about.Params) {
		return nil, nil, pgerror.New(pgerror.SyntaxError, "wrong number of parameters for prepared statement \"%s\"", x.Name).
			WithDetail("Expected %d parameters but got %d.", len(st.about.Params), len(x.Args))
	}
	params, err := r.s.arguments(ctx, x.Args, st.about.Params)
	return st, params, shift(err, r.st.offset)
}

// preparedQuery is prepared for a statement that has to be a query, which is read anew.
func (r *running) preparedQuery(ctx context.Context, x *ast.Execute) (*ast.Select, []datum.Type, []datum.Datum, error) {
	st, params, err := r.prepared(ctx, x)
	if err != nil {
		return nil, nil, nil, err
	}
	tree, err := dialect.Parse(ctx, st.text)
	if err != nil {
		return nil, nil, nil, err
	}
	query, ok := tree.(*ast.Select)
	if !ok {
		return nil, nil, nil, pgerror.New(pgerror.WrongObjectType, "prepared statement is not a SELECT")
	}
	return query, st.about.Params, params, nil
}

// executePrepared is SQL's EXECUTE: it becomes the execution of the statement
// that it names.
func (r *running) executePrepared(ctx context.Context, x *ast.Execute) error {
	s := r.s
	st, params, err := r.prepared(ctx, x)
	if err != nil {
		return err
	}
	if st.tree == nil && st.text == "" {
		r.result, r.columns = &kept{}, nil
		return nil
	}
	inner := *st
	inner.offset = 0
	in := running{s: s, st: &inner, params: params}
	if err := in.start(ctx); err != nil {
		return err
	}
	if s.reweigh(ctx, st, inner.plan) == nil { // a plan that there is no room for is made anew next time
		st.plan, st.snap, st.settings, st.literals = inner.plan, inner.snap, inner.settings, inner.literals
	}
	r.result, r.columns, r.plan = &nested{in}, in.columns, in.plan
	return nil
}

// nested is the result of a statement that another one executes.
type nested struct{ running }

// Next returns the next row.
func (n *nested) Next(ctx context.Context) ([]datum.Datum, bool, error) { return n.next(ctx) }

// Tag is the inner statement's.
func (n *nested) Tag(rows int64) string { return n.result.Tag(rows) }

// Close ends the inner statement.
func (n *nested) Close() { n.close() }

// arguments evaluates the arguments of EXECUTE, as SELECT would, and casts them
// to the parameters' types.
func (s *Session) arguments(ctx context.Context, args []ast.Expr, types []datum.Type) ([]datum.Datum, error) {
	if len(args) == 0 {
		return nil, nil
	}
	query := &ast.Select{}
	for i, a := range args {
		if text, ok := a.(*ast.Literal); ok && text.Kind == ast.String && types[i].Mod >= 0 { // of a domain, whose modifier says what it means
			format := *s.now.format
			format.Meter = &valueMeter{ctx: ctx}
			value, err := datum.ParseText(text.Text, types[i], &format)
			if err != nil {
				return nil, bind.At(err, a)
			}
			written := datum.AppendTextLong(nil, &value, types[i], &format, format.Meter)
			if err := datum.Spent(format.Meter, len(written)); err != nil {
				return nil, err
			}
			a = &ast.Literal{Pos: text.Pos, Kind: ast.String, Text: string(written)}
		}
		query.Items = append(query.Items, ast.SelectItem{Expr: &ast.Cast{X: a, Type: nameOf(s.catalog(), types[i])}})
	}
	p, err := bind.Statement(ctx, query, bind.Config{
		Catalog: s.catalog(), Path: s.now.path.schemas, Policies: s.backend.deps.Policies,
		Format: s.now.format, Database: s.start.Database, Reserve: s.reserve,
	})
	if err != nil {
		return nil, err
	}
	x, err := s.backend.deps.Executor.Start(ctx, p, nil, s.now.settings, nil)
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

// nameOf is the name of a type in a tree.
func nameOf(snap *catalog.Snapshot, t datum.Type) ast.TypeName {
	name := ast.TypeName{Name: t.Name()}
	if elem, ok := t.Elem(); ok {
		name = ast.TypeName{Name: elem.Name(), Bounds: []int32{-1}}
	}
	if d := snap.Type(t); d != nil {
		name.Schema, name.Name = snap.SchemaName(d.Schema), d.Name
	}
	return name
}

// deallocate is DEALLOCATE.
func (s *Session) deallocate(d *ast.Deallocate) (string, error) {
	if d.All {
		for name := range s.statements {
			if name != "" {
				s.forget(name)
			}
		}
		return "DEALLOCATE ALL", nil
	}
	if d.Name == "" || !s.forget(d.Name) {
		return "", errNoStatement(d.Name)
	}
	return "DEALLOCATE", nil
}
