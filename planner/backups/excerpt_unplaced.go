package backups

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// checkUnplacedTables fails if a table outside the placement groups may have rows of the group's tenant, which a copy would lack.
func (g *group) checkUnplacedTables() error {
	groups := g.tables[0].Placement.Group.Name
	if g.tables[0].InSchemaGroup() {
		groups = catalog.SchemaColumn
	}
	var unplaced []string
	for _, t := range g.img.Tables {
		holdsOtherRows := t.View == nil && t.Division == nil && !g.has(t) && !t.InSchemaGroup()
		if holdsOtherRows && plan.ReferencesTenants(t, groups, g.has, g.img.table) {
			unplaced = append(unplaced, g.img.tableName(t))
		}
	}
	if unplaced == nil {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s may have rows outside its placement group", g.label).
		WithDetail("These tables refer to tenants, but are not placed with them: %s.", listNames(unplaced)).
		WithHint("Place them, or give them the option tenant = 'shared', and take a new backup. " +
			"Or use a backup of the whole database with RESTORE DATABASE name AS new_name.")
}
