package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// QueryBindings records what each node of a query's syntax tree was bound to. The deparser uses it to turn the
// query back into SQL text.
type QueryBindings struct {
	Query *ast.Select
	// Bound maps each expression to its bound form. Columns maps each column reference to the columns that it
	// denotes. A * can denote several columns.
	Bound   map[ast.Expr]expr.Expr
	Columns map[*ast.ColumnRef][]ColumnOrigin
	// Tables maps the table references in FROM clauses to their descriptors. It omits WITH queries and system
	// relations.
	Tables map[*ast.Table]*catalog.Table
	// Sequences maps the references to sequences in FROM clauses to their OIDs.
	Sequences map[*ast.Table]object.OID
	// Routines maps the calls of user-defined functions and aggregates to their OIDs.
	Routines map[*ast.Call]object.OID
	// Names holds the column names of each FROM item. Merged holds the names of the columns that each USING or
	// NATURAL join merges.
	Names  map[ast.TableExpr][]string
	Merged map[*ast.Join][]string

	binder     *ExprBinder
	selections map[*ast.Select]*selectBuilder
	items      map[*scopeRelation]ast.TableExpr
	origins    map[logical.ColumnID]ColumnOrigin
	replace    func(ast.Expr) (expr.Expr, error) // set while Rebind is running
}

// ColumnOrigin identifies a column of a FROM item.
type ColumnOrigin struct {
	From ast.TableExpr // nil if the column is computed from several items
	Name string        // the column's current name; empty for a whole-row reference
	Type datum.Type
}

// BindViewQuery binds a view's stored query and returns its bindings.
func BindViewQuery(ctx context.Context, view *catalog.Table, c Config) (*QueryBindings, error) {
	b := New(ctx, c)
	s, _, err := b.views.enter(view) // stay in the view's context, so Rebind parses literals with its settings
	if err != nil {
		return nil, err
	}
	return b.recordBindings(s)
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

// BindQueryText parses and binds a query and returns its bindings.
func BindQueryText(ctx context.Context, text string, c Config) (*QueryBindings, error) {
	b := New(ctx, c)
	stmt, err := b.views.parse(text)
	if err != nil {
		return nil, err
	}
	s, ok := stmt.(*ast.Select)
	if !ok {
		return nil, unsupportedExprError(nil)
	}
	return b.recordBindings(s)
}

func (b *Binder) recordBindings(s *ast.Select) (*QueryBindings, error) {
	m := b.startBindings(s)
	_, err := b.queries.query(s, nil, nil)
	return m, err
}

// startBindings makes b record the bindings of s, which the caller then binds.
func (b *Binder) startBindings(s *ast.Select) *QueryBindings {
	m := &QueryBindings{
		Query: s, Bound: map[ast.Expr]expr.Expr{}, Columns: map[*ast.ColumnRef][]ColumnOrigin{}, Tables: map[*ast.Table]*catalog.Table{},
		Names: map[ast.TableExpr][]string{}, Merged: map[*ast.Join][]string{}, Routines: map[*ast.Call]object.OID{},
		binder: &b.Exprs, selections: map[*ast.Select]*selectBuilder{}, items: map[*scopeRelation]ast.TableExpr{}, origins: map[logical.ColumnID]ColumnOrigin{},
	}
	b.Exprs.bindings, b.columns.bindings, b.queries.bindings = m, m, m
	return m
}

// Output returns the names and types of the output columns of s, which is the query or one of its subqueries.
func (m *QueryBindings) Output(s *ast.Select) (names []string, types []datum.Type) {
	if sel := m.selections[s]; sel != nil {
		for i := range sel.items {
			names, types = append(names, sel.items[i].name), append(types, sel.items[i].x.Type())
		}
	}
	return names, types
}

// Rebind binds e again, without any columns in scope. It first passes each subexpression to the replace callback. A
// non-nil result is used as the subexpression's bound form. After a nil result, the subexpression is bound normally.
func (m *QueryBindings) Rebind(e ast.Expr, replace func(ast.Expr) (expr.Expr, error)) (expr.Expr, error) {
	around := m.replace
	defer func() { m.replace = around }()
	m.replace = replace
	return m.binder.Expr(e, &ClauseContext{})
}

// expr wraps ExprBinder.expr and records the result.
func (m *QueryBindings) expr(e ast.Expr, p *ClauseContext) (x expr.Expr, err error) {
	if err := m.binder.budget.reserveMemory(nodeBytes); err != nil {
		return nil, err
	}
	if m.replace != nil {
		if x, err = m.replace(e); x != nil || err != nil {
			return x, err
		}
		return m.binder.expr(e, p)
	}
	if x, err = m.binder.expr(e, p); err != nil {
		return nil, err
	}
	m.Bound[e] = x
	if ref, ok := e.(*ast.ColumnRef); ok && m.Columns[ref] == nil {
		if r, _, err := m.binder.columns.findRelation(p.Scope, ref.Parts, ref); err == nil && m.items[r] != nil && !r.scalar {
			m.Columns[ref] = []ColumnOrigin{{From: m.items[r], Type: x.Type()}}
		}
	}
	return x, nil
}

// The note methods below do nothing if m is nil.

func (m *QueryBindings) noteSelection(s *ast.Select, sel *selectBuilder) {
	if m != nil {
		m.selections[s] = sel
	}
}

func (m *QueryBindings) noteTable(e *ast.Table, t *catalog.Table) {
	if m != nil {
		m.Tables[e] = t
	}
}

func (m *QueryBindings) noteSequence(e *ast.Table, sequence object.OID) {
	if m == nil {
		return
	}
	if m.Sequences == nil {
		m.Sequences = map[*ast.Table]object.OID{}
	}
	m.Sequences[e] = sequence
}

func (m *QueryBindings) noteItem(e ast.TableExpr, r *scopeRelation) {
	if m == nil {
		return
	}
	m.items[r], m.Names[e] = e, nil
	_, join := e.(*ast.Join)
	for _, c := range r.columns {
		if !c.hidden {
			m.Names[e] = append(m.Names[e], c.name)
		}
		if !join {
			m.origins[c.index] = m.columnOrigin(r, c)
		}
	}
	for i := len(r.columns); r.table == nil && i < len(r.currentColumns); i++ { // a function's result has gained fields
		m.Names[e] = append(m.Names[e], r.currentColumns[i].name)
	}
}

func (m *QueryBindings) noteMerged(e *ast.Join, r *scopeRelation) {
	if m == nil {
		return
	}
	m.Merged[e] = nil
	for _, c := range r.columns {
		m.Merged[e] = append(m.Merged[e], c.name)
	}
}

// noteColumn records a column that ref denotes. A * denotes several columns and needs one call for each. The last
// argument is the number of columns that earlier calls recorded for ref.
func (m *QueryBindings) noteColumn(ref *ast.ColumnRef, r *scopeRelation, c scopeColumn, before int) {
	if m != nil {
		m.Columns[ref] = append(slices.Clip(m.Columns[ref][:before]), m.columnOrigin(r, c))
	}
}

func (m *QueryBindings) columnOrigin(r *scopeRelation, c scopeColumn) ColumnOrigin {
	item := m.items[r]
	if _, plain := c.x.(*expr.Column); item == nil && plain { // a column merged by USING
		return m.origins[c.index]
	}
	if e, ok := item.(*ast.Table); ok && m.Tables[e] != nil && c.attr > 0 && e.Columns == nil {
		c.name = m.Tables[e].Columns[c.attr-1].Name
	}
	return ColumnOrigin{item, c.name, c.typ}
}
