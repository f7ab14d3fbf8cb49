package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// insert binds INSERT.
func (b *dmlBinder) insert(s *ast.Insert) (*plan.Plan, error) {
	if s.With != nil {
		defer b.ctes.restoreScope(b.ctes.scope)
		if err := b.ctes.withClause(s.With, nil); err != nil {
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
		b.names.fillTarget = t
		err = ins.query(n)
	case s.Source == nil:
		ins.targets = nil
		err = ins.row(n, nil)
	case s.Source.Values != nil && plainValues(s.Source) && !b.names.isSetReturningRow(s.Source.Values):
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
	if ins.callsRoutines, err = b.useRowRoutines(t); err != nil {
		return nil, err
	}
	if err := ins.conflict(n); err != nil {
		return nil, err
	}
	r := target.relation
	r.read = false
	if n.Conflict == command.ConflictUpdates {
		i := slices.IndexFunc(r.columns, func(c scopeColumn) bool { return c.computedFrom != nil && c.name == "xmax" })
		if i >= 0 {
			r.columns[i].x = upsertXmax(n.Table)
		}
	}
	columns, domains, project, err := b.returning(s.Returning, &Scope{relations: []*scopeRelation{r}})
	if err != nil {
		return nil, err
	}
	if err := b.exprs.markReturning(project); err != nil {
		return nil, err
	}
	asks := slices.ContainsFunc(project, func(x expr.Expr) bool {
		return !optimize.CanPushDown(x) || b.exprs.callsVolatile && expr.HasSubquery(x) // the subquery may call currval
	})
	if n.Program.Project, n.Returning = project, columns != nil; asks {
		n.Program.Project = columnsIn(project)
	}
	if err := target.asOwner(func() error { return b.security.secureInsert(n, r.read || ins.reads) }); err != nil {
		return nil, err
	}
	if n.Updates != nil {
		n.Updates.Visible = ins.viewChecks
	} else {
		n.Program.Checks = append(n.Program.Checks, ins.viewChecks...)
	}
	switch {
	case n.Conflict == command.ConflictFails:
		n.Security = append(n.Security, target.checks...)
	case !target.correlatedChecks: // only the partitions know which rows get written
		n.Program.Checks = append(n.Program.Checks, target.checks...)
	case n.Updates != nil:
		n.Updates.Checks = target.checks
	default:
		return nil, pgerror.NotSupported("ON CONFLICT DO NOTHING through a view whose CHECK OPTION has a subquery that depends on the row in this way").
			WithHint("%s", errCorrelatedSubquery().Hint)
	}
	checkUpsertOnCoordinator(n)
	b.builder.registerPushdown(&n.Program)
	if n.Updates != nil {
		n.Updates.Program.Checks = n.Program.Checks
		b.builder.registerPushdown(&n.Updates.Program)
	}
	p := &plan.Plan{Tag: "INSERT", Columns: columns, Domains: domains, Cacheable: true, Root: n}
	if asks {
		p.Root, err = b.returningAsQuery(n, project)
	}
	return p, err
}

// columnsIn returns the distinct columns that the expressions reference.
func columnsIn(list []expr.Expr) (columns []expr.Expr) {
	for _, x := range list {
		expr.Walk(x, func(x expr.Expr) bool {
			if c, ok := x.(*expr.Column); ok && !slices.ContainsFunc(columns, func(e expr.Expr) bool { return e.(*expr.Column).Index == c.Index }) {
				columns = append(columns, c)
			}
			return true
		})
	}
	return columns
}

// returningAsQuery plans a RETURNING list that partitions cannot evaluate, such as one with correlated subqueries.
// The INSERT is treated as a data-modifying WITH query that returns the referenced columns, and an outer query
// computes the list. The INSERT itself computes the items that cannot wait for its last row.
func (b *dmlBinder) returningAsQuery(n *plan.Insert, project []expr.Expr) (plan.Root, error) {
	if len(n.Program.Project) == 0 { // a partition returns no rows for an empty list
		n.Program.Project = []expr.Expr{expr.NewConst(datum.NewBool(true), datum.Bool)}
	}
	returned := n.Program.Project
	with := &logical.CTE{Change: n, References: 1}
	base := b.optimizer.NewColumnIDs(len(returned) + len(project))
	q := &logical.Select{From: &logical.CTEReference{Base: base, With: with}}
	for _, x := range project {
		first := base
		interleaves := b.exprs.interleavesWithInsert(x) && !expr.HasSubquery(x)
		if interleaves {
			first = 0
		}
		x, err := expr.MapColumnsInterruptible(b.ctx, x, func(i int) int {
			return first + slices.IndexFunc(returned, func(e expr.Expr) bool { return e.(*expr.Column).Index == i })
		})
		if err != nil {
			return nil, err
		}
		if interleaves {
			n.RowByRow = true
			n.AfterRow = append(n.AfterRow, x)
			x = expr.NewColumn(base+len(returned)+len(n.AfterRow)-1, x.Type(), expr.ColumnLabel(x))
		}
		q.Output = append(q.Output, logical.Column{Expr: x, Name: expr.ColumnLabel(x)})
	}
	with.Columns = len(returned) + len(n.AfterRow)
	b.ctes.hasModifying = true
	b.optimizer.AddModifyingCTE(with)
	root := &plan.Query{}
	b.builder.deferPlanning(&root.Stage, q)
	return root, nil
}

// plainValues reports whether a VALUES list has no ORDER BY, LIMIT, OFFSET, WITH or locking clause, any of which
// would require planning it as a query.
func plainValues(s *ast.Select) bool {
	return len(s.OrderBy) == 0 && s.Limit == nil && s.Offset == nil && s.With == nil && len(s.Locking) == 0
}

// expandValues replaces variable.* and (x).* in the VALUES list of an INSERT with their fields. It does not modify s.
func (b *dmlBinder) expandValues(s *ast.Insert) (*ast.Insert, error) {
	if s.Source == nil || !slices.ContainsFunc(s.Source.Values, func(row []ast.Expr) bool { return slices.ContainsFunc(row, isStar) }) {
		return s, nil
	}
	statement, source := *s, *s.Source
	statement.Source, source.Values = &source, make([][]ast.Expr, len(source.Values))
	for i, row := range s.Source.Values {
		for _, e := range row {
			fields, expanded, err := b.exprs.expandStar(e, &ClauseContext{Name: "VALUES", Scope: &Scope{}})
			if err != nil {
				return nil, err
			}
			if !expanded {
				source.Values[i] = append(source.Values[i], e)
			}
			for _, field := range fields {
				source.Values[i] = append(source.Values[i], selectField(e, field.name))
			}
		}
	}
	return &statement, nil
}

// selectField returns x.name for x.*, or (x).name for (x).*.
func selectField(star ast.Expr, name string) ast.Expr {
	if ref, ok := star.(*ast.ColumnRef); ok {
		return &ast.ColumnRef{Pos: ref.Pos, Parts: append(slices.Clone(ref.Parts), name)}
	}
	field := *star.(*ast.Field)
	field.Name = name
	return &field
}

// insertBinder binds the rows of one INSERT.
type insertBinder struct {
	binder  *dmlBinder
	stmt    *ast.Insert
	table   *catalog.Table
	target  *writeTarget // the table or view that the statement names
	targets []int        // the table column for each supplied value, in order
	reads   bool         // ON CONFLICT reads columns, because it has a conflict target
	// viewChecks holds the WHERE conditions of the views that the INSERT writes through. ON CONFLICT DO UPDATE
	// checks the existing row against them.
	viewChecks []command.RowCheck
	// callsRoutines is true if the table's constraints or generated columns call user-defined functions.
	callsRoutines bool
	// defaults caches the decoded default expressions by column index.
	defaults map[int]expr.Expr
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
		for _, c := range viewColumns(v.views[0].view, 0) {
			n.targets = append(n.targets, v.views[0].columns[c.attr-1])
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
	if n.stmt.Parts != nil && len(n.stmt.Columns) > maxResultColumns { // without subscripts, the duplicate check bounds the list
		return errTooManyColumns()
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
func (n *insertBinder) assign(target int, x expr.Expr, row []expr.Expr, value ast.Node, place *ClauseContext) (expr.Expr, error) {
	col := n.targets[target]
	c, part := &n.table.Columns[col], n.subscripts(target)
	if part == nil {
		return assign(x, c, value)
	}
	whole := row[col]
	if whole == nil {
		whole = expr.NewConst(datum.Null, c.Type)
		n.binder.columns.noteDomain(whole, followedDomain(c.Domain))
	}
	return n.binder.exprs.partAssignment(c, n.stmt.Columns[target], part, whole, x, value, place)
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
		return n.target.nonUpdatableColumnError(int(viewColumns(n.target.views[0].view, 0)[at].attr) - 1)
	}
	return nil
}

// values binds VALUES (..), (..).
func (n *insertBinder) values(p *plan.Insert) error {
	list := n.stmt.Source.Values
	for _, row := range list {
		if len(row) != len(list[0]) {
			e := pgerror.New(pgerror.SyntaxError, "VALUES lists must all be the same length")
			if len(row) > 0 {
				e.At(row[0].Position())
			}
			return e
		}
	}
	if err := n.checkValueCount(len(list[0]), func(i int) int { return list[0][i].Position() }); err != nil {
		return err
	}
	for _, row := range list {
		if err := n.row(p, row); err != nil {
			return err
		}
	}
	if len(list) > 1 {
		p.Order = n.evaluationOrder()
	}
	return nil
}

// row binds one VALUES row and adds it to p, with an expression for every column of the table.
func (n *insertBinder) row(p *plan.Insert, values []ast.Expr) error {
	out := make([]expr.Expr, len(n.table.Columns))
	given := make([]bool, len(out))
	pl := &ClauseContext{Name: "VALUES", hintTable: n.table}
	for i, v := range values {
		col := n.targets[i]
		if _, ok := v.(*ast.Default); ok {
			if n.subscripts(i) != nil {
				return pgerror.New(pgerror.FeatureNotSupported, "cannot set an array element to DEFAULT").At(v.Position())
			}
			continue
		}
		want := datum.Unknown
		if col >= 0 && n.subscripts(i) == nil {
			want = n.table.Columns[col].Type
		}
		x, err := n.binder.exprs.exprAs(v, want, expr.Assignment, pl)
		if err != nil {
			return err
		}
		use, err := n.useExplicitValue(col)
		if err != nil {
			return err
		}
		if x, err = n.assign(i, x, out, v, pl); err != nil {
			return err
		}
		if use {
			out[col], given[col] = x, true
		}
	}
	return n.add(p, out, given)
}

// isSetReturningRow reports whether VALUES consists of a single row that calls a set-returning function and so
// produces many rows.
func (r *Resolver) isSetReturningRow(rows [][]ast.Expr) bool {
	return len(rows) == 1 && slices.ContainsFunc(rows[0], r.containsSetReturning)
}

// containsSetReturning reports whether e is a set-returning function call or is computed from one.
func (r *Resolver) containsSetReturning(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Call:
		return setReturning(e) || r.mayReturnSet(e) || slices.ContainsFunc(e.Args, r.containsSetReturning)
	case *ast.Binary:
		return r.containsSetReturning(e.L) || r.containsSetReturning(e.R)
	case *ast.Unary:
		return r.containsSetReturning(e.X)
	case *ast.Cast:
		return r.containsSetReturning(e.X)
	}
	return false
}

// rewriteValuesAsSelect converts a VALUES row with set-returning functions into the equivalent SELECT. It omits the
// columns whose value is DEFAULT.
func (n *insertBinder) rewriteValuesAsSelect() error {
	row := n.stmt.Source.Values[0]
	if err := n.checkValueCount(len(row), func(i int) int { return row[i].Position() }); err != nil {
		return err
	}
	in, targets := *n.stmt, n.targets
	in.Columns, in.Parts, n.targets = nil, nil, nil
	list := &ast.Select{Pos: in.Source.Pos}
	for i, x := range row {
		if _, ok := x.(*ast.Default); ok && n.subscripts(i) == nil {
			continue
		}
		list.Items = append(list.Items, ast.SelectItem{Expr: x})
		n.targets = append(n.targets, targets[i])
		if n.stmt.Columns != nil {
			in.Columns = append(in.Columns, n.stmt.Columns[i])
		}
		if n.stmt.Parts != nil {
			in.Parts = append(in.Parts, n.stmt.Parts[i])
		}
	}
	in.Source, n.stmt = list, &in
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
		n.binder.budget.countMemory(valueBytes + max(expr.Size(row[i])-1, 0)*nodeBytes)
	}
	p.Rows = append(p.Rows, row)
	return n.binder.budget.reserveCounted()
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
			if types[i], err = n.binder.exprs.partType(&n.table.Columns[col], n.stmt.Columns[i], part); err != nil {
				return err
			}
		}
	}
	q, err := boundQuery{}, error(nil)
	if n.stmt.Source == nil {
		q, err = n.binder.views.query(n.table)
	} else {
		q, err = n.binder.queries.query(n.stmt.Source, types, nil)
	}
	if err != nil {
		return err
	}
	if err := n.checkValueCount(len(q.columns), func(i int) int { return q.at[i].Position() }); err != nil {
		return err
	}
	out := make([]expr.Expr, len(n.table.Columns))
	given := make([]bool, len(out))
	for i, col := range n.targets {
		use, err := n.useExplicitValue(col)
		if err != nil {
			return err
		}
		source := expr.NewColumn(i, q.columns[i].Type, q.columns[i].Name)
		n.binder.exprs.columns.noteDomain(source, q.domains.At(i))
		x, err := n.assign(i, source, out, q.at[i], &ClauseContext{Name: "INSERT"})
		if err != nil {
			return err
		}
		if use {
			out[col], given[col] = x, true
		}
	}
	n.binder.builder.deferPlanning(&p.Source, q.logical)
	return n.add(p, out, given)
}

// conflict binds ON CONFLICT.
func (n *insertBinder) conflict(p *plan.Insert) error {
	c := n.stmt.OnConflict
	if c == nil {
		return nil
	}
	if err := n.arbiter(p, c); err != nil {
		return err
	}
	if !c.Update {
		p.Conflict = command.ConflictSkips
		return nil
	}
	p.Conflict = command.ConflictUpdates
	n.binder.noteDependentRoutines(n.table)
	base := len(n.table.Columns) + len(catalog.SystemColumns)
	new, err := n.binder.resolveWriteTarget(&ast.Table{Name: n.stmt.Table.Name, Alias: "excluded"}, "insert into", func(*catalog.Table) logical.ColumnID { return base })
	if err != nil {
		return err
	}
	excluded := new.relation
	excluded.originalName = ""
	for i := range excluded.columns {
		excluded.columns[i].label = "excluded." + excluded.columns[i].name
	}
	sc := &Scope{relations: []*scopeRelation{n.target.relation, excluded}}
	a := setClauseBinder{binder: n.binder, target: n.target, table: n.table, clause: &ClauseContext{Name: "UPDATE", Scope: sc}}
	if err := a.assignments(c.Set); err != nil {
		return err
	}
	var where expr.Expr
	if c.UpdateWhere != nil {
		if where, err = n.binder.exprs.Condition(c.UpdateWhere, "WHERE", &ClauseContext{Name: "WHERE", Scope: sc}); err != nil {
			return err
		}
	}
	exprs := n.binder.exprs
	if err := exprs.markWrite(a.set, &where, nil); err != nil {
		return err
	}
	p.RowByRow = exprs.interleavesWithUpsert(where) || slices.ContainsFunc(a.set, func(s boundAssignment) bool { return exprs.interleavesWithUpsert(s.Value) })
	arbiter := n.table.PrimaryKey
	if p.Arbiters != nil {
		arbiter = p.Arbiters[0].Columns()
	}
	inPlace, err := a.canUpdateInPlace(arbiter, base)
	if err != nil {
		return err
	}
	for _, check := range n.target.conditions {
		check.Existing = true
		n.viewChecks = append(n.viewChecks, check)
		n.binder.subqueries.markRepeated(check.Cond) // CHECK OPTION may evaluate the same subqueries
		inPlace = inPlace && optimize.CanPushDown(check.Cond)
	}
	n.binder.noteWrite(n.table, catalog.UpdateEvent, a.allAssignments())
	inPlace = inPlace && !n.table.HasTriggers(catalog.InsertEvent|catalog.UpdateEvent)
	if inPlace && !a.needsCoordinator(where) && !n.target.correlatedChecks && !n.callsRoutines && !policiesCallRoutines(n.table) {
		p.Program.ConflictFilter = where
		p.Program.Set, err = plan.WithGenerated(n.table, a.nonKeyAssignments())
		return err
	}
	p.Updates = &plan.Upsert{Assign: a.allAssignments(), Where: where,
		ModifyRows: plan.ModifyRows{Kind: command.Update, Table: n.table, OldRow: base}}
	return firstError(a.decodeRules(&p.Updates.ModifyRows), a.assignFromNewRow(&p.Updates.ModifyRows, p.Updates.Assign))
}
