package state

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Preview returns the catalog that results from applying the schema change c to snap, without storing anything or
// contacting a partition. Catalog transactions use it to build their uncommitted catalogs.
//
// New OIDs and versions are allocated from the given counters, and the advanced counters are returned for the next
// change. The returned catalog keeps the version of snap. It is nil if answer reports that the change is blocked or
// rejected.
func Preview(snap *catalog.Snapshot, c Command, from IDCounters) (next *catalog.Snapshot, answer SchemaChangeResult, to IDCounters, err error) {
	st := stateFromSnapshot(snap)
	st.NextOID, st.Clock = from.OID, from.Clock
	t := newApplyContext(&st, nil, 0)
	answer, _ = t.execute(c).(SchemaChangeResult)
	if answer.Busy || answer.Request.Err != nil {
		return nil, answer, from, nil
	}
	for len(t.jobs) > 0 { // run jobs in memory; partitions are notified at commit
		for _, id := range slices.Sorted(maps.Keys(t.jobs)) {
			j := t.jobs[id]
			if j.Backfill {
				return nil, answer, from, pgerror.NotSupported("changing the placement of a table inside a transaction")
			}
			t.advance(&AdvanceJob{Job: id, From: j.Phase})
		}
	}
	t.deriveGroups()
	next = t.snapshot()
	next.Version = snap.Version
	return next, answer, IDCounters{OID: t.NextOID, Clock: t.Clock}, t.store.err
}

// stateFromSnapshot returns an in-memory state that contains only the catalog of snap.
func stateFromSnapshot(snap *catalog.Snapshot) state {
	s := newState()
	s.Initialised, s.Catalog = true, snap.Version
	s.partitions, s.slots, s.policies, s.roles = snap.Partitions, snap.Slots, snap.Policies, snap.Roles
	s.cluster, s.settings, s.schemas = snap.Cluster, snap.Settings, snap.Schemas
	s.Objects, s.placementGroups, s.groupedEntries = snap.Objects, snap.Groups, snap.GroupedEntries
	s.groupsSource = snap.GroupedTables
	return s
}
