package partitionstest

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/internal/transport/transporttest"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Replicas is the part of service.Service that this package uses.
type Replicas interface {
	partitions.Local
	StateMachine(object.StateMachineID) (replication.StateMachine, error)
	Open(object.PartitionID, *replication.RaftGroup) error
	Status() []rpc.Status
	Close() error
}

// Node is one node of a test cluster. It is closed at the end of the test.
type Node[S Replicas] struct {
	ID        object.NodeID
	Transport *transport.Transport
	Host      *replication.Host
	Service   S
	Client    *partitions.Client
	Close     func()

	groups Layout
}

// Pins returns the number of states that the node has pinned.
func (n *Node[S]) Pins() int { return n.Service.Status()[0].Pins }

func (n *Node[S]) raftGroupOf(p object.PartitionID) *replication.RaftGroup {
	return n.Host.RaftGroup(n.groups(p))
}

// NewCluster starts n nodes, each with a replica of one partition.
func NewCluster[C any, S Replicas](t testing.TB, create func(C, rpc.Network) (S, error), n int, config func(*C)) []*Node[S] {
	t.Helper()
	return NewClusterOf(t, create, n, 1, config)
}

// Layout maps each partition to its Raft group.
type Layout func(object.PartitionID) object.RaftGroupID

// Apart puts each partition into its own Raft group, except that partitions 2 and 3 share one. The layout together
// puts all partitions into one Raft group.
func Apart(p object.PartitionID) object.RaftGroupID {
	if p == 3 {
		return 2
	}
	return object.RaftGroupID(p)
}

// Together puts all partitions into Raft group 1.
func Together(object.PartitionID) object.RaftGroupID { return 1 }

// EachLayout runs a test twice: with the partitions in separate Raft groups, and with all of them in one.
func EachLayout(t *testing.T, test func(*testing.T, Layout)) {
	bubble.Run(t, "apart", func(t *testing.T) { test(t, Apart) })
	bubble.Run(t, "together", func(t *testing.T) { test(t, Together) })
}

// NewClusterOf starts n nodes that each hold a replica of every partition, using the layout apart.
func NewClusterOf[C any, S Replicas](t testing.TB, create func(C, rpc.Network) (S, error), n, partitions int, config func(*C)) []*Node[S] {
	t.Helper()
	return NewClusterIn(t, create, n, partitions, Apart, config)
}

// NewClusterIn starts n nodes that each have all partitions, and installs Table. config may be nil.
func NewClusterIn[C any, S Replicas](t testing.TB, create func(C, rpc.Network) (S, error), n, partitions int, groups Layout, config func(*C)) []*Node[S] {
	t.Helper()
	ids := make([]object.NodeID, n)
	for i := range n {
		ids[i] = object.NodeID(rune('a' + i))
	}
	nodes := make([]*Node[S], n)
	for i, network := range transporttest.Connect(t, ids...) {
		nodes[i] = startNode(t, create, network, ids, groups, config)
	}
	ctx := TestContext(t)
	for p := object.PartitionID(1); int(p) <= partitions; p++ {
		for _, n := range nodes {
			if err := n.Open(p, ids, groups); err != nil {
				t.Fatal(err)
			}
		}
	}
	for p := object.PartitionID(1); int(p) <= partitions; p++ {
		if _, err := nodes[0].Client.Execute(ctx, p, &command.InstallTable{Table: Table()}); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

// Open starts a replica of a partition.
func (n *Node[S]) Open(p object.PartitionID, peers []object.NodeID, groups Layout) error {
	id := groups(p)
	g := n.Host.RaftGroup(id)
	if g == nil {
		var err error
		if g, err = n.Host.Start(replication.RaftGroupConfig{ID: id, Peers: peers, Machine: n.Machine}); err != nil {
			return err
		}
	}
	return n.Service.Open(p, g)
}

// Machine creates the state machine of a partition, or a stand-in for the oracle.
func (n *Node[S]) Machine(id object.StateMachineID) (replication.StateMachine, error) {
	if id == object.OracleMachine {
		return new(directory), nil
	}
	return n.Service.StateMachine(id)
}

func startNode[C any, S Replicas](t testing.TB, create func(C, rpc.Network) (S, error), network *transport.Transport, ids []object.NodeID, groups Layout, config func(*C)) *Node[S] {
	t.Helper()
	open := func(log bool) *storage.Store {
		s, err := storage.Open("store", storage.Options{FS: storage.NewMemFS(), ForLog: log})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	state, log := open(false), open(true)
	host, err := replication.NewHost(replication.Config{
		Network: network, State: state, Log: log, Timing: replication.Timing{Heartbeat: 500 * time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
	var cfg C
	if config != nil {
		config(&cfg)
	}
	service, err := create(cfg, network)
	if err != nil {
		t.Fatal(err)
	}
	c, err := partitions.NewClient(client.Config{
		Incarnation: 1, LeaderTimeout: time.Minute, Replicas: func(object.PartitionID) []object.NodeID { return ids },
		RaftGroup: func(p object.PartitionID) (object.RaftGroupID, bool) { return groups(p), true },
	}, network, service)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node[S]{ID: network.Node(), Transport: network, Host: host, Service: service, Client: c, groups: groups}
	n.Close = func() {
		_ = c.Close()
		_ = service.Close()
		_ = host.Close()
		_ = network.Close()
		_ = state.Close()
		_ = log.Close()
	}
	t.Cleanup(n.Close)
	return n
}

// LeaderOf waits until the nodes agree on a leader.
func LeaderOf[S Replicas](t testing.TB, nodes []*Node[S]) *Node[S] {
	t.Helper()
	var found *Node[S]
	poll.Until(t, "a leader", func() bool {
		for _, n := range nodes {
			if n.Service.Leads(TestPartition) {
				found = n
				return true
			}
		}
		return false
	})
	return found
}

// WithOracle is a layout that puts all partitions into the oracle's Raft group.
func WithOracle(object.PartitionID) object.RaftGroupID { return object.OracleRaftGroup }

// FollowerOf returns a follower, after waiting until it serves reads from its own replica.
func FollowerOf[S Replicas](t *testing.T, nodes []*Node[S]) *Node[S] {
	t.Helper()
	leader := LeaderOf(t, nodes)
	for _, n := range nodes {
		if n == leader {
			continue
		}
		Serves(t, n, ScanRead())
		return n
	}
	t.Fatal("no follower")
	return nil
}

// Serves waits until a node answers a read from its own replica.
func Serves[S Replicas](t *testing.T, n *Node[S], q *command.Read) *command.ReadChunk {
	t.Helper()
	var chunk *command.ReadChunk
	poll.Until(t, "a response from the node's own replica", func() (ok bool) {
		var err error
		chunk, err = n.Service.Read(TestContext(t), n.ID, TestPartition, q, true)
		return err == nil
	})
	return chunk
}

// Disturb alternates between transferring leadership and cutting a node off, until stop is closed. It waits for all
// partitions to respond before each fault.
func Disturb[S Replicas](t *testing.T, nodes []*Node[S], stop chan struct{}) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(150 * time.Millisecond):
		}
		for p := range object.PartitionID(2) {
			_, _ = nodes[0].Client.Read(TestContext(t), p+1, PointRead(1))
		}
		n := nodes[i%3]
		if i%2 == 0 {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			_ = n.raftGroupOf(object.PartitionID(1+i/2%2)).TransferLeadership(ctx, "")
			cancel()
			continue
		}
		n.Transport.SetStalled(true)
		time.Sleep(300 * time.Millisecond)
		n.Transport.SetStalled(false)
	}
}
