package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ViewBinder switches the other binders between the client's statement and SQL text that is stored in the catalog.
//
// A view is stored as text and bound again for each statement that reads it. Its query is treated like a subquery in
// FROM. Privileges and row-level security on the underlying tables are checked for the view's owner, or for the
// current role if the view has security_invoker.
type ViewBinder struct {
	ctx        context.Context
	config     *Config
	budget     *resolve.Budget
	names      *Resolver
	privileges *resolve.Privileges
	exprs      *ExprBinder
	queries    *QueryBinder
	ctes       *CTEBinder
	security   *RowSecurityBinder

	expanding []*catalog.Table // the stack of views and tables whose stored text is being bound
}

// maxExpansionDepth limits how deeply views and row security policies can be nested through the relations that they
// read.
const maxExpansionDepth = 100

// ColumnsOfView returns the columns of a view, numbered from base.
func ColumnsOfView(t *catalog.Table, base logical.ColumnID) []ScopeColumn {
	var columns []ScopeColumn
	for i, c := range t.Columns {
		if !c.Hidden {
			columns = append(columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: base + len(columns), table: t.OID, Attr: uint16(i + 1),
				Collation: ColumnCollation(&c)})
		}
	}
	return columns
}

// Query binds the query of a view.
func (b *ViewBinder) Query(t *catalog.Table) (q BoundQuery, err error) {
	if b.names.Describing {
		return emptyViewQuery(t), nil
	}
	s, back, err := b.Enter(t)
	if err != nil {
		return q, err
	}
	defer back()
	if q, err = b.queries.Query(s, nil, nil); err != nil {
		return q, resolve.WithoutPosition(err)
	}
	q.Logical.SecurityBarrier = q.Logical.SecurityBarrier || t.View.Barrier
	return q, checkViewColumns(t, &q)
}

// Enter parses a view's query and switches the binder to the view's names, settings and owner. The caller must call
// the returned function to restore the previous state.
func (b *ViewBinder) Enter(t *catalog.Table) (s *ast.Select, back func(), err error) {
	v := t.View
	switch {
	case slices.Contains(b.expanding, t):
		return nil, nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in rules for relation \"%s\"", t.Name)
	case len(b.expanding) == maxExpansionDepth:
		return nil, nil, pgerror.New("54001", "views are nested more than %d levels deep", maxExpansionDepth)
	}
	if err := b.budget.CountView(); err != nil {
		return nil, nil, err
	}
	for _, n := range v.Names[1:] {
		if b.config.Catalog.TableByOID(n.Table) == nil {
			return nil, nil, pgerror.New(pgerror.UndefinedTable, "a relation used by view \"%s\" no longer exists", t.Name)
		}
	}
	format, err := b.FormatOf(v)
	if err != nil {
		return nil, nil, err
	}
	stmt, err := b.Parse(v.Query(b.config.Catalog))
	if err != nil {
		return nil, nil, resolve.WithoutPosition(err)
	}
	b.expanding = append(b.expanding, t)
	leave := b.EnterStoredText(b.names.NamesOf(v), expr.NewLiteralParser(format))
	owner := t.OID
	if v.Invoker && !b.names.Stored.WithinRecording {
		owner = 0 // the current role, even below a view that runs as its owner
	}
	restoreOwner := b.privileges.ActAsOwner(owner)
	return stmt.(*ast.Select), func() {
		leave()
		restoreOwner()
		b.expanding = b.expanding[:len(b.expanding)-1]
	}, nil
}

// FormatOf returns the format in which the literals of v were written.
func (b *ViewBinder) FormatOf(v *catalog.View) (f *datum.Format, err error) {
	f = b.storedTextFormat()
	f.DateOrder, f.IntervalStyle = v.DateOrder, v.IntervalStyle
	if v.Zone != "" {
		if f.Location, err = datum.ParseTimeZone(v.Zone); err != nil {
			return nil, pgerror.New(pgerror.InternalError, "time zone of \"%s\" is not recognized on this node", v.Names[0].Name)
		}
	}
	return f, nil
}

// storedTextFormat returns the format for parsing literals in SQL text stored in the catalog. It ignores the
// session's settings, but resolves object names through the session's datum.CatalogNames.
func (b *ViewBinder) storedTextFormat() *datum.Format {
	f := &datum.Format{}
	if b.config.Format != nil {
		f.Names, f.Labels = b.config.Format.Names, b.config.Format.Labels
	}
	if checked, ok := f.Names.(interface{ Stored() datum.CatalogNames }); ok { // readers need no USAGE on the schemas that the text names
		f.Names = checked.Stored()
	}
	return f
}

// checkViewColumns fails unless the view's query still returns the column types that the view was created with.
func checkViewColumns(t *catalog.Table, q *BoundQuery) error {
	columns := ColumnsOfView(t, 0)
	if len(columns) != len(q.Columns) {
		return pgerror.New(pgerror.InternalError, "columns of view \"%s\" do not match its query", t.Name)
	}
	for i, c := range columns {
		if q.Columns[i].Type != c.Typ {
			return pgerror.New(pgerror.DatatypeMismatch, "type of column \"%s\" of view \"%s\" has changed", c.Name, t.Name).
				WithHint("Use CREATE OR REPLACE VIEW to recreate the view.")
		}
	}
	return nil
}

// EnterStoredText prepares to bind a view query or row security condition. It hides the enclosing statement's WITH
// queries and parameters, which stored text must not see. The returned function restores the previous state. n is
// nil for the source of an inlined function, whose names are not pinned.
func (b *ViewBinder) EnterStoredText(n *resolve.StoredNames, literals *expr.LiteralParser) (back func()) {
	with, around, read, params := b.ctes.Scope, b.names.Stored, b.exprs.Literals, b.exprs.params
	if n != nil {
		n.WithinRecording = around != nil && (around.Recording || around.WithinRecording)
	}
	b.ctes.Scope, b.names.Stored, b.exprs.Literals, b.exprs.params = nil, n, literals, expr.NewParamTypes(nil)
	return func() {
		b.ctes.Scope, b.names.Stored, b.exprs.Literals, b.exprs.params = with, around, read, params
	}
}

// Parse parses SQL text stored in the catalog and accounts for the memory of its syntax tree.
func (b *ViewBinder) Parse(text string) (ast.Statement, error) {
	if err := b.budget.ReserveMemory(len(text) * resolve.TextBytes); err != nil {
		return nil, err
	}
	return b.config.Parse(b.ctx, text)
}
