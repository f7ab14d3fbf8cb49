package state

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// spreadSlotsIfEmpty assigns all hash slots again if the cluster has no tables. Splits cannot reach an even spread for
// every number of partitions. oracle/DESIGN.md explains why no row can be misplaced.
func (t *applyContext) spreadSlotsIfEmpty() {
	if t.cluster.SlotRequest != nil || len(t.cluster.DatabasePins)+len(t.cluster.Dedicated) > 0 { // these partitions must keep their slots
		return
	}
	if t.Tables.Len()+len(t.catalogTxns)+len(t.jobs) == 0 { // otherwise partitions may have tables that are not in the catalog
		t.setLayout(t.partitions, spreadSlots(t.partitions, object.LocationVersion(t.tick())))
		t.saveJob(t.newJob(JobSpreadSlots, PhaseInstall, RequestID{}))
	}
}

// spreadingSlots reports whether some partitions may still have the hash slots of an earlier layout.
func (s *state) spreadingSlots() bool {
	for _, j := range s.jobs {
		if j.Kind == JobSpreadSlots {
			return true
		}
	}
	return false
}

// spreadSlots assigns the hash slots to the partitions in turn.
func spreadSlots(partitions []catalog.Partition, version object.LocationVersion) []object.Location {
	slots := make([]object.Location, object.NumHashSlots)
	for i := range slots {
		slots[i] = object.Location{Partition: partitions[i%len(partitions)].ID, Version: version}
	}
	return slots
}

// setLayout publishes and stores the partitions and hash slots. Neither list may be modified afterwards.
func (t *applyContext) setLayout(partitions []catalog.Partition, slots []object.Location) {
	t.partitions, t.slots, t.catalogChanged = partitions, slots, true
	t.store.set([]byte{keyCluster}, appendCluster(nil, partitions, slots))
}
