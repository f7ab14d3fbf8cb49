package state

import (
	"maps"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

func TestAddPartitions(t *testing.T) {
	g := newGroup(t)
	change := func(c Command) SchemaChangeResult { return g.apply(c)[0].(SchemaChangeResult) }
	finishJobs := func() {
		for len(g.machine.st.jobs) > 0 {
			j := g.machine.st.jobs[slices.Min(slices.Collect(maps.Keys(g.machine.st.jobs)))]
			g.apply(&AdvanceJob{Job: j.ID, From: j.Phase})
		}
	}
	add := &addPartitions{Request: RequestID{1}, Count: PartitionCount{Total: 6}}
	g.apply(&InitialiseCluster{Partitions: []catalog.Partition{
		{ID: 1, Replicas: []object.NodeID{"a"}, RaftGroup: 1, PartitionLimits: catalog.PartitionLimits{Closed: true}},
		{ID: 2, Replicas: []object.NodeID{"b"}, RaftGroup: 2},
		{ID: 3, Replicas: []object.NodeID{"a"}, RaftGroup: 1},
	}})
	if !change(add).Busy {
		t.Fatal("partitions were added while a job was running")
	}
	finishJobs()
	txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	change(&claimForCatalogTxn{Request: RequestID{2}, Claim: ClaimRequest{Txn: txn, First: true, OIDs: 1}})
	if !change(add).Busy {
		t.Fatal("partitions were added while a transaction could have uncommitted tables")
	}
	g.apply(&FinalizeCatalogTxn{Txn: txn})
	finishJobs()

	before := g.machine.Snapshot()
	if r := change(add); r.Busy || r.Request.Err != nil || r.Request.Done {
		t.Fatalf("got %+v, want a running job", r)
	}
	after, err := DiffCatalogs(before, g.machine.Snapshot()).Apply(before)
	if err != nil || len(before.Partitions) != 3 || len(after.Partitions) != 6 {
		t.Fatalf("the catalog went from %v to %v (%v)", before.Partitions, after.Partitions, err)
	}
	for i, peer := range []int{1, 0, 1} {
		p, want := after.Partitions[3+i], before.Partitions[peer]
		if int(p.ID) != 4+i || p.RaftGroup != want.RaftGroup || !slices.Equal(p.Replicas, want.Replicas) || p.Closed {
			t.Errorf("new partition %+v, want an open one in Raft group %d", p, want.RaftGroup)
		}
	}
	g.restart()
	for i, slot := range g.machine.Slots() {
		if int(slot.Partition) != i%6+1 || slot.Version <= before.Slots[i].Version {
			t.Fatalf("slot %d went from %+v to %+v", i, before.Slots[i], slot)
		}
	}

	create := &CreateTable{Request: RequestID{3}, Spec: tableSpec("t", true)}
	if !change(create).Busy || !change(&claimForCatalogTxn{Request: RequestID{4}, Claim: ClaimRequest{Txn: txn, First: true}}).Busy {
		t.Fatal("a table can be created before the partitions have their slots")
	}
	finishJobs()
	if !change(add).Request.Done || !change(create).Request.Created {
		t.Fatal("the request did not complete with its job")
	}
	if r := change(&addPartitions{Request: RequestID{5}, Count: PartitionCount{Total: 6}}).Request; !r.Done || r.Err != nil {
		t.Errorf("asking for the current number of partitions: %+v", r)
	}
	r := change(&addPartitions{Request: RequestID{6}, Count: PartitionCount{Total: 7}}).Request
	if r.Err == nil || r.Err.Code != pgerror.ObjectNotInPrerequisiteState || len(g.machine.PartitionIDs()) != 6 {
		t.Errorf("adding partitions to a cluster with a table: %+v", r)
	}
}
