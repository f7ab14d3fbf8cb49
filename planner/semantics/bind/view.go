package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// viewBinder switches the other binders between the client's statement and SQL text that is stored in the catalog.
//
// A view is stored as text and bound again for each statement that reads it. Its query is treated like a subquery in
// FROM. Privileges and row-level security on the underlying tables are checked for the view's owner, or for the
// current role if the view has security_invoker.
type viewBinder struct {
	ctx        context.Context
	config     *Config
	budget     *Budget
	names      *Resolver
	privileges *Privileges
	exprs      *ExprBinder
	queries    *queryBinder
	ctes       *cteBinder
	security   *rowSecurityBinder

	expanding []*catalog.Table // the stack of views and tables whose stored text is being bound
}

// maxExpansionDepth limits how deeply views and row security policies can be nested through the relations that they
// read.
const maxExpansionDepth = 100

// viewColumns returns the columns of a view, numbered from base.
func viewColumns(t *catalog.Table, base logical.ColumnID) []scopeColumn {
	var columns []scopeColumn
	for i, c := range t.Columns {
		if !c.Hidden {
			columns = append(columns, scopeColumn{name: c.Name, typ: c.Type, index: base + len(columns), table: t.OID, attr: uint16(i + 1),
				collation: columnCollation(&c)})
		}
	}
	return columns
}

// query binds the query of a view.
func (b *viewBinder) query(t *catalog.Table) (q boundQuery, err error) {
	if b.names.describing {
		return emptyViewQuery(t), nil
	}
	s, back, err := b.enter(t)
	if err != nil {
		return q, err
	}
	defer back()
	if q, err = b.queries.query(s, nil, nil); err != nil {
		return q, WithoutPosition(err)
	}
	q.logical.SecurityBarrier = q.logical.SecurityBarrier || t.View.Barrier
	return q, checkViewColumns(t, &q)
}

// enter parses a view's query and switches the binder to the view's names, settings and owner. The caller must call
// the returned function to restore the previous state.
func (b *viewBinder) enter(t *catalog.Table) (s *ast.Select, back func(), err error) {
	v := t.View
	switch {
	case slices.Contains(b.expanding, t):
		return nil, nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in rules for relation \"%s\"", t.Name)
	case len(b.expanding) == maxExpansionDepth:
		return nil, nil, pgerror.New("54001", "views are nested more than %d levels deep", maxExpansionDepth)
	}
	if err := b.budget.countView(); err != nil {
		return nil, nil, err
	}
	for _, n := range v.Names[1:] {
		if b.config.Catalog.TableByOID(n.Table) == nil {
			return nil, nil, pgerror.New(pgerror.UndefinedTable, "a relation used by view \"%s\" no longer exists", t.Name)
		}
	}
	format, err := b.formatOf(v)
	if err != nil {
		return nil, nil, err
	}
	stmt, err := b.parse(v.Query(b.config.Catalog))
	if err != nil {
		return nil, nil, WithoutPosition(err)
	}
	b.expanding = append(b.expanding, t)
	leave := b.enterStoredText(b.names.namesOf(v), expr.NewLiteralParser(format))
	owner := t.OID
	if v.Invoker && !b.names.stored.withinRecording {
		owner = 0 // the current role, even below a view that runs as its owner
	}
	restoreOwner := b.privileges.actAsOwner(owner)
	return stmt.(*ast.Select), func() {
		leave()
		restoreOwner()
		b.expanding = b.expanding[:len(b.expanding)-1]
	}, nil
}

// formatOf returns the format in which the literals of v were written.
func (b *viewBinder) formatOf(v *catalog.View) (f *datum.Format, err error) {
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
func (b *viewBinder) storedTextFormat() *datum.Format {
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
func checkViewColumns(t *catalog.Table, q *boundQuery) error {
	columns := viewColumns(t, 0)
	if len(columns) != len(q.columns) {
		return pgerror.New(pgerror.InternalError, "columns of view \"%s\" do not match its query", t.Name)
	}
	for i, c := range columns {
		if q.columns[i].Type != c.typ {
			return pgerror.New(pgerror.DatatypeMismatch, "type of column \"%s\" of view \"%s\" has changed", c.name, t.Name).
				WithHint("Use CREATE OR REPLACE VIEW to recreate the view.")
		}
	}
	return nil
}

// enterStoredText prepares to bind a view query or row security condition. It hides the enclosing statement's WITH
// queries and parameters, which stored text must not see. The returned function restores the previous state. n is
// nil for the source of an inlined function, whose names are not pinned.
func (b *viewBinder) enterStoredText(n *storedNames, literals *expr.LiteralParser) (back func()) {
	with, around, read, params := b.ctes.scope, b.names.stored, b.exprs.literals, b.exprs.params
	if n != nil {
		n.withinRecording = around != nil && (around.recording || around.withinRecording)
	}
	b.ctes.scope, b.names.stored, b.exprs.literals, b.exprs.params = nil, n, literals, expr.NewParamTypes(nil)
	return func() {
		b.ctes.scope, b.names.stored, b.exprs.literals, b.exprs.params = with, around, read, params
	}
}

// parse parses SQL text stored in the catalog and accounts for the memory of its syntax tree.
func (b *viewBinder) parse(text string) (ast.Statement, error) {
	if err := b.budget.reserveMemory(len(text) * textBytes); err != nil {
		return nil, err
	}
	return b.config.Parse(b.ctx, text)
}
