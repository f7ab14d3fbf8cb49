package registry

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// relatedGroup is a placement.Near with its column names resolved to indexes. It describes how to find the
// placement group that a row refers to.
type relatedGroup struct {
	group   string
	columns []int
}

// maxRelatedGroups limits the number of related placement groups that a policy may request per object.
const maxRelatedGroups = 8

// resolveRelatedGroups validates a policy's placement.Near declarations for a table. A group name that does not
// exist is accepted, because it may be created later.
func resolveRelatedGroups(snap *catalog.Snapshot, t *catalog.Table, near []placement.Near) ([]relatedGroup, error) {
	if len(near) > maxRelatedGroups {
		return nil, fmt.Errorf("policy requests %d related groups per object, but at most %d are allowed", len(near), maxRelatedGroups)
	}
	var out []relatedGroup
	for _, s := range near {
		n := relatedGroup{group: s.Group}
		var err error
		if n.columns, err = columnsOf(t, s.Columns); err != nil {
			return nil, err
		}
		if g := groupsNamed(snap, t, s.Group); g != nil && !n.matchesKey(t, g) {
			return nil, fmt.Errorf("columns for related group %q do not match its key in number or type", host.TruncateText(s.Group, 100))
		}
		out = append(out, n)
	}
	return out, nil
}

// groupsNamed returns the descriptor shared by the placement groups that have the given group name in t's schema, or
// nil if there is none.
func groupsNamed(snap *catalog.Snapshot, t *catalog.Table, name string) *catalog.Table {
	for g := range snap.Groups.Values() {
		if g.Schema == t.Schema && g.Placement.Group.Name == name {
			return g
		}
	}
	return nil
}

// matchesKey reports whether n's columns in t have the same types as the placement group key.
func (n *relatedGroup) matchesKey(t, groups *catalog.Table) bool {
	types := groups.KeyTypes()[:groups.Placement.Group.Columns]
	return slices.EqualFunc(n.columns, types, func(c int, want datum.Type) bool { return t.Columns[c].Type.OID == want.OID })
}

// locateRelatedGroups looks up the partitions of each row's related placement groups and stores them in c.near. A
// failed lookup yields partition 0, the same as a group that does not exist.
func (c *placementRun) locateRelatedGroups(ctx context.Context, wanted []relatedGroup) {
	if len(wanted) == 0 || c.r.deps.LocateGroups == nil {
		return
	}
	c.near = make([][]object.PartitionID, len(wanted))
	t := c.request.Table
	var ids []object.ID
	var places []*object.PartitionID
	for k := range wanted {
		c.near[k] = make([]object.PartitionID, len(c.request.Rows))
		groups := groupsNamed(c.view.snap, t, wanted[k].group)
		if groups == nil || !wanted[k].matchesKey(t, groups) {
			continue
		}
		key := make([]datum.Datum, len(wanted[k].columns))
		for i, row := range c.request.Rows {
			for n, column := range wanted[k].columns {
				key[n] = row[column]
			}
			if id, err := plan.PlacementGroupID(groups, key); err == nil && !datum.HasNull(key) {
				ids, places = append(ids, id), append(places, &c.near[k][i])
			}
		}
	}
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.r.cfg.CallTimeout)
	defer cancel()
	found, err := c.r.deps.LocateGroups(ctx, ids)
	if err != nil || len(found) != len(ids) {
		return
	}
	for i, p := range found {
		*places[i] = p
	}
}

// attachRelatedGroups copies the results of locateRelatedGroups into the objects' Near fields.
func (c *placementRun) attachRelatedGroups(objects []placement.Object) []placement.Object {
	if c.near == nil {
		return objects
	}
	for i := range objects {
		objects[i].Near = make([]uint32, len(c.near))
		for k := range c.near {
			objects[i].Near[k] = uint32(c.near[k][i])
		}
	}
	return objects
}
