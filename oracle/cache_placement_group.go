package oracle

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// An object in a placement group is located wherever the group is. The cache stores only the group's location, and
// maps each object id to the group's id (catalog.Table.DirectoryID).

// directoryID returns the id of the directory entry that locates an object. It also handles tables that a
// transaction on this node has created and that are not in the catalog yet.
func (c *Cache) directoryID(id object.ID) object.ID {
	snap := c.Catalog()
	if groups := c.catalogTxns.groupedTables.Load(); groups != nil && snap.Tables.Get(id.Table()) == nil {
		if t := groups.Get(id.Table()); t != nil {
			return t.DirectoryID(id)
		}
	}
	return snap.DirectoryID(id)
}

// hasPlacementGroups reports whether any table uses placement groups.
func (c *Cache) hasPlacementGroups() bool {
	return c.Catalog().Groups.Len() > 0 || c.catalogTxns.groupedTables.Load() != nil
}

// directoryIDs returns the distinct directory ids for the given object ids. entries[of[i]] locates ids[i]. If no
// table uses placement groups, it returns ids unchanged and of is nil.
func (c *Cache) directoryIDs(ids []object.ID) (entries []object.ID, of []int) {
	if !c.hasPlacementGroups() {
		return ids, nil
	}
	of = make([]int, len(ids))
	known := make(map[object.ID]int, len(ids))
	for i, id := range ids {
		id = c.directoryID(id)
		n, found := known[id]
		if !found {
			n = len(entries)
			known[id], entries = n, append(entries, id)
		}
		of[i] = n
	}
	return entries, of
}

// expandResults turns one result per directory id into one result per object, using the index from directoryIDs.
func expandResults[T any](answers []T, of []int, err error) ([]T, error) {
	if err != nil || of == nil {
		return answers, err
	}
	all := make([]T, len(of))
	for i, n := range of {
		all[i] = answers[n]
	}
	return all, nil
}

// Entries converts assignments of objects into assignments of directory entries, one per placement group. The first
// assignment of each group wins.
func (c *Cache) Entries(assignments []catalog.LocationAssignment) []catalog.LocationAssignment {
	entries, _ := c.assignmentsOf(assignments)
	return entries
}

func (c *Cache) assignmentsOf(assignments []catalog.LocationAssignment) (entries []catalog.LocationAssignment, of []int) {
	if !c.hasPlacementGroups() {
		return assignments, nil
	}
	ids := make([]object.ID, len(assignments))
	for i := range assignments {
		ids[i] = assignments[i].ID
	}
	ids, of = c.directoryIDs(ids)
	entries = make([]catalog.LocationAssignment, len(ids))
	for i := len(of) - 1; i >= 0; i-- {
		entries[of[i]] = assignments[i]
		entries[of[i]].ID = ids[of[i]]
	}
	return entries, of
}
