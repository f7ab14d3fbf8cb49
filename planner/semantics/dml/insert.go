package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// insert binds INSERT.
func (b *dmlBinder) insert(s *ast.Insert) (*plan.Plan, error) {
	if s.With != nil {
		defer b.ctes.RestoreScope(b.ctes.Scope)
		if err := b.ctes.WithClause(s.With, nil, nil); err != nil {
			return nil, err
		}
	}
	verb := "insert into"
	if s.Fills {
		verb = fillVerb
	}
	target, err := b.resolveWriteTarget(&s.Table, verb, func(*catalog.Table) logical.ColumnID { return 0 })
	if err != nil {
		return nil, err
	}
	if s, err = b.expandValues(s); err != nil {
		return nil, err
	}
	t := target.table
	ins := insertBinder{binder: b, stmt: s, table: t, target: target}
	if err := ins.columns(); err != nil {
		return nil, err
	}
	n := &plan.Insert{Table: t}
	b.noteWrite(t, catalog.InsertEvent, nil)
	switch {
	case s.Fills:
		b.names.FillTarget = t
		err = ins.query(n)
	case s.Source == nil:
		ins.targets = nil
		err = ins.row(n, nil)
	case s.Source.Values != nil && plainValues(s.Source) && !isSetReturningRow(b.names, s.Source.Values):
		err = ins.values(n)
	default:
		if s.Source.Values != nil && plainValues(s.Source) {
			err = ins.rewriteValuesAsSelect()
		}
		if err == nil {
			err = ins.query(n)
		}
	}
	if err != nil {
		return nil, err
	}
	if !s.Fills {
		target.requirePrivilege(privilege.Insert, ins.targets...)
	}
	if err := ins.decodeRules(n); err != nil {
		return nil, err
	}
	if ins.rowsNeedNode, err = b.useRowRoutines(t); err != nil {
		return nil, err
	}
	if err := ins.conflict(n); err != nil {
		return nil, err
	}
	r := target.relation
	r.Read = false
	if n.Conflict == command.ConflictUpdates {
		i := slices.IndexFunc(r.Columns, func(c bind.ScopeColumn) bool { return c.ComputedFrom != nil && c.Name == "xmax" })
		if i >= 0 {
			r.Columns[i].X = bind.UpsertXmax(n.Table)
		}
	}
	columns, domains, project, err := b.returning(s.Returning, &bind.Scope{Relations: []*bind.ScopeRelation{r}})
	if err != nil {
		return nil, err
	}
	if err := b.exprs.MarkReturning(project); err != nil {
		return nil, err
	}
	asks := slices.ContainsFunc(project, func(x expr.Expr) bool {
		return !normalize.CanPushDown(x) || b.exprs.CallsVolatile && expr.HasSubquery(x) // the subquery may call currval
	})
	if n.Program.Project, n.Returning = project, columns != nil; asks {
		n.Program.Project = columnsIn(project)
	}
	if err := ins.addChecks(n, r.Read || ins.reads); err != nil {
		return nil, err
	}
	if err := b.routeInsert(n); err != nil {
		return nil, err
	}
	b.builder.AddPushdown(&n.Program)
	if n.Updates != nil {
		b.builder.AddPushdown(&n.Updates.Program)
	}
	p := &plan.Plan{Tag: "INSERT", Columns: columns, Domains: domains, Cacheable: true, Root: n}
	if asks {
		p.Root, err = b.returningAsQuery(n, project)
	}
	return p, err
}

// insertBinder binds the rows of one INSERT.
type insertBinder struct {
	binder  *dmlBinder
	stmt    *ast.Insert
	table   *catalog.Table
	target  *writeTarget // the table or view that the statement names
	targets []int        // the table column for each supplied value, in order
	reads   bool         // ON CONFLICT reads columns, because it has a conflict target
	// updateChecks holds the checks of ON CONFLICT DO UPDATE: those of row security, and the WHERE conditions of the views that
	// the INSERT writes through, which the existing row must meet.
	updateChecks []command.RowCheck
	rowsNeedNode bool // see catalog.Snapshot.RowsNeedNode
	// defaults caches the decoded default expressions by column index.
	defaults map[int]expr.Expr
}

// addChecks adds the checks of row security and the check options of views to p. If reads is true, the statement reads columns.
func (n *insertBinder) addChecks(p *plan.Insert, reads bool) error {
	err := n.target.asOwner(func() (err error) {
		p.Security, err = n.binder.security.NewRowChecks(n.table, catalog.InsertRows, reads)
		return err
	})
	switch options := n.target.checks; {
	case p.Conflict == command.ConflictFails:
		p.Security = append(p.Security, options...)
	case p.Updates != nil:
		p.CheckOptions, p.Updates.Checks = options, slices.Concat(n.updateChecks, options)
	case bind.CanPushDownChecks(options): // the partitions decide which rows are written
		p.Program.Checks = slices.Concat(n.updateChecks, options)
	default:
		p.CheckOptions = options
	}
	if err != nil || p.Updates != nil {
		return err
	}
	return p.Program.AddDomainChecks(n.binder.config.Catalog, n.table)
}

// defaultOf returns the default of a column, preferring a default set on a target view. The expression is decoded
// once and shared by all rows.
func (n *insertBinder) defaultOf(col int) (expr.Expr, error) {
	if x, ok := n.defaults[col]; ok {
		return x, nil
	}
	c := &n.table.Columns[col]
	if of := n.binder.viewDefault(n.target.views, col); of != nil {
		if use, err := n.useExplicitValue(col); err != nil {
			return nil, err
		} else if use {
			c = of
		}
	}
	x, err := n.binder.defaultOf(c)
	if err != nil {
		return nil, err
	}
	n.binder.requireSequencePrivilege(c)
	if n.defaults == nil {
		n.defaults = map[int]expr.Expr{}
	}
	n.defaults[col] = x
	return x, nil
}

// columns resolves the target column list into n.targets.
func (n *insertBinder) columns() error {
	if v := n.target; n.stmt.Columns == nil && len(v.views) > 0 {
		for _, c := range bind.ColumnsOfView(v.views[0].view, 0) {
			n.targets = append(n.targets, v.views[0].columns[c.Attr-1])
		}
		return nil
	}
	if n.stmt.Columns == nil {
		for i, c := range n.table.Columns {
			if !c.Dropped && !c.Hidden {
				n.targets = append(n.targets, i)
			}
		}
		return nil
	}
	if n.stmt.Parts != nil && len(n.stmt.Columns) > bind.MaxResultColumns { // without subscripts, the duplicate check bounds the list
		return bind.ErrTooManyColumns()
	}
	for at, name := range n.stmt.Columns {
		i, err := n.target.column(name)
		if err != nil {
			return err
		}
		for before, have := range n.targets {
			if have == i && (n.subscripts(at) == nil || n.subscripts(before) == nil) {
				return pgerror.New(pgerror.DuplicateColumn, "column %q specified more than once", name.Name).At(name.Position())
			}
		}
		n.targets = append(n.targets, i)
	}
	return nil
}

// subscripts returns the subscripts of a target column, or nil if the whole column is assigned.
func (n *insertBinder) subscripts(target int) []ast.Index {
	if n.stmt.Parts == nil {
		return nil
	}
	return n.stmt.Parts[target]
}

// assign returns the new value of a column after x is assigned to it. The target argument is the index of an entry
// in the INSERT's column list. Several entries can set elements of the same array column, so the row argument holds
// the column values that the earlier entries produced.
func (n *insertBinder) assign(target int, x expr.Expr, row []expr.Expr, value ast.Node, place *bind.ClauseContext) (expr.Expr, error) {
	col := n.targets[target]
	c, part := &n.table.Columns[col], n.subscripts(target)
	if part == nil {
		return assign(x, c, value)
	}
	whole := row[col]
	if whole == nil {
		whole = expr.NewConst(datum.Null, c.Type)
		n.binder.columns.NoteDomain(whole, checked.OfColumn(c.Domain))
	}
	return partAssignment(n.binder.exprs, c, n.stmt.Columns[target], part, whole, x, value, place)
}

// checkValueCount checks the number of values in a row against the target columns. If the INSERT has no column list,
// it drops the trailing target columns that get no value. The callback at(i) returns the text position of value i.
func (n *insertBinder) checkValueCount(values int, at func(i int) int) error {
	switch {
	case values > len(n.targets):
		return pgerror.New(pgerror.SyntaxError, "INSERT has more expressions than target columns").At(at(len(n.targets)))
	case values < len(n.targets) && n.stmt.Columns != nil:
		return pgerror.New(pgerror.SyntaxError, "INSERT has more target columns than expressions").
			At(n.stmt.Columns[values].Position())
	}
	n.targets = n.targets[:values]
	if n.stmt.Columns == nil && len(n.target.views) > 0 { // a view may expose the same column twice
		for i, c := range n.targets {
			if c >= 0 && slices.Contains(n.targets[:i], c) {
				return pgerror.New(pgerror.SyntaxError, "multiple assignments to same column %q", n.table.Columns[c].Name)
			}
		}
	}
	if at := slices.Index(n.targets, -1); at >= 0 {
		return n.target.nonUpdatableColumnError(int(bind.ColumnsOfView(n.target.views[0].view, 0)[at].Attr) - 1)
	}
	return nil
}

// useExplicitValue reports whether a value supplied for col is stored. It is false for an identity column under
// OVERRIDING USER VALUE. The call fails if the column does not accept values.
func (n *insertBinder) useExplicitValue(col int) (bool, error) {
	c := &n.table.Columns[col]
	switch {
	case c.Generated != nil:
		return false, pgerror.New(pgerror.GeneratedAlways, "cannot insert a non-DEFAULT value into column %q", c.Name).
			WithDetail("Column %q is a generated column.", c.Name)
	case c.Identity && n.stmt.Overriding == ast.OverridingUser:
		return false, nil
	case c.Always && n.stmt.Overriding != ast.OverridingSystem:
		return false, pgerror.New(pgerror.GeneratedAlways, "cannot insert a non-DEFAULT value into column %q", c.Name).
			WithDetail("Column %q is an identity column defined as GENERATED ALWAYS.", c.Name).
			WithHint("Use OVERRIDING SYSTEM VALUE to override.")
	}
	return true, nil
}

// add fills in defaults for the columns without a value and appends the row to p.
func (n *insertBinder) add(p *plan.Insert, row []expr.Expr, given []bool) error {
	for i := range row {
		c := &n.table.Columns[i]
		if given[i] || c.Dropped {
			continue
		}
		var err error
		if row[i], err = n.defaultOf(i); err != nil {
			return err
		}
		n.binder.budget.CountMemory(resolve.ValueBytes + max(expr.Size(row[i])-1, 0)*resolve.NodeBytes)
	}
	p.Rows = append(p.Rows, row)
	return n.binder.budget.ReserveCounted()
}

// query binds INSERT ... SELECT.
func (n *insertBinder) query(p *plan.Insert) error {
	types := make([]datum.Type, len(n.targets))
	for i, col := range n.targets {
		if types[i] = datum.Text; col >= 0 { // negative for a view column that is not updatable
			types[i] = n.table.Columns[col].Type
		}
		if part := n.subscripts(i); part != nil && col >= 0 {
			var err error
			if types[i], err = partType(n.binder.exprs, &n.table.Columns[col], n.stmt.Columns[i], part); err != nil {
				return err
			}
		}
	}
	q, err := bind.BoundQuery{}, error(nil)
	if n.stmt.Source == nil {
		q, err = n.binder.views.Query(n.table)
	} else {
		q, err = n.binder.queries.Query(n.stmt.Source, types, nil)
	}
	if err != nil {
		return err
	}
	if err := n.checkValueCount(len(q.Columns), func(i int) int { return q.At[i].Position() }); err != nil {
		return err
	}
	out := make([]expr.Expr, len(n.table.Columns))
	given := make([]bool, len(out))
	for i, col := range n.targets {
		use, err := n.useExplicitValue(col)
		if err != nil {
			return err
		}
		source := expr.NewColumn(i, q.Columns[i].Type, q.Columns[i].Name)
		n.binder.exprs.Columns.NoteDomain(source, q.Domains.At(i))
		x, err := n.assign(i, source, out, q.At[i], &bind.ClauseContext{Name: "INSERT"})
		if err != nil {
			return err
		}
		if use {
			out[col], given[col] = x, true
		}
	}
	n.binder.builder.AddQuery(&p.Source, q.Logical)
	return n.add(p, out, given)
}

// decodeRules calls DecodeRules for an INSERT whose rows have been bound.
func (n *insertBinder) decodeRules(p *plan.Insert) error {
	for i := range n.table.Columns {
		p.Domains.Set(i, bind.CommonDomain(p.Rows, func(row []expr.Expr) checked.Domain { return n.binder.columns.Domains.OfConverted(row[i]) }))
	}
	return p.DecodeRules(n.binder.config.Catalog)
}

// evaluationOrder returns plan.Insert.Order for a VALUES list of several rows. PostgreSQL computes the listed values of such a
// row before the defaults of the other columns.
func (n *insertBinder) evaluationOrder() (order []int) {
	if !n.binder.exprs.CallsVolatile {
		return nil
	}
	listed := make([]bool, len(n.table.Columns))
	for _, c := range n.targets {
		if c >= 0 && !listed[c] {
			listed[c] = true
			order = append(order, c)
		}
	}
	for c := range listed {
		if !listed[c] {
			order = append(order, c)
		}
	}
	return order
}
