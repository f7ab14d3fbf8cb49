package admin

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Leader implements sqlfn.Session.Leader.
func (m *Monitor) Leader(table uint32, key []string, f *datum.Format) (string, error) {
	executor := m.Executor
	if key == nil {
		node, err := executor.DatabaseLeader(m.Frame.Ctx, m.Catalog.Database)
		return string(node), err
	}
	snap := m.Catalog.Current()
	t := snap.TableByOID(object.OID(table))
	switch {
	case t == nil || snap.SchemaByID(t.Schema) == nil:
		return "", pgerror.New(pgerror.UndefinedTable, "table with OID %d does not exist", table)
	case t.IsView():
		return "", pgerror.New(pgerror.WrongObjectType, "%q is not a table", t.Name)
	case !m.Identity.Actor().MayReadPlacement(t):
		return "", pgerror.New(pgerror.InsufficientPrivilege, "permission denied for table %s", t.Name).
			WithDetail("ssmr.leader requires access to all rows and columns of the table, and of the tables that share its placement groups.")
	case t.InSchemaGroup():
		if len(key) != 1 || key[0] != snap.SchemaGroupKey(t) {
			return "", pgerror.New(pgerror.InvalidParameterValue, "the rows of table %q are located by the name of its schema", t.Name)
		}
		key = nil
	case t.Follows():
		return "", pgerror.New(pgerror.WrongObjectType, "the rows of table %q are stored with their parents", t.Name).
			WithHint("Pass a table that has the option placement.group, and the key of the placement group.")
	case !t.Grouped() && t.HiddenKey():
		return "", pgerror.New(pgerror.WrongObjectType, "the rows of table %q cannot be located by a key", t.Name).
			WithDetail("The table has no placement groups, and its rows are not stored under a primary key.").
			WithHint(`If its placement is "auto", call ssmr.leader without arguments.`)
	}
	node, err := executor.KeyLeader(m.Frame.Ctx, t, key, f)
	return string(node), err
}
