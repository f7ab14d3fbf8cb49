package partitions

import (
	"context"
	"encoding/json"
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
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Service serves the partition replicas that this node holds. It is safe for concurrent use.
type Service struct {
	cfg      Config
	node     object.NodeID
	network  Network
	client   atomic.Pointer[Client] // the node's client; nil until it is created
	cursors  cursorRegistry
	pins     pinRegistry
	balancer *locality.Balancer
	queued   atomic.Int64 // commands that had to wait for locks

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

// NewService creates the service and registers its RPC handlers. Use Open to serve a partition. The caller owns the
// Raft groups, and must stop them after it closes the service.
func NewService(cfg Config, network Network) (*Service, error) {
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
	s.balancer = locality.NewBalancer(locality.Config{Self: s.node, IgnoreTraffic: cfg.DisableLeaderLocality, Cluster: cfg.Cluster, Logger: cfg.Logger})
	network = waitReportingNetwork{network}
	network.Handle(methodExecute, s.handleExecute)
	network.Handle(methodSingleEntry, s.handleSingleEntry)
	network.Handle(methodRead, s.handleRead)
	network.Handle(methodFollowerRead, s.handleFollowerRead)
	network.Handle(methodReportReads, s.handleReportReads)
	network.Handle(methodNext, s.handleNext)
	network.Handle(methodClose, s.handleClose)
	network.Handle(methodRenewCursors, s.handleRenewCursors)
	network.Handle(methodStatus, s.handleStatus)
	network.Handle(methodEvaluate, s.handleEvaluate)
	network.Handle(methodValidate, s.handleValidate)
	network.Handle(methodPin, s.handlePin)
	network.Handle(methodPinTogether, s.handlePinTogether)
	network.Handle(methodUndecidedTables, s.handleUndecidedTables)
	network.Handle(methodRelease, s.handleRelease)
	network.Handle(methodUnpin, s.handleUnpin)
	network.Handle(methodArrived, s.handleArrived)
	network.Handle(methodTransactions, s.handleTransactions)
	network.Handle(methodInstallation, s.handleInstallation)
	network.Handle(methodLock, s.handleLock)
	network.Handle(methodUnlock, s.handleUnlock)
	network.Handle(methodHandOverLocks, s.handleHandOverLocks)
	network.Handle(methodPlacementGroupSizes, s.handlePlacementGroupSizes)
	network.Handle(methodReadChanges, s.handleReadChanges)
	network.Handle(methodPing, func(context.Context, object.NodeID, []byte) ([]byte, error) { return nil, nil })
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

// Leader returns the partition's leader according to the local replica. It returns "" if there is no local replica
// or the leader is unknown.
func (s *Service) Leader(p object.PartitionID) object.NodeID {
	r, err := s.replica(p)
	if err != nil {
		return ""
	}
	return r.group.Leader()
}

// Status returns the status of every local replica, sorted by partition.
func (s *Service) Status() []Status {
	s.mu.RLock()
	list := slices.Collect(maps.Values(s.replicas))
	s.mu.RUnlock()
	sort.Slice(list, func(i, j int) bool { return list[i].id < list[j].id })
	all := make([]Status, len(list))
	for i, r := range list {
		all[i] = s.statusOf(r)
	}
	return all
}

func (s *Service) statusOf(r *replica) Status {
	status := r.status(s.node)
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

// execute executes a command on the local replica of p.
func (s *Service) execute(ctx context.Context, from object.NodeID, p object.PartitionID, encoded []byte, body command.Body, conclusive bool) (any, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	fanout.From(ctx).Leave()
	if b, ok := body.(*command.BuildIndex); ok {
		if l := s.startIndexLoad(r, *b); l != nil {
			return l.awaitProgress(ctx)
		}
	}
	return r.execute(ctx, from, encoded, body, conclusive)
}

// read starts a read on the local replica of p. See replica.read for the meaning of following.
func (s *Service) read(ctx context.Context, from object.NodeID, p object.PartitionID, q *command.Read, following bool) (*command.ReadChunk, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if !following && q.MaxStaleness == 0 {
		r.origins.Record(originOf(ctx, from))
	}
	read := r.read
	if q.View.Lock != nil {
		read = func(ctx context.Context, q *command.Read, _ bool) (*command.ReadChunk, *reads.Query, error) {
			return r.readLocked(ctx, q)
		}
	}
	chunk, query, err := read(ctx, q, following)
	if err != nil || query == nil {
		return chunk, err
	}
	return s.attachCursor(ctx, p, chunk, query)
}

// attachCursor registers a cursor for the rest of query and stores its ID in chunk.
func (s *Service) attachCursor(ctx context.Context, p object.PartitionID, chunk *command.ReadChunk, query *reads.Query) (_ *command.ReadChunk, err error) {
	if chunk.Cursor, err = s.cursors.add(ctx, p, query, s.cfg.Clock.Now()); err != nil {
		return nil, err
	}
	return chunk, nil
}

// next returns the next chunk from a cursor on this node.
func (s *Service) next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error) {
	chunk, err := s.cursors.next(ctx, p, c, s.cfg.Clock)
	return chunk, s.wrapStorageError(ctx, p, err, errCursorLost)
}

// errMalformed is returned for a request that cannot be decoded. The request had no effect.
var errMalformed = errors.New("malformed call to a partition")

// resentFlag is set in the first byte of a methodExecute request if an earlier attempt may already be in the log
// (see replica.execute). It is part of the wire format.
const resentFlag byte = 1

// decodePartition decodes the partition ID at the start of a request and returns the remaining bytes.
func decodePartition(b []byte) (object.PartitionID, []byte, error) {
	in := newWireDecoder(b)
	p := in.partition()
	return p, in.Rest(), in.Err()
}

func (s *Service) handleExecute(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) == 0 || req[0] > resentFlag {
		return nil, errMalformed
	}
	p, encoded, err := decodePartition(req[1:])
	if err != nil {
		return nil, err
	}
	// A command that the replicas cannot decode must never reach the log.
	c, err := command.DecodeCommand(encoded)
	if err != nil {
		return nil, err
	}
	outcome, err := s.execute(ctx, from, p, encoded, c.Body, req[0]&resentFlag != 0)
	if err != nil {
		return nil, err
	}
	return command.AppendOutcome(nil, outcome), nil
}

func (s *Service) handleRead(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	return s.serveRead(ctx, from, req, false)
}

func (s *Service) handleFollowerRead(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	return s.serveRead(ctx, from, req, true)
}

func (s *Service) serveRead(ctx context.Context, from object.NodeID, req []byte, following bool) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	q, err := command.DecodeRead(encoded)
	if err != nil {
		return nil, err
	}
	q.ReceivedBytes = int64(len(req))
	for i := range q.Context.Params {
		q.ReceivedBytes += q.Context.Params[i].MemoryBytes()
	}
	var chunk *command.ReadChunk
	if q.View.Pin != (command.SnapshotPin{}) {
		chunk, err = s.readPinned(ctx, p, q)
	} else {
		chunk, err = s.read(ctx, from, p, q, following)
	}
	if errors.Is(err, replication.ErrStale) {
		return nil, &transport.NotLeader{Leader: s.Leader(p)}
	}
	if err != nil {
		return nil, err
	}
	return command.AppendChunk(nil, chunk), nil
}

func (s *Service) handleNext(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, c, err := decodeCursor(req)
	if err != nil {
		return nil, err
	}
	chunk, err := s.next(ctx, p, c)
	if err != nil {
		return nil, err
	}
	return command.AppendChunk(nil, chunk), nil
}

func (s *Service) handleClose(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	_, c, err := decodeCursor(req)
	if err != nil {
		return nil, err
	}
	s.cursors.end(c)
	return nil, nil
}

func decodeCursor(req []byte) (object.PartitionID, command.Cursor, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return 0, command.Cursor{}, err
	}
	c, err := command.DecodeCursor(encoded)
	return p, c, err
}

func (s *Service) handleStatus(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, _, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	return json.Marshal(s.statusOf(r))
}
