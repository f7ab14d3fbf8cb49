package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// PartitionCount asks the oracle to add partitions until the cluster has at least Total.
type PartitionCount struct {
	Total int `json:"total"`
}

type addPartitions struct {
	Request RequestID      `json:"request"`
	Count   PartitionCount `json:"count"`
}

func (c *addPartitions) append(dst []byte) []byte { return appendJSON(dst, kindAddPartitions, c) }

// addPartitions adds partitions to a cluster that has no tables. The request completes when all partitions have their
// new hash slots. oracle/DESIGN.md explains why no row can be misplaced.
func (t *applyContext) addPartitions(c *addPartitions) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		switch {
		case !t.Initialised:
			return true
		case c.Count.Total <= len(t.partitions):
			return false
		case c.Count.Total > maxPartitions:
			r.Err = pgerror.New(pgerror.ProgramLimitExceeded, "a cluster cannot have more than %d partitions", maxPartitions)
			return false
		case len(t.tables) > 0:
			first := t.tables[slices.Min(slices.Collect(maps.Keys(t.tables)))]
			r.Err = pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot add partitions to a cluster that has tables").
				WithDetail("The cluster contains %s \"%s\".", first.Kind(), first.Name).
				WithHint("Drop all tables, and end the sessions that have temporary tables.")
			return false
		case len(t.catalogTxns) > 0 || len(t.jobs) > 0: // partitions may have tables that are not in the catalog
			return true
		}
		partitions := extendPartitions(t.partitions, c.Count.Total)
		t.setLayout(partitions, spreadSlots(partitions, object.LocationVersion(t.tick())))
		j := t.newJob(JobAddPartitions, PhaseInstall, c.Request)
		t.saveJob(j)
		r.Job = j.ID
		return false
	})
}

// addingPartitions reports whether some partitions may still have the hash slots of an earlier layout.
func (s *state) addingPartitions() bool {
	for _, j := range s.jobs {
		if j.Kind == JobAddPartitions {
			return true
		}
	}
	return false
}

// extendPartitions returns a list of total partitions that starts with the existing ones. Each new partition joins the
// Raft group that has the fewest partitions.
func extendPartitions(existing []catalog.Partition, total int) []catalog.Partition {
	sizes := make(map[object.RaftGroupID]int)
	for _, p := range existing {
		sizes[p.RaftGroup]++
	}
	list := slices.Clone(existing)
	for len(list) < total {
		peer := slices.MinFunc(existing, func(a, b catalog.Partition) int { return cmp.Compare(sizes[a.RaftGroup], sizes[b.RaftGroup]) })
		list = append(list, catalog.Partition{ID: list[len(list)-1].ID + 1, Replicas: peer.Replicas, RaftGroup: peer.RaftGroup})
		sizes[peer.RaftGroup]++
	}
	return list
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
