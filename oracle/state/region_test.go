package state

import (
	"context"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func inRegion(region string) map[string]string { return map[string]string{"region": region} }

// regionWorld has node e in region eu and node u in region us, and a replication factor of 1. Partitions 1 and 2 are
// on e, and partitions 3 and 4 on u, each in its own Raft group. Table eu requires its region, and the rows of table keyed
// name theirs.
type regionWorld struct {
	world
	requests  byte
	eu, keyed object.TableID
}

func newRegionWorld(t *testing.T) *regionWorld {
	w := &regionWorld{world: world{t: t, group: newGroup(t)}}
	init := &InitialiseCluster{Partitions: fourPartitions(), Cluster: catalog.Cluster{
		Version:  format.Version,
		Revision: 1, Settings: catalog.DefaultClusterSettings(4),
		Nodes: []catalog.Node{{Name: "e", State: catalog.NodeActive, Labels: inRegion("eu")}, {Name: "u", Number: 1, State: catalog.NodeActive, Labels: inRegion("us")}},
	}}
	init.Cluster.Settings.ReplicationFactor = 1
	for i, node := range []object.NodeID{"e", "e", "u", "u"} {
		init.Partitions[i].RaftGroup = object.RaftGroupID(i)
		init.Cluster.RaftGroups = append(init.Cluster.RaftGroups, catalog.RaftGroup{ID: object.RaftGroupID(i), Replicas: []catalog.Replica{{Node: node, State: catalog.ReplicaActive}}})
	}
	w.group.apply(init)
	eu, keyed := tableSpec("eu", false), tableSpec("keyed", false)
	eu.Table.Rules.Require = inRegion("eu")
	keyed.Table.PrimaryKey, keyed.Table.Rules.RegionKey = []int{0, 1}, 2
	w.eu = w.group.apply(&CreateTable{Request: w.request(), Spec: eu})[0].(SchemaChangeResult).Request.Table
	w.keyed = w.group.apply(&CreateTable{Request: w.request(), Spec: keyed})[0].(SchemaChangeResult).Request.Table
	return w
}

func (w *regionWorld) request() RequestID {
	w.requests++
	return RequestID{w.requests}
}

func (w *regionWorld) keyedID(region string) object.ID {
	key, _ := datum.AppendKey([]byte(idOf(w.t, w.keyed, 1).Key()), datum.NewText(region), datum.Text)
	return object.NewID(w.keyed, key)
}

func (w *regionWorld) change(p object.PartitionID, l catalog.PartitionLimits) *changePartition {
	return &changePartition{Request: w.request(), Change: catalog.PartitionChange{Partition: p, Limits: l}}
}

// set changes a partition's limits as the oracle's leader does. The result must contain want, or be a success if want is empty.
func (w *regionWorld) set(p object.PartitionID, l catalog.PartitionLimits, want string) {
	w.t.Helper()
	c, got := w.change(p, l), ""
	err := pgerror.As(w.group.machine.CheckVacant(context.Background(), c))
	if err == nil {
		r := w.group.apply(c)[0].(SchemaChangeResult)
		if err = r.Request.Err; r.Busy {
			got = "busy"
		}
	}
	if err != nil {
		got = err.Message + " " + err.Detail
	}
	if !strings.Contains(got, want) || (got == "") != (want == "") {
		w.t.Fatalf("partition %d, %+v: got %q, want %q", p, l, got, want)
	}
}

func (w *regionWorld) swap(edit func(*catalog.Cluster)) *pgerror.Error {
	next := w.group.machine.Snapshot().Cluster.Clone()
	next.Revision++
	edit(next)
	return w.group.apply(&SwapCluster{Next: *next})[0].(SwapClusterResult).Err
}

func addReplica(group object.RaftGroupID, node object.NodeID) func(*catalog.Cluster) {
	return func(c *catalog.Cluster) {
		g := c.RaftGroup(group)
		c.LastReplicaID++
		g.Epoch++
		g.Replicas[0].State = catalog.ReplicaRemoving
		g.Replicas = append(g.Replicas, catalog.Replica{Node: node, ID: c.LastReplicaID, State: catalog.ReplicaAdding})
	}
}

func TestPartitionRequirementsAreChecked(t *testing.T) {
	w := newRegionWorld(t)
	w.set(1, catalog.PartitionLimits{Require: inRegion("mars")}, "too few nodes")
	w.set(1, catalog.PartitionLimits{Labels: inRegion("eu")}, "a region that it does not require")
	w.set(1, catalog.PartitionLimits{Require: inRegion("eu"), Labels: inRegion("us")}, "contradicts")
	w.set(1, catalog.PartitionLimits{Require: inRegion("eu"), Labels: inRegion("eu")}, "")
	if p := w.group.machine.Snapshot().Partition(1); p.Labels != nil || p.AllLabels()["region"] != "eu" {
		t.Errorf("the limits are %+v", p.PartitionLimits)
	}
}

func TestOnlyConfinedPartitionsReceiveRows(t *testing.T) {
	w := newRegionWorld(t)
	w.set(1, catalog.PartitionLimits{Require: inRegion("eu")}, "")
	w.set(3, catalog.PartitionLimits{Require: inRegion("eu")}, "")
	w.set(4, catalog.PartitionLimits{Require: inRegion("us")}, "")
	rejected := func(id object.ID, partitions ...object.PartitionID) {
		t.Helper()
		for _, p := range partitions {
			if r := w.assign(id, p); !r.Disallowed {
				t.Fatalf("assignment to partition %d: %+v", p, r)
			}
		}
	}
	row := idOf(t, w.eu, 1)
	rejected(row, 2, 3, 4)
	rejected(w.keyedID("eu"), 2, 3, 4)
	rejected(w.keyedID("us"), 1, 2, 3)
	rejected(w.keyedID(""), 1, 2, 3, 4)
	if err := w.swap(addReplica(2, "e")); err != nil {
		t.Fatal(err)
	}
	rejected(row, 3) // the replica on u is still there
	if err := w.swap(func(c *catalog.Cluster) {
		g := c.RaftGroup(2)
		g.Epoch, g.Replicas = g.Epoch+1, g.Replicas[1:]
		g.Replicas[0].State = catalog.ReplicaActive
	}); err != nil {
		t.Fatal(err)
	}
	for _, id := range []object.ID{row, w.keyedID("eu")} {
		if r := w.assign(id, 3); r.Location.Partition != 3 {
			t.Errorf("assignment: %+v", r)
		}
		if r := w.move(id, 4); r.Result != catalog.Barred {
			t.Errorf("move to another region: %+v", r)
		}
		if r := w.move(id, 1); !r.Begun {
			t.Errorf("move within the region: %+v", r)
		}
	}
}

func TestConfinedPartitionsKeepTheirNodes(t *testing.T) {
	w := newRegionWorld(t)
	w.set(2, catalog.PartitionLimits{Require: inRegion("eu")}, "")
	if err := w.swap(addReplica(1, "u")); err == nil {
		t.Error("a replica was added in another region")
	}
	if err := w.swap(func(c *catalog.Cluster) { c.Node("e").Labels = inRegion("us") }); err == nil {
		t.Error("the node of a replica changed its region")
	}
}

func TestPartitionLeavesItsRegionOnlyIfVacant(t *testing.T) {
	w := newRegionWorld(t)
	open, closed := catalog.PartitionLimits{Require: inRegion("eu")}, catalog.PartitionLimits{Require: inRegion("eu"), Closed: true}
	w.set(1, open, "")
	w.set(2, open, "")
	w.set(2, catalog.PartitionLimits{}, "may receive rows")
	w.assign(idOf(t, w.eu, 1), 1)
	w.set(1, closed, "")
	w.set(1, catalog.PartitionLimits{Require: inRegion("us")}, `has rows of table "eu"`)

	// A row arrives between the leader's check and the command.
	w.set(2, closed, "")
	late := w.change(2, catalog.PartitionLimits{})
	if err := w.group.machine.CheckVacant(context.Background(), late); err != nil {
		t.Fatal(err)
	}
	w.set(2, open, "")
	w.move(idOf(t, w.eu, 1), 2)
	w.set(2, closed, "")
	if r := w.group.apply(late)[0].(SchemaChangeResult); !r.Busy {
		t.Errorf("an outdated check was accepted: %+v", r)
	}
	w.set(2, catalog.PartitionLimits{}, `has rows of table "eu"`)

	w.set(3, catalog.PartitionLimits{Require: inRegion("us"), Closed: true}, "")
	txn := object.TransactionID{Node: "e", Sequence: 1}
	w.group.apply(&claimForCatalogTxn{Request: w.request(), Claim: ClaimRequest{Txn: txn, First: true, OIDs: 1}})
	w.set(3, catalog.PartitionLimits{}, "busy")
	w.group.apply(&FinalizeCatalogTxn{Txn: txn})
	w.set(3, catalog.PartitionLimits{}, "")

	// The catalog loses a table before the partitions do.
	w.set(4, catalog.PartitionLimits{Require: inRegion("us"), Closed: true}, "")
	w.group.apply(&dropTables{Request: w.request(), Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(w.group.machine.Table(w.keyed))}}})
	w.set(4, catalog.PartitionLimits{}, "busy")
}

func TestTableGetsARegionOnlyByARewrite(t *testing.T) {
	w := newRegionWorld(t)
	base := w.group.machine.Table(w.eu)
	next := *base
	next.Rules.Require = inRegion("us")
	r := w.group.apply(&alterTable{Request: w.request(), Change: catalog.TableChange{Base: refOf(base), Table: &next}})[0].(SchemaChangeResult)
	if r.Request.Err == nil || r.Request.Err.Code != pgerror.SerializationFailure {
		t.Errorf("got %+v", r)
	}
}
