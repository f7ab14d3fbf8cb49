package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// Host manages a node's replicas of all Raft groups. It is safe for concurrent use.
type Host struct {
	clock            *hlc.Clock // the network's; may be nil
	cfg              Config
	self             object.NodeID
	stored           *replicaList
	log              *slog.Logger
	ctx              context.Context // canceled by Close
	stop             context.CancelFunc
	transferSlots    chan struct{} // semaphore for outgoing state transfers
	transferPacer    transferPacer
	idleRounds       idleRounds
	readIndexClients sync.Map // object.NodeID -> *readIndexClient

	creatingChild sleeplock.Mutex // keeps a replica from starting while a split creates it
	newChildren   sync.Map        // object.RaftGroupID -> MemberID of the parent's leader, until the child starts

	mu       sync.RWMutex // guards the fields below
	groups   map[object.RaftGroupID]*RaftGroup
	machines map[object.StateMachineID]*Machine // open state machines of all Raft groups
	starting map[object.RaftGroupID]bool
	closed   bool
	err      error // why a store failed

	running sync.WaitGroup // Close waits for it; added to under mu, unless closed
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

// NewHost creates a Host without any Raft groups. Use Start to add them.
func NewHost(cfg Config) (*Host, error) {
	switch {
	case cfg.Network == nil:
		return nil, errors.New("replication: Network is missing")
	case cfg.State == nil || cfg.Log == nil || cfg.State == cfg.Log:
		return nil, errors.New("replication: State and Log must be two different stores")
	case len(cfg.Network.Node()) == 0 || len(cfg.Network.Node()) > 255:
		return nil, fmt.Errorf("replication: node name has %d bytes, but must have 1 to 255", len(cfg.Network.Node()))
	}
	if cfg.Clock == nil {
		cfg.Clock = systemClock{}
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Admit == nil {
		cfg.Admit = func(object.NodeID) error { return nil }
	}
	if cfg.ReplicaFailed == nil {
		cfg.ReplicaFailed = func(error) {}
	}
	if cfg.SplitApplied == nil {
		cfg.SplitApplied = func() {}
	}
	cfg.Timing = cfg.Timing.withDefaults()
	cfg.Limits = cfg.Limits.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	stored, err := openReplicaList(cfg.State, cfg.Log, cfg.CrashPoints)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	h := &Host{
		clock: transport.ClockOf(cfg.Network),
		cfg:   cfg, self: cfg.Network.Node(), stored: stored, log: cfg.Logger, ctx: ctx, stop: stop,
		transferSlots: make(chan struct{}, maxStateTransfers),
		transferPacer: transferPacer{bytesPerSecond: cfg.Limits.TransferBytesPerSecond},
		idleRounds:    idleRounds{origin: time.Now(), interval: cfg.Timing.Heartbeat / roundsPerTimeout},
		groups:        make(map[object.RaftGroupID]*RaftGroup), starting: make(map[object.RaftGroupID]bool),
		machines: make(map[object.StateMachineID]*Machine),
	}
	h.registerHandlers()
	h.running.Go(h.watchStores)
	return h, nil
}

// LongestRoundTrip returns the network's round trip to the most distant node.
func (h *Host) LongestRoundTrip() time.Duration { return h.roundTrips().LongestRoundTrip() }

// roundTrips returns the measured delays of the network.
func (h *Host) roundTrips() transport.RoundTrips { return transport.RoundTripsOf(h.cfg.Network) }

func (t Timing) withDefaults() Timing {
	t.Heartbeat = cmp.Or(t.Heartbeat, 700*time.Millisecond)
	t.Election = cmp.Or(t.Election, t.Heartbeat)
	t.Commit = cmp.Or(t.Commit, 50*time.Millisecond)
	return t
}

func (l Limits) withDefaults() Limits {
	l.CommandBytes = cmp.Or(l.CommandBytes, 16<<20)
	l.BatchBytes = cmp.Or(l.BatchBytes, 512<<10)
	l.BatchCommands = cmp.Or(l.BatchCommands, 8192)
	l.BatchCost = cmp.Or(l.BatchCost, 10*time.Millisecond)
	l.QueueBytes = cmp.Or(l.QueueBytes, 16<<20)
	l.QueueCommands = cmp.Or(l.QueueCommands, 65536)
	l.SnapshotBytes = cmp.Or(l.SnapshotBytes, 32<<20)
	l.SnapshotEntries = cmp.Or(l.SnapshotEntries, inject.Shrink(inject.RaftLog, 20_000, uint64(200)))
	l.TrailingBytes = cmp.Or(l.TrailingBytes, 16<<20)
	l.TrailingEntries = cmp.Or(l.TrailingEntries, inject.Shrink(inject.RaftLog, 10_000, uint64(20)))
	return l
}

func (c Config) validate() error {
	t, l := c.Timing, c.Limits
	switch {
	case t.Heartbeat < 20*time.Millisecond:
		return fmt.Errorf("replication: Heartbeat is %s, but must be at least 20ms", t.Heartbeat)
	case t.Election < t.Heartbeat:
		return fmt.Errorf("replication: Election is %s, but must be at least Heartbeat (%s)", t.Election, t.Heartbeat)
	case t.Commit < time.Millisecond:
		return fmt.Errorf("replication: Commit is %s, but must be at least 1ms", t.Commit)
	case l.CommandBytes < 1 || l.CommandBytes > 24<<20:
		return fmt.Errorf("replication: CommandBytes is %d, but must be between 1 byte and 24 MiB", l.CommandBytes)
	case l.BatchBytes < 1 || l.BatchBytes > 24<<20:
		return fmt.Errorf("replication: BatchBytes is %d, but must be between 1 byte and 24 MiB", l.BatchBytes)
	case l.BatchCommands < 1 || l.BatchCommands > maxEntryCommands:
		return fmt.Errorf("replication: BatchCommands is %d, but must be between 1 and %d", l.BatchCommands, maxEntryCommands)
	case l.BatchCost < 0 || l.QueueBytes < 1 || l.QueueCommands < 1 || l.SnapshotBytes < 1 || l.TrailingBytes < 1 || l.TransferBytesPerSecond < 0:
		return errors.New("replication: a limit is negative")
	}
	return nil
}

// registerHandlers registers the network handlers for messages between replicas.
func (h *Host) registerHandlers() {
	handleInGroup := func(method uint16, f func(g *RaftGroup, ctx context.Context, from MemberID, b []byte) ([]byte, error)) {
		h.cfg.Network.HandleCritical(method, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
			header, b, err := parseMessageHeader(from, h.self, req)
			if err != nil {
				return nil, err
			}
			if err := h.cfg.Admit(from); err != nil {
				return nil, err
			}
			return h.withRaftGroup(header.group, func(g *RaftGroup) ([]byte, error) {
				if header.to != g.member {
					return nil, errNoMember
				}
				return f(g, ctx, header.from, b)
			})
		})
	}
	handle := func(method uint16, f func(t *raftTransport, ctx context.Context, from MemberID, b []byte) ([]byte, error)) {
		handleInGroup(method, func(g *RaftGroup, ctx context.Context, from MemberID, b []byte) ([]byte, error) {
			return f(g.transport, ctx, from, b)
		})
	}
	handleInGroup(methodCommitted, (*RaftGroup).handleCommitted)
	handleInGroup(methodConflict, (*RaftGroup).handleConflict)
	handle(methodAppend, (*raftTransport).handleAppend)
	handle(methodVote, (*raftTransport).handleVote)
	handle(methodPreVote, (*raftTransport).handlePreVote)
	handle(methodInstall, (*raftTransport).handleInstall)
	handle(methodTimeoutNow, (*raftTransport).handleTimeoutNow)
	h.cfg.Network.HandleCritical(methodChecksum, func(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
		id, b, err := groupOf(req)
		if err != nil {
			return nil, err
		}
		return h.withRaftGroup(id, func(g *RaftGroup) ([]byte, error) { return g.handleChecksum(ctx, b) })
	})
	h.cfg.Network.HandleInline(methodReadIndex, h.handleReadIndex)
	h.cfg.Network.HandleStream(streamState, h.serveState)
}

// withRaftGroup calls f with the local replica of a Raft group. Stopping the replica waits for f to return.
func (h *Host) withRaftGroup(id object.RaftGroupID, f func(*RaftGroup) ([]byte, error)) ([]byte, error) {
	g := h.RaftGroup(id)
	if g == nil {
		return nil, errNoMember
	}
	if !g.enter() {
		return nil, ErrStopped
	}
	defer g.running.Done()
	return f(g)
}

// enter registers a task that Close must wait for. It returns false if the host is closed. Otherwise the caller
// must call running.Done.
func (h *Host) enter() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed {
		return false
	}
	h.running.Add(1)
	return true
}

// watchStores stops all Raft groups if a store fails.
func (h *Host) watchStores() {
	var err error
	select {
	case <-h.cfg.State.Failed():
		err = h.cfg.State.Err()
	case <-h.cfg.Log.Failed():
		err = h.cfg.Log.Err()
	case <-h.ctx.Done():
		return
	}
	h.mu.Lock()
	h.err = err
	h.mu.Unlock()
	for _, g := range h.RaftGroups() {
		g.fail(err)
	}
}

// Start starts this node's replica of a Raft group. Open its state machines with RaftGroup.Machine. It returns
// ErrDeleted if the member has a tombstone.
func (h *Host) Start(cfg RaftGroupConfig) (*RaftGroup, error) {
	if !h.enter() {
		return nil, ErrStopped
	}
	defer h.running.Done()
	if cfg.Machine == nil {
		return nil, fmt.Errorf("replication: Raft group %d has no Machine function", cfg.ID)
	}
	if cfg.Member = cmp.Or(cfg.Member, MemberID(h.self)); cfg.Member.Node() != h.self {
		return nil, fmt.Errorf("replication: node %s cannot be member %q", h.self, cfg.Member)
	}
	if err := h.reserve(cfg.ID); err != nil {
		return nil, fmt.Errorf("could not start Raft group %d: %w", cfg.ID, err)
	}
	var g *RaftGroup
	err := h.stored.checkStart(cfg.ID, cfg.Member)
	if err == nil {
		g, err = h.newGroup(cfg)
	}
	if err == nil {
		err = g.start(cfg)
	}
	h.mu.Lock()
	delete(h.starting, cfg.ID)
	if err == nil && h.closed {
		err = ErrStopped
	}
	if err == nil {
		h.groups[cfg.ID] = g
	}
	h.mu.Unlock()
	if err != nil {
		if g != nil {
			_ = g.stop()
		}
		return nil, fmt.Errorf("could not start Raft group %d: %w", cfg.ID, err)
	}
	return g, nil
}

// reserve marks a Raft group as starting, so that it cannot be started twice.
func (h *Host) reserve(id object.RaftGroupID) error {
	h.creatingChild.Lock()
	defer h.creatingChild.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
		return ErrStopped
	case h.err != nil:
		return h.err
	case h.groups[id] != nil || h.starting[id]:
		return errors.New("already running")
	}
	h.starting[id] = true
	return nil
}

// RaftGroup returns a started Raft group, or nil if there is none with that ID.
func (h *Host) RaftGroup(id object.RaftGroupID) *RaftGroup {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.groups[id]
}

// Machine returns a state machine that RaftGroup.Machine has opened, or nil if there is none with that ID.
func (h *Host) Machine(id object.StateMachineID) *Machine {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.machines[id]
}

// RaftGroups returns the started Raft groups, ordered by ID.
func (h *Host) RaftGroups() []*RaftGroup {
	h.mu.RLock()
	defer h.mu.RUnlock()
	groups := slices.Collect(maps.Values(h.groups))
	slices.SortFunc(groups, func(a, b *RaftGroup) int { return cmp.Compare(a.id, b.id) })
	return groups
}

// Drain transfers the leadership of every Raft group that this node leads, unless the node is its only voter. It
// returns when all transfers are done or ctx ends.
func (h *Host) Drain(ctx context.Context) error {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var all []error
	for _, g := range h.RaftGroups() {
		wg.Go(func() {
			if err := g.drain(ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, fmt.Errorf("in Raft group %d: %w", g.id, err))
			}
		})
	}
	wg.Wait()
	return errors.Join(all...)
}

// Close stops all Raft groups and waits for them. It is idempotent.
func (h *Host) Close() error {
	h.mu.Lock()
	again := h.closed
	h.closed = true
	h.mu.Unlock()
	h.stop()
	var err error
	if !again {
		var wg sync.WaitGroup
		errs := make([]error, len(h.RaftGroups()))
		for i, g := range h.RaftGroups() {
			wg.Go(func() { errs[i] = g.stop() })
		}
		wg.Wait()
		err = errors.Join(errs...)
	}
	h.running.Wait()
	return err
}
