package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// placementHistory binds SHOW PLACEMENT HISTORY.
func (b *Binder) placementHistory(s *ast.ShowPlacementHistory) (*plan.Plan, error) {
	found, err := b.Names.Lookup(s.Table.Name)
	if err != nil {
		return nil, err
	}
	t := found.Table
	if t == nil || t.IsView() {
		return nil, pgerror.New(pgerror.WrongObjectType, "%q does not store rows in partitions", QualifiedName(s.Table.Name)).
			At(s.Table.Position())
	}
	b.Names.DependOnTable(t)
	b.Privileges.RequireTable(t.OID, privilege.Select, catalog.WholeTable) // same privilege as reading the _partition column
	if t.Follows() {
		return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of a table with option %q", catalog.FollowOption).
			WithHint("Use the table that defines placement groups %q.", t.Placement.Group.Name).At(s.Table.Position())
	}
	r, err := b.columns.tableRelation(t, &s.Table, 0)
	if err != nil {
		return nil, err
	}
	where, err := b.Exprs.Condition(s.Where, "WHERE", &ClauseContext{Name: "WHERE", Scope: &Scope{relations: []*scopeRelation{r}}})
	if err != nil {
		return nil, err
	}
	// If row-level security applies, the history of a hidden row would reveal that the row exists.
	secure, err := b.security.visibilityCondition(t, catalog.SelectRows)
	if err != nil {
		return nil, err
	}
	h, left := &plan.PlacementHistory{Table: t}, plan.PushdownExpr{}
	if h.Access, err = b.builder.optimizer.ChooseAccess(&left, t, secure, where); err != nil {
		return nil, err
	}
	if left.LeaderOnly || secure != nil && left.Filter != nil {
		return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of a table whose row-level security applies to the current user")
	}
	if left.Filter != nil || !h.Access.IsSingleKey() && !(t.Grouped() && h.Access.SinglePartition()) {
		what, columns := "one object by its primary key", t.PrimaryKey
		if t.Grouped() {
			what, columns = "one placement group", columns[:t.Placement.Group.Columns]
		}
		return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of anything but %s", what).
			WithHint("The WHERE clause must specify values for %s and nothing else.", columnNames(t, columns)).At(startPosition(s.Where))
	}
	columns := make([]session.Column, len(plan.HistoryColumns))
	for i, c := range plan.HistoryColumns {
		columns[i] = session.Column{Name: c.Name, Type: c.Type}
	}
	return &plan.Plan{Tag: "SHOW", Columns: columns, ReadOnly: true, Cacheable: true, Root: &plan.Query{Stage: h}}, nil
}

// columnNames returns the names of the given columns of t, separated by commas.
func columnNames(t *catalog.Table, columns []int) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = t.Columns[c].Name
	}
	return strings.Join(names, ", ")
}
