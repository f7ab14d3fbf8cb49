package dml

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// move binds MOVE.
func (b *dmlBinder) move(s *ast.Move) (*plan.Plan, error) {
	if s.Schema {
		return b.moveSchema(s)
	}
	if s.Group {
		return b.searchPlacementGroups(s, "MOVE", b.destination)
	}
	t, err := b.names.LookupWritable(s.Table.Name)
	if err != nil {
		return nil, err
	}
	b.privileges.RequireTable(t.OID, privilege.Move)
	if b.queries.ReachesSubtables(t, &s.Table) {
		return nil, errOnSubtables("MOVE", t)
	}
	if t.Placement.Replicated {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot move rows of table %q", t.Name).
			WithDetail("The table is replicated, so every partition has all of its rows.")
	}
	if t.InSchemaGroup() {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot move individual rows of table %q", t.Name).
			WithDetail("Its schema is one placement group.").WithHint("Use MOVE SCHEMA to move all tables of the schema.")
	}
	if t.Grouped() {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot move individual rows of table %q", t.Name).
			WithDetail("The rows belong to placement groups and move with them.").
			WithHint("Use MOVE GROUP %s WHERE ... to move placement groups.", t.Placement.Group.Name)
	}
	r, err := b.columns.TableRelation(t, &s.Table, 0)
	if err != nil {
		return nil, err
	}
	sc := &bind.Scope{Relations: []*bind.ScopeRelation{r}}
	m := &plan.Move{Table: t}
	var where expr.Expr
	if s.Where != nil {
		if where, err = b.moveCondition(s.Where, sc); err != nil {
			return nil, err
		}
	}
	if err := b.chooseMoveAccess(m, where); err != nil {
		return nil, err
	}
	if err := b.destination(s, m); err != nil {
		return nil, err
	}
	b.builder.AddPushdown(&m.Program)
	return &plan.Plan{Tag: "MOVE", Cacheable: true, Root: m}, nil
}

// moveCondition binds the WHERE clause of a MOVE.
func (b *dmlBinder) moveCondition(where ast.Expr, sc *bind.Scope) (expr.Expr, error) {
	return b.exprs.Condition(where, "WHERE", &bind.ClauseContext{Name: "WHERE", Scope: sc, SelectsRows: true, PrefersArrays: true})
}

// chooseMoveAccess makes m find the visible rows that satisfy where, which may be nil. If partitions cannot evaluate a
// condition, a subquery finds the keys of the rows first.
func (b *dmlBinder) chooseMoveAccess(m *plan.Move, where expr.Expr) error {
	secure, err := b.security.VisibilityCondition(m.Table, catalog.SelectRows)
	if err != nil {
		return err
	}
	pushed, kept, err := transform.SplitFilter(where)
	if err != nil {
		return err
	}
	if kept != nil || transform.FiltersOnCoordinator(secure) {
		if secure, err = b.amongMatchingKeys(m.Table, secure, where); err != nil {
			return err
		}
		if where = pushed; !plan.IsRepeatable(pushed) { // the terms only narrow the search
			where = nil
		}
	}
	m.Access, err = access.Choose(b.optimizer, &m.Program, m.Table, secure, where)
	return err
}

// amongMatchingKeys returns the condition "key = ANY (ARRAY(SELECT key FROM t WHERE condition))". secure is the row security
// filter of t. Both conditions may be nil.
func (b *dmlBinder) amongMatchingKeys(t *catalog.Table, secure, where expr.Expr) (_ expr.Expr, err error) {
	key := func(base logical.ColumnID) expr.Expr {
		columns := make([]expr.Expr, len(t.PrimaryKey))
		for i, k := range t.PrimaryKey {
			columns[i] = expr.NewColumn(base+k, t.Columns[k].Type, t.Columns[k].Name)
		}
		if len(columns) == 1 && !columns[0].Type().IsArray() {
			return columns[0]
		}
		return bind.MustFunction("row_key", columns...)
	}
	base := b.optimizer.NewColumnIDs(len(t.Columns) + len(catalog.SystemColumns))
	q := &logical.Select{From: &logical.Table{Base: base, Table: t, RowSecurityFilter: secure}, Output: []logical.Column{{Expr: key(base)}}}
	if where != nil {
		if q.Where, err = expr.MapColumns(where, func(i int) int { return base + i }); err != nil {
			return nil, err
		}
	}
	keys, err := b.subqueries.UncorrelatedArray(q, key(base).Type())
	if err != nil {
		return nil, err
	}
	return expr.NewAnyAll(key(0), "=", keys, false)
}

// destination binds the TO clause of a MOVE and projects the columns that are needed to move each row.
func (b *dmlBinder) destination(s *ast.Move, m *plan.Move) (err error) {
	if s.Pin == ast.WithoutPin {
		m.Pin = catalog.Unpin
	}
	t := m.Table
	if s.Partition == nil && s.Node == nil {
		for i, c := range t.Columns {
			m.Program.Project = append(m.Program.Project, expr.NewColumn(i, c.Type, c.Name))
		}
		return nil
	}
	if s.Node != nil {
		b.privileges.RequireRole(catalog.Admin) // the splits cannot be undone, and affect all databases
		m.Node = object.NodeID(s.Node.Name)
	} else if m.Partition, err = b.partitionNumber(s.Partition); err != nil {
		return err
	}
	if s.Pin != ast.WithoutPin {
		m.Pin = catalog.Pin
	}
	projectKey(m)
	return nil
}

// projectKey makes m project the key of each row, or of each placement group.
func projectKey(m *plan.Move) {
	t := m.Table
	key := t.PrimaryKey
	if m.Groups {
		key, m.Program.Distinct = key[:t.Placement.Group.Columns], true
	}
	for _, c := range key {
		m.Program.Project = append(m.Program.Project, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
	}
}
