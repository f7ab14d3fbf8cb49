package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// fakeRecord implements Record in memory.
type fakeRecord struct {
	snap catalog.Snapshot
	// beforeSwap runs once, between the next edit and its swap. If it returns nil, the edit is repeated.
	beforeSwap func() error
}

func (r *fakeRecord) Catalog() *catalog.Snapshot { return &r.snap }

func (r *fakeRecord) UpdateCluster(ctx context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	next := r.snap.Cluster.Clone()
	if err := edit(&r.snap, next); err != nil {
		return err
	}
	if f := r.beforeSwap; f != nil {
		r.beforeSwap = nil
		if err := f(); err != nil {
			return err
		}
		return r.UpdateCluster(ctx, edit)
	}
	r.snap.Cluster = *next
	return nil
}

// newAdmin returns the Admin of a cluster with nodes n1, n2 and so on. The first three replicate its only Raft group.
func newAdmin(nodes int) (*Admin, *fakeRecord) {
	c := catalog.Cluster{Settings: catalog.DefaultClusterSettings(1), RaftGroups: []catalog.RaftGroup{{}}}
	for i := range nodes {
		name := object.NodeID(fmt.Sprint("n", i+1))
		c.Nodes = append(c.Nodes, catalog.Node{Name: name, State: catalog.NodeActive})
		if i < 3 {
			c.RaftGroups[0].Replicas = append(c.RaftGroups[0].Replicas, catalog.Replica{Node: name, State: catalog.ReplicaActive})
		}
	}
	r := &fakeRecord{snap: catalog.Snapshot{Cluster: c, Partitions: []catalog.Partition{{ID: 1}}}}
	return &Admin{Record: r}, r
}

// outcome formats the result of a statement.
func outcome(notices []*pgerror.Error, err error) (text string) {
	if err != nil {
		notices = []*pgerror.Error{pgerror.From(err)}
	}
	for _, n := range notices {
		text += fmt.Sprintf("%s %s. %s\n", n.Code, n.Message, n.Detail)
	}
	return text
}

func TestNodeStates(t *testing.T) {
	const active, draining, leaving, removed = catalog.NodeActive, catalog.NodeDraining, catalog.NodeDecommissioning, catalog.NodeRemoved
	a, r := newAdmin(5)
	r.snap.Cluster.Node("n5").State = removed
	for _, step := range []struct {
		node     object.NodeID
		to, want catalog.NodeState
		says     string
	}{
		{"n1", draining, draining, "is draining"},
		{"n1", draining, draining, "is draining"},
		{"n2", draining, draining, "is draining"},
		{"n3", draining, active, "Raft group 0 has no replica on another active node"},
		{"n2", active, active, ""},
		{"n1", leaving, leaving, "moving the replicas"},
		{"n1", leaving, leaving, "moving the replicas"},
		{"n1", draining, leaving, "55000 node \"n1\" is being decommissioned"},
		{"n2", leaving, active, "replication factor"},
		{"n1", active, active, "is canceled"},
		{"n2", leaving, leaving, "moving the replicas"},
		{"n5", leaving, removed, "00000 node \"n5\" has already been removed"},
		{"n5", active, removed, "55000"},
		{"n5", draining, removed, "55000"},
	} {
		got := outcome(a.SetNodeState(t.Context(), step.node, step.to))
		if state := r.snap.Cluster.Node(step.node).State; state != step.want || !strings.Contains(got, step.says) || step.says == "" && got != "" {
			t.Fatalf("%+v: the node is %s, and the outcome is %q", step, state, got)
		}
	}
	if got := outcome(a.SetNodeState(t.Context(), "n6", draining)); !strings.HasPrefix(got, pgerror.UndefinedObject) {
		t.Errorf("an unknown node gave %q", got)
	}
}

func TestConcurrentDecommissionsKeepEnoughNodes(t *testing.T) {
	a, r := newAdmin(4)
	r.beforeSwap = func() error {
		_, err := a.SetNodeState(t.Context(), "n2", catalog.NodeDecommissioning)
		return err
	}
	got := outcome(a.SetNodeState(t.Context(), "n1", catalog.NodeDecommissioning))
	if !strings.HasPrefix(got, pgerror.ObjectNotInPrerequisiteState) || r.snap.Cluster.Node("n1").State != catalog.NodeActive {
		t.Errorf("the second decommission gave %q", got)
	}
}

func TestOutcomeIsUnknownOnlyAfterAChangeWasSent(t *testing.T) {
	a, r := newAdmin(3)
	r.beforeSwap = func() error { return errors.New("connection lost") }
	if got := outcome(a.SetNodeState(t.Context(), "n1", catalog.NodeDraining)); !strings.HasPrefix(got, pgerror.StatementCompletionUnknown) {
		t.Errorf("a lost reply gave %q", got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.SetNodeState(ctx, "n1", catalog.NodeDraining); !errors.Is(err, context.Canceled) {
		t.Errorf("a failure before the edit gave %v", err)
	}
}

func TestChangeSettings(t *testing.T) {
	for _, c := range []struct {
		nodes  int
		change func(*catalog.ClusterSettings)
		want   string
	}{
		{3, func(s *catalog.ClusterSettings) { s.ReplicationFactor = 5 }, "55000 cannot raise the replication factor"},
		{5, func(s *catalog.ClusterSettings) { s.ReplicationFactor = 5 }, "to 5 replicas in the background"},
		{3, func(s *catalog.ClusterSettings) { s.Partitions = 4 }, "in the background"},
		{3, func(s *catalog.ClusterSettings) { s.AllocatorPaused = true }, "is paused"},
	} {
		a, r := newAdmin(c.nodes)
		want := r.snap.Cluster.Settings
		c.change(&want)
		got := outcome(a.ChangeSettings(t.Context(), func(*catalog.Snapshot) (catalog.ClusterSettings, error) { return want, nil }))
		if !strings.Contains(got, c.want) || (r.snap.Cluster.Settings == want) != strings.HasPrefix(got, pgerror.SuccessfulCompletion) {
			t.Errorf("%+v: got %q and %+v", want, got, r.snap.Cluster.Settings)
		}
	}
}

func TestUnevenSplitIsReported(t *testing.T) {
	snap := &catalog.Snapshot{Partitions: make([]catalog.Partition, 4)}
	snap.PutTable(&catalog.Table{ID: 1})
	for partitions, uneven := range map[int]bool{6: true, 12: false} {
		if got := outcome(settingsNotices(snap, catalog.ClusterSettings{Partitions: partitions}), nil); strings.Contains(got, "twice") != uneven {
			t.Errorf("%d partitions: got %q", partitions, got)
		}
	}
}
