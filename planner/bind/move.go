package bind

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// move binds MOVE.
func (b *dmlBinder) move(s *ast.Move) (*plan.Plan, error) {
	if s.Schema {
		return b.moveSchema(s)
	}
	if s.Group {
		return b.searchPlacementGroups(s, "MOVE", b.destination)
	}
	t, err := b.names.lookupWritable(s.Table.Name)
	if err != nil {
		return nil, err
	}
	b.privileges.RequireTable(t.OID, privilege.Move)
	if b.queries.reachesSubtables(t, &s.Table) {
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
	r, err := b.columns.tableRelation(t, &s.Table, 0)
	if err != nil {
		return nil, err
	}
	sc := &Scope{relations: []*scopeRelation{r}}
	m := &plan.Move{Table: t}
	var where expr.Expr
	if s.Where != nil {
		nodes := b.optimizer.SubqueryCount()
		if where, err = b.moveCondition(s.Where, sc); err == nil && hasCorrelatedSubquery(where) {
			b.optimizer.TruncateSubqueries(nodes)
			where, err = b.moveCondition(conditionAsSubquery(s, t), sc)
		}
		if err != nil {
			return nil, err
		}
	}
	secure, err := b.security.visibilityCondition(t, catalog.SelectRows)
	if err != nil {
		return nil, err
	}
	if m.Access, err = b.optimizer.ChooseAccess(&m.Program, t, secure, where); err != nil {
		return nil, err
	}
	if err := b.destination(s, m); err != nil {
		return nil, err
	}
	b.builder.registerPushdown(&m.Program)
	return &plan.Plan{Tag: "MOVE", Cacheable: true, Root: m}, nil
}

// moveCondition binds the WHERE clause of a MOVE. Partitions evaluate the clause, so its subqueries are made
// uncorrelated if possible and run once beforehand.
func (b *dmlBinder) moveCondition(where ast.Expr, sc *Scope) (expr.Expr, error) {
	if x, err := b.exprs.Condition(where, "WHERE", &ClauseContext{Name: "WHERE", Scope: sc, uncorrelatedOnly: true}); err == nil {
		return x, nil
	}
	return b.exprs.Condition(where, "WHERE", &ClauseContext{Name: "WHERE", Scope: sc})
}

// conditionAsSubquery rewrites the condition of a MOVE as "key IN (SELECT key FROM table WHERE condition)". It is
// used if partitions cannot evaluate the condition themselves.
func conditionAsSubquery(s *ast.Move, t *catalog.Table) ast.Expr {
	key := &ast.ColumnRef{Parts: []string{"ctid"}}
	if len(t.PrimaryKey) == 1 {
		key.Parts[0] = t.Columns[t.PrimaryKey[0]].Name
	}
	return &ast.In{X: key, Query: &ast.Select{Items: []ast.SelectItem{{Expr: key}}, From: []ast.TableExpr{&s.Table}, Where: s.Where}}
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
