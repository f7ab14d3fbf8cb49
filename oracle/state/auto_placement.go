package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// This file has the oracle's rules for tables with catalog.AutoPolicy. See ../DESIGN.md, "Tables in one partition".

// listsDestination reports whether scans of a table would find the nth object of c after its move. An object that is pinned
// at its home stays in that partition when its slot leaves, so the descriptor must list the home too.
func (s *state) listsDestination(table *catalog.Table, c *BeginMoves, n int) bool {
	p := &table.Placement
	return !p.IsAuto() || slices.Contains(p.MovedTo, c.To) || c.Pin != catalog.Pin && c.To == s.home(c.IDs[n])
}

// checkAutoChange rejects a change without a rewrite after which scans might miss rows.
func (t *applyContext) checkAutoChange(base, next *catalog.Table) *pgerror.Error {
	old, p := &base.Placement, &next.Placement
	removed := func(id object.PartitionID) bool { return !slices.Contains(p.MovedTo, id) }
	switch {
	case !p.IsAuto():
	case !sameStaticPlacement(old, p):
		return pgerror.NotSupported("gathering a table in one partition without rewriting it")
	case !slices.ContainsFunc(old.MovedTo, removed):
	case t.store.b == nil || t.hasMovesInFlight(base.ID) || t.directory.hasKeys(keyDirectory, base.ID):
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "table \"%s\" still has rows that were moved", base.Name)
	}
	return nil
}

// makeDynamic makes d, a version of the table base, depend on the directory for the locations of all rows.
func makeDynamic(d, base *catalog.Table) {
	p := &d.Placement
	if p.IsAuto() {
		p.Policy = catalog.HashPolicy
	}
	p.Static, p.Columns, p.Slot, p.MovedTo = false, nil, 0, nil
	d.KeepEntrySlots(base)
}

// InSlot gives a table that is not in the catalog the policy auto, unless slot is nil. It returns d.
func InSlot(d *catalog.Table, slot *object.HashSlot) *catalog.Table {
	if slot != nil {
		d.Placement = catalog.AutoPlacement(*slot)
	}
	return d
}

// descriptors returns the descriptors and the references that the job has.
func (j *SchemaJob) descriptors() []*catalog.Table {
	all := slices.Concat([]*catalog.Table{j.Table, j.Base}, j.Parents, j.Tables, j.New)
	return slices.DeleteFunc(all, func(d *catalog.Table) bool { return d == nil })
}

// Partitions returns the partitions that the job needs.
func (j *SchemaJob) Partitions(snap *catalog.Snapshot) []object.PartitionID {
	if tables := j.descriptors(); len(tables) > 0 {
		return snap.PartitionsOf(tables...)
	}
	return snap.PartitionIDs()
}

// hasJobCapacity reports whether another schema change may start. Jobs on auto tables have a much higher limit, so that those
// of an unavailable database do not soon block the others.
func (s *state) hasJobCapacity() bool {
	if len(s.jobs) < maxJobs {
		return true
	}
	spread := 0
	for _, j := range s.jobs {
		tables := j.descriptors()
		if len(tables) == 0 || slices.ContainsFunc(tables, func(d *catalog.Table) bool { return !d.Placement.IsAuto() }) {
			spread++
		}
	}
	return spread < maxJobs && len(s.jobs) < maxJobsWithAuto
}

// Database returns the catalog.Table.Database of the job's tables, or 0 if it is unknown.
func (j *SchemaJob) Database() object.OID {
	for _, d := range j.descriptors() {
		if d.Database != 0 {
			return d.Database
		}
	}
	return 0
}

// HasJobQuota reports whether a request may be proposed now. An ALTER TABLE may verify rows for as long as its client likes, so
// those of one database must leave jobs for the others.
func (m *Machine) HasJobQuota(r *SchemaRequest) bool {
	if r.Alter == nil {
		return true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	own := 0
	for _, j := range m.st.jobs {
		if j.Kind == JobAlter && j.Database() == r.Alter.Table.Database {
			own++
		}
	}
	return own < maxJobs/2 || r.Alter.Table.Database == 0
}

// JobPartitions returns the partitions that a job needs, or nil if it has ended.
func (m *Machine) JobPartitions(job uint64) []object.PartitionID {
	snap := m.Snapshot()
	m.mu.RLock()
	defer m.mu.RUnlock()
	if j := m.st.jobs[job]; j != nil {
		return j.Partitions(snap)
	}
	return nil
}

// AwaitedPartitions returns the partitions that a pending schema change may be waiting for. job is its job, or 0 if other
// schema changes keep it from starting.
func (m *Machine) AwaitedPartitions(job uint64, r *SchemaRequest) []object.PartitionID {
	if job != 0 {
		return m.JobPartitions(job)
	}
	snap := m.Snapshot()
	m.mu.RLock()
	defer m.mu.RUnlock()
	if r.Claim == nil || m.st.inDoubt() || !m.st.hasJobCapacity() {
		return snap.PartitionIDs()
	}
	var tables []*catalog.Table
	for _, ref := range r.Claim.Tables {
		tables = append(tables, snap.Tables.Get(ref.ID))
	}
	for _, name := range r.Claim.Names {
		tables = append(tables, m.st.tableNamed(name))
	}
	return snap.PartitionsOf(slices.DeleteFunc(tables, func(d *catalog.Table) bool { return d == nil })...)
}
