package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/locality"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// Service serves the partition replicas that this node holds. It is safe for concurrent use.
type Service struct {
	cfg      Config
	node     object.NodeID
	network  rpc.Network
	cursors  cursorRegistry
	pins     pinRegistry
	balancer *locality.Balancer
	queued   atomic.Int64 // commands that had to wait for locks
	orphans  atomic.Int64 // sessions whose locks recovery has released

	mu         sync.RWMutex                    // guards the fields below
	replicas   map[object.PartitionID]*replica // replicas that are open and serve requests
	admissions map[object.RaftGroupID]*logAdmission
	rowLocks   map[object.RaftGroupID]*raftGroupLocks
	indexLoads map[indexLoadID]*indexLoader
	closed     bool

	indexLoadSlots *quota.Semaphore // limits the index loads that run at a time

	closing context.Context // ends at Close
	stop    context.CancelFunc
	running sync.WaitGroup
}

// New creates the service and registers its RPC handlers. Use Open to serve a partition. The caller owns the
// Raft groups, and must stop them after it closes the service.
func New(cfg Config, network rpc.Network) (*Service, error) {
	if network == nil {
		return nil, errors.New("partitions: no network")
	}
	cfg = cfg.withDefaults()
	s := &Service{
		cfg: cfg, node: network.Node(), network: network,
		cursors:    cursorRegistry{node: network.Node(), limit: cfg.MaxCursors, budget: cfg.Memory, open: make(map[uint64]*readCursor)},
		pins:       newPinRegistry(network.Node(), &cfg),
		replicas:   make(map[object.PartitionID]*replica),
		admissions: make(map[object.RaftGroupID]*logAdmission), rowLocks: make(map[object.RaftGroupID]*raftGroupLocks),
		indexLoads: make(map[indexLoadID]*indexLoader), indexLoadSlots: newIndexLoadSlots(),
	}
	s.closing, s.stop = context.WithCancel(context.Background())
	s.balancer = locality.NewBalancer(locality.Config{
		Self: s.node, IgnoreTraffic: cfg.DisableLeaderLocality, Unreachable: cfg.Unreachable, Cluster: cfg.Cluster, Logger: cfg.Logger,
	})
	rpc.RegisterService(network, s, cfg.CheckAssign)
	s.running.Go(s.maintenanceLoop)
	return s, nil
}

// StateMachine creates the state machine of a partition for its Raft group. See replication.RaftGroupConfig.
func (s *Service) StateMachine(id object.StateMachineID) (replication.StateMachine, error) {
	if id == object.OracleMachine {
		return nil, errors.New("partitions: partition 0 does not exist")
	}
	r := s.newReplica(object.PartitionID(id))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, transport.ErrClosed
	}
	return replicaMachine{r.machine, r}, nil
}

// replicaMachine is a partition's state machine, together with the replica that serves it. A node can have one
// partition's state machine in two Raft groups, if its replica of the parent has yet to apply a split.
type replicaMachine struct {
	*state.Machine
	replica *replica
}

func (s *Service) newReplica(p object.PartitionID) *replica {
	r := &replica{id: p, cfg: &s.cfg, lockWaits: &s.queued, observations: make(map[object.TransactionID]*txnRecoverySchedule)}
	r.machine = state.New(p, s.cfg.State, state.Events{
		Arrived: r.arrived.Wake,
		Lagging: func(spans []command.Span) { go s.onCopyLagging(p, spans) },
		Panicked: func(cause any, stack []byte) {
			s.cfg.Logger.Error("statement evaluation panicked", "partition", p, "panic", cause, "stack", string(stack))
		},
	})
	return r
}

// Open starts serving this node's replica of partition p, which belongs to Raft group g. The Raft group must be
// configured to create its state machines with StateMachine. Open does nothing if the partition is already served from
// g, and closes the old replica if a split has moved it to g. It must not be called concurrently for one partition.
func (s *Service) Open(p object.PartitionID, g *replication.RaftGroup) error {
	if s.IsOpen(p, g.ID()) {
		return nil
	}
	m, err := g.Machine(p.Machine())
	if err != nil {
		return fmt.Errorf("partition %d: %w", p, err)
	}
	created, ok := m.StateMachine().(replicaMachine)
	if !ok {
		return fmt.Errorf("partition %d: state machine was not created by this service", p)
	}
	s.ClosePartition(p)
	r := created.replica
	r.group, r.admission, r.locks = m, s.admissionOf(g.ID()), s.locksOf(g.ID())
	r.origins = s.balancer.Add(g.ID(), g, &r.locks.Table)
	first := r.locks.group.Swap(g) != g
	r.locks.add(r)
	r.inSameRaftGroup = func(p object.PartitionID) bool {
		other, err := s.replica(p)
		return err == nil && other.group.ID() == r.group.ID() && other.group.CheckOwned() == nil
	}
	g.OnReadIndexRequest(r.origins.Record)
	if err := s.serve(r, first); err != nil {
		return err
	}
	s.cfg.Logger.Debug("opened partition", "partition", p, "group", g.ID())
	return nil
}

// IsOpen reports whether this node serves partition p from its replica of Raft group g.
func (s *Service) IsOpen(p object.PartitionID, g object.RaftGroupID) bool {
	r, err := s.replica(p)
	return err == nil && r.group.ID() == g
}

// roundTrip returns the network's round trip to the most distant node.
func (s *Service) roundTrip() time.Duration {
	return transport.RoundTripsOf(s.network).LongestRoundTrip()
}

// admissionOf returns the admission point of a Raft group's log, creating it if necessary.
func (s *Service) admissionOf(g object.RaftGroupID) *logAdmission {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.admissions[g] == nil {
		s.admissions[g] = &logAdmission{crashPoints: s.cfg.CrashPoints}
	}
	return s.admissions[g]
}

// locksOf returns the lock table of a Raft group, creating it if necessary.
func (s *Service) locksOf(g object.RaftGroupID) *raftGroupLocks {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.rowLocks[g]
	if t == nil {
		t = &raftGroupLocks{Table: rowlocks.Table{Base: uint64(g) << rowlocks.BaseShift}, service: s, checkpointing: make(chan struct{}, 1)}
		t.OnViolation = func(err error) { s.cfg.Logger.Error("row lock table violated an invariant", "group", g, "error", err) }
		s.rowLocks[g] = t
	}
	return t
}

// serve makes a replica available to requests. The caller sets first for the first replica of a Raft group.
func (s *Service) serve(r *replica, first bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return transport.ErrClosed
	}
	s.replicas[r.id] = r
	if first {
		s.running.Go(func() { r.locks.followLeadership(r.locks.group.Load()) })
	}
	return nil
}

// replica returns the local replica of a partition. An error means that the caller must try another node.
func (s *Service) replica(p object.PartitionID) (*replica, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if r := s.replicas[p]; r != nil && !s.closed {
		return r, nil
	}
	return nil, &transport.NotLeader{}
}

// leadingReplica is like replica, but also fails unless this node leads the partition.
func (s *Service) leadingReplica(p object.PartitionID) (*replica, error) {
	r, err := s.replica(p)
	if err == nil && !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	return r, err
}

// peer returns the interface of a node, which may be this one.
func (s *Service) peer(node object.NodeID) rpc.Remote {
	return rpc.Remote{Node: node, Call: rpc.WaitReportingNetwork{Network: s.network}.Call}
}

// Leads reports whether this node leads the partition.
func (s *Service) Leads(p object.PartitionID) bool {
	r, err := s.replica(p)
	return err == nil && r.group.IsLeader()
}

// AdmitFollowerRead reports whether this node has a follower of the partition that will probably serve the next read, and
// whether it has a replica at all.
func (s *Service) AdmitFollowerRead(p object.PartitionID) (admitted, hasReplica bool) {
	r, err := s.replica(p)
	return err == nil && r.group.AdmitFollowerRead(), err == nil
}

// LockCounts returns the number of requests that have waited for locks on this node, and the number of sessions whose locks
// it has released because the session or its node was gone.
func (s *Service) LockCounts() (waits, orphans int64) { return s.queued.Load(), s.orphans.Load() }

// Leader returns the partition's leader according to the local replica. It returns "" if there is no local replica
// or the leader is unknown.
func (s *Service) Leader(p object.PartitionID) object.NodeID {
	r, err := s.replica(p)
	if err != nil {
		return ""
	}
	return r.group.Leader()
}

// localReplicas returns the replicas that this node has now, in no particular order.
func (s *Service) localReplicas() []*replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.replicas))
}

// Status returns the status of every local replica, sorted by partition.
func (s *Service) Status() []rpc.Status {
	list := s.localReplicas()
	sort.Slice(list, func(i, j int) bool { return list[i].id < list[j].id })
	all := make([]rpc.Status, len(list))
	for i, r := range list {
		all[i] = s.statusOf(r)
	}
	return all
}

func (s *Service) statusOf(r *replica, tables ...object.TableID) rpc.Status {
	status := r.status(s.node, tables)
	status.Cursors, status.Pins = s.cursors.count(), s.pins.count()
	return status
}

// Close closes all cursors and pinned states, and rejects later requests. It does not stop the Raft groups, which
// the replication host owns. Close is idempotent.
func (s *Service) Close() error {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		s.stop()
	}
	s.mu.Unlock()
	s.StopLeaderTransfers()
	s.running.Wait()
	s.cursors.endAll()
	s.pins.endAll()
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, r := range s.replicas {
		r.machine.Close() // wakes the commands that are waiting for locks
	}
	return nil
}

// HasReaders reports whether this node has open cursors or pinned states. No other node can take them over.
func (s *Service) HasReaders() bool { return s.pins.count()+s.cursors.count() > 0 }

// StopLeaderTransfers permanently stops automatic leadership transfers, and waits for a running transfer to
// end. It is idempotent.
func (s *Service) StopLeaderTransfers() { s.balancer.Close() }

// maintenanceLoop runs once a second. It closes idle cursors and pins, samples request rates, divides the caches, and
// checks whether to transfer leadership.
func (s *Service) maintenanceLoop() {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var demands map[*replica]int
	for {
		select {
		case <-s.closing.Done():
			return
		case <-ticker.C:
		}
		now := s.cfg.Clock.Now()
		s.cursors.endIdle(now.Add(-s.cfg.CursorIdle))
		s.pins.expire(now.Add(-s.cfg.PinIdle), now.Add(-pinClaimTimeout))
		s.balancer.Tick(now)
		demands = s.divideCaches(demands)
		s.mu.RLock()
		for _, r := range s.replicas {
			r.rate.sample(now, r.answered.Load())
			r.tableLoad.tick(now)
		}
		s.mu.RUnlock()
	}
}

// Execute implements rpc.Service.
func (s *Service) Execute(ctx context.Context, from object.NodeID, c rpc.Command, resent bool) (any, error) {
	r, err := s.replica(c.Partition)
	if err != nil {
		return nil, err
	}
	fanout.From(ctx).Leave()
	if b, ok := c.Body.(*command.BuildIndex); ok {
		if l := s.startIndexLoad(r, *b); l != nil {
			return l.awaitProgress(ctx)
		}
	}
	return r.execute(ctx, from, c.Encoded, c.Body, resent)
}
