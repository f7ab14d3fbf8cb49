package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// writeTarget is the table whose rows a statement writes. The statement may name the table directly or through
// automatically updatable views, as in PostgreSQL.
type writeTarget struct {
	binder *dmlBinder
	table  *catalog.Table
	base   logical.ColumnID // number of the table's first column
	// The relation field holds the columns as the statement sees them. The where field is the AND of the views'
	// WHERE conditions.
	relation *bind.ScopeRelation
	where    expr.Expr
	barrier  bool // at least one of the views has security_barrier
	// conditions holds the WHERE condition of each view. checks holds those that CHECK OPTION enforces on the new
	// row. Both number the table's columns from 0.
	conditions, checks []command.RowCheck
	views              []updatableView // outermost first, starting with the view that the statement names
	ownerView          object.OID      // the view whose owner's privileges apply; 0 for the current role
	verb               string          // the operation in error messages, such as "insert into"
	expansion          *bind.Expansion // set if an UPDATE or DELETE reaches subtables
}

// updatableView is a view through which a statement writes to a table.
type updatableView struct {
	view      *catalog.Table
	ownerView object.OID // as in writeTarget, but for access to this view
	columns   []int      // the table column for each view column; -1 if not updatable
}

// fillVerb is the writeTarget.verb of the INSERT that populates a materialized view or the table of CREATE TABLE
// AS, and of the DELETE that empties a materialized view.
const fillVerb = "fill"

// resolveWriteTarget resolves the table or view that a statement writes to. It passes the base table to the begin
// callback, which returns the column number to use for that table's first column.
func (b *dmlBinder) resolveWriteTarget(ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*writeTarget, error) {
	w, err := b.writeTargetOf(ref, verb, begin)
	if err == nil {
		b.names.Bindings().NoteItem(ref, w.relation)
	}
	return w, err
}

func (b *dmlBinder) writeTargetOf(ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*writeTarget, error) {
	lookup := b.names.Lookup
	if verb == fillVerb {
		lookup = b.names.LookupFillTarget
	}
	t, err := lookup(ref.Name)
	b.names.Stored.NoteTarget(t.Table)
	b.names.Bindings().NoteRelation(ref, t)
	if err == nil && t.Table != nil {
		b.names.RequireLock(t.Table, lockmode.RowExclusive)
	}
	if err == nil && t.Table != nil && t.Table.IsView() {
		b.names.DependOnTable(t.Table)
		if hasInsteadOfTrigger(t.Table, verb) {
			return b.resolveTriggeredView(t.Table, ref, verb, begin)
		}
		return b.resolveUpdatableView(t.Table, ref, verb, begin)
	}
	w := &writeTarget{binder: b, ownerView: b.privileges.OwnerView, verb: verb}
	if verb == fillVerb {
		w.table, err = b.names.CheckModifiable(ref.Name, t, err)
	} else {
		w.table, err = b.names.LookupWritable(ref.Name)
	}
	if err != nil {
		return nil, err
	}
	if err := b.budget.ReserveMemory(b.writeTargetBytes(w.table)); err != nil {
		return nil, err
	}
	if (verb == "update" || verb == "delete from") && b.queries.ReachesSubtables(w.table, ref) {
		if w.expansion, err = b.queries.NewExpansion(w.table, ref); err != nil {
			return nil, err
		}
		w.base, w.relation = w.expansion.Named.Base, w.expansion.Relation
		return w, nil
	}
	w.base = begin(w.table)
	w.relation, err = b.columns.TableRelation(w.table, ref, w.base)
	if err == nil && verb == "insert into" && w.table.Division != nil {
		w.relation.SetTableOID(plan.TableOIDColumn(w.table))
	}
	return w, err
}

// resolveUpdatableView resolves a write to view v into a write to its base table.
func (b *dmlBinder) resolveUpdatableView(v *catalog.Table, ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*writeTarget, error) {
	owner, names := b.privileges.OwnerView, b.names.Stored
	s, back, err := b.views.Enter(v)
	if err != nil {
		return nil, err
	}
	defer back()
	from, reason := singleTable(s)
	if reason != "" {
		return nil, notUpdatable(v, verb, reason)
	}
	w, err := b.resolveWriteTarget(from, verb, begin)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	w.views = append([]updatableView{{view: v, ownerView: owner}}, w.views...)
	if err := w.applyView(s, ref); err != nil {
		return nil, err
	}
	return w, bind.NameColumns(names, w.relation, v, ref)
}

// singleTable checks whether a view with the query s is automatically updatable. That requires s to read exactly one
// relation, and each result row to correspond to one row of that relation. It returns the relation, and a reason
// that is empty if the view is updatable.
func singleTable(s *ast.Select) (from *ast.Table, reason string) {
	switch {
	case s.Distinct:
		reason = "Views containing DISTINCT"
	case len(s.GroupBy) > 0:
		reason = "Views containing GROUP BY"
	case s.Having != nil:
		reason = "Views containing HAVING"
	case s.Op != ast.NoSetOp:
		reason = "Views containing UNION, INTERSECT, or EXCEPT"
	case s.With != nil:
		reason = "Views containing WITH"
	case s.Limit != nil || s.Offset != nil:
		reason = "Views containing LIMIT or OFFSET"
	}
	if len(s.From) == 1 {
		from, _ = s.From[0].(*ast.Table)
	}
	if from == nil && reason == "" {
		reason = "Views that do not select from a single table or view"
	}
	return from, reason
}

func notUpdatable(v *catalog.Table, verb, reason string) error {
	how := map[string]string{"insert into": "INSERT", "update": "UPDATE", "delete from": "DELETE"}[verb]
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot %s view \"%s\"", verb, v.Name).
		WithDetail("%s are not automatically updatable.", reason).
		WithHint("To enable %s, provide an INSTEAD OF %s trigger or an unconditional ON %s DO INSTEAD rule.",
			map[string]string{"INSERT": "inserting into the view", "UPDATE": "updating the view", "DELETE": "deleting from the view"}[how], how, how)
}

// applyView binds the view's query s on top of the underlying relation, and makes the view's columns the ones that
// the statement sees.
func (w *writeTarget) applyView(s *ast.Select, ref *ast.Table) error {
	b, v := w.binder, w.views[0].view
	sel := &bind.SelectBuilder{From: &bind.FromClause{Scope: &bind.Scope{Relations: []*bind.ScopeRelation{w.relation}}}, Series: &bind.SetReturningCalls{}}
	sel.Aggregates.Binder = b.queries
	var needs [][]catalog.RequiredPrivilege // the privileges needed to read each column
	for _, it := range s.Items {
		restore := b.privileges.SetAside()
		err := b.queries.Items([]ast.SelectItem{it}, sel)
		required := restore()
		if err != nil {
			return resolve.WithoutPosition(err)
		}
		for len(needs) < len(sel.Items) {
			needs = append(needs, required)
		}
	}
	switch {
	case len(sel.Aggregates.Calls) > 0:
		return notUpdatable(v, w.verb, "Views that return aggregate functions")
	case len(sel.Windows.Calls) > 0:
		return notUpdatable(v, w.verb, "Views that return window functions")
	case len(sel.Series.Levels) > 0:
		return notUpdatable(v, w.verb, "Views that return set-returning functions")
	}
	if err := w.addViewCondition(s); err != nil {
		return err
	}
	return w.exposeViewColumns(sel, needs, ref)
}

// addViewCondition adds the view's WHERE condition to w, along with the checks that its CHECK OPTION requires.
func (w *writeTarget) addViewCondition(s *ast.Select) error {
	b, v := w.binder, w.views[0].view
	if s.Where != nil {
		x, err := b.exprs.Condition(s.Where, "WHERE", &bind.ClauseContext{Name: "WHERE", Scope: &bind.Scope{Relations: []*bind.ScopeRelation{w.relation}}})
		if err != nil {
			return resolve.WithoutPosition(err)
		}
		own, err := expr.MapColumns(x, func(id int) int { return id - w.base })
		if err != nil {
			return err
		}
		w.conditions = append(w.conditions, command.RowCheck{View: v.Name, Cond: own})
		if w.where, err = w.restrictToView(x); err != nil {
			return err
		}
	}
	w.barrier = w.barrier || v.View.Barrier
	for i, c := range w.conditions {
		own := s.Where != nil && i == len(w.conditions)-1
		if v.View.Check == catalog.NoCheck || v.View.Check == catalog.LocalCheck && !own || slices.Contains(w.checks, c) {
			continue
		}
		if w.verb == "delete from" {
			continue
		}
		if readsSystemColumn(c.Cond, w.table) { // a row has no system columns until it is written
			return pgerror.NotSupported("CHECK OPTION with a system column in the condition of view \"%s\"", c.View)
		}
		b.subqueries.MarkRepeated(c.Cond) // the statement's WHERE contains the same subqueries
		w.checks = append(w.checks, c)
	}
	return nil
}

// restrictToView combines cond, which may be nil, with the conditions of the views. Under security_barrier, the
// views' conditions are evaluated first.
func (w *writeTarget) restrictToView(cond expr.Expr) (expr.Expr, error) {
	switch {
	case w.where == nil:
		return cond, nil
	case cond == nil:
		return w.where, nil
	case !w.barrier:
		return expr.NewAnd(w.where, cond)
	}
	w.binder.subqueries.MarkRepeated(w.where)
	if err := w.binder.budget.ReserveMemory(expr.Size(w.where) * resolve.NodeBytes); err != nil { // the condition doubles in size with each view
		return nil, err
	}
	return transform.BehindBarrier(w.where, cond)
}

// readsSystemColumn reports whether x reads a system column of t. x must number t's columns from 0.
func readsSystemColumn(x expr.Expr, t *catalog.Table) bool {
	read := map[int]bool{}
	expr.Columns(x, read)
	for i := range catalog.SystemColumns {
		if read[len(t.Columns)+i] {
			return true
		}
	}
	return false
}

// exposeViewColumns replaces w.relation with a relation that has the view's name and columns, and maps those
// columns to the table's.
func (w *writeTarget) exposeViewColumns(sel *bind.SelectBuilder, needs [][]catalog.RequiredPrivilege, ref *ast.Table) error {
	b, level := w.binder, &w.views[0]
	r := &bind.ScopeRelation{Name: level.view.Name, Schema: b.names.SchemaName(level.view.Schema), Read: w.where != nil}
	if ref.Alias != "" {
		r.Name, r.Schema, r.OriginalName = ref.Alias, "", level.view.Name
	}
	level.columns = make([]int, len(level.view.Columns))
	for i, c := range bind.ColumnsOfView(level.view, 0) {
		if i >= len(sel.Items) {
			return pgerror.New(pgerror.InternalError, "columns of view \"%s\" do not match its query", level.view.Name)
		}
		c.X, c.Relation, c.Requirements = sel.Items[i].X, r, needs[i]
		c.Known = sel.Items[i].Known
		b.subqueries.MarkRepeated(c.X) // evaluated wherever the statement references the column
		level.columns[c.Attr-1] = -1
		if column, ok := c.X.(*expr.Column); ok && column.Index-w.base < len(w.table.Columns) {
			level.columns[c.Attr-1] = column.Index - w.base
		}
		r.Columns = append(r.Columns, c)
	}
	if w.verb != "delete from" && !slices.ContainsFunc(bind.ColumnsOfView(level.view, 0), func(c bind.ScopeColumn) bool { return level.columns[c.Attr-1] >= 0 }) {
		return notUpdatable(level.view, w.verb, "Views that have no updatable columns")
	}
	w.relation = r
	return nil
}

// column resolves an assignment target and returns its index in the base table.
func (w *writeTarget) column(name ast.Ident) (int, error) {
	names := w.binder.names.Stored
	if len(w.views) == 0 {
		name.Name = names.CurrentColumnName(w.table, name.Name)
		return bind.ColumnByName(w.table, name)
	}
	name.Name = names.CurrentColumnName(w.views[0].view, name.Name)
	i, err := bind.ColumnByName(w.views[0].view, name)
	if err != nil {
		return 0, err
	}
	if own := w.views[0].columns[i]; own >= 0 {
		return own, nil
	}
	return 0, w.nonUpdatableColumnError(i)
}

// viewDefault finds the first of views that defines a default for the given table column, directly or through a
// domain. It returns that view's column, or nil if there is none.
func (b *dmlBinder) viewDefault(views []updatableView, column int) *catalog.Column {
	for _, l := range views {
		for i, c := range l.columns {
			if own := &l.view.Columns[i]; c == column && b.config.Catalog.DefaultOf(own) != nil && !own.Hidden {
				return own
			}
		}
	}
	return nil
}

// nonUpdatableColumnError returns the error for an assignment to view column i, which is not updatable.
func (w *writeTarget) nonUpdatableColumnError(i int) error {
	v := w.views[0].view
	return pgerror.New(pgerror.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"", w.verb, v.Columns[i].Name, v.Name).
		WithDetail("View columns that are not columns of their base relation are not updatable.")
}

// requirePrivilege records the privileges needed to write the given columns, on each view and on the base table.
func (w *writeTarget) requirePrivilege(rights privilege.Set, columns ...int) {
	p := w.binder.privileges
	for _, l := range w.views {
		named := make([]int, 0, len(columns))
		for _, c := range columns {
			if i := slices.Index(l.columns, c); i >= 0 {
				named = append(named, i)
			}
		}
		restore := p.ActAsOwner(l.ownerView)
		p.RequireTable(l.view.OID, rights, named...)
		restore()
	}
	defer p.ActAsOwner(w.ownerView)()
	p.RequireTable(w.table.OID, rights, columns...)
}

// asOwner calls fn with the effective role set to the role that writes the base table.
func (w *writeTarget) asOwner(fn func() error) error {
	defer w.binder.privileges.ActAsOwner(w.ownerView)()
	return fn()
}

// writeTargetBytes estimates the planning memory for t's columns, defaults and constraints in a statement that
// writes to t.
func (b *dmlBinder) writeTargetBytes(t *catalog.Table) int {
	n := len(t.Columns)*resolve.ColumnBytes + resolve.ChecksBytes(t.Checks)
	for i := range t.Columns {
		c := &t.Columns[i]
		if value := b.config.Catalog.DefaultOf(c); value != nil {
			n += len(value.Expr) * resolve.EncodedBytes
		}
		if c.Generated != nil {
			n += len(c.Generated.Expr) * resolve.EncodedBytes
		}
		if c.Domain != nil {
			n += resolve.ChecksBytes(b.config.Catalog.ResolveDomain(c.Domain).Checks)
		}
	}
	return n
}

// noteDependentRoutines records the calls that may follow from deleting or changing a row of t: those that compute its old
// index entries, and those that referential actions and moves of following rows make for other tables.
func (b *dmlBinder) noteDependentRoutines(t *catalog.Table) {
	for tables, i := []*catalog.Table{t}, 0; i < len(tables); i++ {
		calls := tables[i].IndexRoutines()
		if i > 0 {
			b.names.DependOnDomains(tables[i])
			calls = append(calls, b.config.Catalog.RowRoutines(tables[i])...)
		}
		for _, r := range subtable.ReferencingKeys(b.config.Catalog, tables[i]) {
			if r.Key.OnDelete == catalog.SetDefault || r.Key.OnUpdate == catalog.SetDefault {
				calls = append(calls, bind.DefaultRoutines(b.config.Catalog, r)...)
			}
			writes := max(r.Key.OnDelete, r.Key.OnUpdate) > catalog.Restrict || r.Followed()
			if writes && !slices.Contains(tables[1:], r.Table) {
				tables = append(tables, r.Table)
			}
		}
		for _, call := range calls {
			b.exprs.NoteCall(call.Volatility)
		}
	}
}

// useRowRoutines records the calls that the constraints, generated columns and indexes of t make for each new row. It
// reports whether the coordinator must compute the rows.
func (b *dmlBinder) useRowRoutines(t *catalog.Table) (needNode bool, err error) {
	snap := b.config.Catalog
	b.names.DependOnDomains(t)
	return snap.RowsNeedNode(t), b.exprs.UseCalls(append(snap.RowRoutines(t), t.IndexRoutines()...))
}
