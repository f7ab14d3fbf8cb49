package state

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// This file keeps the partitions that store a region's rows in that region. See "Regions" in oracle/DESIGN.md.

// checkRegionsKept rejects a cluster record that would put a replica of a confined partition outside its region, by
// adding the replica or by changing its node's labels.
func (s *state) checkRegionsKept(next *catalog.Cluster) *pgerror.Error {
	for i := range s.partitions {
		p := &s.partitions[i]
		region, g := p.Require[catalog.RegionLabel], next.RaftGroup(p.RaftGroup)
		if region == "" || g == nil {
			continue
		}
		if _, confined := s.cluster.Confines(p); !confined {
			continue
		}
		if split := s.cluster.RaftGroup(p.RaftGroup); split != nil && split.Split != nil && slices.Contains(split.Split.Partitions, p.ID) {
			if child := next.RaftGroup(split.Split.Child); child != nil {
				g = child
			}
		}
		for _, r := range g.Replicas {
			if n := next.Node(r.Node); n == nil || n.Labels[catalog.RegionLabel] != region {
				return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "node \"%s\" must be in region %s to hold a replica of partition %d", r.Node, region, p.ID).
					WithHint("To change the region of a node, decommission it and add it again with an empty data directory.")
			}
		}
	}
	return nil
}

// checkRegionChange rejects a change that gives a table a region without rewriting it. The statement was planned
// before the nodes had regions.
func (s *state) checkRegionChange(base, next *catalog.Table) *pgerror.Error {
	if next.Rules.RequiresRegion() && !next.Rules.SameRegions(&base.Rules) && s.cluster.HasRegions() {
		return pgerror.New(pgerror.SerializationFailure, "the regions of the cluster were changed by another statement")
	}
	return nil
}

// regionDependents returns the descriptors of the tables and placement groups that could lose their region if partition
// p got the limits next. They are sorted by ID.
func (s *state) regionDependents(p *catalog.Partition, next *catalog.PartitionLimits) (list []*catalog.Table) {
	region := p.Region()
	if region == "" || region == next.Region() {
		return nil
	}
	s.deriveGroups()
	for _, tables := range []catalog.TableMap{s.Tables, s.placementGroups} {
		for _, id := range slices.Sorted(tables.Keys()) {
			t := tables.Get(id)
			if hasEntries := !t.Grouped() || id == t.Placement.Group.ID; hasEntries && (t.Rules.RegionKey != 0 || t.Rules.Require[catalog.RegionLabel] == region) {
				list = append(list, t)
			}
		}
	}
	return list
}

// mayLeaveRegion reports whether partition p may get the limits of c now. If p leaves a region that tables require,
// the leader must have found it vacant in the current catalog. Open catalog transactions may have tables that the
// oracle does not know, and the partition may still store the tables that jobs are dropping.
func (t *applyContext) mayLeaveRegion(p *catalog.Partition, c *changePartition) bool {
	if p.Region() == "" || p.Region() == c.Change.Limits.Region() {
		return true
	}
	vacant := c.VacantAt == t.Catalog && !t.catalogChanged
	return !t.dropsTables() && len(t.catalogTxns) == 0 && (vacant || len(t.regionDependents(p, &c.Change.Limits)) == 0)
}

func (s *state) dropsTables() bool {
	for _, j := range s.jobs {
		if len(j.Tables) > 0 {
			return true
		}
	}
	return false
}

// DropsTables reports whether partitions may still store tables that the catalog has lost.
func (m *Machine) DropsTables() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.dropsTables()
}

// LeavesRegion reports whether a command would end the confinement of a partition to its region, and returns that
// partition.
func (m *Machine) LeavesRegion(command Command) (object.PartitionID, bool) {
	c, ok := command.(*changePartition)
	if !ok {
		return 0, false
	}
	snap := m.Snapshot()
	p := snap.Partition(c.Change.Partition)
	if p == nil || p.Region() == c.Change.Limits.Region() || snap.Cluster.CheckLimits(p.ID, &p.PartitionLimits, &c.Change.Limits) != nil {
		return 0, false
	}
	_, confined := snap.Cluster.Confines(p)
	return p.ID, confined
}

// CheckVacant must be called on the leader before each proposal of a schema change. If the command takes a partition out
// of its region, CheckVacant fails unless the partition is closed and has no object that requires the region. It records
// the result in the command, because the search is too long for the log's apply goroutine.
func (m *Machine) CheckVacant(ctx context.Context, command Command) error {
	c, ok := command.(*changePartition)
	if !ok {
		return nil
	}
	version := m.Snapshot().Version // the stored directory is at least as new
	p, dependents, err := m.beginVacancyCheck(&c.Change)
	if err != nil || len(dependents) == 0 {
		return err
	}
	for _, t := range dependents {
		switch found, err := m.hasEntryIn(ctx, t.ID, p.ID); {
		case err != nil:
			return err
		case found:
			return errRegionNeeded(&p, t)
		}
	}
	if !p.Closed {
		return ErrCannotLeaveRegion(&p).WithDetail("The partition may receive rows of table \"%s\" that require region %s.", dependents[0].Name, p.Region()).
			WithHint("Close it first with ALTER PARTITION %d SET (accepting = false).", p.ID)
	}
	c.VacantAt = version
	return nil
}

// beginVacancyCheck returns a partition and its regionDependents. It fails if a move of their
// objects involves the partition, because the directory does not show the partition's copy.
func (m *Machine) beginVacancyCheck(c *catalog.PartitionChange) (_ catalog.Partition, dependents []*catalog.Table, _ error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	p := m.st.partition(c.Partition)
	if p == nil || m.st.cluster.CheckLimits(p.ID, &p.PartitionLimits, &c.Limits) != nil { // applying the command reports the error
		return catalog.Partition{}, nil, nil
	}
	dependents = m.st.regionDependents(p, &c.Limits)
	for _, b := range m.st.batches {
		i := slices.IndexFunc(dependents, func(t *catalog.Table) bool { return t.ID == b.Table })
		if i >= 0 && (b.From == p.ID || b.To == p.ID) {
			return *p, nil, errRegionNeeded(p, dependents[i])
		}
	}
	return *p, dependents, nil
}

// hasEntryIn reports whether the directory locates an object or a placement group of a table in partition p.
func (m *Machine) hasEntryIn(ctx context.Context, table object.TableID, p object.PartitionID) (bool, error) {
	const entries = 4096
	for from := object.NewID(table, nil); from != "" && from.Table() == table; {
		list, next, err := m.ScanDirectory(from, entries)
		if err != nil || ctx.Err() != nil {
			return false, cmp.Or(err, ctx.Err())
		}
		if slices.ContainsFunc(list, func(e DirectoryItem) bool { return e.ID.Table() == table && e.Location.Partition == p }) {
			return true, nil
		}
		from = next
	}
	return false, nil
}

// ErrCannotLeaveRegion returns the error for a partition that must stay in its region. The caller adds the reason.
func ErrCannotLeaveRegion(p *catalog.Partition) *pgerror.Error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot take partition %d out of region %s", p.ID, p.Region())
}

func errRegionNeeded(p *catalog.Partition, t *catalog.Table) *pgerror.Error {
	what := "rows of table \"" + t.Name + "\""
	if t.Grouped() {
		what = "placement groups \"" + t.Placement.Group.Name + "\""
	}
	return ErrCannotLeaveRegion(p).WithDetail("The partition has %s, which require the region.", what).
		WithHint("Close the partition with ALTER PARTITION %d SET (accepting = false), and move the rows to another partition of the region. Deleted rows may count for a few more minutes.", p.ID)
}
