package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Describe binds a stored text in order to print it. It does not bind the views and policies that the text reads, so the result
// is the same for every role.
func Describe(ctx context.Context, text catalog.StoredText, c bind.Config) (*bind.Bindings, error) {
	m, err := describe(ctx, text, c, nil)
	return m, resolve.WithoutPosition(err)
}

func describe(ctx context.Context, text catalog.StoredText, c bind.Config, onField func(resolve.NamedField)) (*bind.Bindings, error) {
	c.Params, c.Routine = nil, nil
	if text.Routine != nil {
		c.Routine = bind.BodyScope(c.Catalog, text.Routine, text.Names[0].Name)
	}
	b := New(ctx, c)
	b.Names.Describing = true
	sql := text.Query(c.Catalog)
	if text.IsCondition() {
		sql = bind.ConditionQuery(sql)
	}
	stmt, err := b.Views.Parse(catalog.AsQuery(sql))
	if err != nil {
		return nil, err
	}
	format, err := b.Views.FormatOf(text.View)
	if err != nil {
		return nil, err
	}
	n, literals := b.Names.NamesOf(text.View), expr.NewLiteralParser(format)
	n.OnField, n.InRoutine = onField, text.Routine != nil
	if text.IsCondition() {
		condition := stmt.(*ast.Select).Items[0].Expr
		m := b.Record(condition, n)
		_, err = b.Security.PolicyExpr(condition, text.Table, n, literals)
		return m, err
	}
	m := b.Record(stmt, n)
	m.Returns = catalog.AsQuery(sql) != sql
	b.Views.EnterStoredText(n, literals)
	_, err = b.Statement(ctx, stmt)
	return m, err
}

// SelectsField reports whether a stored text selects a field of the composite type of.
func SelectsField(ctx context.Context, text catalog.StoredText, c bind.Config, of datum.Type, name string) (selects bool) {
	onField := func(f resolve.NamedField) { selects = selects || f.Of.Is(of) && f.Name == name }
	_, _ = describe(ctx, text, c, onField) // a text that is invalid already must not prevent a change
	return selects
}

// BindDefiningQuery binds the query of CREATE VIEW, CREATE MATERIALIZED VIEW or CREATE TABLE AS and returns its
// columns, renamed according to names. If t is a view, it also returns the query's bindings.
func (b *Binder) BindDefiningQuery(t *catalog.Table, s *ast.Select, names []ast.Ident) ([]bind.QueryColumn, *bind.Bindings, error) {
	n := resolve.NewRecordingNames(t)
	define := b.BindViewDefinition
	if t.View != nil {
		b.Record(s, n)
	} else if s.With != nil && slices.ContainsFunc(s.With.Tables, bind.ChangesData) {
		define = b.describeOnly
	}
	q, err := define(s, n)
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names[:min(len(names), len(q.Columns))] {
		q.Columns[i].Name = name.Name
	}
	columns := make([]bind.QueryColumn, len(q.Columns))
	for i, c := range q.Columns {
		columns[i] = bind.QueryColumn{Column: c, Collation: bind.DerivationAt(q.Collations, i).AsColumn(), Domain: q.Domains.At(i)}
	}
	return columns, b.Names.Recorded[n], nil
}

// describeOnly binds a data-modifying query only to determine its result columns. It adds nothing to the plan
// except the required schema privileges.
func (b *Binder) describeOnly(s *ast.Select, _ *resolve.StoredNames) (bind.BoundQuery, error) {
	separate := New(b.Context, b.Config)
	q, err := separate.Queries.Query(s, nil, nil)
	b.Privileges.RequireSchemasOf(separate.Privileges.Required)
	return q, err
}

// UpdatableViewColumns returns the indexes of the updatable columns of a new view. If the view is not updatable,
// the error explains why.
func (b *Binder) UpdatableViewColumns(v *catalog.Table) ([]int, error) {
	defer b.Privileges.SetAside()()
	defer b.OmitFromPlan()()
	w, err := b.dml.resolveUpdatableView(v, &ast.Table{Name: ast.TableName{Name: v.Name}}, "insert into", func(t *catalog.Table) logical.ColumnID { return 0 })
	if err != nil {
		return nil, err
	}
	var list []int
	for i, c := range w.views[0].columns {
		if c >= 0 && !v.Columns[i].Hidden {
			list = append(list, i)
		}
	}
	return list, nil
}

// BodyStatement binds a statement of the standard body of a new routine.
func (b *Binder) BodyStatement(r *catalog.Routine, text string) (*bind.Bindings, error) {
	stmt, err := b.Views.Parse(catalog.AsQuery(text))
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	c := b.Config
	c.Params, c.NoRowSecurity, c.Routine = nil, false, bind.BodyScope(c.Catalog, r, r.Name)
	separate := New(b.Context, c)
	n := resolve.NewRecordingNames(&catalog.Table{Name: r.Name})
	n.InRoutine, separate.Names.Stored = true, n
	m := separate.Record(stmt, n)
	m.Returns = catalog.AsQuery(text) != text
	if _, err := separate.Statement(b.Context, stmt); err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	n.NoteColumns(separate.Privileges.Required)
	m.OmitUnnamedKeys()
	b.Privileges.RequireSchemasOf(separate.Privileges.Required)
	return m, nil
}
