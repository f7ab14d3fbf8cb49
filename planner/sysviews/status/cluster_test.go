package status

import (
	"context"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// liveNodes is a Source in which n1 and n2 both claim to lead Raft group 0, and n3 does not respond.
type liveNodes struct{ Source }

func (liveNodes) Self() object.NodeID { return "n1" }

// IsRebuilding treats every replacement as unfinished.
func (liveNodes) IsRebuilding(_ context.Context, c *catalog.Cluster) bool {
	return c.Nodes[0].Generation > 1
}

func (liveNodes) Nodes(context.Context) (map[object.NodeID]Node, error) {
	return map[object.NodeID]Node{
		"n1": {Leads: map[object.RaftGroupID]uint64{0: 4}},
		"n2": {Leads: map[object.RaftGroupID]uint64{0: 5}},
		"n4": {},
	}, nil
}

// settledCluster returns a catalog with two Raft groups on n1, n2 and n3. n4 is empty, and n5 has been removed.
func settledCluster() *catalog.Snapshot {
	snap := &catalog.Snapshot{Cluster: catalog.Cluster{Version: 7, Settings: catalog.DefaultClusterSettings(2)}}
	c := &snap.Cluster
	for _, name := range []object.NodeID{"n1", "n2", "n3", "n4"} {
		c.Nodes = append(c.Nodes, catalog.Node{Name: name, State: catalog.NodeActive})
	}
	c.Nodes = append(c.Nodes, catalog.Node{Name: "n5", State: catalog.NodeRemoved})
	for id := range object.RaftGroupID(2) {
		g := catalog.RaftGroup{ID: id}
		for _, n := range c.Nodes[:3] {
			g.Replicas = append(g.Replicas, catalog.Replica{Node: n.Name, State: catalog.ReplicaActive})
		}
		c.RaftGroups = append(c.RaftGroups, g)
		snap.Partitions = append(snap.Partitions, catalog.Partition{ID: object.PartitionID(id + 1), RaftGroup: id, Replicas: g.Nodes()})
	}
	return snap
}

// expectView compares the named columns of a view with want, in which "-" stands for NULL.
func expectView(t *testing.T, snap *catalog.Snapshot, view, columns string, want ...string) {
	t.Helper()
	table := plan.LookupVirtual(view)
	rows, err := Rows(t.Context(), table, liveNodes{}, snap, Viewer{InitialDatabase: "postgres"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, row := range rows {
		if len(row) != len(table.Columns) {
			t.Fatalf("ssmr.%s has a row with %d columns", view, len(row))
		}
		var cells []string
		for i, c := range table.Columns {
			switch {
			case !strings.Contains(" "+columns+" ", " "+c.Name+" "):
			case row[i].IsNull():
				cells = append(cells, "-")
			default:
				cells = append(cells, datum.TextOf(row[i], c.Type, nil))
			}
		}
		got = append(got, strings.Join(cells, " "))
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("ssmr.%s has %q, want %q", view, got, want)
	}
}

func TestClusterViews(t *testing.T) {
	snap := settledCluster()
	c := &snap.Cluster
	c.Nodes[0].Labels, c.Nodes[2].State = map[string]string{"region": "eu"}, catalog.NodeDecommissioning
	c.RaftGroups[0].Split, c.RaftGroups[0].Reason = &catalog.RaftGroupSplit{Child: 2}, "growth"
	moving := &c.RaftGroups[1]
	moving.Replicas[2].State, moving.Reason = catalog.ReplicaRemoving, "decommission"
	moving.Replicas = append(moving.Replicas, catalog.Replica{Node: "n4", State: catalog.ReplicaAdding})

	expectView(t, snap, "nodes", "node alive self leads leads_oracle state labels raft_groups leads_raft_groups",
		"n1 t t 0 f active region=eu 2 0", "n2 t f 1 t active - 2 1", "n3 f f 0 f decommissioning - 2 0", "n4 t f 0 f active - 1 0", "n5 - f 0 f removed - 0 0")
	expectView(t, snap, "raft_groups", "raft_group replicas leader partitions operation adding removing child reason",
		"0 {n1,n2,n3} n2 {1} split {} {} 2 growth", "1 {n1,n2,n3,n4} - {2} move replica {n4} {n3} - decommission")
	expectView(t, snap, "cluster", "version replication_factor partitions allocator dead_node_timeout settled", "7 3 2 on 00:05:00 f")
}

func TestSettled(t *testing.T) {
	expectView(t, settledCluster(), "cluster", "settled", "t")
	for name, change := range map[string]func(*catalog.Cluster){
		"partitions":         func(c *catalog.Cluster) { c.Settings.Partitions++ },
		"Raft groups":        func(c *catalog.Cluster) { c.Settings.RaftGroups = 9 },
		"database":           func(c *catalog.Cluster) { c.DatabasePins = []catalog.NodePin{{Moving: true}} },
		"replication factor": func(c *catalog.Cluster) { c.Settings.ReplicationFactor, c.Nodes[4].State = 5, catalog.NodeActive },
		"decommission":       func(c *catalog.Cluster) { c.Nodes[3].State = catalog.NodeDecommissioning },
		"repair":             func(c *catalog.Cluster) { c.Nodes[0].Generation = 2 },
		"split":              func(c *catalog.Cluster) { c.RaftGroups[1].Split = &catalog.RaftGroupSplit{} },
	} {
		t.Run(name, func(t *testing.T) {
			snap := settledCluster()
			change(&snap.Cluster)
			expectView(t, snap, "cluster", "settled", "f")
		})
	}
}
