package oracle

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// catalogTxnStep is one change in a catalog transaction: either a schema change or new versions for tables.
type catalogTxnStep struct {
	command logCommand // nil if the step only sets table versions
	from    idCounters // the first OID and version that the step may use
	// versions maps each changed table to its version after the step.
	versions map[object.TableID]object.SchemaVersion
}

// apply returns the catalog that results from applying the step to snap. answer.busy is set if another schema
// change blocks the step.
func (s *catalogTxnStep) apply(snap *catalog.Snapshot) (next *catalog.Snapshot, answer schemaChangeResult, to idCounters, err error) {
	if s.command == nil {
		return s.applyVersions(snap), answer, s.from, nil
	}
	st := stateFromSnapshot(snap)
	st.NextOID, st.Clock = s.from.OID, s.from.Clock
	t := &applyContext{state: &st}
	answer, _ = t.execute(s.command).(schemaChangeResult)
	if answer.busy || answer.request.Err != nil {
		return nil, answer, s.from, nil
	}
	for len(t.jobs) > 0 { // run jobs in memory; partitions are notified at commit
		for _, id := range slices.Sorted(maps.Keys(t.jobs)) {
			j := t.jobs[id]
			if j.Backfill {
				return nil, answer, s.from, pgerror.NotSupported("changing the placement of a table inside a transaction")
			}
			t.advance(&advanceJob{Job: id, From: j.Phase})
		}
	}
	t.deriveGroups()
	next = t.snapshot()
	next.Version = snap.Version
	return next, answer, idCounters{OID: t.NextOID, Clock: t.Clock}, t.err
}

func (s *catalogTxnStep) applyVersions(snap *catalog.Snapshot) *catalog.Snapshot {
	next := *snap
	tables := maps.Clone(snap.Tables)
	for id, version := range s.versions {
		if old := snap.Tables[id]; old != nil {
			t := *old
			t.Version = version
			tables[id] = &t
		}
	}
	next.SetTables(tables)
	return &next
}

// stateFromSnapshot returns an in-memory state that contains only the catalog of snap.
func stateFromSnapshot(snap *catalog.Snapshot) state {
	s := newState()
	s.Initialised, s.Catalog = true, snap.Version
	s.partitions, s.slots, s.policies, s.roles = snap.Partitions, snap.Slots, snap.Policies, snap.Roles
	s.settings, s.schemas = snap.Settings, snap.Schemas
	s.entries, s.tables = maps.Clone(snap.Entries), maps.Clone(snap.Tables)
	s.placementGroups = snap.Groups
	s.definitions, s.definitionsByName = maps.Clone(snap.Definitions), maps.Clone(snap.DefinitionOIDs)
	for name, t := range snap.TablesByName {
		s.names[name], s.tableIDsByOID[t.OID] = t.ID, t.ID
	}
	return s
}
