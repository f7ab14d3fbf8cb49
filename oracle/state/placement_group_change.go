package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// This file implements ALTER PLACEMENT GROUP. See "Changing the placement of placement groups" in oracle/DESIGN.md.

type changePlacementGroup struct {
	Request RequestID                    `json:"request"`
	Change  catalog.PlacementGroupChange `json:"change"`
}

func (c *changePlacementGroup) append(dst []byte) []byte {
	return appendJSON(dst, kindChangePlacementGroup, c)
}

// changePlacementGroup fences all tables of the placement groups with their new descriptors, and starts the job that
// publishes them. The job cannot fail.
func (t *applyContext) changePlacementGroup(c *changePlacementGroup) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		var tables []*catalog.Table
		if tables, r.Err = t.withNewPlacement(&c.Change); r.Err != nil {
			return false
		}
		backfill := t.Tables.Get(tables[0].ID).Placement.Static && !tables[0].Placement.Static
		if backfill && (t.cluster.SlotSplit != nil || t.hasMovesInFlight(tables[0].Placement.Group.ID)) {
			return true
		}
		j := t.newJob(JobPlacementGroup, PhaseFence, c.Request)
		j.Backfill = backfill
		for _, d := range tables {
			if backfill { // partitions must learn that the entry tables are not static any more
				d.Indexes = slices.Clone(d.Indexes)
				for i := range d.Indexes {
					if d.Indexes[i].InGroup {
						d.Indexes[i].EntriesRevision++
					}
				}
			}
			j.New = append(j.New, t.fence(d, catalog.NoAccess))
		}
		t.saveJob(j)
		r.Job = j.ID
		return false
	})
}

// withNewPlacement validates a change and returns the new descriptors of its tables. The list is not empty.
func (t *applyContext) withNewPlacement(c *catalog.PlacementGroupChange) (tables []*catalog.Table, err *pgerror.Error) {
	invalid := pgerror.New(pgerror.InternalError, "invalid change of placement groups")
	for _, change := range c.Tables {
		base, err := t.currentTable(change.Base)
		if err != nil {
			return nil, err
		}
		next, p := *base, &change.Placement
		next.Rules = change.Rules
		next.Placement.Policy, next.Placement.Options, next.Placement.IsPlugin = p.Policy, p.Options, p.IsPlugin
		next.Placement.Static = base.Placement.Static && p.Static
		if err := cmp.Or(t.checkPolicyExists(p), t.checkRegionChange(base, &next)); err != nil {
			return nil, err
		}
		if tables = append(tables, &next); !next.Grouped() || checkTable(&next) != nil || next.Placement.Static != tables[0].Placement.Static {
			return nil, invalid
		}
	}
	if len(tables) == 0 {
		return nil, invalid
	}
	g := tables[0].Placement.Group
	if !slices.EqualFunc(tables, t.GroupTables(g.ID), func(a, b *catalog.Table) bool { return a.ID == b.ID }) {
		return nil, pgerror.New(pgerror.SerializationFailure, "placement groups \"%s\" were changed by another statement", g.Name)
	}
	return tables, nil
}

// advancePlacementGroup advances a JobPlacementGroup that is not published yet.
func (t *applyContext) advancePlacementGroup(j *SchemaJob) {
	if j.Phase == PhaseFence && j.Backfill {
		j.Phase = PhaseBackfill
		return
	}
	published := make([]*catalog.Table, len(j.New))
	for i, ref := range j.New { // a fenced table cannot be dropped
		published[i] = t.setFenceState(t.Tables.Get(ref.ID), false, object.TransactionID{}, catalog.NoAccess)
	}
	j.New, j.Phase = published, PhaseInstall
}

// backfillGroups records that a partition has the given placement groups, and returns their new location version.
// Existing directory entries keep their pins and histories.
func (t *applyContext) backfillGroups(j *SchemaJob, c *BackfillDirectory) object.LocationVersion {
	if j.Phase != PhaseBackfill {
		return 0
	}
	version := object.LocationVersion(t.tick())
	for _, id := range c.IDs {
		r := t.directory.entry(id)
		r.Location = object.Location{Partition: c.Partition, Version: version}
		t.directory.set(id, &r)
	}
	return version
}

// placementGroupsChanging reports whether the new table d would join placement groups whose placement is being changed.
func (s *state) placementGroupsChanging(d *catalog.Table) bool {
	for _, j := range s.jobs {
		if j.Kind != JobPlacementGroup || j.Phase >= PhaseInstall {
			continue
		}
		if slices.ContainsFunc(j.New, func(m *catalog.Table) bool {
			return m.Schema == d.Schema && m.Placement.Group.Name == d.Placement.Group.Name
		}) {
			return true
		}
	}
	return false
}
