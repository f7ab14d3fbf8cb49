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

// A view is kept as text, and bound for each statement that reads it. Its query stands where a query in
// FROM would. What it reads its owner needs the privileges for, and row level security is the owner's,
// unless the view says that they are those of who reads it (security_invoker).

// fromView binds a view in FROM.
func (b *Binder) fromView(f *source, t *catalog.Table, e *ast.Table) (logical.Relation, error) {
	b.Need(t.OID, privilege.Select)
	q, err := b.viewQuery(t)
	if err != nil {
		return nil, err
	}
	first := b.optimizer.Columns(len(q.columns) + 1) // the last one is for missingRow
	r, err := b.tableRelation(t, e, first)
	if err != nil {
		return nil, err
	}
	rows := &logical.Subquery{Base: first, Query: q.meaning}
	if b.viewLocks == nil {
		b.viewLocks = map[*logical.Subquery]catalog.Need{}
	}
	b.viewLocks[rows] = catalog.Need{OID: t.OID, Class: catalog.TableClass, Rights: privilege.Update, View: b.owner}
	return f.add(r, rows), nil
}

// viewColumns are the columns of a view, whose query has its own from base on.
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
func (b *Binder) viewQuery(t *catalog.Table) (q query, err error) {
	s, back, err := b.enterView(t)
	if err != nil {
		return q, err
	}
	defer back()
	if q, err = b.query(s, nil, nil); err != nil {
		return q, Unplaced(err)
	}
	q.meaning.Barrier = q.meaning.Barrier || t.View.Barrier
	return q, b.sameColumns(t, &q)
}

// maxViews bounds the views that are bound for a statement. Where each reads the next one twice, there are twice as many
// at each level.
const maxViews = 1000

// enterView reads the query of a view, and begins to bind it, until back is called.
func (b *Binder) enterView(t *catalog.Table) (s *ast.Select, back func(), err error) {
	v := t.View
	switch {
	case slices.Contains(b.expanding, t):
		return nil, nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in rules for relation \"%s\"", t.Name)
	case len(b.expanding) == maxExpanding:
		return nil, nil, pgerror.New("54001", "views read views, more than %d deep", maxExpanding)
	}
	if b.views++; b.views > maxViews {
		return nil, nil, pgerror.New("54001", "statement is too complex").
			WithDetail("With the views that its views read it has more than %d.", maxViews)
	}
	for _, n := range v.Names[1:] {
		if b.Config.Catalog.TableByOID(n.Table) == nil {
			return nil, nil, pgerror.New(pgerror.UndefinedTable, "what view \"%s\" reads does not exist any more", t.Name)
		}
	}
	format := b.keptFormat()
	format.DateOrder, format.IntervalStyle = v.DateOrder, v.IntervalStyle
	if v.Zone != "" {
		if format.Location, err = datum.ParseTimeZone(v.Zone); err != nil {
			return nil, nil, pgerror.New(pgerror.InternalError, "the time zone of view \"%s\" is not known here", t.Name)
		}
	}
	stmt, err := b.parse(v.Query(b.Config.Catalog, expr.QuoteIdent))
	if err != nil {
		return nil, nil, Unplaced(err)
	}
	b.expanding = append(b.expanding, t)
	leave := b.apart(b.relabelling.watch(&naming{tables: v.Names}, b.expanding), expr.NewLiterals(format))
	owner, conditions := b.owner, b.conditions
	b.owner, b.conditions = t.OID, nil
	if v.Invoker && !b.naming.belowNoting {
		b.owner = 0 // the current role, even below a view that runs as its owner
	}
	return stmt.(*ast.Select), func() {
		leave()
		b.owner, b.conditions = owner, conditions
		b.expanding = b.expanding[:len(b.expanding)-1]
	}, nil
}

// keptFormat is what text of the catalog is read with: the session's settings do not matter, the names are
// the same.
func (b *Binder) keptFormat() *datum.Format {
	f := &datum.Format{}
	if b.Config.Format != nil {
		f.Names = b.Config.Format.Names
	}
	if checked, ok := f.Names.(interface{ Stored() datum.Names }); ok { // readers need no USAGE on the schemas that it names
		f.Names = checked.Stored()
	}
	return f
}

// sameColumns has the query of a view return the types that the view was made with.
func (b *Binder) sameColumns(t *catalog.Table, q *query) error {
	columns := viewColumns(t, 0)
	if len(columns) != len(q.columns) {
		return pgerror.New(pgerror.InternalError, "view \"%s\" has other columns than its query", t.Name)
	}
	for i, c := range columns {
		if q.columns[i].Type != c.typ {
			return pgerror.New(pgerror.DatatypeMismatch, "column \"%s\" of view \"%s\" has another type now", c.name, t.Name).
				WithHint("CREATE OR REPLACE VIEW makes the view anew.")
		}
	}
	return nil
}

// apart begins to bind something that was written elsewhere: nothing around it has a meaning in it. What
// is returned ends that.
func (b *Binder) apart(n *naming, literals *expr.Literals) (back func()) {
	with, around, read, params := b.with, b.naming, b.literals, b.params
	n.belowNoting = around != nil && (around.noting || around.belowNoting)
	b.with, b.naming, b.literals, b.params = nil, n, literals, expr.NewParamTypes(nil)
	return func() { b.with, b.naming, b.literals, b.params = with, around, read, params }
}

// role is who needs the rights on what is bound now, and whom row level security is for.
func (b *Binder) role() object.RoleID {
	if b.owner == 0 {
		return b.Config.Role
	}
	return b.Config.Catalog.Entry(b.owner, catalog.TableClass).Owner
}

// edit is a place of a view's query that is kept otherwise than it was written.
type edit struct {
	at   int // characters from 1
	use  catalog.NameUse
	star []string // what a star stands for; nil: the place has a name
}

// noteUse notes a place that names a table.
func (n *naming) noteUse(e *ast.Table) {
	if n == nil || !n.noting {
		return
	}
	n.noteFrom(e, catalog.NameUse{Name: slices.IndexFunc(n.tables[1:], func(t catalog.NamedTable) bool { return t.Name == e.Name.String() }) + 1})
}

// noteFrom notes a place in FROM that names a table or a sequence.
func (n *naming) noteFrom(e *ast.Table, u catalog.NameUse) {
	if n == nil || !n.noting {
		return
	}
	if e.Alias == "" {
		u.Called = expr.QuoteIdent(e.Name.Name)
	}
	n.edits = append(n.edits, edit{at: e.Name.Position(), use: u})
}

// noteName notes a place that names a type of a user, or a function of an extension.
func (n *naming) noteName(at ast.Node, u catalog.NameUse) {
	if n != nil && n.noting {
		n.edits = append(n.edits, edit{at: at.Position(), use: u})
	}
}

// noteClasses has the literals noted that name a table, a view or a sequence as regclass.
func (n *naming) noteClasses(snap *catalog.Snapshot) *naming {
	n.literal = func(l *ast.Literal, v datum.Datum, typ datum.Type) {
		if !typ.Is(datum.RegClass) {
			return
		}
		if _, ok := snap.RelationName(object.OID(v.Int())); ok {
			n.noteName(l, catalog.NameUse{Class: object.OID(v.Int())})
		}
	}
	return n
}

// withSequenceClass gives the arguments of a call. In a view or a policy, the literal of nextval('s') and its kin is one
// of regclass: a text would be looked up in the search path of who calls.
func (b *Binder) withSequenceClass(e *ast.Call, p *Clause) []ast.Expr {
	if b.naming == nil && p.Sequences == nil || !expr.TakesSequence(e.Name) || len(e.Args) == 0 {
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

// noteKeyed notes that the query needs a table to have its primary key.
func (n *naming) noteKeyed(t *catalog.Table) {
	for i := 1; n != nil && n.noting && i < len(n.tables); i++ {
		n.tables[i].Keyed = n.tables[i].Keyed || n.tables[i].Table == t.OID
	}
}

// noteStar notes what a star stands for.
func (n *naming) noteStar(ref *ast.ColumnRef, items []item, in []*relation) {
	if n == nil || !n.noting {
		return
	}
	names := make([]string, len(items))
	for i := range items {
		if names[i] = expr.QuoteIdent(items[i].name); in[i].name != "" {
			names[i] = expr.QuoteIdent(in[i].name) + "." + names[i]
		}
	}
	n.edits = append(n.edits, edit{at: ref.Position(), star: names})
}

// ViewQuery binds the query that makes a relation, and has a view keep it. The columns have the names that
// are given.
func (b *Binder) ViewQuery(t *catalog.Table, s *ast.Select, text string, offset int, names []ast.Ident) ([]session.Column, error) {
	n := noting(t).noteClasses(b.Config.Catalog)
	define := b.definition
	if t.View == nil && s.With != nil && slices.ContainsFunc(s.With.Tables, changesData) {
		define = b.described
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
	if v.Text, v.Uses, err = n.cut(b.Context, text, offset); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(n.edits, func(e edit) bool { return e.star != nil }) {
		err = b.checkStars(v)
	}
	return q.columns, err
}

// checkStars refuses a view that could not be read with names in the places of its stars: where two columns have one, say.
func (b *Binder) checkStars(v *catalog.View) error {
	again := New(b.Context, b.Config)
	stmt, err := again.parse(v.Query(b.Config.Catalog, expr.QuoteIdent))
	if s, ok := stmt.(*ast.Select); ok && err == nil {
		_, err = again.definition(s, &naming{tables: v.Names})
	}
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.SyntaxError || e.Code == pgerror.AmbiguousColumn) {
		return errStar()
	}
	return Unplaced(err)
}

// described binds a query that changes data for its columns alone: nothing of it gets into the plan but the schemas
// that it needs.
func (b *Binder) described(s *ast.Select, _ *naming) (query, error) {
	apart := New(b.Context, b.Config)
	q, err := apart.query(s, nil, nil)
	b.needs = append(b.needs, slices.DeleteFunc(apart.needs, func(need catalog.Need) bool { return need.Class != catalog.SchemaClass })...)
	return q, err
}

// definition binds the query of a view that is made. Who makes it need not be allowed to read what it
// reads, but to use the schemas that it names.
func (b *Binder) definition(s *ast.Select, n *naming) (query, error) {
	needs := b.needs
	defer func() { b.needs = needs }()
	defer b.optimizer.Forget(b.optimizer.Expressions()) // the query is run by those who read the view
	defer b.apart(n, b.literals)()
	b.needs, b.params = nil, b.Config.paramTypes() // of a prepared query
	q, err := b.query(s, nil, nil)
	if err != nil {
		return q, err
	}
	if len(b.params.Types()) > len(b.Config.Params) {
		return q, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	n.noteColumns(b.needs)
	needs = append(needs, slices.DeleteFunc(b.needs, func(need catalog.Need) bool { return need.Class != catalog.SchemaClass })...)
	return q, nil
}
