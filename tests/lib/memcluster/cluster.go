// Package memcluster runs the oracle and the partitions of a one-node cluster in memory, for tests of the executor and
// of sessions. The services, their state machines and Raft are the real ones. All partitions share the oracle's Raft
// group.
//
//	w := memcluster.New(t, 4)
//	executor, err := execute.New(execute.Config{}, w.Dependencies())
//
// A Cluster decorates the executor's dependencies, so that a test can intervene between any two calls
// (Cluster.SetHook), make the node's location cache or catalog stale, withhold descriptors, and pause a move between
// its departure and its arrival. The placement policies are stubs that the test controls.
package memcluster

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// node is the name of the only node.
const node object.NodeID = "one"

// Cluster is a running cluster. Its methods that inspect or disturb the cluster report failures to the test.
type Cluster struct {
	*oracle.Cache
	*partitions.Client
	Policies
	// ChunkBytes replaces the chunk size of every read. The default is 1 KiB, so that small tables need cursors too. A
	// chunk has at least one row.
	ChunkBytes int
	// DefaultPlacement is the value for planner.Config and bind.Config. It is empty, for the product's default, unless
	// NewDistributed started the cluster.
	DefaultPlacement string

	t            testing.TB
	oracle       *state.Machine
	log          *replication.Machine // the oracle's replica
	service      *service.Service
	partitionIDs []object.PartitionID
	network      loopback
	stop         []func()

	stepHook            atomic.Pointer[Hook]
	snapshots, compared atomic.Int64
	reached             partitionSet // the partitions that have received reads, writes or moves

	mu       sync.Mutex                    // guards the fields below
	lagging  *catalog.Snapshot             // the node's catalog while it lags, or nil
	stale    map[object.ID]object.Location // overrides the location cache; see SetCached
	released []object.ID                   // see Sweep
	paused   map[object.ID]*pausedMove     // by directory ID
	missing  missingDescriptors
}

// New starts a cluster with the given number of partitions and the current format version. It stops when the
// test ends, or at Close.
func New(t testing.TB, count int) *Cluster {
	t.Helper()
	w := &Cluster{
		ChunkBytes: 1 << 10, t: t, oracle: state.NewMachine(),
		stale: make(map[object.ID]object.Location), paused: make(map[object.ID]*pausedMove),
	}
	w.Policies.w = w
	w.network.clock.Synchronize(time.Now())
	t.Cleanup(w.Close)
	if err := w.start(count); err != nil {
		t.Fatalf("could not start the cluster: %v", err)
	}
	return w
}

func (w *Cluster) start(count int) (err error) {
	nodes := []object.NodeID{node}
	var layout []catalog.Partition
	for p := object.PartitionID(1); int(p) <= count; p++ {
		w.partitionIDs, layout = append(w.partitionIDs, p), append(layout, catalog.Partition{ID: p, Replicas: nodes})
	}
	// A request for a paused move is rejected at once, so that the executor's retry reaches the test's hook.
	if w.service, err = service.New(service.Config{ParkedTime: time.Nanosecond}, &w.network); err != nil {
		return err
	}
	group, err := w.startRaftGroup()
	w.onClose(w.service.Close)
	if err != nil {
		return err
	}
	for _, p := range w.partitionIDs {
		if err := w.service.Open(p, group); err != nil {
			return err
		}
	}
	w.Client, err = partitions.NewClient(client.Config{
		Incarnation: 1,
		Replicas:    func(object.PartitionID) []object.NodeID { return nodes },
		RaftGroup:   func(object.PartitionID) (object.RaftGroupID, bool) { return object.OracleRaftGroup, true },
		Partitions:  func() []object.PartitionID { return w.partitionIDs },
	}, &w.network, w.service)
	if err != nil {
		return err
	}
	w.onClose(w.Client.Close)
	return w.startOracle(group, layout)
}

// startRaftGroup starts the only Raft group and waits until this node leads it.
func (w *Cluster) startRaftGroup() (_ *replication.RaftGroup, err error) {
	var stores [2]*storage.Store
	for i := range stores {
		if stores[i], err = storage.Open("store", storage.Options{FS: storage.NewMemFS(), ForLog: i == 1}); err != nil {
			return nil, err
		}
		w.onClose(stores[i].Close)
	}
	host, err := replication.NewHost(replication.Config{Network: &w.network, State: stores[0], Log: stores[1]})
	if err != nil {
		return nil, err
	}
	w.onClose(host.Close)
	group, err := host.Start(replication.RaftGroupConfig{
		ID: object.OracleRaftGroup, Peers: []object.NodeID{node},
		Machine: func(id object.StateMachineID) (replication.StateMachine, error) {
			if id == object.OracleMachine {
				return w.oracle, nil
			}
			return w.service.StateMachine(id)
		},
	})
	if err != nil {
		return nil, err
	}
	roles, stop := group.Roles()
	defer stop()
	for role := range roles {
		if role.Leading {
			break
		}
	}
	return group, nil
}

func (w *Cluster) startOracle(group *replication.RaftGroup, layout []catalog.Partition) (err error) {
	if w.log, err = group.Machine(object.OracleMachine); err != nil {
		return err
	}
	service, err := oracle.NewService(oracle.ServiceConfig{Transport: &w.network, Sweep: -1}, w.oracle, w.log, pausingPartitions{w.Client, w})
	if err != nil {
		return err
	}
	w.stop = append(w.stop, service.Close)
	client, err := oracle.NewClient(oracle.ClientConfig{
		Transport: &w.network, Nodes: func() (replicas, all []object.NodeID) { return []object.NodeID{node}, nil },
	})
	if err != nil {
		return err
	}
	client.SetLocal(service)
	err = client.Initialise(context.Background(), layout, catalog.Cluster{
		Revision: 1, Version: format.Version, Settings: catalog.DefaultClusterSettings(len(layout)),
		Nodes:      []catalog.Node{{Name: node, Address: "127.0.0.1:7000", State: catalog.NodeActive, MinVersion: format.MinVersion, MaxVersion: format.Version}},
		RaftGroups: []catalog.RaftGroup{{Epoch: 1, Replicas: []catalog.Replica{{Node: node, State: catalog.ReplicaActive}}}},
	})
	if err != nil {
		return err
	}
	if w.Cache, err = oracle.NewCache(oracle.CacheConfig{}, client); err != nil {
		return err
	}
	w.stop = append(w.stop, w.Cache.Close)
	return w.Cache.Refresh(context.Background())
}

func (w *Cluster) onClose(close func() error) {
	w.stop = append(w.stop, func() { w.check(close()) })
}

// Close stops the cluster. It is idempotent. A test that starts many clusters calls it to free each one early.
func (w *Cluster) Close() {
	for i := len(w.stop) - 1; i >= 0; i-- {
		w.stop[i]()
	}
	w.stop = nil
}

// check fails the test if err is not nil. It may be called on any goroutine.
func (w *Cluster) check(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Errorf("memcluster: %v", err)
	}
}

// Dependencies returns the executor's dependencies. They omit the AtomicCreator, which w also implements.
func (w *Cluster) Dependencies() execute.Dependencies {
	return execute.Dependencies{
		Catalog: w, Directory: w, Schema: w, Mover: w, Sequences: w, Partitions: w, Policies: w, Status: statusSource{w: w},
		Delegations: w.Delegations(),
		BeginCatalogTxn: func(id object.TransactionID, role object.RoleID) txn.CatalogTxn {
			return w.BeginCatalogTxn(id, role)
		},
	}
}

// loopback is the network of a node without peers. It has no streams, because the oracle's client opens the local one
// itself.
type loopback struct {
	handlers sync.Map
	clock    hlc.Clock
}

type handler = func(context.Context, object.NodeID, []byte) ([]byte, error)

func (l *loopback) Clock() *hlc.Clock                                                 { return &l.clock }
func (*loopback) Node() object.NodeID                                                 { return node }
func (l *loopback) Handle(method uint16, h handler)                                   { l.handlers.Store(method, h) }
func (l *loopback) HandleCritical(method uint16, h handler)                           { l.Handle(method, h) }
func (l *loopback) HandleInline(method uint16, h handler)                             { l.Handle(method, h) }
func (*loopback) HandleStream(string, func(context.Context, object.NodeID, net.Conn)) {}

func (l *loopback) Call(ctx context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
	h, ok := l.handlers.Load(method)
	if !ok {
		return nil, transport.ErrUnreachable
	}
	return h.(handler)(ctx, node, req)
}

func (*loopback) DialStream(context.Context, object.NodeID, string) (net.Conn, error) {
	return nil, transport.ErrUnreachable
}
