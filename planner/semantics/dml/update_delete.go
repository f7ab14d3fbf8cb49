package dml

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// update binds UPDATE.
func (b *dmlBinder) update(s *ast.Update) (*plan.Plan, error) {
	defer b.ctes.RestoreScope(b.ctes.Scope)
	m, err := b.newModifyBinder(command.Update, "update", s.With, &s.Table, s.From)
	if err != nil {
		return nil, err
	}
	m.isMergeAction = b.ctes.MergeTarget.NoteAction(s, m.target.relation)
	if err := m.bind(s.Where, s.Returning); err != nil { // before SET, so that WHERE determines the types of shared parameters
		return nil, err
	}
	a := setClauseBinder{binder: b, target: m.target, table: m.table.Table, clause: &bind.ClauseContext{Name: "UPDATE", Scope: m.scope}}
	if err := a.assignments(s.Set); err != nil {
		return nil, err
	}
	return m.plan(&a)
}

// delete binds DELETE.
func (b *dmlBinder) delete(s *ast.Delete) (*plan.Plan, error) {
	defer b.ctes.RestoreScope(b.ctes.Scope)
	verb := "delete from"
	if s.Refresh {
		verb = fillVerb
	}
	m, err := b.newModifyBinder(command.Delete, verb, s.With, &s.Table, s.Using)
	if err != nil {
		return nil, err
	}
	m.isMergeAction = b.ctes.MergeTarget.NoteAction(s, m.target.relation)
	if s.Refresh {
		b.names.RequireLock(m.target.table, lockmode.Exclusive)
	} else {
		m.target.requirePrivilege(privilege.Delete)
	}
	if err := m.bind(s.Where, s.Returning); err != nil {
		return nil, err
	}
	return m.plan(&setClauseBinder{binder: b, table: m.table.Table})
}

// modifyBinder holds the state for binding an UPDATE or DELETE.
type modifyBinder struct {
	binder *dmlBinder
	kind   command.WriteKind
	table  *logical.Table   // the base table that is modified
	target *writeTarget     // the table or view that the statement names
	from   *bind.FromClause // the FROM or USING clause, or nil
	scope  *bind.Scope      // the target table and the relations in from
	where  expr.Expr
	// columns and project describe the RETURNING list. Both are nil if there is none.
	columns []session.Column
	project []expr.Expr
	domains checked.Row // of columns
	// isRewrite means that ALTER TABLE runs the statement. See PlanTableRewrite.
	isRewrite bool
	// beforeTriggers means that the statement fires triggers before it writes. See hasBeforeTriggers.
	beforeTriggers bool
	// byCTID means that WHERE reads the ctid of the target. See plan.Lock.SkipsChanged.
	byCTID bool
	// isMergeAction means that the statement implements a WHEN MATCHED clause. Its rows must pass targetChecks.
	isMergeAction bool
	targetChecks  []command.RowCheck
}

func (b *dmlBinder) newModifyBinder(kind command.WriteKind, verb string, with *ast.With, ref *ast.Table, from []ast.TableExpr) (*modifyBinder, error) {
	if with != nil {
		if err := b.ctes.WithClause(with, nil, nil); err != nil {
			return nil, err
		}
	}
	target, err := b.resolveWriteTarget(ref, verb, func(t *catalog.Table) logical.ColumnID {
		return b.optimizer.NewColumnIDs(len(t.Columns) + len(catalog.SystemColumns))
	})
	if err != nil {
		return nil, err
	}
	m := &modifyBinder{binder: b, kind: kind, target: target, table: &logical.Table{Table: target.table, Base: target.base}}
	if target.expansion != nil {
		m.table = target.expansion.Named
	}
	m.scope = &bind.Scope{Relations: []*bind.ScopeRelation{target.relation}}
	if len(from) == 0 {
		return m, nil
	}
	if m.from, err = b.queries.From(from, &bind.QueryLevel{Siblings: m.scope.Relations}); err != nil {
		return nil, err
	}
	m.scope.Relations = append(m.scope.Relations, m.from.Scope.Relations...)
	return m, b.queries.CheckDuplicateAliases(m.scope.Relations[:1], m.scope.Relations[1:])
}

// bind binds WHERE and RETURNING.
func (m *modifyBinder) bind(where ast.Expr, returning []ast.SelectItem) (err error) {
	if c, ok := where.(*ast.CurrentOf); ok {
		if m.where, err = m.target.currentOfCondition(c); err != nil {
			return err
		}
	} else if where != nil {
		if m.where, err = m.binder.exprs.Condition(where, "WHERE", &bind.ClauseContext{Name: "WHERE", Scope: m.scope, SelectsRows: true}); err != nil {
			return err
		}
	}
	m.byCTID = m.target.relation.ReadsCTID
	if m.where, err = m.target.restrictToView(m.where); err != nil {
		return err
	}
	m.columns, m.domains, m.project, err = m.binder.returning(returning, m.scope)
	return err
}

// plan builds the statement's plan. If possible, the whole statement is pushed down, so that the partitions find
// and modify the rows themselves.
func (m *modifyBinder) plan(a *setClauseBinder) (*plan.Plan, error) {
	out := &plan.Modify{Kind: m.kind, Table: m.table.Table, Returning: m.columns != nil}
	var secure expr.Expr
	err := m.target.asOwner(func() (err error) {
		secure, err = m.secure(a, out)
		return err
	})
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{Tag: m.kind.String(), Columns: m.columns, Domains: m.domains, Cacheable: true}
	p.Root, err = m.root(a, out, secure)
	return p, err
}

// root returns the root node of the statement's plan. If the statement can be pushed down, it fills in the node
// passed as out and returns that node. Otherwise it returns a plan that finds the rows with a query.
func (m *modifyBinder) root(a *setClauseBinder, out *plan.Modify, secure expr.Expr) (root plan.Root, err error) {
	if err := markWrite(m.binder.exprs, a.set, &m.where, m.project); err != nil {
		return nil, err
	}
	if m.where, err = transform.AllowEffectsInKeys(m.binder.optimizer, m.where, a.table, m.table.Base); err != nil {
		return nil, err
	}
	volatile, err := a.generatedFromVolatile()
	if err != nil {
		return nil, err
	}
	rekeys, err := m.changesPrimaryKey(a)
	if err != nil {
		return nil, err
	}
	routines := m.binder.exprs.Routines.Has(expr.Volatile) // such a call may change the rows that the statement has found
	m.binder.noteDependentRoutines(a.table)
	if m.kind == command.Update {
		found, err := m.binder.useRowRoutines(a.table)
		if err != nil {
			return nil, err
		}
		routines = routines || found
	}
	securedHere := transform.FiltersOnCoordinator(secure) || !bind.CanPushDownChecks(out.Program.Checks)
	needsQuery := m.from != nil || m.target.expansion != nil || m.byCTID || volatile || routines || rekeys || securedHere || m.binder.ctes.HasModifying ||
		a.needsCoordinator(slices.Concat(m.project, []expr.Expr{m.where})...)
	needsQuery = needsQuery || !m.isRewrite && !m.binder.config.Rules.Apply(rule.PushDownWrite)
	switch event := plan.TriggerEventOf(m.kind); {
	case m.isRewrite: // it fires no triggers
	case !needsQuery && m.kind == command.Update && a.inlineTriggers():
		out.TriggersInlined = true
		m.binder.noteCascade(a.table, event, a.allAssignments())
	default:
		m.binder.noteWrite(a.table, event, a.allAssignments())
		m.beforeTriggers = hasBeforeTriggers(a.table, event)
	}
	if needsQuery || m.beforeTriggers {
		m.table.RowSecurityFilter = secure
		return m.planWithQuery(a, out.Program.Checks, rekeys)
	}
	if err := m.rebaseColumns(a); err != nil {
		return nil, err
	}
	if out.Assigned, err = a.assignedColumns(); err != nil {
		return nil, err
	}
	out.Program.Project = m.project
	if out.Access, err = access.Choose(m.binder.optimizer, &out.Program, out.Table, secure, m.where); err != nil {
		return nil, err
	}
	m.binder.builder.AddPushdown(&out.Program)
	if out.Program.Set, err = plan.WithGenerated(a.table, a.nonKeyAssignments()); err != nil {
		return nil, err
	}
	return out, out.Program.AddDomainChecks(m.binder.config.Catalog, a.table)
}

// changesPrimaryKey reports whether the statement may change the primary key of a row.
func (m *modifyBinder) changesPrimaryKey(a *setClauseBinder) (bool, error) {
	var found *plan.Access
	for _, s := range a.set {
		key := slices.Index(a.table.PrimaryKey, s.Column)
		if c, ok := s.Value.(*expr.Column); key < 0 || ok && c.Index == m.table.Base+s.Column {
			continue
		}
		if m.from != nil || m.where == nil || !normalize.CanPushDown(m.where) || !hasUniqueRepresentation(a.table.Columns[s.Column].Type) {
			return true, nil
		}
		if found == nil {
			var err error
			if found, err = m.targetAccess(); err != nil {
				return false, err
			}
		}
		if !fixesKeyColumn(found, key, s.Value) {
			return true, nil
		}
	}
	return plan.AffectsGeneratedKey(a.table, a.allAssignments())
}

// hasUniqueRepresentation reports whether equal values of type t are always identical. Counterexamples are 1.0 and
// 1.00 in numeric, and 'a' and 'A' in citext.
func hasUniqueRepresentation(t datum.Type) bool {
	_, _, scaled := t.PrecisionScale()
	return index.Exact(t) || t.Is(datum.Numeric) && scaled
}

// targetAccess returns the access path for the WHERE clause, which must reference only the target table.
func (m *modifyBinder) targetAccess() (*plan.Access, error) {
	where, err := expr.MapColumnsInterruptible(m.binder.ctx, m.where, func(id logical.ColumnID) int { return id - m.table.Base })
	if err != nil {
		return nil, err
	}
	return access.Choose(m.binder.optimizer, &plan.PushdownExpr{}, m.table.Table, nil, where)
}

// fixesKeyColumn reports whether acc selects at most one row and requires a given primary key column to equal x. The
// key argument is that column's position in the primary key.
func fixesKeyColumn(acc *plan.Access, key int, x expr.Expr) bool {
	if !acc.IsSingleKey() || len(acc.Alternatives) == 0 {
		return false
	}
	have := acc.Alternatives[0].Prefix[key].Exprs[0]
	value, err := expr.Fold(x)
	if err != nil {
		return false
	}
	c, ok := have.(*expr.Const)
	d, both := value.(*expr.Const)
	return expr.Same(have, value) || ok && both && !c.Value.IsNull() && datum.Equal(c.Value, d.Value)
}

// needsCoordinator reports whether the coordinator must compute something for each row, because partitions cannot: a
// subquery, a session function or a sequence value. It checks the assignments and the additional expressions passed
// as arguments, which may be nil.
func (a *setClauseBinder) needsCoordinator(others ...expr.Expr) bool {
	byRow := func(x expr.Expr) bool { return x != nil && !normalize.CanPushDown(x) }
	return slices.ContainsFunc(others, byRow) || slices.ContainsFunc(a.set, func(s boundAssignment) bool { return s.serial || byRow(s.Value) })
}

// rebaseColumns renumbers the columns in the statement's expressions so that they are indexes into the table's row.
func (m *modifyBinder) rebaseColumns(a *setClauseBinder) (err error) {
	if m.table.Base == 0 {
		return nil
	}
	own := func(x *expr.Expr) {
		if *x != nil && err == nil {
			*x, err = expr.MapColumnsInterruptible(m.binder.ctx, *x, func(id logical.ColumnID) int { return id - m.table.Base })
		}
	}
	own(&m.where)
	for i := range m.project {
		own(&m.project[i])
	}
	for i := range a.set {
		own(&a.set[i].Value)
	}
	return err
}

func (b *dmlBinder) partitionNumber(e ast.Expr) (expr.Expr, error) {
	p := &bind.ClauseContext{Name: "TO PARTITION",
		NoColumns: pgerror.New(pgerror.InvalidColumnReference, "argument of TO PARTITION must not contain variables")}
	x, err := b.exprs.Expr(e, p)
	if err != nil {
		return nil, err
	}
	if !expr.CanCoerce(x.Type(), datum.Int4, expr.Assignment) {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of TO PARTITION must be type integer, not type %s", x.Type()).At(resolve.StartPosition(e))
	}
	x, err = expr.Coerce(x, datum.Int4, expr.Assignment)
	return x, resolve.At(err, e)
}

// assign coerces x to the type of column c, using an assignment cast.
func assign(x expr.Expr, c *catalog.Column, n ast.Node) (expr.Expr, error) {
	if !expr.CanCoerce(x.Type(), c.Type, expr.Assignment) {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "column %q is of type %s but expression is of type %s",
			c.Name, c.Type.WithMod(-1), x.Type().WithMod(-1)).
			WithHint("You will need to rewrite or cast the expression.").At(resolve.StartPosition(n))
	}
	if c.Domain != nil {
		expr.MarkDomainParam(x)
	}
	out, err := expr.Coerce(x, c.Type, expr.Assignment)
	if e := pgerror.As(err); e != nil && x.Type() == datum.Unknown && !resolve.IsTypmodError(e) {
		e.At(n.Position())
	}
	return out, err
}

// setClauseBinder binds the SET clause of an UPDATE or of ON CONFLICT DO UPDATE.
type setClauseBinder struct {
	binder *dmlBinder
	target *writeTarget // the table or view in which column names are resolved
	table  *catalog.Table
	clause *bind.ClauseContext
	set    []boundAssignment
}

type boundAssignment struct {
	command.Assignment
	// serial is true if the value comes from the column's sequence.
	serial bool
	// subscripted is true if only elements or slices of the column are assigned.
	subscripted bool
}

func (a *setClauseBinder) assignments(list []ast.Assignment) error {
	for _, s := range list {
		if s.Part != nil {
			if err := a.assignSubscript(s.Columns[0], s.Part, s.Value); err != nil {
				return err
			}
			continue
		}
		values, bound := []ast.Expr{s.Value}, make([]expr.Expr, len(s.Columns))
		if s.Multi {
			row, ok := s.Value.(*ast.Row)
			switch {
			case ok && slices.ContainsFunc(row.Args, bind.IsStar):
				var err error
				if bound, values, err = a.binder.exprs.FieldList(row.Args, a.clause); err != nil {
					return err
				}
			case ok:
				values = row.Args
			case len(s.Columns) != 1:
				if q, sub := s.Value.(*ast.Subquery); sub {
					if err := a.assignFromSubquery(s.Columns, q); err != nil {
						return err
					}
					continue
				}
				return pgerror.New(pgerror.FeatureNotSupported, "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression").At(s.Value.Position())
			}
		}
		if len(values) != len(s.Columns) {
			return pgerror.New(pgerror.SyntaxError, "number of columns does not match number of values").At(s.Value.Position())
		}
		for i, name := range s.Columns {
			if err := a.assignment(name, values[i], bound[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// column resolves an assignment target, and fails if the column is already assigned.
func (a *setClauseBinder) column(name ast.Ident) (int, error) {
	i, err := a.target.column(name)
	if err != nil {
		return 0, err
	}
	for _, s := range a.set {
		if s.Column == i {
			return 0, pgerror.New(pgerror.SyntaxError, "multiple assignments to same column %q", name.Name)
		}
	}
	a.target.requirePrivilege(privilege.Update, i)
	return i, nil
}

// assignFromSubquery binds (a, b) = (SELECT x, y ...).
func (a *setClauseBinder) assignFromSubquery(names []ast.Ident, value *ast.Subquery) error {
	values, err := multiColumnSubquery(a.binder.subqueries, value, len(names), a.clause, a.target)
	if err != nil {
		return err
	}
	for n, name := range names {
		if err := a.assignment(name, value, values[n]); err != nil {
			return err
		}
	}
	return nil
}

// assignment binds the assignment of value to one column. x is the bound form of value, or nil if it is not bound
// yet.
func (a *setClauseBinder) assignment(name ast.Ident, value ast.Expr, x expr.Expr) error {
	i, err := a.column(name)
	if err != nil {
		return err
	}
	c := &a.table.Columns[i]
	serial := false
	if c.Generated != nil {
		if _, ok := value.(*ast.Default); ok {
			return nil // generated columns are always recomputed
		}
		return pgerror.New(pgerror.GeneratedAlways, "column %q can only be updated to DEFAULT", c.Name).
			WithDetail("Column %q is a generated column.", c.Name)
	}
	_, byDefault := value.(*ast.Default)
	if views := a.target.views; byDefault && len(views) > 0 && !c.Always { // defaults of the relations under the view do not apply
		if x, err = a.binder.defaultOf(cmp.Or(a.binder.viewDefault(views[:1], i), &catalog.Column{Type: c.Type})); err != nil {
			return err
		}
	} else if byDefault {
		if serial = c.Serial; serial {
			a.binder.requireSequencePrivilege(c)
			x = expr.NewConst(datum.Null, c.Type)
		} else if x, err = a.binder.defaultOf(c); err != nil {
			return err
		}
	} else {
		if c.Always {
			return pgerror.New(pgerror.GeneratedAlways, "column %q can only be updated to DEFAULT", c.Name).
				WithDetail("Column %q is an identity column defined as GENERATED ALWAYS.", c.Name)
		}
		if x == nil {
			if x, err = a.binder.exprs.Expr(value, a.clause); err != nil {
				return err
			}
		}
		if x, err = assign(x, c, value); err != nil {
			return err
		}
	}
	a.set = append(a.set, boundAssignment{Assignment: command.Assignment{Column: i, Value: x}, serial: serial})
	return nil
}

// allAssignments returns all assignments in the order in which they were written.
func (a *setClauseBinder) allAssignments() []command.Assignment {
	out := make([]command.Assignment, len(a.set))
	for i := range a.set {
		out[i] = a.set[i].Assignment
	}
	return out
}

// nonKeyAssignments returns the assignments to columns outside the primary key.
func (a *setClauseBinder) nonKeyAssignments() []command.Assignment {
	return slices.DeleteFunc(a.allAssignments(), func(s command.Assignment) bool { return slices.Contains(a.table.PrimaryKey, s.Column) })
}

// canUpdateInPlace reports whether partitions can apply the assignments of ON CONFLICT DO UPDATE themselves, which
// requires that the primary key stays unchanged. The excluded argument is the number of the first column of the
// EXCLUDED row.
//
// SET k = EXCLUDED.k leaves a key column k unchanged if k is an arbiter column, because the two rows are equal in
// those columns. This holds only for types whose equal values are identical (see hasUniqueRepresentation).
func (a *setClauseBinder) canUpdateInPlace(arbiter []int, excluded int) (bool, error) {
	if rekeys, err := plan.AffectsGeneratedKey(a.table, a.allAssignments()); rekeys || err != nil {
		return false, err
	}
	for _, s := range a.set {
		if s.serial {
			return false, nil
		}
		if !slices.Contains(a.table.PrimaryKey, s.Column) {
			continue
		}
		c, ok := s.Value.(*expr.Column)
		if !ok || c.Index != s.Column && (c.Index != excluded+s.Column || !slices.Contains(arbiter, s.Column) || !hasUniqueRepresentation(a.table.Columns[s.Column].Type)) {
			return false, nil
		}
	}
	volatile, err := a.generatedFromVolatile()
	return !volatile, err
}

// assignFromNewRow adds pushed-down assignments to m that copy each changed column from the new row, which the
// coordinator computes. It also lists in m.Serial the columns that take the next value of their sequence.
func (a *setClauseBinder) assignFromNewRow(m *plan.ModifyRows, set []command.Assignment) error {
	t := a.table
	changed, err := plan.AffectedGeneratedColumns(t, set)
	if err != nil {
		return err
	}
	for _, s := range set {
		changed = append(changed, s.Column)
	}
	excluded := len(t.Columns) + len(catalog.SystemColumns)
	for _, i := range changed {
		c := &t.Columns[i]
		m.Program.Set = append(m.Program.Set, command.Assignment{Column: i, Value: expr.NewColumn(excluded+i, c.Type, c.Name)})
	}
	for _, s := range a.set {
		if s.serial {
			m.Serial = append(m.Serial, s.Column)
		}
	}
	m.Assigned, err = a.assignedColumns()
	return err
}

// generatedFromVolatile reports whether the update both assigns a volatile expression and recomputes a generated
// column. The expression must then be evaluated once, before the generated column.
func (a *setClauseBinder) generatedFromVolatile() (bool, error) {
	for _, s := range a.set {
		if s.Value != nil && expr.VolatilityOf(s.Value) == expr.Volatile {
			columns, err := plan.AffectedGeneratedColumns(a.table, a.allAssignments())
			return len(columns) > 0, err
		}
	}
	return false, nil
}

// decodeRules calls DecodeRules for the write that applies the assignments.
func (a *setClauseBinder) decodeRules(m *plan.ModifyRows) error {
	for i := range a.table.Columns {
		d := checked.OfColumn(a.table.Columns[i].Domain)
		if d.IsZero() {
			continue
		}
		if at := slices.IndexFunc(a.set, func(s boundAssignment) bool { return s.Column == i }); at >= 0 {
			d = a.binder.columns.Domains.OfConverted(a.set[at].Value)
		}
		m.Domains.Set(i, d)
	}
	return m.DecodeRules(a.binder.config.Catalog, a.allAssignments())
}

// markWrite marks the calls in the clauses of an UPDATE, a DELETE or an ON CONFLICT DO UPDATE.
func markWrite(b *bind.ExprBinder, set []boundAssignment, where *expr.Expr, returning []expr.Expr) error {
	for i := range set {
		if err := b.MarkOutput(&set[i].Value); err != nil {
			return err
		}
	}
	return cmp.Or(b.MarkCondition(where, true), b.MarkReturning(returning))
}

// multiColumnSubquery binds the subquery of SET (a, b) = (SELECT ...) and returns one expression per column.
// Normally each column becomes a scalar subquery of its own, which the optimizer can turn into a join. But if two
// evaluations of the subquery could return different rows, all columns come from a single evaluation that yields a
// composite value.
func multiColumnSubquery(b *bind.SubqueryBinder, e *ast.Subquery, count int, p *bind.ClauseContext, target *writeTarget) ([]expr.Expr, error) {
	q, known, err := b.Query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if len(q.Columns) != count {
		return nil, pgerror.New(pgerror.SyntaxError, "number of columns does not match number of values").At(e.Position())
	}
	repeatable := normalize.Repeatable(b.Optimizer, q.Logical)
	if !repeatable && len(known.Params) > 0 { // pass the key so that it reruns per row, even with equal arguments
		for _, k := range target.table.PrimaryKey {
			c := &target.table.Columns[k]
			known.Params, known.Args = append(known.Params, b.Optimizer.NewOuterParam(c.Type)), append(known.Args, expr.NewColumn(target.base+k, c.Type, c.Name))
		}
	}
	if !repeatable || normalize.DependsOnRowOrder(q.Logical) {
		values, err := b.FieldsOfQuery(&q, known)
		return values, resolve.At(err, e)
	}
	values := make([]expr.Expr, count)
	for i, c := range q.Columns {
		base := b.Optimizer.NewColumnIDs(count)
		one := &logical.Select{From: &logical.Subquery{Base: base, Query: q.Logical}, Output: []logical.Column{{Expr: expr.NewColumn(base+i, c.Type, c.Name), Name: c.Name}}}
		if values[i], err = b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: one}, c.Type, known, nil); err != nil {
			return nil, resolve.At(err, e)
		}
		b.Exprs.Columns.NoteDomain(values[i], q.Domains.At(i))
	}
	return values, nil
}
