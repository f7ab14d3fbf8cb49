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

// written is a table whose rows a statement writes. It may have named a view for it: one whose rows are
// those of one table, as PostgreSQL's automatically updatable views are.
type written struct {
	binder *Binder
	table  *catalog.Table
	base   logical.ColumnID // where the table's row begins
	// relation is the row as the statement knows it, where the condition of the views.
	relation *relation
	where    expr.Expr
	barrier  bool // one of the views has security_barrier
	// conditions are those of single views, and checks what CHECK OPTION demands of the new row, which
	// begins at 0.
	conditions, checks []command.RowCheck
	asks               bool          // checks have queries that are run for each row: partitions cannot test them
	views              []writtenView // from the one that is named
	owner              object.OID    // the view whose owner writes the table; 0: who executes
	verb               string        // of errors: "insert into"
}

// writtenView is a view through which a table is written.
type writtenView struct {
	view    *catalog.Table
	owner   object.OID // as in written, for the view
	columns []int      // of the table, for each of the view's; -1: it cannot be written
}

// filling is the verb of an INSERT that fills a materialized view.
const filling = "fill"

// writes finds what a statement writes. begin says where the table's row begins.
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

// lookupFilled finds the relation that CREATE TABLE AS or REFRESH fills. The caller has resolved the name already, and the
// owner of a materialized view needs no USAGE privilege on its schema.
func (b *Binder) lookupFilled(n ast.TableName) (Target, error) {
	if schema := b.SchemaNamed(n.Schema); schema != nil {
		if t := b.Config.Catalog.Names[catalog.Name{Schema: schema.ID, Name: n.Name}]; t != nil {
			return Target{Table: t}, nil
		}
	}
	return Target{}, noRelation(n)
}

// openView takes a view for the rows of the table below it.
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

// singleTable is the one table that a query reads, whose rows are its own; or why it has none.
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

// over binds the query of a view over the rows of what it reads, which take the view's names.
func (w *written) over(s *ast.Select, ref *ast.Table) error {
	b, v := w.binder, w.views[0].view
	sel := &selection{from: &source{scope: &Scope{relations: []*relation{w.relation}}}, series: &selectSeries{}}
	sel.aggregates.binder = b
	var needs [][]catalog.Need // of each column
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

// Condition adds the view's condition on the rows, and what CHECK OPTION makes of the views' conditions.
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
		if readsSystemColumn(c.Cond, w.table) { // a row has none before it is written
			return pgerror.NotSupported("CHECK OPTION with a system column in the condition of view \"%s\"", c.View)
		}
		if asksPerRow(c.Cond) {
			w.asks = true
			b.repeats(c.Cond) // the statement's condition has them, too
		}
		w.checks = append(w.checks, c)
	}
	return nil
}

// within is a condition on the rows that the views show. cond may be nil.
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
	if err := w.binder.growBy(expr.Size(w.where) * nodeBytes); err != nil { // it doubles from view to view
		return nil, err
	}
	return optimize.BehindBarrier(w.where, cond)
}

// readsSystemColumn reports whether a condition on a row of a table, which begins at 0, reads more than the table's own columns.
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

// checkable is the condition x of a view as partitions can check it, where CHECK OPTION may want that: its subqueries
// are run once, as those of policies are. It is x where they cannot be.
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

// rename gives the row the view's columns.
func (w *written) rename(sel *selection, needs [][]catalog.Need, ref *ast.Table) error {
	b, level := w.binder, &w.views[0]
	r := &relation{name: level.view.Name, schema: b.SchemaName(level.view.Schema), read: w.where != nil}
	if ref.Alias != "" {
		r.name, r.schema, r.hiddenBy = ref.Alias, "", level.view.Name
	}
	level.columns = make([]int, len(level.view.Columns))
	for i, c := range viewColumns(level.view, 0) {
		if i >= len(sel.items) {
			return pgerror.New(pgerror.InternalError, "view \"%s\" has other columns than its query", level.view.Name)
		}
		c.x, c.in, c.needs = sel.items[i].x, r, needs[i]
		b.repeats(c.x) // wherever the statement names the column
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

// column finds a column that the statement sets, as one of the table.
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

// viewDefault is the column of the first of some views that gives a column of the table a default, its own or its domain's; nil: none does.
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

// fixed is the error that a column of the view cannot be written.
func (w *written) fixed(i int) error {
	v := w.views[0].view
	return pgerror.New(pgerror.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"", w.verb, v.Columns[i].Name, v.Name).
		WithDetail("View columns that are not columns of their base relation are not updatable.")
}

// Need notes what is needed to write columns of the table, and of the views before it.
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

// asOwner binds something for whom the table is written by.
func (w *written) asOwner(fn func() error) error {
	around := w.binder.owner
	defer func() { w.binder.owner = around }()
	w.binder.owner = w.owner
	return fn()
}

// ViewWritable are the columns of a new view that can be written. The error says why there are none.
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
