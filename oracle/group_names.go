package oracle

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// takesGroupName reports whether a delta gives placement groups a name that others had before and still have. That happens if a
// concurrent statement has taken the name after the change was planned. The oracle accepts a delta only for the catalog that it was
// computed from, so no such statement can follow this check.
func takesGroupName(before *catalog.Snapshot, delta *state.CatalogDelta) bool {
	nameOf := func(t *catalog.Table) (catalog.QualifiedName, bool) {
		name := t.Placement.Group.Name
		return catalog.QualifiedName{Schema: t.Schema, Name: name}, t.Grouped() && name != "" && !t.Follows()
	}
	replaced := make(map[object.TableID]bool)
	wanted := make(map[catalog.QualifiedName]bool)
	for _, t := range delta.Tables {
		replaced[t.ID] = true
		if name, ok := nameOf(t); ok {
			wanted[name] = true
		}
	}
	if len(wanted) == 0 {
		return false
	}
	for _, id := range delta.Removed {
		replaced[id] = true
	}
	type namedGroup struct {
		name catalog.QualifiedName
		id   object.TableID
	}
	existed := make(map[namedGroup]bool)
	kept := make(map[catalog.QualifiedName]bool) // the names that stay with their placement groups
	for name := range wanted {
		for _, t := range before.TablesWithGroupName(name) {
			if !t.Follows() {
				existed[namedGroup{name, t.Placement.Group.ID}] = true
				kept[name] = kept[name] || !replaced[t.ID]
			}
		}
	}
	var added []catalog.QualifiedName
	for _, t := range delta.Tables {
		switch name, ok := nameOf(t); {
		case !ok:
		case existed[namedGroup{name, t.Placement.Group.ID}]:
			kept[name] = true
		default:
			added = append(added, name)
		}
	}
	for _, name := range added {
		if kept[name] {
			return true
		}
	}
	return false
}
