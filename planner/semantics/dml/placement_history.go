package dml

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// placementHistory binds SHOW PLACEMENT HISTORY.
func (b *Binder) placementHistory(s *ast.ShowPlacementHistory) (*plan.Plan, error) {
	found, err := b.Names.Lookup(s.Table.Name)
	if err != nil {
		return nil, err
	}
	t := found.Table
	if t == nil || t.IsView() {
		return nil, pgerror.New(pgerror.WrongObjectType, "%q does not store rows in partitions", resolve.QualifiedName(s.Table.Name)).
			At(s.Table.Position())
	}
	b.Names.DependOnTable(t)
	b.Privileges.RequireTable(t.OID, privilege.Select, catalog.WholeTable) // same privilege as reading the _partition column
	h, by := &plan.PlacementHistory{Table: t}, t
	if t.Follows() { // a statement cannot name the placement group, so it names a row
		if h.Index = t.PrimaryKeyIndex(); h.Index == nil || h.Index.Building {
			return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of a follower without a primary key").
				WithHint("Show the history of the parent row.").At(s.Table.Position())
		}
		by = &catalog.Table{ID: h.Index.Entries, Name: t.Name, Columns: t.Columns, PrimaryKey: h.Index.Columns()}
	}
	r, err := b.Columns.TableRelation(t, &s.Table, 0)
	if err != nil {
		return nil, err
	}
	where, err := b.Exprs.Condition(s.Where, "WHERE", &bind.ClauseContext{Name: "WHERE", Scope: &bind.Scope{Relations: []*bind.ScopeRelation{r}}})
	if err != nil {
		return nil, err
	}
	// If row-level security applies, the history of a hidden row would reveal that the row exists.
	secure, err := b.Security.VisibilityCondition(t, catalog.SelectRows)
	if err != nil {
		return nil, err
	}
	b.Builder.Planner.Rules = rule.Set{} // the key conditions name the object, so finding them is not optional
	var left plan.PushdownExpr
	if h.Access, err = access.Choose(&b.Builder.Planner, &left, by, secure, where); err != nil {
		return nil, err
	}
	if left.LeaderOnly || secure != nil && left.Filter != nil {
		return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of a table whose row-level security applies to the current user")
	}
	if left.Filter != nil || !h.Access.IsSingleKey() && !(by.Grouped() && h.Access.SinglePartition()) {
		what, columns := "one object by its primary key", by.PrimaryKey
		if by.Grouped() && !by.InSchemaGroup() {
			what, columns = "one placement group", columns[:t.Placement.Group.Columns]
		}
		return nil, pgerror.NotSupported("SHOW PLACEMENT HISTORY of anything but %s", what).
			WithHint("The WHERE clause must specify values for %s and nothing else.", columnNames(t, columns)).At(resolve.StartPosition(s.Where))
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
