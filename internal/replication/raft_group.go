package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

const (
	// entriesPerMessage limits how many log entries are sent to a lagging follower in one message, and how many are
	// applied in one batch.
	entriesPerMessage = 16
	// stopTimeout limits the wait for a replica to stop. Only a hung or failed disk takes this long.
	stopTimeout       = 10 * time.Second
	failedStopTimeout = time.Second
	// maxApplyBacklogBytes limits the size of committed but unapplied entries, which Raft keeps in memory. At the
	// limit, a follower applies backpressure to its leader.
	maxApplyBacklogBytes = 8 << 20
	// minCompactInterval is the minimum time between two log compactions.
	minCompactInterval = time.Second
)

// RaftGroup is this node's replica of one Raft group. It is safe for concurrent use.
type RaftGroup struct {
	host   *Host
	id     object.RaftGroupID
	member MemberID
	limits Limits
	log    *slog.Logger
	ctx    context.Context // canceled when the replica begins to stop
	cancel context.CancelFunc

	space         *storage.Space
	logs          *logStore
	snapshots     *snapshotStore
	applier       *applier
	lease         *leaderLease
	transport     *raftTransport
	raft          *raft.Raft
	queue         *proposalQueue
	freeProposals sync.Pool
	heartbeats    heartbeatTrigger
	checksums     checksumJobs
	histories     historyChecks
	transfers     leadershipTransfers
	// committedAtStart is the newest entry that this replica had applied before the process restarted. It is known
	// to be committed, although a crash may have lost its effects on the state.
	committedAtStart entryID

	role    atomic.Pointer[Role]
	roles   roleWatch
	applied appliedWatch
	// publishedIndex is an upper bound on the index of the visible state, and AppliedIndex is a lower bound. If
	// they are equal, the visible state is at exactly that index.
	publishedIndex atomic.Uint64
	gate           visibilityGate
	readBackoff    followerReadBackoff
	readLease      atomic.Pointer[followerLease] // latest follower lease held by this replica; may be nil
	onReadIndex    atomic.Pointer[func(object.NodeID)]
	compactNeeded  chan struct{} // signals that the log should be compacted
	notify         chan bool     // Raft reports gained (true) or lost leadership
	events         chan raft.Observation

	membershipSlot chan struct{} // semaphore held during a membership change
	advanceSlot    chan struct{} // semaphore held during AdvanceClock
	timestamp      atomic.Uint64 // see Timestamp

	splits  atomic.Pointer[[]Split]                 // written by the applier; never nil
	leaving atomic.Pointer[[]object.StateMachineID] // state machines of the split that this leader is proposing

	// stateSwap is locked for writing while a state transfer or a split replaces the content of the space.
	stateSwap sleeplock.RWMutex

	commandsProposed atomic.Uint64
	commandsApplied  atomic.Uint64
	entriesApplied   atomic.Uint64
	lastProposed     atomic.Pointer[inFlightEntry] // the most recently proposed log entry
	watchdogArmed    atomic.Bool                   // a timer is watching an in-flight entry; see armWatchdog

	mu       sync.Mutex // guards stopping and err
	stopping bool
	err      error
	running  sync.WaitGroup // stop waits for it; added to under mu, unless stopping
	dead     chan struct{}  // closed when pending requests will never be answered
	deadOnce sync.Once
	stopOnce sleeplock.Once
	stopErr  error
}

// newGroup opens a replica's log and state on disk.
func (h *Host) newGroup(cfg RaftGroupConfig) (*RaftGroup, error) {
	g := &RaftGroup{
		host: h, id: cfg.ID, member: cfg.Member, limits: h.cfg.Limits,
		log:           h.log.With("group", uint32(cfg.ID)),
		compactNeeded: make(chan struct{}, 1),
		notify:        make(chan bool, 16),
		events:        make(chan raft.Observation, 16),
		dead:          make(chan struct{}),

		membershipSlot: make(chan struct{}, 1),
		advanceSlot:    make(chan struct{}, 1),
	}
	g.ctx, g.cancel = context.WithCancel(h.ctx)
	g.heartbeats.g, g.checksums.g, g.roles.g = g, g, g
	g.gate.clock, g.readBackoff.epoch = h.cfg.Clock, h.cfg.Clock.Now()
	g.gate.assumeFollowerLease() // leases granted before a restart are not persisted
	g.role.Store(new(Role))
	g.roles.leaderless = time.Now()
	g.queue = newProposalQueue(g.limits)
	logSpace, err := h.cfg.Log.Space(cfg.ID)
	if err != nil {
		return nil, err
	}
	if g.space, err = h.cfg.State.Space(cfg.ID); err != nil {
		return nil, err
	}
	if g.logs, err = openLog(logSpace, g.limits, g.fail, g.requestCompaction); err != nil {
		return nil, err
	}
	g.logs.pause = h.cfg.Pause
	g.logs.applied = func() (index, term uint64, err error) { return readApplied(g.space) }
	if g.snapshots, err = openSnapshots(cfg.ID, h.self, g.logs); err != nil {
		return nil, err
	}
	g.snapshots.crashPoints = h.cfg.CrashPoints
	g.applier = &applier{g: g, space: g.space, newMachine: cfg.Machine, machines: make(map[object.StateMachineID]*Machine)}
	if g.applier.attempt, err = h.cfg.Attempts.start(cfg.ID); err != nil {
		return nil, err
	}
	if r, _ := h.stored.get(cfg.ID); r.Deleted {
		g.applier.attempt.reset() // the record belongs to the deleted replica
	}
	if err := g.applier.open(); err != nil {
		return nil, err
	}
	if err := g.checkContinuity(); err != nil {
		return nil, err
	}
	if g.committedAtStart, _, err = g.logs.entryID(g.applier.attempt.applied()); err != nil {
		return nil, err
	}
	g.applier.attempt.setApplied(g.committedAtStart.index) // the log may have lost the entry, and will reuse its index
	if cfg.ReplayCommitted {
		if err := g.replayLog(g.committedAtStart.index); err != nil {
			return g, err
		}
	}
	return g, g.snapshots.advance(g.applier.index, g.applier.term)
}

// replayLog applies the entries of the log up to an index, unless a state transfer has superseded them. Raft must not be running.
func (g *RaftGroup) replayLog(upto uint64) error {
	if outdated, err := g.logs.contradicts(g.applier.index, g.applier.term); outdated || err != nil {
		return err
	}
	first, last, _ := g.logs.extent()
	for index := max(first, g.applier.index+1); index <= min(last, upto); index++ {
		l := new(raft.Log)
		if err := g.logs.GetLog(index, l); err != nil {
			return fmt.Errorf("could not read log entry %d: %w", index, err)
		}
		if kind := entryKind(l); kind == entryChecksum || kind == entryBackgroundChecksum {
			l.Type = raft.LogNoop // no leader is waiting for the checksum
		}
		if result, _ := g.applier.Apply(l).(*applyResult); result != nil && result.err != nil {
			return result.err
		}
	}
	return nil
}

// checkContinuity returns an error if there is a gap between the state's applied index and the entries in the log.
// This happens if the directory of the state store or of the log store was lost or restored from a copy.
func (g *RaftGroup) checkContinuity() error {
	first, last, _ := g.logs.extent()
	snapshot, needed := g.snapshots.indexes()
	state := g.applier.index
	received, _, err := g.space.Meta(keyReceived)
	switch {
	case err != nil:
		return err
	case state < needed:
		return fmt.Errorf("%w: state is at index %d, but its log begins after %d", storage.ErrCorrupt, state, snapshot)
	case first > max(state, snapshot)+1 && first > 1:
		return fmt.Errorf("%w: state is at index %d, but its log begins at %d", storage.ErrCorrupt, state, first)
	case state > max(last, snapshot) && !bytes.Equal(received, appendU64(nil, state)):
		// An entry is applied only after it is durable in the log, so the log has lost entries.
		return fmt.Errorf("%w: state is at index %d, but its log ends at %d", storage.ErrCorrupt, state, max(last, snapshot))
	}
	return nil
}

// start bootstraps the Raft group if it is new, and starts Raft.
func (g *RaftGroup) start(cfg RaftGroupConfig) (err error) {
	defer func() {
		if p := recover(); p != nil { // Raft panics if a store fails
			err = fmt.Errorf("%v\n%s", p, debug.Stack())
		}
	}()
	h := g.host
	exists, err := raft.HasExistingState(g.logs, g.logs, g.snapshots)
	if err != nil {
		return err
	}
	parentLeader, newChild := h.newChildren.LoadAndDelete(g.id) // a new child has made no promises that it could have forgotten
	g.lease = newLease(h.cfg.Clock, g.member, h.cfg.Timing.NoLease)
	g.transport = &raftTransport{
		group: g.id, self: g.member, network: h.cfg.Network, clock: h.cfg.Clock, timing: h.cfg.Timing,
		lease: g.lease, gate: &g.gate, log: g.logs, logger: g.log, staleness: new(stalenessTracker), waitForBacklog: g.waitForApplyBacklog,
		admit: h.cfg.Admit, checkHistory: g.checkHistory, discardLog: g.DiscardLog, snapshots: g.snapshots,
		promises: newVotePromises(h.cfg.Clock, h.cfg.Timing.Heartbeat, !exists || newChild, g.lease),
		pace:     newFollowerPacer(h.cfg.Clock, g.id),
		notices:  newCommitNotices(h.cfg.Clock, h.cfg.Timing.Heartbeat/4),
		incoming: make(chan raft.RPC), ctx: g.ctx, rounds: &h.idleRounds, heartbeats: &g.heartbeats,
	}
	config := g.raftConfig()
	if _, known := h.stored.get(g.id); !known && !exists && len(cfg.Peers) > 0 {
		configuration, err := initialConfiguration(cfg.Peers, g.member)
		if err != nil {
			return err
		}
		if err := raft.BootstrapCluster(config, g.logs, g.logs, g.snapshots, g.transport, configuration); err != nil {
			return err
		}
	}
	if err := h.stored.put(storedReplica{Group: g.id, Member: g.member, HasData: true}); err != nil {
		return err
	}
	if g.raft, err = raft.NewRaft(config, g.applier, raftLog{g.logs, g.checkProposalTerm}, g.logs, g.snapshots, g.transport); err != nil {
		return err
	}
	g.logs.canSyncAsync = func() bool { return g.raft.State() == raft.Leader && len(g.lease.currentVoters()) > 1 }
	g.transport.raft.Store(g.raft)
	g.logs.ready.Store(true)
	g.raft.RegisterObserver(raft.NewObserver(g.events, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))
	g.running.Go(g.proposeLoop)
	g.running.Go(g.watchLeadership)
	g.running.Go(g.compactLoop)
	if slices.Equal(g.voters(), []MemberID{g.member}) {
		// No other member can be the leader, so there is nothing to wait for. The new leader may fail on a log entry
		// before campaign returns. Like any later failure, that is reported through Err and Config.ReplicaFailed.
		if err := g.campaign(); g.Err() == nil {
			return err
		}
		return nil
	}
	if parentLeader == g.member {
		g.running.Go(g.campaignInChild)
	}
	return nil
}

// campaign starts an election without waiting for the heartbeat timeout.
func (g *RaftGroup) campaign() error {
	_, err := g.transport.handle(g.ctx, &raft.TimeoutNowRequest{RPCHeader: rpcHeader(g.member)}, nil)
	return err
}

func (g *RaftGroup) raftConfig() *raft.Config {
	t := g.host.cfg.Timing
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(g.member)
	config.HeartbeatTimeout, config.ElectionTimeout = t.Heartbeat, t.Election
	config.LeaderLeaseTimeout = t.Heartbeat
	config.CommitTimeout = t.Commit
	config.MaxAppendEntries = entriesPerMessage
	config.BatchApplyCh = true // buffer proposals, so that proposers do not wait for Raft
	config.TrailingLogs = 1    // logStore decides how much of the log to keep
	config.SnapshotInterval = 24 * time.Hour
	config.SnapshotThreshold = math.MaxUint64 // compactLoop triggers snapshots
	config.NoSnapshotRestoreOnStart = true    // the state is already on disk
	config.ShutdownOnRemove = false
	config.NoLegacyTelemetry = true
	config.NotifyCh = g.notify
	config.Logger = newRaftLogger(g.log)
	return config
}

// initialConfiguration returns the Raft configuration of a new Raft group.
func initialConfiguration(peers []object.NodeID, self MemberID) (raft.Configuration, error) {
	var c raft.Configuration
	member := false
	for _, p := range peers {
		member = member || MemberID(p) == self
		c.Servers = append(c.Servers, voter(MemberID(p)))
	}
	if !member {
		return c, fmt.Errorf("member %q is not among the peers of the new Raft group", self)
	}
	return c, nil
}

// voter returns the Raft configuration entry of a voting member.
func voter(m MemberID) raft.Server {
	return raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(m), Address: raft.ServerAddress(m)}
}

// enter registers a task that stop must wait for. It returns false if the replica is stopping. Otherwise the caller
// must call running.Done.
func (g *RaftGroup) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopping {
		return false
	}
	g.running.Add(1)
	return true
}

// fail stops the replica because of an error. It may be called on any goroutine.
func (g *RaftGroup) fail(err error) {
	g.mu.Lock()
	if g.stopping {
		g.mu.Unlock()
		return
	}
	g.stopping, g.err = true, err
	g.mu.Unlock()
	g.log.Error("stopping replica after an error", "error", err)
	g.cancel()
	g.markDead()
	g.host.cfg.ReplicaFailed(err)
	go func() { _ = g.stop() }()
}

func (g *RaftGroup) markDead() { g.deadOnce.Do(func() { close(g.dead) }) }

// stop shuts down the replica and waits for its goroutines.
func (g *RaftGroup) stop() error {
	g.stopOnce.Do(func() {
		g.mu.Lock()
		g.stopping = true
		g.mu.Unlock()
		g.cancel()
		g.queue.close()
		done := make(chan struct{})
		go func() {
			defer close(done)
			if g.raft != nil {
				_ = g.raft.Shutdown().Error()
			}
		}()
		wait := stopTimeout
		if g.Err() != nil { // goroutines may be stuck in the failed store
			wait = failedStopTimeout
		}
		timer := time.NewTimer(wait)
		defer timer.Stop()
		select {
		case <-done:
		case <-timer.C:
			if g.Err() == nil {
				g.stopErr = fmt.Errorf("timed out shutting down Raft group %d", g.id)
			}
		}
		g.markDead()
		g.logs.close()
		if g.lease != nil {
			g.lease.end(g.lease.state.Load().term)
		}
		if !waitFor(&g.running, wait) && g.stopErr == nil && g.Err() == nil {
			g.stopErr = fmt.Errorf("timed out waiting for the goroutines of Raft group %d", g.id)
		}
	})
	return g.stopErr
}

// waitFor waits for wg, and returns false after a timeout.
func waitFor(wg *sync.WaitGroup, limit time.Duration) bool {
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// awaitFuture waits for a Raft future. Raft never completes some futures when it shuts down. In that case
// awaitFuture returns ErrStopped and leaks a goroutine.
func (g *RaftGroup) awaitFuture(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-g.dead:
		return g.stoppedError()
	}
}

// requestCompaction is called by the log store when the log has grown enough to be compacted.
func (g *RaftGroup) requestCompaction() {
	select {
	case g.compactNeeded <- struct{}{}:
	default:
	}
}

func (g *RaftGroup) compactLoop() {
	for {
		select {
		case <-g.compactNeeded:
		case <-g.ctx.Done():
			return
		}
		if err := g.Compact(g.ctx); err != nil && g.ctx.Err() == nil {
			g.log.Warn("could not compact the Raft log; retrying", "error", err)
			g.requestCompaction()
		}
		timer := time.NewTimer(minCompactInterval)
		select {
		case <-timer.C:
		case <-g.ctx.Done():
			timer.Stop()
			return
		}
	}
}

// Compact syncs the state and truncates the log now.
func (g *RaftGroup) Compact(ctx context.Context) error {
	err := g.awaitFuture(ctx, g.raft.Snapshot())
	if !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	// Raft has applied nothing since it started from the snapshot that snapshotStore.advance keeps in memory.
	record := g.snapshots.newest()
	if record == nil || planted.Is(planted.KeptLog) {
		return nil
	}
	if err := g.host.cfg.State.Sync(ctx); err != nil {
		return err
	}
	if err := g.snapshots.commitLocal(*record); err != nil {
		return err
	}
	return g.logs.DeleteRange(0, record.Index)
}

// waitForApplyBacklog blocks while too many committed entries are unapplied.
func (g *RaftGroup) waitForApplyBacklog(ctx context.Context) error {
	commit := g.raft.CommitIndex()
	if g.logs.bytesBetween(g.AppliedIndex(), commit) <= maxApplyBacklogBytes {
		return nil
	}
	return g.WaitApplied(ctx, commit)
}

// ID returns the ID of the Raft group.
func (g *RaftGroup) ID() object.RaftGroupID { return g.id }

// Done returns a channel that is closed when the replica has stopped. Err returns the cause.
func (g *RaftGroup) Done() <-chan struct{} { return g.dead }

// Err returns the error that stopped the replica. It returns nil while the replica runs and after a normal Close.
func (g *RaftGroup) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}
