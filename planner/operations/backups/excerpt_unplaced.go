package backups

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// checkUnplacedTables fails if a table outside the placement groups may have rows of the group's tenant, which a copy would lack.
func (g *group) checkUnplacedTables() error {
	byOID := make(map[object.OID]*catalog.Table, len(g.img.Tables))
	for _, t := range g.img.Tables {
		byOID[t.OID] = t
	}
	table := func(id object.OID) *catalog.Table { return byOID[id] }
	var unplaced []string
	for _, t := range g.img.Tables {
		holdsOtherRows := t.View == nil && t.Division == nil && !g.has(t) && !t.InSchemaGroup()
		if holdsOtherRows && plan.ReferencesTenants(t, g.tables[0].GroupsName(), g.has, table) {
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
