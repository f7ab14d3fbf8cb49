package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// fromClause is a bound FROM clause: the query's row source and the names that it brings into scope.
type fromClause struct {
	scope           *Scope
	rows            logical.Relation
	tables          []*logical.Table // sorted by column number
	noFrom          bool             // the query has no FROM clause
	hasRecursiveRef bool             // contains a recursive query's reference to itself
	barred          []*scopeRelation // relations that LATERAL items currently must not reference
}

// from binds a FROM list.
func (b *queryBinder) from(list []ast.TableExpr, l *queryLevel) (*fromClause, error) {
	f := &fromClause{scope: &Scope{level: l}}
	if len(list) == 0 {
		f.noFrom, f.rows = true, &logical.ComputedRows{Stage: &plan.Values{Rows: [][]expr.Expr{nil}}}
		return f, nil
	}
	for _, e := range list {
		before := len(f.scope.relations)
		r, err := b.fromItem(f, e)
		if err != nil {
			return nil, err
		}
		if err := b.checkDuplicateAliases(f.scope.relations[:before], f.scope.relations[before:]); err != nil {
			return nil, err
		}
		if f.rows != nil {
			r = &logical.Join{Kind: plan.InnerJoin, Left: f.rows, Right: r}
		}
		f.rows = r
	}
	return f, nil
}

// fromItem binds a FROM item and adds its relations to the scope.
func (b *queryBinder) fromItem(f *fromClause, e ast.TableExpr) (rows logical.Relation, err error) {
	if err := b.budget.countNode(); err != nil {
		return nil, err
	}
	switch e := e.(type) {
	case *ast.Table:
		rows, err = b.fromTable(f, e)
	case *ast.TableFunc:
		rows, err = b.fromFunction(f, e)
	case *ast.Join:
		if m := b.ctes.mergeJoin; m != nil && m.join == e {
			return m.bind(b, f)
		}
		if rows, err = b.join(f, e); e.Alias == "" { // an unaliased join adds no relation of its own
			return rows, err
		}
	case *ast.DerivedTable:
		rows, err = b.fromQuery(f, e)
	default:
		err = pgerror.NotSupported("this kind of FROM").At(e.Position())
	}
	if err != nil {
		return nil, err
	}
	added := f.scope.relations[len(f.scope.relations)-1]
	b.names.bindings().noteItem(e, added)
	b.ctes.mergeTarget.noteSource(e, added)
	return rows, b.budget.reserveMemory(len(added.columns) * columnBytes)
}

// checkDuplicateAliases fails if a relation in added has the same name as a relation in before.
func (b *queryBinder) checkDuplicateAliases(before, added []*scopeRelation) error {
	for _, r := range added {
		if err := b.budget.Interrupted(); err != nil {
			return err
		}
		for _, other := range before {
			if r.name == other.name && r.name != "" && (r.schema == "" || other.schema == "" || r.schema == other.schema) {
				return pgerror.New(pgerror.DuplicateAlias, "table name %q specified more than once", r.name)
			}
		}
	}
	return nil
}

// add adds a relation to the scope.
func (f *fromClause) add(r *scopeRelation, rows logical.Relation) logical.Relation {
	r.rows = rows
	f.scope.relations = append(f.scope.relations, r)
	switch n := len(f.scope.relations); {
	case n == 2:
		f.scope.relations[0].qualifyColumnLabels()
		r.qualifyColumnLabels()
	case n > 2 || f.scope.level != nil:
		r.qualifyColumnLabels()
	}
	return rows
}

// qualifyColumnLabels makes human-readable output, such as EXPLAIN, prefix r's columns with the relation name.
func (r *scopeRelation) qualifyColumnLabels() {
	for i := range r.columns {
		r.columns[i].qualifier = r.name
	}
}

// lateralLevel returns the query level for a LATERAL item, which can reference the preceding FROM items.
func (f *fromClause) lateralLevel() *queryLevel {
	before := &Scope{level: f.scope.level}
	l := &queryLevel{outer: &ClauseContext{Name: "FROM", Scope: before}, refs: &outerRefs{lateral: true}}
	for _, r := range f.scope.relations {
		if slices.Contains(f.barred, r) {
			l.barred = append(l.barred, r)
		} else {
			before.relations = append(before.relations, r)
		}
	}
	return l
}

// nonLateralLevel returns the query level for an item that cannot reference the preceding FROM items.
func (f *fromClause) nonLateralLevel() *queryLevel {
	l := &queryLevel{siblings: f.scope.relations}
	if around := f.scope.level; around != nil {
		l.outer, l.refs = around.outer, around.refs
		l.siblings = append(l.siblings[:len(l.siblings):len(l.siblings)], around.siblings...)
	}
	return l
}

func (b *queryBinder) fromTable(f *fromClause, e *ast.Table) (logical.Relation, error) {
	if r, err := b.ctes.fromWith(f, e); r != nil || err != nil {
		return r, err
	}
	if t := b.names.transitionTable(e.Name); t != nil {
		return b.fromTransitionTable(f, t, e)
	}
	t, err := b.names.Lookup(e.Name)
	if err != nil {
		return nil, err
	}
	b.names.bindings().noteRelation(e, t)
	if t.Virtual != nil {
		return b.fromVirtual(f, t.Virtual, e)
	}
	b.names.DependOnTable(t.Table)
	if t.Table.IsView() {
		return b.fromView(f, t.Table, e)
	}
	b.privileges.RequireTable(t.Table.OID, privilege.Select)
	if v := t.Table.View; v != nil && !v.Populated && b.unpopulated == nil {
		b.unpopulated = t.Table
	}
	var r *scopeRelation
	var rows logical.Relation
	table := &logical.Table{Table: t.Table, Alias: e.Alias}
	if b.reachesSubtables(t.Table, e) {
		x, err := b.newExpansion(t.Table, e)
		if err != nil {
			return nil, err
		}
		r, rows, table = x.relation, x.rows, x.named
	} else {
		rows, table.Base = table, b.optimizer.NewColumnIDs(len(t.Table.Columns)+len(catalog.SystemColumns))
		if r, err = b.columns.tableRelation(t.Table, e, table.Base); err != nil {
			return nil, err
		}
	}
	if err := b.secure(table, catalog.SelectRows); err != nil {
		return nil, err
	}
	b.exprs.settingCalls.noteScan(t.Table)
	b.ctes.mergeTarget.note(e, r)
	f.tables = append(f.tables, table)
	if b.privileges.ownerView != 0 {
		if b.tableOwnerViews == nil {
			b.tableOwnerViews = map[*logical.Table]object.OID{}
		}
		b.tableOwnerViews[table] = b.privileges.ownerView
	}
	return f.add(r, rows), nil
}

// checkPopulated fails if the statement reads a materialized view that has not been populated. A query that is only
// defined or validated may name such a view, because a dump creates all its objects before it refreshes any.
func (b *queryBinder) checkPopulated() error {
	if r := b.config.Routine; b.unpopulated == nil || r != nil && r.ValidateOnly {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", b.unpopulated.Name).
		WithHint("Use the REFRESH MATERIALIZED VIEW command.")
}

func (b *queryBinder) fromVirtual(f *fromClause, t *plan.VirtualTable, e *ast.Table) (logical.Relation, error) {
	if err := b.config.Catalog.Cluster.Require(t.Feature, "view %s.%s", t.Schema, t.Name); err != nil {
		return nil, err
	}
	if t.MonitorOnly {
		b.privileges.RequireRole(catalog.Monitor)
	}
	if t.SuperuserOnlyKind != "" {
		b.privileges.Require(catalog.RequiredPrivilege{Class: catalog.TableClass, System: t.SuperuserOnlyKind + " " + t.Name})
	}
	if t.Kind == plan.SequenceRelation {
		b.privileges.Require(catalog.RequiredPrivilege{OID: t.Sequence, Class: catalog.SequenceClass, Rights: privilege.Select})
		b.names.dependOnDefinition(b.config.Catalog.Definitions.Get(t.Sequence))
	}
	r := &scopeRelation{name: t.Name, schema: t.Schema}
	if e.Alias != "" {
		r.name, r.schema, r.originalName = e.Alias, "", t.Name
	}
	first := b.optimizer.NewColumnIDs(len(t.Columns))
	collation := systemCollation()
	for i, c := range t.Columns {
		r.columns = append(r.columns, scopeColumn{name: c.Name, typ: c.Type, index: first + i, hidden: c.Hidden, collation: collation})
	}
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, err
	}
	return f.add(r, &logical.ComputedRows{Base: first, Stage: &plan.VirtualScan{Table: t}}), nil
}

// fromTransitionTable is fromVirtual for a transition table, whose columns have the domains of the trigger's table.
func (b *queryBinder) fromTransitionTable(f *fromClause, t *plan.VirtualTable, e *ast.Table) (logical.Relation, error) {
	rows, err := b.fromVirtual(f, t, e)
	if err != nil {
		return nil, err
	}
	r := f.scope.relations[len(f.scope.relations)-1]
	for i, d := range checked.OfTable(b.config.Routine.Trigger.Table) {
		r.columns[i].known = b.names.followed(d)
	}
	return rows, nil
}

// fromQuery binds a subquery in FROM.
func (b *queryBinder) fromQuery(f *fromClause, e *ast.DerivedTable) (logical.Relation, error) {
	if e.Alias == "" {
		if err := b.config.Catalog.Cluster.Require(format.UnnamedSubqueries, "a subquery in FROM without an alias"); err != nil {
			return nil, At(err, e)
		}
	}
	l := f.nonLateralLevel()
	if e.Lateral {
		l = f.lateralLevel()
	}
	q, err := b.query(e.Query, nil, l)
	if err != nil {
		return nil, err
	}
	r, first := b.queryRelation(e.Alias, &q)
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, At(err, e)
	}
	from := &logical.Subquery{Base: first, Query: q.logical}
	if e.Lateral {
		from.Outer = l.refs.Outer
	}
	return f.add(r, from), nil
}

// queryRelation returns a relation for a query's result, and the ID of its first column.
func (b *queryBinder) queryRelation(name string, q *boundQuery) (*scopeRelation, logical.ColumnID) {
	r := &scopeRelation{name: name}
	first := b.optimizer.NewColumnIDs(len(q.columns) + 1) // the extra column is for isNullExtended
	for i, c := range q.columns {
		r.columns = append(r.columns, scopeColumn{name: c.Name, typ: c.Type, index: first + i, derived: true, known: q.domains.At(i),
			table: object.OID(c.Table), attr: c.Position, collation: derivationAt(q.collations, i).asColumn(), fromXmin: slices.Contains(q.fromXmin, i)})
	}
	return r, first
}

// undefinedFunctionError returns the error for a call that matches no function, or that names a PostgreSQL function
// which ssmr does not support.
func undefinedFunctionError(name string, at ast.Node, args []expr.Expr) *pgerror.Error {
	if err := expr.UnsupportedFunctionError(name); err != nil {
		return err.At(at.Position())
	}
	names := ""
	for i, a := range args {
		if i > 0 {
			names += ", "
		}
		names += a.Type().WithMod(-1).String()
	}
	return pgerror.New(pgerror.UndefinedFunction, "function %s(%s) does not exist", name, names).
		WithHint("No function matches the given name and argument types. You might need to add explicit type casts.").At(at.Position())
}

// fromView binds a view in FROM.
func (b *queryBinder) fromView(f *fromClause, t *catalog.Table, e *ast.Table) (logical.Relation, error) {
	b.privileges.RequireTable(t.OID, privilege.Select)
	q, err := b.views.query(t)
	if err != nil {
		return nil, err
	}
	first := b.optimizer.NewColumnIDs(len(q.columns) + 1) // the extra column is for isNullExtended
	r, err := b.columns.tableRelation(t, e, first)
	if err != nil {
		return nil, err
	}
	for i := range r.columns {
		r.columns[i].collation = derivationAt(q.collations, r.columns[i].index-first).asColumn()
		r.columns[i].known = q.domains.At(r.columns[i].index - first)
		r.columns[i].fromXmin = slices.Contains(q.fromXmin, r.columns[i].index-first)
	}
	rows := &logical.Subquery{Base: first, Query: q.logical}
	if b.viewLocks == nil {
		b.viewLocks = map[*logical.Subquery]catalog.RequiredPrivilege{}
	}
	b.viewLocks[rows] = catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass, Rights: privilege.Update, View: b.privileges.ownerView}
	return f.add(r, rows), nil
}
