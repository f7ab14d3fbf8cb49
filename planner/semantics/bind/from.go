package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// FromClause is a bound FROM clause: the query's row source and the names that it brings into scope.
type FromClause struct {
	Scope           *Scope
	Rows            logical.Relation
	tables          []*logical.Table // sorted by column number
	noFrom          bool             // the query has no FROM clause
	hasRecursiveRef bool             // contains a recursive query's reference to itself
	barred          []*ScopeRelation // relations that LATERAL items currently must not reference
}

// From binds a FROM list.
func (b *QueryBinder) From(list []ast.TableExpr, l *QueryLevel) (*FromClause, error) {
	f := &FromClause{Scope: &Scope{level: l}}
	if len(list) == 0 {
		f.noFrom, f.Rows = true, &logical.ComputedRows{Stage: &plan.Values{Rows: [][]expr.Expr{nil}}}
		return f, nil
	}
	for _, e := range list {
		before := len(f.Scope.Relations)
		r, err := b.fromItem(f, e)
		if err != nil {
			return nil, err
		}
		if err := b.CheckDuplicateAliases(f.Scope.Relations[:before], f.Scope.Relations[before:]); err != nil {
			return nil, err
		}
		if f.Rows != nil {
			r = &logical.Join{Kind: plan.InnerJoin, Left: f.Rows, Right: r}
		}
		f.Rows = r
	}
	return f, nil
}

// fromItem binds a FROM item and adds its relations to the scope.
func (b *QueryBinder) fromItem(f *FromClause, e ast.TableExpr) (rows logical.Relation, err error) {
	if err := b.budget.CountNode(); err != nil {
		return nil, err
	}
	switch e := e.(type) {
	case *ast.Table:
		rows, err = b.fromTable(f, e)
	case *ast.TableFunc:
		rows, err = b.fromFunction(f, e)
	case *ast.Join:
		if m := b.ctes.MergeJoin; m != nil && m.Join == e {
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
	added := f.Scope.Relations[len(f.Scope.Relations)-1]
	b.names.Bindings().NoteItem(e, added)
	b.ctes.MergeTarget.noteSource(e, added)
	return rows, b.budget.ReserveMemory(len(added.Columns) * resolve.ColumnBytes)
}

// CheckDuplicateAliases fails if a relation in added has the same name as a relation in before.
func (b *QueryBinder) CheckDuplicateAliases(before, added []*ScopeRelation) error {
	for _, r := range added {
		if err := b.budget.Interrupted(); err != nil {
			return err
		}
		for _, other := range before {
			if r.Name == other.Name && r.Name != "" && (r.Schema == "" || other.Schema == "" || r.Schema == other.Schema) {
				return pgerror.New(pgerror.DuplicateAlias, "table name %q specified more than once", r.Name)
			}
		}
	}
	return nil
}

// add adds a relation to the scope.
func (f *FromClause) add(r *ScopeRelation, rows logical.Relation) logical.Relation {
	r.Rows = rows
	f.Scope.Relations = append(f.Scope.Relations, r)
	switch n := len(f.Scope.Relations); {
	case n == 2:
		f.Scope.Relations[0].qualifyColumnLabels()
		r.qualifyColumnLabels()
	case n > 2 || f.Scope.level != nil:
		r.qualifyColumnLabels()
	}
	return rows
}

// qualifyColumnLabels makes human-readable output, such as EXPLAIN, prefix r's columns with the relation name.
func (r *ScopeRelation) qualifyColumnLabels() {
	for i := range r.Columns {
		r.Columns[i].qualifier = r.Name
	}
}

// lateralLevel returns the query level for a LATERAL item, which can reference the preceding FROM items.
func (f *FromClause) lateralLevel() *QueryLevel {
	before := &Scope{level: f.Scope.level}
	l := &QueryLevel{outer: &ClauseContext{Name: "FROM", Scope: before}, refs: &outerRefs{lateral: true}}
	for _, r := range f.Scope.Relations {
		if slices.Contains(f.barred, r) {
			l.barred = append(l.barred, r)
		} else {
			before.Relations = append(before.Relations, r)
		}
	}
	return l
}

// nonLateralLevel returns the query level for an item that cannot reference the preceding FROM items.
func (f *FromClause) nonLateralLevel() *QueryLevel {
	l := &QueryLevel{Siblings: f.Scope.Relations}
	if around := f.Scope.level; around != nil {
		l.outer, l.refs = around.outer, around.refs
		l.Siblings = append(l.Siblings[:len(l.Siblings):len(l.Siblings)], around.Siblings...)
	}
	return l
}

func (b *QueryBinder) fromTable(f *FromClause, e *ast.Table) (logical.Relation, error) {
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
	b.names.Bindings().NoteRelation(e, t)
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
	var r *ScopeRelation
	var rows logical.Relation
	table := &logical.Table{Table: t.Table, Alias: e.Alias}
	if b.ReachesSubtables(t.Table, e) {
		x, err := b.NewExpansion(t.Table, e)
		if err != nil {
			return nil, err
		}
		r, rows, table = x.Relation, x.Rows, x.Named
	} else {
		rows, table.Base = table, b.optimizer.NewColumnIDs(len(t.Table.Columns)+len(catalog.SystemColumns))
		if r, err = b.columns.TableRelation(t.Table, e, table.Base); err != nil {
			return nil, err
		}
	}
	if err := b.secure(table, catalog.SelectRows); err != nil {
		return nil, err
	}
	b.exprs.SettingCalls.NoteScan(t.Table)
	b.ctes.MergeTarget.note(e, r)
	f.tables = append(f.tables, table)
	if b.privileges.OwnerView != 0 {
		if b.tableOwnerViews == nil {
			b.tableOwnerViews = map[*logical.Table]object.OID{}
		}
		b.tableOwnerViews[table] = b.privileges.OwnerView
	}
	return f.add(r, rows), nil
}

// checkPopulated fails if the statement reads a materialized view that has not been populated. A query that is only
// defined or validated may name such a view, because a dump creates all its objects before it refreshes any.
func (b *QueryBinder) checkPopulated() error {
	if r := b.config.Routine; b.unpopulated == nil || r != nil && r.ValidateOnly {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", b.unpopulated.Name).
		WithHint("Use the REFRESH MATERIALIZED VIEW command.")
}

func (b *QueryBinder) fromVirtual(f *FromClause, t *plan.VirtualTable, e *ast.Table) (logical.Relation, error) {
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
		b.names.DependOnDefinition(b.config.Catalog.Definitions.Get(t.Sequence))
	}
	r := &ScopeRelation{Name: t.Name, Schema: t.Schema}
	if e.Alias != "" {
		r.Name, r.Schema, r.OriginalName = e.Alias, "", t.Name
	}
	first := b.optimizer.NewColumnIDs(len(t.Columns))
	collation := systemCollation()
	for i, c := range t.Columns {
		r.Columns = append(r.Columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: first + i, hidden: c.Hidden, Collation: collation})
	}
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, err
	}
	return f.add(r, &logical.ComputedRows{Base: first, Stage: &plan.VirtualScan{Table: t}}), nil
}

// fromTransitionTable is fromVirtual for a transition table, whose columns have the domains of the trigger's table.
func (b *QueryBinder) fromTransitionTable(f *FromClause, t *plan.VirtualTable, e *ast.Table) (logical.Relation, error) {
	rows, err := b.fromVirtual(f, t, e)
	if err != nil {
		return nil, err
	}
	r := f.Scope.Relations[len(f.Scope.Relations)-1]
	for i, d := range checked.OfTable(b.config.Routine.Trigger.Table) {
		r.Columns[i].Known = b.names.followed(d)
	}
	return rows, nil
}

// fromQuery binds a subquery in FROM.
func (b *QueryBinder) fromQuery(f *FromClause, e *ast.DerivedTable) (logical.Relation, error) {
	l := f.nonLateralLevel()
	if e.Lateral {
		l = f.lateralLevel()
	}
	q, err := b.Query(e.Query, nil, l)
	if err != nil {
		return nil, err
	}
	r, first := b.queryRelation(e.Alias, &q)
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, resolve.At(err, e)
	}
	from := &logical.Subquery{Base: first, Query: q.Logical}
	if e.Lateral {
		from.Outer = l.refs.Outer
	}
	return f.add(r, from), nil
}

// queryRelation returns a relation for a query's result, and the ID of its first column.
func (b *QueryBinder) queryRelation(name string, q *BoundQuery) (*ScopeRelation, logical.ColumnID) {
	r := &ScopeRelation{Name: name}
	first := b.optimizer.NewColumnIDs(len(q.Columns) + 1) // the extra column is for isNullExtended
	for i, c := range q.Columns {
		r.Columns = append(r.Columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: first + i, derived: true, Known: q.Domains.At(i),
			table: object.OID(c.Table), Attr: c.Position, Collation: DerivationAt(q.Collations, i).AsColumn(), fromXmin: slices.Contains(q.fromXmin, i)})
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
func (b *QueryBinder) fromView(f *FromClause, t *catalog.Table, e *ast.Table) (logical.Relation, error) {
	b.privileges.RequireTable(t.OID, privilege.Select)
	q, err := b.views.Query(t)
	if err != nil {
		return nil, err
	}
	first := b.optimizer.NewColumnIDs(len(q.Columns) + 1) // the extra column is for isNullExtended
	r, err := b.columns.TableRelation(t, e, first)
	if err != nil {
		return nil, err
	}
	for i := range r.Columns {
		r.Columns[i].Collation = DerivationAt(q.Collations, r.Columns[i].Index-first).AsColumn()
		r.Columns[i].Known = q.Domains.At(r.Columns[i].Index - first)
		r.Columns[i].fromXmin = slices.Contains(q.fromXmin, r.Columns[i].Index-first)
	}
	rows := &logical.Subquery{Base: first, Query: q.Logical}
	if b.viewLocks == nil {
		b.viewLocks = map[*logical.Subquery]catalog.RequiredPrivilege{}
	}
	b.viewLocks[rows] = catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass, Rights: privilege.Update, View: b.privileges.OwnerView}
	return f.add(r, rows), nil
}
