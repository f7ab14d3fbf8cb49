package dml

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// LimitPlacementGroups binds LIMIT GROUP ... WHERE, which finds its placement groups as MOVE GROUP does.
func (b *Binder) LimitPlacementGroups(s *ast.LimitGroups, change catalog.LimitChange) (*plan.Plan, error) {
	b.Exprs.Inliner = &bind.Inliner{}
	search := &ast.Move{Pos: s.Pos, Group: true, Table: ast.Table{Pos: s.Name.Pos, Name: s.Name}, Where: s.Where}
	return b.dml.searchPlacementGroups(search, "LIMIT", func(_ *ast.Move, m *plan.Move) error {
		m.Limits = &change
		projectKey(m)
		return nil
	})
}

// searchPlacementGroups binds a statement that searches all tables that share the named placement groups. complete is called
// with the search of each table. The plan is not cacheable, because another table may be added to those placement groups later.
func (b *dmlBinder) searchPlacementGroups(s *ast.Move, tag string, complete func(*ast.Move, *plan.Move) error) (*plan.Plan, error) {
	tables, err := b.names.PlacementGroupTables(s.Table.Name)
	if err != nil {
		return nil, err
	}
	first, tenant := tables[0], catalog.TenantTable(tables)
	where, err := b.placementGroupCondition(first, s)
	if err != nil && tenant != nil { // a restore may have created the tenant table last
		if own, failure := b.placementGroupCondition(tenant, s); failure == nil {
			first, where, err = tenant, own, nil
		}
	}
	if err != nil {
		return nil, err
	}
	if tenant != nil && !tenant.LacksColumnOf(&tenant.Placement) { // the policy sees the first row that is found for a placement group
		tables = slices.Insert(slices.DeleteFunc(tables, func(t *catalog.Table) bool { return t == tenant }), 0, tenant)
	}
	var root *plan.Move
	for _, t := range tables {
		b.names.DependOnTable(t)
		b.privileges.RequireTable(t.OID, privilege.Move)
		if k := t.FollowedKey(); k != nil && !t.IsOptional(k) {
			// Each of its placement groups also has a row of the parent table.
			continue
		}
		m := &plan.Move{Table: t, Groups: true}
		own := where
		if where != nil {
			if own, err = expr.MapColumns(where, func(i int) int { return correspondingColumn(first, t, i) }); err != nil {
				return nil, err
			}
			b.requireConditionColumns(t, own)
		}
		if err := b.chooseMoveAccess(m, own); err != nil { // only visible rows select a placement group, but all of its rows move
			return nil, err
		}
		if err := complete(s, m); err != nil {
			return nil, err
		}
		b.builder.AddPushdown(&m.Program)
		if root == nil {
			root = m
		} else {
			root.Others = append(root.Others, m)
		}
	}
	return &plan.Plan{Tag: tag, Root: root}, nil
}

// placementGroupCondition binds the condition of MOVE GROUP, if there is one, to the columns of t.
func (b *dmlBinder) placementGroupCondition(t *catalog.Table, s *ast.Move) (expr.Expr, error) {
	r, err := b.columns.TableRelation(t, &s.Table, 0)
	if err != nil || s.Where == nil {
		return nil, err
	}
	if s.Table.Alias == "" {
		r.Name = s.Table.Name.Name
	}
	where, err := b.moveCondition(s.Where, &bind.Scope{Relations: []*bind.ScopeRelation{r}})
	if err != nil {
		return nil, err
	}
	b.subqueries.MarkRepeated(where) // each table of the placement groups is searched
	return where, checkPlacementGroupCondition(t, where, s)
}

// moveSchema binds MOVE SCHEMA. Row security does not apply, because the statement has no condition and the placement policy
// sees no row.
func (b *dmlBinder) moveSchema(s *ast.Move) (*plan.Plan, error) {
	name := s.Table.Name.Name
	schema, err := b.names.SchemaGroup(name)
	if err != nil {
		return nil, err
	}
	var moves []*plan.Move
	for _, t := range b.names.Config.Catalog.StoredTablesIn(schema.ID) {
		b.names.DependOnTable(t)
		b.privileges.RequireTable(t.OID, privilege.Move)
		m := &plan.Move{Table: t, Groups: true, Access: &plan.Access{Table: t, All: true}}
		if err := b.destination(s, m); err != nil {
			return nil, err
		}
		b.builder.AddPushdown(&m.Program)
		moves = append(moves, m)
	}
	if moves == nil {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "schema %q has no tables to move", name)
	}
	moves[0].Others = moves[1:]
	return &plan.Plan{Tag: "MOVE", Root: moves[0]}, nil
}

// requireConditionColumns requires SELECT on the columns of t that the condition of a MOVE GROUP reads, because the
// number of placement groups moved reveals which keys the table contains.
func (b *dmlBinder) requireConditionColumns(t *catalog.Table, where expr.Expr) {
	columns := make(map[int]bool)
	expr.Columns(where, columns)
	for c := range columns {
		if c >= len(t.Columns) {
			c = catalog.WholeTable
		}
		b.privileges.RequireTable(t.OID, privilege.Select, c)
	}
}

// checkPlacementGroupCondition rejects a condition that could match only some of the rows of a placement group.
func checkPlacementGroupCondition(t *catalog.Table, where expr.Expr, s *ast.Move) error {
	columns := make(map[int]bool)
	expr.Columns(where, columns)
	for i := range columns {
		if !slices.Contains(t.PrimaryKey[:t.Placement.Group.Columns], i) && i != len(t.Columns)+catalog.PartitionColumn {
			return pgerror.New(pgerror.InvalidColumnReference, "WHERE clause of MOVE GROUP references a column outside the placement group key").
				WithHint("The condition can reference only %s and _partition.", strings.Join(placementGroupColumnNames(t), ", ")).At(s.Where.Position())
		}
	}
	return nil
}

func placementGroupColumnNames(t *catalog.Table) []string {
	names := make([]string, t.Placement.Group.Columns)
	for i := range names {
		names[i] = t.Columns[t.PrimaryKey[i]].Name
	}
	return names
}

// correspondingColumn maps column i of table from to the equivalent column of table to. The two tables must share
// their placement groups.
func correspondingColumn(from, to *catalog.Table, i int) int {
	if i >= len(from.Columns) {
		return i - len(from.Columns) + len(to.Columns)
	}
	return to.PrimaryKey[slices.Index(from.PrimaryKey, i)]
}
