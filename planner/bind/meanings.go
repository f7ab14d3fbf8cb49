package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// Meanings are what the parts of a query were bound to, for who writes the query anew.
type Meanings struct {
	Query *ast.Select
	// Bound are its expressions, and Columns what its names stand for: several for a star.
	Bound   map[ast.Expr]expr.Expr
	Columns map[*ast.ColumnRef][]Referent
	// Tables are those in its FROMs, but for queries of WITH and relations of the system.
	Tables map[*ast.Table]*catalog.Table
	// Sequences are the sequences in its FROMs.
	Sequences map[*ast.Table]object.OID
	// Names are those of the columns of each item of a FROM, and of those that a join has merged.
	Names  map[ast.TableExpr][]string
	Merged map[*ast.Join][]string

	binder     *Binder
	selections map[*ast.Select]*selection
	items      map[*relation]ast.TableExpr
	owners     map[logical.ColumnID]Referent
	replace    func(ast.Expr) (expr.Expr, error) // while Again is at work
}

// Referent is a column of an item of FROM.
type Referent struct {
	From ast.TableExpr // nil: it is made of columns of several
	Name string        // that it has now; empty: the whole row
	Type datum.Type
}

// ViewMeanings binds the query of a view.
func ViewMeanings(ctx context.Context, view *catalog.Table, c Config) (*Meanings, error) {
	b := New(ctx, c)
	s, _, err := b.enterView(view) // it is not left: Again reads literals as the view does
	if err != nil {
		return nil, err
	}
	return b.meaningsOf(s)
}

// QueryMeanings binds the text of a query.
func QueryMeanings(ctx context.Context, text string, c Config) (*Meanings, error) {
	b := New(ctx, c)
	stmt, err := b.parse(text)
	if err != nil {
		return nil, err
	}
	s, ok := stmt.(*ast.Select)
	if !ok {
		return nil, b.refused(nil)
	}
	return b.meaningsOf(s)
}

func (b *Binder) meaningsOf(s *ast.Select) (*Meanings, error) {
	b.meanings = &Meanings{
		Query: s, Bound: map[ast.Expr]expr.Expr{}, Columns: map[*ast.ColumnRef][]Referent{}, Tables: map[*ast.Table]*catalog.Table{},
		Names: map[ast.TableExpr][]string{}, Merged: map[*ast.Join][]string{},
		binder: b, selections: map[*ast.Select]*selection{}, items: map[*relation]ast.TableExpr{}, owners: map[logical.ColumnID]Referent{},
	}
	_, err := b.query(s, nil, nil)
	return b.meanings, err
}

// Output are the names and types of the columns of a query, or of one within it.
func (m *Meanings) Output(s *ast.Select) (names []string, types []datum.Type) {
	if sel := m.selections[s]; sel != nil {
		for i := range sel.items {
			names, types = append(names, sel.items[i].name), append(types, sel.items[i].x.Type())
		}
	}
	return names, types
}

// Again binds an expression once more, without a scope. replace is asked first for each part of it: where that gives
// nil the part is bound as ever.
func (m *Meanings) Again(e ast.Expr, replace func(ast.Expr) (expr.Expr, error)) (expr.Expr, error) {
	around := m.replace
	defer func() { m.replace = around }()
	m.replace = replace
	return m.binder.Expr(e, &Clause{})
}

// expr is Binder.expr.
func (m *Meanings) expr(e ast.Expr, p *Clause) (x expr.Expr, err error) {
	if err := m.binder.growBy(nodeBytes); err != nil {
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
		if r, _, err := m.binder.findRelation(p.Scope, ref.Parts, ref); err == nil && m.items[r] != nil && !r.scalar {
			m.Columns[ref] = []Referent{{From: m.items[r], Type: x.Type()}}
		}
	}
	return x, nil
}

// The methods that follow do nothing where m is nil.

func (m *Meanings) noteSelection(s *ast.Select, sel *selection) {
	if m != nil {
		m.selections[s] = sel
	}
}

func (m *Meanings) noteTable(e *ast.Table, t *catalog.Table) {
	if m != nil {
		m.Tables[e] = t
	}
}

func (m *Meanings) noteSequence(e *ast.Table, sequence object.OID) {
	if m == nil {
		return
	}
	if m.Sequences == nil {
		m.Sequences = map[*ast.Table]object.OID{}
	}
	m.Sequences[e] = sequence
}

func (m *Meanings) noteItem(e ast.TableExpr, r *relation) {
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
			m.owners[c.index] = m.referent(r, c)
		}
	}
}

func (m *Meanings) noteMerged(e *ast.Join, r *relation) {
	if m == nil {
		return
	}
	m.Merged[e] = nil
	for _, c := range r.columns {
		m.Merged[e] = append(m.Merged[e], c.name)
	}
}

// noteColumn notes the column that a name stands for, or one more of a star.
func (m *Meanings) noteColumn(ref *ast.ColumnRef, r *relation, c scopeColumn, before int) {
	if m != nil {
		m.Columns[ref] = append(slices.Clip(m.Columns[ref][:before]), m.referent(r, c))
	}
}

func (m *Meanings) referent(r *relation, c scopeColumn) Referent {
	item := m.items[r]
	if _, plain := c.x.(*expr.Column); item == nil && plain { // of USING
		return m.owners[c.index]
	}
	if e, ok := item.(*ast.Table); ok && m.Tables[e] != nil && c.attr > 0 && e.Columns == nil {
		c.name = m.Tables[e].Columns[c.attr-1].Name
	}
	return Referent{item, c.name, c.typ}
}
