package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// DescribeQuery is like Describe for the text of a query that is not stored.
func DescribeQuery(ctx context.Context, text string, c Config) (*Bindings, error) {
	b := New(ctx, c)
	b.Names.Describing = true
	stmt, err := b.Views.Parse(text)
	if err != nil {
		return nil, err
	}
	s, ok := stmt.(*ast.Select)
	if !ok {
		return nil, unsupportedExprError(nil)
	}
	n := resolve.NewRecordingNames(&catalog.Table{})
	m := b.Record(s, n)
	_, err = b.BindViewDefinition(s, n)
	return m, err
}

// ViewColumns binds a view's stored query and returns its columns.
func ViewColumns(ctx context.Context, view *catalog.Table, c Config) ([]session.Column, error) {
	b := New(ctx, c)
	s, _, err := b.Views.Enter(view)
	if err != nil {
		return nil, err
	}
	q, err := b.Queries.Query(s, nil, nil)
	return q.Columns, resolve.WithoutPosition(err)
}

// emptyViewQuery returns a query without meaning that has the columns of a view.
func emptyViewQuery(t *catalog.Table) BoundQuery {
	q := BoundQuery{Logical: &logical.Select{From: &logical.ComputedRows{Stage: &plan.Values{Rows: [][]expr.Expr{nil}}}}}
	for _, c := range ColumnsOfView(t, 0) {
		q.Logical.Output = append(q.Logical.Output, logical.Column{Expr: expr.NewConst(datum.Null, c.Typ), Name: c.Name})
		q.Columns = append(q.Columns, session.Column{Name: c.Name, Type: c.Typ})
		q.Collations = append(q.Collations, c.Collation)
	}
	return q
}
