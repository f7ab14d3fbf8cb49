package state

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Snapshot returns this replica's current catalog.
func (m *Machine) Snapshot() *catalog.Snapshot { return m.snapshot.Load() }

// OldSnapshot returns the catalog with the given earlier version, or nil if it is no longer kept.
func (m *Machine) OldSnapshot(version uint64) *catalog.Snapshot {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, snap := range m.oldSnapshots {
		if snap.Version == version && version != 0 {
			return snap
		}
	}
	return nil
}

// InDoubt reports whether a catalog transaction is prepared but not finalized. The transaction's rows may already be
// visible, although Snapshot does not contain its changes.
func (m *Machine) InDoubt() bool { return m.inDoubt.Load() }

// Table returns the current descriptor for a table id or placement group id, or nil if there is none.
func (m *Machine) Table(id object.TableID) *catalog.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.placementDescriptor(id)
}

// TablesOf returns the table with the given id or, for a placement group id, the tables that share the groups.
func (m *Machine) TablesOf(id object.TableID) []*catalog.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if t := m.st.Tables.Get(id); t != nil {
		return []*catalog.Table{t}
	}
	return m.st.groupTables(id)
}

// IsGroup reports whether id is a placement group id rather than a table id.
func (m *Machine) IsGroup(id object.TableID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.Tables.Get(id) == nil && m.st.placementGroups.Get(id) != nil
}

// HasPartition reports whether partition p exists.
func (m *Machine) HasPartition(p object.PartitionID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.partition(p) != nil
}

// PartitionIDs returns the ids of all partitions.
func (m *Machine) PartitionIDs() []object.PartitionID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	ids := make([]object.PartitionID, len(m.st.partitions))
	for i := range m.st.partitions {
		ids[i] = m.st.partitions[i].ID
	}
	return ids
}

// Slots returns the location of each hash slot. The caller must not change the result.
func (m *Machine) Slots() []object.Location {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.slots
}

// SequenceStatus returns the current state of a sequence without allocating values.
func (m *Machine) SequenceStatus(id, state object.OID) SequenceAllocation {
	m.mu.RLock()
	defer m.mu.RUnlock()
	d, s := m.st.sequence(id, state)
	return SequenceAllocation{Stale: d == nil, SequenceState: s}
}

// InitialCatalog returns the catalog before the first log entry. It has only the predefined roles and schemas.
func InitialCatalog() *catalog.Snapshot {
	s := newState()
	return s.snapshot()
}
