package replicas

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport/transporttest"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

const group object.RaftGroupID = 1

// fakeOracle holds the cluster record. It implements Catalog for nodes whose catalog is never stale.
type fakeOracle struct {
	mu      sync.Mutex // serializes updates
	snap    atomic.Pointer[catalog.Snapshot]
	changed broadcast.Signal
}

func (o *fakeOracle) Catalog() *catalog.Snapshot          { return o.snap.Load() }
func (o *fakeOracle) Changed() <-chan struct{}            { return o.changed.Wait() }
func (o *fakeOracle) RefreshPlaces(context.Context) error { return nil }

func (o *fakeOracle) UpdateCluster(_ context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	snap := o.Catalog()
	next := snap.Cluster.Clone()
	if err := edit(snap, next); err != nil || reflect.DeepEqual(next, &snap.Cluster) {
		return err
	}
	o.snap.Store(&catalog.Snapshot{Version: snap.Version + 1, Cluster: *next})
	o.changed.Wake()
	return nil
}

// change starts or revises an operation, as the allocator does.
func (o *fakeOracle) change(states map[object.NodeID]catalog.ReplicaState) {
	_ = o.UpdateCluster(context.Background(), func(_ *catalog.Snapshot, c *catalog.Cluster) error {
		g := c.RaftGroup(group)
		g.Epoch++
		for node, state := range states {
			if g.Replica(node) == nil {
				c.LastReplicaID++
				g.Replicas = append(g.Replicas, catalog.Replica{Node: node, ID: c.LastReplicaID})
			}
			g.Replica(node).State = state
		}
		return nil
	})
}

// fixedCatalog is the catalog of a node that cannot reach the oracle.
func fixedCatalog(snap *catalog.Snapshot) *fakeOracle {
	o := new(fakeOracle)
	o.snap.Store(snap)
	return o
}

// lastCommand is a state machine that stores its last command.
type lastCommand struct{}

func (lastCommand) Open(*storage.Space) error { return nil }

func (lastCommand) Apply(e replication.Entry, b *storage.Batch) ([]any, error) {
	b.Set([]byte("last"), e.Commands[len(e.Commands)-1])
	return make([]any, len(e.Commands)), nil
}

type fakeServices struct {
	splitPending atomic.Bool
	host         *replication.Host
	node         object.NodeID
}

func (*fakeServices) StateMachine(object.StateMachineID) (replication.StateMachine, error) {
	return lastCommand{}, nil
}
func (s *fakeServices) MayStart(snap *catalog.Snapshot, g *catalog.RaftGroup) bool {
	return !s.splitPending.Load() && !AwaitsSplit(s.host, &snap.Cluster, g, s.node)
}
func (*fakeServices) Split(ctx context.Context, g *replication.RaftGroup, s *catalog.RaftGroupSplit) error {
	return g.Split(ctx, g.Role().Term, replication.Split{Child: s.Child, Machines: []object.StateMachineID{s.Partitions[0].Machine()}})
}
func (*fakeServices) Serve(*catalog.Snapshot) error                      { return nil }
func (*fakeServices) Withdraw(*replication.RaftGroup)                    {}
func (*fakeServices) Quiesce(context.Context, object.RaftGroupID) func() { return func() {} }

type testNode struct {
	t        *testing.T
	cfg      replication.Config
	host     *replication.Host
	services fakeServices
	manager  *Manager
	stop     func()
}

// newNodes returns nodes that are not running, and a record in which the first node has the only replica.
func newNodes(t *testing.T, names ...object.NodeID) (map[object.NodeID]*testNode, *fakeOracle) {
	c := catalog.Cluster{RaftGroups: []catalog.RaftGroup{{ID: group, Epoch: 1, Replicas: []catalog.Replica{{Node: names[0], State: catalog.ReplicaActive}}}}}
	for _, name := range names {
		c.Nodes = append(c.Nodes, catalog.Node{Name: name, Generation: 1, DataDirID: "DIR"})
	}
	nodes := make(map[object.NodeID]*testNode)
	for _, network := range transporttest.Connect(t, names...) {
		state, stateErr := storage.Open("state", storage.Options{FS: storage.NewMemFS()})
		log, logErr := storage.Open("log", storage.Options{FS: storage.NewMemFS(), ForLog: true})
		if err := errors.Join(stateErr, logErr); err != nil {
			t.Fatal(err)
		}
		n := &testNode{t: t, cfg: replication.Config{Network: network, State: state, Log: log}, stop: func() {}}
		t.Cleanup(func() {
			n.stop()
			if err := errors.Join(network.Close(), state.Close(), log.Close()); err != nil {
				t.Error(err)
			}
		})
		nodes[network.Node()] = n
	}
	return nodes, fixedCatalog(&catalog.Snapshot{Cluster: c})
}

// restart boots the node with a catalog, synchronizes its replicas once, and leaves its manager running.
func (n *testNode) restart(c Catalog) {
	n.t.Helper()
	n.stop()
	host, err := replication.NewHost(n.cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	n.services.host, n.services.node = host, n.cfg.Network.Node()
	m := NewManager(Config{Node: n.cfg.Network.Node(), DataDirID: "DIR", Host: host, Catalog: c, Services: &n.services, Logger: slog.New(slog.DiscardHandler)})
	if err := errors.Join(m.Boot(&c.Catalog().Cluster), m.Sync()); err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- m.Run(ctx) }()
	n.host, n.manager, n.stop = host, m, sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-done, host.Close()); err != nil {
			n.t.Error(err)
		}
	})
}

func (n *testNode) lastCommand() string {
	space, _ := n.cfg.State.Space(group)
	value, _, _ := space.Part(1).Get(nil, []byte("last"))
	return string(value)
}

func awaitReplicas(t *testing.T, o *fakeOracle, want ...object.NodeID) {
	t.Helper()
	poll.Until(t, "the operation is complete", func() bool { return !o.Catalog().Cluster.RaftGroup(group).Busy() })
	if got := slices.Sorted(slices.Values(o.Catalog().Cluster.RaftGroup(group).Nodes())); !slices.Equal(got, want) {
		t.Fatalf("replicas are on %v, want %v", got, want)
	}
}

type states = map[object.NodeID]catalog.ReplicaState

// The only replica moves to another node and back. Stale catalogs neither revive the old replica nor delete the new one.
func TestReplicaMovesAndReturns(t *testing.T) { bubble.Test(t, testReplicaMovesAndReturns) }

func testReplicaMovesAndReturns(t *testing.T) {
	nodes, o := newNodes(t, "a", "b")
	a, b, first := nodes["a"], nodes["b"], o.Catalog()
	a.restart(o)
	b.restart(o)
	machine, err := a.host.RaftGroup(group).Machine(1)
	if err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a write succeeds", func() bool { _, err := machine.Propose(t.Context(), []byte("x")); return err == nil })

	o.change(states{"a": catalog.ReplicaRemoving, "b": catalog.ReplicaAdding})
	awaitReplicas(t, o, "b")
	poll.Until(t, "only b has the data", func() bool { return a.lastCommand() == "" && b.lastCommand() == "x" })
	onB := o.Catalog()
	if a.restart(fixedCatalog(first)); a.host.RaftGroup(group) != nil {
		t.Fatal("a stale catalog has started a deleted replica")
	}

	a.restart(o)
	o.change(states{"a": catalog.ReplicaAdding, "b": catalog.ReplicaRemoving})
	awaitReplicas(t, o, "a")
	poll.Until(t, "only a has the data", func() bool { return a.lastCommand() == "x" && b.lastCommand() == "" })
	for _, stale := range []*catalog.Snapshot{{}, first, onB} {
		a.restart(fixedCatalog(stale))
		if g := a.host.RaftGroup(group); g == nil || g.Member() != "a#2" || a.lastCommand() != "x" {
			t.Fatalf("the replica did not survive a start with catalog %d", stale.Version)
		}
	}
}

// An operation that waits for a node says so, and can be revised.
func TestBlockedOperationIsRevised(t *testing.T) { bubble.Test(t, testBlockedOperationIsRevised) }

func testBlockedOperationIsRevised(t *testing.T) {
	nodes, o := newNodes(t, "a", "b", "c")
	nodes["b"].services.splitPending.Store(true)
	for _, n := range nodes {
		n.restart(o)
	}
	o.change(states{"a": catalog.ReplicaRemoving, "b": catalog.ReplicaAdding})
	poll.Until(t, "the leader reports the delay", func() bool { return nodes["a"].manager.Blocked()[group] == "waiting for b to respond" })
	o.change(states{"a": catalog.ReplicaActive, "b": catalog.ReplicaRemoving, "c": catalog.ReplicaAdding})
	awaitReplicas(t, o, "a", "c")
	poll.Until(t, "nothing is blocked", func() bool { return len(nodes["a"].manager.Blocked()) == 0 })
	if members := nodes["a"].host.RaftGroup(group).Members(); len(members) != 2 || nodes["b"].host.RaftGroup(group) != nil {
		t.Errorf("members are %+v", members)
	}
}

// A recovery has left two nodes behind, and only one of them has a successor.
func TestOperationDoesNotWaitForLostNode(t *testing.T) {
	bubble.Test(t, testOperationDoesNotWaitForLostNode)
}

func testOperationDoesNotWaitForLostNode(t *testing.T) {
	nodes, o := newNodes(t, "a", "b", "c", "d")
	nodes["a"].restart(o)
	nodes["d"].restart(o)
	_ = o.UpdateCluster(t.Context(), func(_ *catalog.Snapshot, c *catalog.Cluster) error {
		c.Node("b").DataDirID, c.Node("c").DataDirID = membership.LostDataDirID, membership.LostDataDirID
		return nil
	})
	o.change(states{"b": catalog.ReplicaRemoving, "c": catalog.ReplicaActive, "d": catalog.ReplicaAdding})
	awaitReplicas(t, o, "a", "c", "d")
	poll.Until(t, "the new replica votes", func() bool { return nodes["d"].host.RaftGroup(group).IsVoter() })
}

func TestCompleteIgnoresRevisedOperation(t *testing.T) {
	g := catalog.RaftGroup{Epoch: 3, PreferredLeader: "a", Reason: "balance", Replicas: []catalog.Replica{
		{Node: "a", State: catalog.ReplicaRemoving}, {Node: "b", ID: 1, State: catalog.ReplicaAdding},
	}}
	if complete(&g, 2); g.Epoch != 3 || len(g.Replicas) != 2 {
		t.Errorf("an earlier epoch completed the operation: %+v", g)
	}
	want := catalog.RaftGroup{Epoch: 4, Replicas: []catalog.Replica{{Node: "b", ID: 1, State: catalog.ReplicaActive}}}
	for _, epoch := range []uint64{3, 3, 4} {
		if complete(&g, epoch); !reflect.DeepEqual(g, want) {
			t.Errorf("got %+v", g)
		}
	}
}

func TestOnlyFoundersBootstrap(t *testing.T) {
	c := &catalog.Cluster{Nodes: []catalog.Node{{Name: "a", Generation: 1}, {Name: "b", Generation: 2}}}
	replicas := []catalog.Replica{{Node: "a"}, {Node: "b"}}
	for name, test := range map[string]struct {
		g    catalog.RaftGroup
		self object.NodeID
		want []object.NodeID
	}{
		"founder":            {catalog.RaftGroup{ID: 1, Epoch: 1, Replicas: replicas}, "a", []object.NodeID{"a", "b"}},
		"new data directory": {catalog.RaftGroup{ID: 1, Epoch: 1, Replicas: replicas}, "b", nil},
		"after an operation": {catalog.RaftGroup{ID: 1, Epoch: 3, Replicas: replicas[:1]}, "a", nil},
		"child of a split":   {catalog.RaftGroup{ID: 2, Epoch: 1, Replicas: replicas, Parent: new(group)}, "a", nil},
	} {
		if got := founders(c, &test.g, test.self); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
