package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/optimize"
)

// writeTarget is the table whose rows a statement writes. The statement may name the table directly or through
// automatically updatable views, as in PostgreSQL.
type written struct {
	binder *Binder
	table  *catalog.Table
	base   logical.ColumnID // number of the table's first column
	// relation holds the columns as the statement sees them. writeTarget.where is the AND of the WHERE conditions
	// of the views.
	relation *relation
	where    expr.Expr
	barrier  bool // at least one of the views has security_barrier
	// conditions holds the WHERE condition of each view. checks holds those that CHECK OPTION enforces on the new
	// row. Both number the table's columns from 0.
	conditions, checks []command.RowCheck
	asks               bool          // checks has correlated subqueries, which partitions cannot evaluate
	views              []writtenView // outermost first, starting with the view that the statement names
	owner              object.OID    // the view whose owner's privileges apply; 0 for the current role
	verb               string        // the operation in error messages, such as "insert into"
}

// updatableView is a view through which a statement writes to a table.
type writtenView struct {
	view    *catalog.Table
	owner   object.OID // as in writeTarget, but for access to this view
	columns []int      // the table column for each view column; -1 if not updatable
}

// fillVerb is the writeTarget.verb of the INSERT that populates a materialized view or the table of CREATE TABLE
// AS.
const filling = "fill"

// resolveWriteTarget resolves the table or view that a statement writes to. begin returns the number to assign to
// the base table's first column.
func (b *Binder) writes(ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*written, error) {
	lookup := b.Lookup
	if verb == filling {
		lookup = b.lookupFilled
	}
	t, err := lookup(ref.Name)
	if err == nil && t.Table != nil && t.Table.IsView() {
		b.Use(t.Table)
		return b.openView(t.Table, ref, verb, begin)
	}
	w := &written{binder: b, owner: b.owner, verb: verb}
	if verb == filling {
		w.table, err = b.changed(ref.Name, t, err)
	} else {
		w.table, err = b.writable(ref.Name)
	}
	if err != nil {
		return nil, err
	}
	if err := b.growBy(b.rulesBytes(w.table)); err != nil {
		return nil, err
	}
	w.base = begin(w.table)
	w.relation, err = b.tableRelation(w.table, ref, w.base)
	return w, err
}

// lookupFillTarget finds the relation that CREATE TABLE AS or REFRESH populates. The caller has resolved the name
// already, and the owner of a materialized view needs no USAGE privilege on its schema.
func (b *Binder) lookupFilled(n ast.TableName) (Target, error) {
	if schema := b.SchemaNamed(n.Schema); schema != nil {
		if t := b.Config.Catalog.Names[catalog.Name{Schema: schema.ID, Name: n.Name}]; t != nil {
			return Target{Table: t}, nil
		}
	}
	return Target{}, noRelation(n)
}

// resolveUpdatableView resolves a write to view v into a write to its base table.
func (b *Binder) openView(v *catalog.Table, ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*written, error) {
	owner := b.owner
	s, back, err := b.enterView(v)
	if err != nil {
		return nil, err
	}
	defer back()
	defer func(was bool) { b.checking = was }(b.checking)
	b.checking = b.checking || v.View.Check != catalog.NoCheck
	from, reason := singleTable(s)
	if reason != "" {
		return nil, notUpdatable(v, verb, reason)
	}
	w, err := b.writes(from, verb, begin)
	if err != nil {
		return nil, Unplaced(err)
	}
	w.views = append([]writtenView{{view: v, owner: owner}}, w.views...)
	return w, w.over(s, ref)
}

// singleTable returns the only relation that s reads, if each result row corresponds to one of its rows. Otherwise
// it returns the reason why a view with this query is not updatable.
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
func (w *written) over(s *ast.Select, ref *ast.Table) error {
	b, v := w.binder, w.views[0].view
	sel := &selection{from: &source{scope: &Scope{relations: []*relation{w.relation}}}, series: &selectSeries{}}
	sel.aggregates.binder = b
	var needs [][]catalog.Need // the privileges needed to read each column
	statement := b.needs
	for _, it := range s.Items {
		b.needs = nil
		if err := b.items([]ast.SelectItem{it}, sel); err != nil {
			return Unplaced(err)
		}
		for len(needs) < len(sel.items) {
			needs = append(needs, b.needs)
		}
	}
	b.needs = statement
	switch {
	case len(sel.aggregates.calls) > 0:
		return notUpdatable(v, w.verb, "Views that return aggregate functions")
	case len(sel.windows.calls) > 0:
		return notUpdatable(v, w.verb, "Views that return window functions")
	case len(sel.series.steps) > 0:
		return notUpdatable(v, w.verb, "Views that return set-returning functions")
	}
	if err := w.condition(s); err != nil {
		return err
	}
	return w.rename(sel, needs, ref)
}

// addViewCondition adds the view's WHERE condition to w, along with the checks that its CHECK OPTION requires.
func (w *written) condition(s *ast.Select) error {
	b, v := w.binder, w.views[0].view
	if s.Where != nil {
		x, err := b.Condition(s.Where, "WHERE", &Clause{Name: "WHERE", Scope: &Scope{relations: []*relation{w.relation}}})
		if err != nil {
			return Unplaced(err)
		}
		own, err := expr.MapColumns(w.checkable(s.Where, x), func(id int) int { return id - w.base })
		if err != nil {
			return err
		}
		w.conditions = append(w.conditions, command.RowCheck{View: v.Name, Cond: own})
		if w.where, err = w.within(x); err != nil {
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
		if asksPerRow(c.Cond) {
			w.asks = true
			b.repeats(c.Cond) // the statement's WHERE contains the same subqueries
		}
		w.checks = append(w.checks, c)
	}
	return nil
}

// restrictToView combines cond, which may be nil, with the conditions of the views. Under security_barrier, the
// views' conditions are evaluated first.
func (w *written) within(cond expr.Expr) (expr.Expr, error) {
	switch {
	case w.where == nil:
		return cond, nil
	case cond == nil:
		return w.where, nil
	case !w.barrier:
		return expr.NewAnd(w.where, cond)
	}
	w.binder.repeats(w.where)
	if err := w.binder.growBy(expr.Size(w.where) * nodeBytes); err != nil { // the condition doubles in size with each view
		return nil, err
	}
	return optimize.BehindBarrier(w.where, cond)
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

// pushableCheck returns a form of the view condition x that partitions can evaluate for CHECK OPTION. Its
// subqueries are made uncorrelated, as in row security policies. It returns x itself if that is unnecessary or
// impossible.
func (w *written) checkable(where ast.Expr, x expr.Expr) expr.Expr {
	b := w.binder
	if !b.checking || w.verb == "delete from" || !expr.HasSubquery(x) {
		return x
	}
	once, err := b.Condition(where, "WHERE", &Clause{Name: "WHERE", Scope: &Scope{relations: []*relation{w.relation}}, once: true})
	if err != nil {
		return x
	}
	return once
}

// exposeViewColumns replaces w.relation with a relation that has the view's name and columns, and maps those
// columns to the table's.
func (w *written) rename(sel *selection, needs [][]catalog.Need, ref *ast.Table) error {
	b, level := w.binder, &w.views[0]
	r := &relation{name: level.view.Name, schema: b.SchemaName(level.view.Schema), read: w.where != nil}
	if ref.Alias != "" {
		r.name, r.schema, r.hiddenBy = ref.Alias, "", level.view.Name
	}
	level.columns = make([]int, len(level.view.Columns))
	for i, c := range viewColumns(level.view, 0) {
		if i >= len(sel.items) {
			return pgerror.New(pgerror.InternalError, "columns of view \"%s\" do not match its query", level.view.Name)
		}
		c.x, c.in, c.needs = sel.items[i].x, r, needs[i]
		b.repeats(c.x) // evaluated wherever the statement references the column
		level.columns[c.attr-1] = -1
		if column, ok := c.x.(*expr.Column); ok && column.Index-w.base < len(w.table.Columns) {
			level.columns[c.attr-1] = column.Index - w.base
		}
		r.columns = append(r.columns, c)
	}
	if w.verb != "delete from" && !slices.ContainsFunc(viewColumns(level.view, 0), func(c scopeColumn) bool { return level.columns[c.attr-1] >= 0 }) {
		return notUpdatable(level.view, w.verb, "Views that have no updatable columns")
	}
	w.relation = r
	return r.rename(ref.Columns, "table")
}

// column resolves an assignment target and returns its index in the base table.
func (w *written) column(name ast.Ident) (int, error) {
	if len(w.views) == 0 {
		return ColumnByName(w.table, name)
	}
	i, err := ColumnByName(w.views[0].view, name)
	if err != nil {
		return 0, err
	}
	if own := w.views[0].columns[i]; own >= 0 {
		return own, nil
	}
	return 0, w.fixed(i)
}

// viewDefault finds the first of views that defines a default for the given table column, directly or through a
// domain. It returns that view's column, or nil if there is none.
func (b *Binder) viewDefault(views []writtenView, column int) *catalog.Column {
	for _, l := range views {
		for i, c := range l.columns {
			if own := &l.view.Columns[i]; c == column && b.Config.Catalog.DefaultOf(own) != nil && !own.Hidden {
				return own
			}
		}
	}
	return nil
}

// nonUpdatableColumnError returns the error for an assignment to view column i, which is not updatable.
func (w *written) fixed(i int) error {
	v := w.views[0].view
	return pgerror.New(pgerror.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"", w.verb, v.Columns[i].Name, v.Name).
		WithDetail("View columns that are not columns of their base relation are not updatable.")
}

// requirePrivilege records the privileges needed to write the given columns, on each view and on the base table.
func (w *written) need(rights privilege.Set, columns ...int) {
	b := w.binder
	around := b.owner
	defer func() { b.owner = around }()
	for _, l := range w.views {
		named := make([]int, 0, len(columns))
		for _, c := range columns {
			if i := slices.Index(l.columns, c); i >= 0 {
				named = append(named, i)
			}
		}
		b.owner = l.owner
		b.Need(l.view.OID, rights, named...)
	}
	b.owner = w.owner
	b.Need(w.table.OID, rights, columns...)
}

// asOwner calls fn with the effective role set to the role that writes the base table.
func (w *written) asOwner(fn func() error) error {
	around := w.binder.owner
	defer func() { w.binder.owner = around }()
	w.binder.owner = w.owner
	return fn()
}

// UpdatableViewColumns returns the indexes of the updatable columns of a new view. If the view is not updatable,
// the error explains why.
func (b *Binder) ViewWritable(v *catalog.Table) ([]int, error) {
	needs, nodes := b.needs, b.optimizer.Expressions()
	defer func() { b.needs = needs; b.optimizer.Forget(nodes) }()
	w, err := b.openView(v, &ast.Table{Name: ast.TableName{Name: v.Name}}, "insert into", func(t *catalog.Table) logical.ColumnID { return 0 })
	if err != nil {
		return nil, err
	}
	var list []int
	for i, c := range w.views[0].columns {
		if c >= 0 && !v.Columns[i].Hidden {
			list = append(list, i)
		}
	}
	return list, nil
}
