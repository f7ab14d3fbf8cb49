package rewrite

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// stagedOIDs returns the number of OIDs that stageShadows may need in addition to c.oids.
func (c *change) stagedOIDs() int { return 1 + len(c.tables) }

// stageShadows returns the step that adds a shadow table for each rewritten table. Each schema gets a namesake in a database that
// does not exist, so no session sees the shadow tables, while placement policies and errors see the real names.
func (c *change) stageShadows(snap *catalog.Snapshot, oids []object.OID, version uint64) *catalog.StagingStep {
	step, database := new(catalog.StagingStep), oids[0]
	copyEntry := func(from, to object.OID, class catalog.ObjectClass) {
		e := *snap.Entry(from, class)
		e.OID, e.Comments, e.Limits = to, nil, catalog.LimitSet{}
		step.Entries = append(step.Entries, &e)
	}
	schemas := make(map[object.OID]object.OID)
	for _, t := range c.tables {
		if t.before.ID == t.after.ID {
			continue
		}
		if from := t.after.Schema; schemas[from] == 0 {
			s := catalog.Schema{ID: oids[1+len(schemas)], Name: snap.SchemaName(from), Database: database, Placement: t.after.Placement.Schema}
			schemas[from], step.Schemas = s.ID, append(step.Schemas, s)
			copyEntry(from, s.ID, catalog.SchemaClass)
		}
		shadow := c.shadowOf(t.after)
		shadow.Schema, shadow.Version = schemas[t.after.Schema], object.SchemaVersion(version)
		step.Tables = append(step.Tables, shadow)
		copyEntry(t.after.OID, shadow.OID, catalog.TableClass)
	}
	return step
}

// shadowOf returns a descriptor that stores rows and index entries exactly as t does, but enforces nothing. Its OID equals its ID.
func (c *change) shadowOf(t *catalog.Table) *catalog.Table {
	shadow := &catalog.Table{
		ID: t.ID, OID: object.OID(t.ID), Name: t.Name, Columns: slices.Clone(t.Columns), PrimaryKey: t.PrimaryKey, KeyName: t.KeyName,
		Indexes: t.Indexes, Placement: t.Placement, Rules: t.Rules, Shadow: true, Database: t.Database,
	}
	for i := range shadow.Columns {
		column := &shadow.Columns[i]
		column.Domain, column.Default, column.Serial, column.Sequence, column.Identity, column.Always = nil, nil, false, 0, false, false
	}
	if k := t.FollowedKey(); k != nil { // the parent does not list the shadow table as a referrer, so its writers ignore this key
		shadow.ForeignKeys = []catalog.ForeignKey{*k}
		for _, parent := range c.tables {
			if parent.after.OID == k.Parent && parent.before.ID != parent.after.ID {
				shadow.ForeignKeys[0].Parent = object.OID(parent.after.ID)
			}
		}
	}
	return shadow
}

// replaceTables returns the step that publishes the change, and thereby turns the shadow tables into the real ones. version must be
// newer than that of any descriptor.
func (c *change) replaceTables(snap *catalog.Snapshot, shadows []*catalog.Table, version object.SchemaVersion,
	spread catalog.AutoSpread, hasOrphans func(object.TableID) bool) (*catalog.StagingStep, error) {
	if !areCurrent(snap, shadows) {
		return nil, routing.ErrReplan
	}
	step := &catalog.StagingStep{RemovedTables: c.rewrittenIDs()}
	staged := make(map[object.OID]bool)
	for _, shadow := range shadows {
		if !staged[shadow.Schema] {
			step.RemovedSchemas = append(step.RemovedSchemas, shadow.Schema)
		}
		staged[shadow.OID], staged[shadow.Schema] = true, true
	}
	step.RemovedEntries = slices.Sorted(maps.Keys(staged))
	for _, t := range c.tables {
		next := *t.after
		if next.Version, next.Compatible = version, (catalog.Compatibility{}); next.ID != t.before.ID {
			next = *next.WithOrphans(hasOrphans(t.before.ID))
			next.Indexes = slices.Clone(next.Indexes)
			if next.Placement.AwaitedKey == "" { // otherwise the table keeps the option, whoever has chosen it
				next.Spread = spread
			}
			if spread.Undone { // no user has chosen the policy, so a dump omits it and the table may still be spread for space
				next.Placement.OverridesDefault = false
			}
			for i := range next.Indexes { // an earlier snapshot has incomplete entry tables, and must reject reads of them
				if x := &next.Indexes[i]; x.Entries != 0 {
					x.EntriesRevision++
				}
			}
		}
		step.Tables = append(step.Tables, &next)
	}
	for _, d := range c.definitions {
		if now := snap.Definitions.Get(d.before.OID); now == nil || now.Version != d.before.Version {
			return nil, routing.ErrReplan
		}
		step.Definitions = append(step.Definitions, d.after)
	}
	return step, c.replaceSchemas(snap, step, version)
}

// replaceSchemas adds the changes of schemas to step. It fails if one of them has a table that the job does not know.
func (c *change) replaceSchemas(snap *catalog.Snapshot, step *catalog.StagingStep, version object.SchemaVersion) error {
	known := make(map[object.OID]bool)
	for _, t := range c.tables {
		known[t.before.OID] = true
	}
	for _, s := range c.schemas {
		next := *s.after
		if now := snap.SchemaByID(next.ID); now == nil || now.Version != s.before.Version ||
			slices.ContainsFunc(snap.StoredTablesIn(next.ID), func(t *catalog.Table) bool { return !known[t.OID] }) {
			return routing.ErrReplan
		}
		next.Version = uint64(version)
		step.Schemas = append(step.Schemas, next)
	}
	return nil
}

// areCurrent reports whether snap has exactly these versions of tables.
func areCurrent(snap *catalog.Snapshot, tables []*catalog.Table) bool {
	return !slices.ContainsFunc(tables, func(t *catalog.Table) bool {
		now := snap.Tables.Get(t.ID)
		return now == nil || now.Version != t.Version
	})
}
