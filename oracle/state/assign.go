package state

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// assignability classifies whether an id without a directory entry can be assigned to the requested partition.
type assignability int

const (
	assignAllowed     assignability = iota // the id can be assigned
	assignNoTable                          // the table does not exist
	assignFenced                           // the table is fenced by a schema change
	assignNoPartition                      // the partition does not exist
	assignStatic                           // the table is static, so the id belongs at its home
	assignDisallowed                       // the table's placement rules exclude the partition
)

// descriptorForAssign returns the descriptor that governs assignments for a table id or placement group id. A
// descriptor from the prepared catalog transaction takes precedence over the catalog, because that transaction
// creates objects while it commits.
func (s *state) descriptorForAssign(id object.TableID) *catalog.Table {
	if s.prepared != nil {
		for _, t := range s.prepared.Prepared.Delta.Tables {
			switch id {
			case t.ID:
				return t
			case t.Placement.Group.ID:
				return groupDescriptor(t)
			}
		}
	}
	if t := s.placementDescriptor(id); t != nil {
		return t
	}
	if s.isClaimedOID(object.OID(id)) {
		return &catalog.Table{ID: id} // only the creating transaction knows this id, and it checks the rules itself
	}
	return nil
}

func (t *applyContext) assignabilityOf(item *catalog.LocationAssignment) assignability {
	table := t.descriptorForAssign(item.ID.Table())
	switch {
	case table == nil || t.inGroup(item.ID):
		return assignNoTable
	case table.BlocksAssignments():
		return assignFenced
	case item.Partition == 0 || t.partition(item.Partition) == nil:
		return assignNoPartition
	case table.Placement.Static:
		return assignStatic
	case !t.allowed(table, item.ID, item.Partition):
		return assignDisallowed
	}
	return assignAllowed
}

// assign assigns locations to ids that have none; the first assignment wins. A location below the version floor
// gets a new version at the same partition, because the partition rejects creates that carry the old version. No id
// is assigned to a partition that the placement rules exclude.
func (t *applyContext) assign(c *AssignLocations) []AssignResult {
	answers := make([]AssignResult, len(c.Items))
	var version object.LocationVersion
	next := func() object.LocationVersion {
		if version == 0 {
			version = object.LocationVersion(t.tick())
		}
		return version
	}
	for i := range c.Items {
		answers[i] = t.assignOne(c, &c.Items[i], next)
	}
	return answers
}

// assignOne assigns a location to one item. The next callback returns the new location version, which is the same
// for all items of the command.
func (t *applyContext) assignOne(c *AssignLocations, item *catalog.LocationAssignment, next func() object.LocationVersion) AssignResult {
	placing := t.assignabilityOf(item)
	if placing == assignNoTable {
		return AssignResult{}
	}
	current := t.directory.locationOf(item.ID)
	switch {
	case placing == assignFenced, !current.IsZero() && t.mayDepart(item.ID):
		return AssignResult{Location: current, Busy: true}
	case !current.IsZero() && current.Version < t.Floor:
		r := t.directory.entry(item.ID)
		r.Version = next()
		t.directory.set(item.ID, &r)
		return AssignResult{Location: r.Location}
	case !current.IsZero(), placing == assignNoPartition:
		return AssignResult{Location: current}
	case placing == assignStatic:
		return AssignResult{Location: object.Location{Partition: t.home(item.ID)}}
	case placing == assignDisallowed:
		return AssignResult{Disallowed: true}
	}
	return AssignResult{Location: t.firstLocation(c, item, next())}
}

// mayDepart reports whether an in-flight batch may remove id from its current location. Batches that only copy or
// discard a placement group never do. An assignment can ignore the batch that will later switch the group over,
// because that batch will get a newer version than any that is assigned now.
func (t *applyContext) mayDepart(id object.ID) bool {
	b := t.activeBatch(id)
	return b != nil && b.Step == MoveStep
}

// firstLocation creates the directory entry of an id and returns its location.
func (t *applyContext) firstLocation(c *AssignLocations, item *catalog.LocationAssignment, version object.LocationVersion) object.Location {
	r := directoryEntry{Location: object.Location{Partition: item.Partition, Version: version}}
	r.hasPlacement = c.At != 0 || item.Origin != catalog.PlacementOrigin{}
	r.newest = catalog.PlacementEvent{At: codec.FromMicro(c.At), To: item.Partition, PlacementOrigin: item.Origin}
	if item.PreviousID != "" && item.PreviousID.Table() == item.ID.Table() {
		t.inheritHistory(item, &r)
	}
	t.directory.set(item.ID, &r)
	return r.Location
}

// inheritHistory copies the placement history of the object's previous id to its new directory entry r. If the
// previous id was pinned, r also gets that id's partition instead of the requested one, provided that the placement
// rules allow it.
func (t *applyContext) inheritHistory(item *catalog.LocationAssignment, r *directoryEntry) {
	was := t.directory.entry(item.PreviousID)
	if !was.hasPlacement {
		return
	}
	arrival := r.newest
	if past := t.directory.pastPlacements(item.PreviousID, &was); len(past) > 0 {
		t.directory.setPastPlacements(item.ID, r, past)
	}
	r.newest, r.hasPlacement = was.newest, true
	if was.Partition == item.Partition || was.pinned() && t.allowed(t.descriptorForAssign(item.ID.Table()), item.ID, was.Partition) {
		r.Partition = was.Partition
		return
	}
	arrival.From = was.Partition
	t.directory.recordPlacement(item.ID, r, &arrival)
}
