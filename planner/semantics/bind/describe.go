package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Describe binds a stored text in order to print it. It does not bind the views and policies that the text reads, so the result
// is the same for every role.
func Describe(ctx context.Context, text catalog.StoredText, c Config) (*Bindings, error) {
	m, err := describe(ctx, text, c, nil)
	return m, WithoutPosition(err)
}

func describe(ctx context.Context, text catalog.StoredText, c Config, onField func(namedField)) (*Bindings, error) {
	c.Params, c.Routine = nil, nil
	if text.Routine != nil {
		c.Routine = bodyScope(c.Catalog, text.Routine, text.Names[0].Name)
	}
	b := New(ctx, c)
	b.Names.describing = true
	sql := text.Query(c.Catalog)
	if text.IsCondition() {
		sql = conditionQuery(sql)
	}
	stmt, err := b.views.parse(catalog.AsQuery(sql))
	if err != nil {
		return nil, err
	}
	format, err := b.views.formatOf(text.View)
	if err != nil {
		return nil, err
	}
	n, literals := b.Names.namesOf(text.View), expr.NewLiteralParser(format)
	n.onField, n.inRoutine = onField, text.Routine != nil
	if text.IsCondition() {
		condition := stmt.(*ast.Select).Items[0].Expr
		m := b.record(condition, n)
		_, err = b.security.policyExpr(condition, text.Table, n, literals)
		return m, err
	}
	m := b.record(stmt, n)
	m.Returns = catalog.AsQuery(sql) != sql
	b.views.enterStoredText(n, literals)
	_, err = b.Statement(ctx, stmt)
	return m, err
}

// DescribeQuery is like Describe for the text of a query that is not stored.
func DescribeQuery(ctx context.Context, text string, c Config) (*Bindings, error) {
	b := New(ctx, c)
	b.Names.describing = true
	stmt, err := b.views.parse(text)
	if err != nil {
		return nil, err
	}
	s, ok := stmt.(*ast.Select)
	if !ok {
		return nil, unsupportedExprError(nil)
	}
	n := newRecordingNames(&catalog.Table{})
	m := b.record(s, n)
	_, err = b.bindViewDefinition(s, n)
	return m, err
}

// ViewColumns binds a view's stored query and returns its columns.
func ViewColumns(ctx context.Context, view *catalog.Table, c Config) ([]session.Column, error) {
	b := New(ctx, c)
	s, _, err := b.views.enter(view)
	if err != nil {
		return nil, err
	}
	q, err := b.queries.query(s, nil, nil)
	return q.columns, WithoutPosition(err)
}

// emptyViewQuery returns a query without meaning that has the columns of a view.
func emptyViewQuery(t *catalog.Table) boundQuery {
	q := boundQuery{logical: &logical.Select{From: &logical.ComputedRows{Stage: &plan.Values{Rows: [][]expr.Expr{nil}}}}}
	for _, c := range viewColumns(t, 0) {
		q.logical.Output = append(q.logical.Output, logical.Column{Expr: expr.NewConst(datum.Null, c.typ), Name: c.name})
		q.columns = append(q.columns, session.Column{Name: c.name, Type: c.typ})
		q.collations = append(q.collations, c.collation)
	}
	return q
}
