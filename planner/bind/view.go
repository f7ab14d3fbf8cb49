package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// A view is stored as text and bound again for each statement that reads it. Its query is treated like a subquery
// in FROM. Privileges and row-level security on the underlying tables are checked for the view's owner, or for the
// current role if the view has security_invoker.

// fromView binds a view in FROM.
func (b *Binder) fromView(f *fromClause, t *catalog.Table, e *ast.Table) (logical.Relation, error) {
	b.RequirePrivilege(t.OID, privilege.Select)
	q, err := b.viewQuery(t)
	if err != nil {
		return nil, err
	}
	first := b.optimizer.NewColumnIDs(len(q.columns) + 1) // the extra column is for isNullExtended
	r, err := b.tableRelation(t, e, first)
	if err != nil {
		return nil, err
	}
	rows := &logical.Subquery{Base: first, Query: q.logical}
	if b.viewLocks == nil {
		b.viewLocks = map[*logical.Subquery]catalog.RequiredPrivilege{}
	}
	b.viewLocks[rows] = catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass, Rights: privilege.Update, View: b.ownerView}
	return f.add(r, rows), nil
}

// viewColumns returns the columns of a view, numbered from base.
func viewColumns(t *catalog.Table, base logical.ColumnID) []scopeColumn {
	var columns []scopeColumn
	for i, c := range t.Columns {
		if !c.Hidden {
			columns = append(columns, scopeColumn{name: c.Name, typ: c.Type, index: base + len(columns), table: t.OID, attr: uint16(i + 1)})
		}
	}
	return columns
}

// viewQuery binds the query of a view.
func (b *Binder) viewQuery(t *catalog.Table) (q boundQuery, err error) {
	s, back, err := b.enterView(t)
	if err != nil {
		return q, err
	}
	defer back()
	if q, err = b.query(s, nil, nil); err != nil {
		return q, WithoutPosition(err)
	}
	q.logical.SecurityBarrier = q.logical.SecurityBarrier || t.View.Barrier
	return q, b.checkViewColumns(t, &q)
}

// maxViews limits the view expansions in one statement. Their number grows exponentially if each view reads the
// next one twice.
const maxViews = 1000

// enterView parses a view's query and switches the binder to the view's names, settings and owner. The caller must
// call back to restore the previous state.
func (b *Binder) enterView(t *catalog.Table) (s *ast.Select, back func(), err error) {
	v := t.View
	switch {
	case slices.Contains(b.expanding, t):
		return nil, nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in rules for relation \"%s\"", t.Name)
	case len(b.expanding) == maxExpansionDepth:
		return nil, nil, pgerror.New("54001", "views are nested more than %d levels deep", maxExpansionDepth)
	}
	if b.viewCount++; b.viewCount > maxViews {
		return nil, nil, pgerror.New("54001", "statement is too complex").
			WithDetail("The statement reads more than %d views, including views read by other views.", maxViews)
	}
	for _, n := range v.Names[1:] {
		if b.Config.Catalog.TableByOID(n.Table) == nil {
			return nil, nil, pgerror.New(pgerror.UndefinedTable, "a relation used by view \"%s\" no longer exists", t.Name)
		}
	}
	format := b.storedTextFormat()
	format.DateOrder, format.IntervalStyle = v.DateOrder, v.IntervalStyle
	if v.Zone != "" {
		if format.Location, err = datum.ParseTimeZone(v.Zone); err != nil {
			return nil, nil, pgerror.New(pgerror.InternalError, "time zone of view \"%s\" is not recognized on this node", t.Name)
		}
	}
	stmt, err := b.parse(v.Query(b.Config.Catalog, expr.QuoteIdent))
	if err != nil {
		return nil, nil, WithoutPosition(err)
	}
	b.expanding = append(b.expanding, t)
	leave := b.enterStoredText(b.relabeler.watch(&storedNames{tables: v.Names}, b.expanding), expr.NewLiteralParser(format))
	owner, conditions := b.ownerView, b.policyConditions
	b.ownerView, b.policyConditions = t.OID, nil
	if v.Invoker && !b.storedNames.withinRecording {
		b.ownerView = 0 // the current role, even below a view that runs as its owner
	}
	return stmt.(*ast.Select), func() {
		leave()
		b.ownerView, b.policyConditions = owner, conditions
		b.expanding = b.expanding[:len(b.expanding)-1]
	}, nil
}

// storedTextFormat returns the format for parsing literals in SQL text stored in the catalog. It ignores the
// session's settings, but resolves object names through the session's datum.CatalogNames.
func (b *Binder) storedTextFormat() *datum.Format {
	f := &datum.Format{}
	if b.Config.Format != nil {
		f.Names = b.Config.Format.Names
	}
	if checked, ok := f.Names.(interface{ Stored() datum.CatalogNames }); ok { // readers need no USAGE on the schemas that the text names
		f.Names = checked.Stored()
	}
	return f
}

// checkViewColumns fails unless the view's query still returns the column types that the view was created with.
func (b *Binder) checkViewColumns(t *catalog.Table, q *boundQuery) error {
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

// enterStoredText prepares to bind a view query or row security condition, in which the enclosing statement's WITH
// queries and parameters are not visible. The returned function restores the previous state.
func (b *Binder) enterStoredText(n *storedNames, literals *expr.LiteralParser) (back func()) {
	with, around, read, params := b.with, b.storedNames, b.literals, b.params
	n.withinRecording = around != nil && (around.recording || around.withinRecording)
	b.with, b.storedNames, b.literals, b.params = nil, n, literals, expr.NewParamTypes(nil)
	return func() { b.with, b.storedNames, b.literals, b.params = with, around, read, params }
}

// effectiveRole returns the role whose privileges and row security policies apply to the text being bound.
func (b *Binder) effectiveRole() object.RoleID {
	if b.ownerView == 0 {
		return b.Config.Role
	}
	return b.Config.Catalog.Entry(b.ownerView, catalog.TableClass).Owner
}

// textEdit is a place in a view's query that is not stored verbatim: an object name, which is stored as a
// reference, or a *, which is expanded.
type textEdit struct {
	at   int // 1-based character position
	use  catalog.NameReference
	star []string // the columns that a * expands to; nil for an object name
}

// noteUse records a reference to a table in the text.
func (n *storedNames) noteUse(e *ast.Table) {
	if n == nil || !n.recording {
		return
	}
	n.noteFrom(e, catalog.NameReference{Name: slices.IndexFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == e.Name.String() }) + 1})
}

// noteFrom records a reference to a table or sequence in FROM.
func (n *storedNames) noteFrom(e *ast.Table, u catalog.NameReference) {
	if n == nil || !n.recording {
		return
	}
	if e.Alias == "" {
		u.Alias = expr.QuoteIdent(e.Name.Name)
	}
	n.edits = append(n.edits, textEdit{at: e.Name.Position(), use: u})
}

// noteName records a reference to a user-defined type or an extension's function.
func (n *storedNames) noteName(at ast.Node, u catalog.NameReference) {
	if n != nil && n.recording {
		n.edits = append(n.edits, textEdit{at: at.Position(), use: u})
	}
}

// recordRegclassLiterals makes n record the regclass literals that name a table, view or sequence.
func (n *storedNames) recordRegclassLiterals(snap *catalog.Snapshot) *storedNames {
	n.onLiteral = func(l *ast.Literal, v datum.Datum, typ datum.Type) {
		if !typ.Is(datum.RegClass) {
			return
		}
		if _, ok := snap.RelationName(object.OID(v.Int())); ok {
			n.noteName(l, catalog.NameReference{Class: object.OID(v.Int())})
		}
	}
	return n
}

// withSequenceClass returns the arguments of a call. In a view or row security policy, it casts the literal in
// nextval('s') and related functions to regclass. Otherwise the name would be resolved in the search path of
// whichever session runs the query.
func (b *Binder) withSequenceClass(e *ast.Call, p *ClauseContext) []ast.Expr {
	if b.storedNames == nil && p.Sequences == nil || !expr.TakesSequence(e.Name) || len(e.Args) == 0 {
		return e.Args
	}
	l, ok := e.Args[0].(*ast.Literal)
	if !ok || l.Kind != ast.String {
		return e.Args
	}
	if p.Sequences != nil {
		*p.Sequences = append(*p.Sequences, l)
		return e.Args
	}
	class := &ast.Cast{Pos: l.Pos, X: l, Type: ast.TypeName{Pos: l.Pos, Schema: "pg_catalog", Name: "regclass"}}
	return append([]ast.Expr{class}, e.Args[1:]...)
}

// notePrimaryKeyDependency records that the query is valid only as long as t keeps its primary key.
func (n *storedNames) notePrimaryKeyDependency(t *catalog.Table) {
	for i := 1; n != nil && n.recording && i < len(n.tables); i++ {
		n.tables[i].GroupedByKey = n.tables[i].GroupedByKey || n.tables[i].Table == t.OID
	}
}

// noteStar records the columns that a * expands to.
func (n *storedNames) noteStar(ref *ast.ColumnRef, items []outputColumn, in []*scopeRelation) {
	if n == nil || !n.recording {
		return
	}
	names := make([]string, len(items))
	for i := range items {
		if names[i] = expr.QuoteIdent(items[i].name); in[i].name != "" {
			names[i] = expr.QuoteIdent(in[i].name) + "." + names[i]
		}
	}
	n.edits = append(n.edits, textEdit{at: ref.Position(), star: names})
}

// BindDefiningQuery binds the query of CREATE VIEW, CREATE MATERIALIZED VIEW or CREATE TABLE AS and returns its
// columns, renamed according to names. If t is a view, it also stores the query in t.View.
func (b *Binder) BindDefiningQuery(t *catalog.Table, s *ast.Select, text string, offset int, names []ast.Ident) ([]session.Column, error) {
	n := newRecordingNames(t).recordRegclassLiterals(b.Config.Catalog)
	define := b.bindViewDefinition
	if t.View == nil && s.With != nil && slices.ContainsFunc(s.With.Tables, changesData) {
		define = b.describeOnly
	}
	q, err := define(s, n)
	if err != nil {
		return nil, err
	}
	for i, name := range names[:min(len(names), len(q.columns))] {
		q.columns[i].Name = name.Name
	}
	v := t.View
	if v == nil {
		return q.columns, nil
	}
	v.Names = n.tables
	if f := b.Config.Format; f != nil {
		v.DateOrder, v.IntervalStyle = f.DateOrder, f.IntervalStyle
		if f.Location != nil {
			v.Zone = f.Location.String()
		}
	}
	if v.Text, v.Uses, err = n.splitText(b.Context, text, offset); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(n.edits, func(e textEdit) bool { return e.star != nil }) {
		err = b.checkStars(v)
	}
	return q.columns, err
}

// checkStars rejects a view whose query no longer binds after each * is replaced by column names. This happens, for
// example, if two columns have the same name.
func (b *Binder) checkStars(v *catalog.View) error {
	again := New(b.Context, b.Config)
	stmt, err := again.parse(v.Query(b.Config.Catalog, expr.QuoteIdent))
	if s, ok := stmt.(*ast.Select); ok && err == nil {
		_, err = again.bindViewDefinition(s, &storedNames{tables: v.Names})
	}
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.SyntaxError || e.Code == pgerror.AmbiguousColumn) {
		return errStar()
	}
	return WithoutPosition(err)
}

// describeOnly binds a data-modifying query only to determine its result columns. It adds nothing to the plan
// except the required schema privileges.
func (b *Binder) describeOnly(s *ast.Select, _ *storedNames) (boundQuery, error) {
	apart := New(b.Context, b.Config)
	q, err := apart.query(s, nil, nil)
	b.requirements = append(b.requirements, slices.DeleteFunc(apart.requirements, func(need catalog.RequiredPrivilege) bool { return need.Class != catalog.SchemaClass })...)
	return q, err
}

// bindViewDefinition binds the query of a view that is being created. The creator needs USAGE on the schemas that
// the query names, but no privileges on the tables that it reads.
func (b *Binder) bindViewDefinition(s *ast.Select, n *storedNames) (boundQuery, error) {
	needs := b.requirements
	defer func() { b.requirements = needs }()
	defer b.optimizer.TruncateSubqueries(b.optimizer.SubqueryCount()) // the query runs when the view is read, not now
	defer b.enterStoredText(n, b.literals)()
	b.requirements, b.params = nil, b.Config.paramTypes() // a prepared query may have parameters
	q, err := b.query(s, nil, nil)
	if err != nil {
		return q, err
	}
	if len(b.params.Types()) > len(b.Config.Params) {
		return q, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	n.noteColumns(b.requirements)
	needs = append(needs, slices.DeleteFunc(b.requirements, func(need catalog.RequiredPrivilege) bool { return need.Class != catalog.SchemaClass })...)
	return q, nil
}
