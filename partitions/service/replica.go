package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/locality"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// raftGroupHandle is the subset of replication.Machine that a replica uses.
type raftGroupHandle interface {
	ID() object.RaftGroupID
	Enqueue(term uint64, command []byte, cost time.Duration) (replication.Proposal, error)
	EnqueueSingleEntry(term uint64, commands []replication.AddressedCommand, cost time.Duration) (replication.Proposal, error)
	Read(ctx context.Context, fn func() error) error
	ReadBetweenBatches(ctx context.Context, fn func() error) error
	AdmitFollowerRead() bool
	LeaseCandidates() []object.NodeID
	ReadOnFollower(ctx context.Context, fn func() error) error
	ReadStale(maxStaleness time.Duration, fn func() error) error
	Hold(ctx context.Context, limit time.Duration, fn func() error) (*replication.VisibilityHold, error)
	ReadAt(ctx context.Context, at hlc.Timestamp, wait time.Duration, fn func() error) error
	Timestamp() hlc.Timestamp
	AdvanceClock(ctx context.Context, t hlc.Timestamp) error
	Roles() (roles <-chan replication.Role, stop func())
	CheckOwned() error
	IsLeader() bool
	Role() replication.Role
	Leader() object.NodeID
	Status() replication.Status
}

// replica is this node's copy of one partition.
type replica struct {
	id      object.PartitionID
	cfg     *Config
	machine *state.Machine
	arrived broadcast.Signal
	backlog lockQueueBacklog
	// The fields below refer to the replica's Raft group. They are set once, before the replica serves requests.
	group           raftGroupHandle
	admission       *logAdmission
	origins         *locality.Counters // counts requests by originating node
	locks           *raftGroupLocks
	inSameRaftGroup func(object.PartitionID) bool // reports whether another partition is in this Raft group

	lockWaits *atomic.Int64 // node-wide count of requests that waited for locks

	inheritMu     sleeplock.Mutex
	inheritedTerm uint64 // last term in which inheritQueue ran; guarded by inheritMu

	observationsMu sleeplock.Mutex
	observations   map[object.TransactionID]*txnRecoverySchedule // guarded by observationsMu; see recovery.go

	switchGate     switchGate
	closed         atomic.Bool // see Service.CloseRaftGroup
	blockedWriters atomic.Bool // writers are or were recently blocked for a move; see move_backpressure.go
	parked         atomic.Int64
	answered       atomic.Uint64
	rejected       atomic.Uint64
	rate           rateMeter
	tableLoad      tableLoadMeter
	readReports    readReports
}

// propose proposes a command to the log. See logAdmission.propose.
func (r *replica) propose(ctx context.Context, encoded []byte, body command.Body) (admittedEntry, error) {
	return r.admission.propose(ctx, r.group, anyTerm, r.id, encoded, body, r.machine.Cost(body))
}

// execute executes a command through the log. encoded is the complete encoded command, and body is its decoded
// payload. The caller sets resent if an earlier attempt may already be in the log. The leader must then not
// reject the command without proposing it, because the earlier attempt may have taken effect and only the log can
// tell.
func (r *replica) execute(ctx context.Context, from object.NodeID, encoded []byte, body command.Body, resent bool) (_ any, err error) {
	if !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	if b, ok := body.(*command.SplitSlots); ok && b.Step == command.SplitCopy {
		return r.copySlots(ctx, encoded, b)
	}
	if b, ok := body.(*command.InstallTable); ok && r.machine.HasDescriptor(b.Table) {
		return &command.Result{}, nil // in the log, it would wait for the transactions that already use the descriptor
	}
	if !resent && r.postponesForSplit(body) {
		r.rejected.Add(1)
		return rpc.RejectedOutcome(body, &command.Rejection{Reason: command.Locked}), nil
	}
	r.origins.Record(from)
	// The waits for moves and large writes come before the row locks, so that they block no other request.
	if ready, err := r.awaitMovingObjects(ctx, body); err != nil {
		return nil, err
	} else if !ready && !resent {
		r.rejected.Add(1)
		return rpc.RejectedOutcome(body, &command.Rejection{Reason: command.NotArrived}), nil
	}
	if !resent {
		if unmatched := r.resultIfUnmatched(ctx, body); unmatched != nil {
			return unmatched, nil
		}
		if err := r.awaitLargeWrites(ctx, body); err != nil {
			return nil, err
		}
	}
	var pass *rowlocks.Request
	leaving, endMove := r.beginMove(body)
	defer endMove()
	if leaving != nil {
		pass, err = r.acquireMoveLocks(ctx, leaving, resent)
	} else {
		pass, err = r.acquireCommandLocks(ctx, resent, body)
	}
	var why rejectionError
	switch {
	case errors.As(err, &why) && !resent:
		r.rejected.Add(1)
		return rpc.RejectedOutcome(body, &command.Rejection{Reason: command.RejectionReason(why)}), nil
	case err != nil && why == 0:
		return nil, err
	}
	// The locks are held until the command is applied. A session that gets one of them next therefore reads its
	// writes.
	committed := false
	defer func() { r.releaseCommandLocks(pass, committed, err) }()
	// The command may use a lock that was revoked from another transaction. The revocation must be replicated first,
	// or that transaction could reclaim the lock from the next leader and commit too.
	if err := r.locks.awaitCheckpoint(ctx); err != nil {
		return nil, err
	}
	if leaving != nil && len(pass.IDs)+len(pass.Spans) < len(leaving.Objects)+len(leaving.Spans) {
		body = excludeLockedObjects(*leaving, pass)
		encoded = command.WithBody(encoded, body)
	}
	// The lock table is only in this leader's memory. The command names the term in which its locks were checked, so
	// that the state machine rejects it in the entry of any other term.
	if with := withCurrentGrant(body, pass); with != nil {
		encoded, body = command.WithBody(encoded, with), with
	}
	if with := r.withDependentLocks(body); with != nil {
		encoded, body = command.WithBody(encoded, with), with
	}
	proposed := body // the command that encoded holds
	if why != 0 || r.needsEvaluation(body, 1) {
		sent := []rpc.Command{{Partition: r.id, Encoded: encoded, Body: body}}
		if !resent {
			outcome, err := executeEvaluated(ctx, pass.Term(), []*replica{r}, sent)
			if err == nil {
				committed = rpc.Commits(body, outcome)
				r.recordExecuted(body, outcome)
			}
			return outcome, err
		}
		// An earlier attempt may have been applied, and a new evaluation would see its writes. Only ask for its outcome.
		probe := rpc.OutcomeProbes(sent)[0]
		encoded, proposed = probe.Encoded, probe.Body
	} else if less := r.machine.LimitCost(body); less != nil {
		encoded, body, proposed = command.WithBody(encoded, less), less, less
	}
	cost := r.machine.Cost(proposed)
	if table := backlogTable(proposed, cost); table != 0 && !resent {
		if err := r.backlog.add(ctx, table, cost); err != nil {
			return nil, err
		}
		defer r.backlog.remove(table, cost)
	}
	e, err := r.admission.propose(ctx, r.group, pass.Term(), r.id, encoded, proposed, cost)
	if errors.Is(err, replication.ErrTooLarge) {
		return errorOutcome(body, pgerror.New(pgerror.ProgramLimitExceeded,
			"command of %d bytes does not fit in a log entry", len(encoded))), nil
	}
	if err != nil {
		return nil, err
	}
	outcome, err := e.result(ctx)
	if pending, ok := outcome.(*state.PendingCommand); ok && err == nil {
		defer e.finishAfter(pending)
		if outcome, err = r.awaitQueued(ctx, pending); err != nil {
			// The command stays in the queue and may still execute, so it needs locks that outlast this call.
			r.locks.Inherit(r.queuedLocks(pending))
		}
	}
	if err != nil {
		return nil, err
	}
	// The outcome belongs to body. A probe looks like a complete transaction, even if body is only one staged part.
	committed = rpc.Commits(body, outcome)
	r.recordExecuted(body, outcome)
	return r.checkStagedBatch(body, outcome), nil
}

// awaitMovingObjects waits for a limited time until the objects that a command refers to have finished moving to
// this partition. It reports whether they all have.
func (r *replica) awaitMovingObjects(ctx context.Context, body command.Body) (bool, error) {
	if !mayAwait(body) {
		return true, nil
	}
	return r.park(ctx, func() (bool, error) { return r.awaiting(body) })
}

// recordExecuted updates the statistics for a command that has an outcome.
func (r *replica) recordExecuted(body command.Body, outcome any) {
	r.tableLoad.recordCommand(body)
	r.answered.Add(1)
	if rpc.RejectionOf(outcome) != nil {
		r.rejected.Add(1)
	}
}

// awaitQueued waits for the outcome of a command in the lock queue. An error means that the outcome is unknown: the
// command may still be queued, or the caller may have to fetch its outcome from another replica.
func (r *replica) awaitQueued(ctx context.Context, pending *state.PendingCommand) (any, error) {
	defer waits.Begin(ctx, waits.RowLock).End()
	r.lockWaits.Add(1)
	roles, stop := r.group.Roles()
	defer stop()
	for {
		select {
		case <-pending.Done():
			if outcome := pending.Outcome(); outcome != nil {
				return outcome, nil
			}
			return nil, fmt.Errorf("replica was replaced while a command was waiting: %w", transport.ErrInterrupted)
		case <-ctx.Done():
			return nil, fmt.Errorf("command is still waiting for a lock: %w: %w", transport.ErrInterrupted, ctx.Err())
		case role := <-roles:
			if !role.Leading {
				return nil, fmt.Errorf("leadership was lost while a command was waiting: %w", transport.ErrInterrupted)
			}
		}
	}
}

func errorOutcome(body command.Body, failure *pgerror.Error) any {
	if _, ok := body.(*command.Prepare); ok {
		return &command.Vote{Err: failure}
	}
	return &command.Result{Err: failure}
}

func (r *replica) notLeader() error { return &transport.NotLeader{Leader: r.group.Leader()} }

// mayAwait reports whether a command may refer to objects that are still moving to this partition.
func mayAwait(body command.Body) bool {
	switch b := body.(type) {
	case *command.Write:
		return anyVersion(b.Targets)
	case *command.Prepare:
		for i := range b.Part.Effects {
			if b.Part.Effects[i].Version > 0 {
				return true
			}
		}
		for _, w := range b.Part.Writes {
			if anyVersion(w.Targets) {
				return true
			}
		}
	}
	return false
}

func anyVersion(targets []command.Target) bool {
	for i := range targets {
		if targets[i].Version > 0 {
			return true
		}
	}
	return false
}

// awaiting reports whether a command would be rejected with command.NotArrived, because one of its objects is still
// moving to this partition.
func (r *replica) awaiting(body command.Body) (bool, error) {
	switch b := body.(type) {
	case *command.Write:
		return r.machine.AwaitsArrival(b)
	case *command.Prepare:
		for _, w := range b.Part.Writes {
			if waits, err := r.machine.AwaitsArrival(w); waits || err != nil {
				return waits, err
			}
		}
		return r.awaitingEffects(b.Part.Effects)
	}
	return false, nil
}

func (r *replica) awaitingEffects(effects []command.Effect) (bool, error) {
	w := command.Write{Kind: command.Update}
	for i := range effects {
		e := &effects[i]
		if e.Version == 0 {
			continue
		}
		w.Table, w.Targets = e.ID.Table(), append(w.Targets[:0], e.Target)
		if waits, err := r.machine.AwaitsArrival(&w); waits || err != nil {
			return waits, err
		}
	}
	return false, nil
}

// park waits for moving objects to arrive. It calls the awaiting callback at the start and after every arrival, and
// returns true once the callback returns false. It gives up and returns false after Config.ParkedTime, or
// immediately if Config.MaxParked requests are already waiting.
func (r *replica) park(ctx context.Context, awaiting func() (bool, error)) (ready bool, err error) {
	var timeout <-chan time.Time
	for {
		arrived := r.arrived.Wait()
		blocked, err := awaiting()
		if err != nil || !blocked {
			return !blocked, err
		}
		if timeout == nil {
			if r.parked.Add(1) > int64(r.cfg.MaxParked) {
				r.parked.Add(-1)
				return false, nil
			}
			defer r.parked.Add(-1)
			defer waits.Begin(ctx, waits.Move).End()
			timer := time.NewTimer(r.cfg.ParkedTime)
			defer timer.Stop()
			timeout = timer.C
		}
		select {
		case <-arrived:
		case <-timeout:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

func (r *replica) status(node object.NodeID, tables []object.TableID) rpc.Status {
	gs := r.group.Status()
	s := rpc.Status{
		Partition: r.id, Node: node, Leader: gs.Role.Leader, Leading: gs.Role.Leading,
		Applied: gs.AppliedIndex, CommandsPerSecond: r.rate.perSecond(), Commands: r.answered.Load(),
		UnbuiltIndexes: r.machine.PendingIndexBuilds(), Outgoing: r.machine.Outgoing(), Parked: int(r.parked.Load()), Rejected: r.rejected.Load(),
		Tables: make(map[object.TableID]rpc.Size),
	}
	for _, peer := range gs.Replicas {
		s.Replicas = append(s.Replicas, peer.Node)
	}
	for table, size := range r.machine.Sizes(tables...) {
		s.Markers += size.Markers
		if size.Objects > 0 {
			s.Tables[table] = rpc.Size{Objects: size.Objects, Bytes: size.Bytes}
			s.Size.Objects += size.Objects
			s.Size.Bytes += size.Bytes
		}
	}
	if gs.Err != nil {
		s.Failed = gs.Err.Error()
	}
	return s
}

// rateMeter computes the growth rate of a counter from its most recent samples.
type rateMeter struct {
	mu      sync.Mutex
	samples [6]uint64 // ring buffer with one sample per second; guarded by mu
	times   [6]time.Time
	next    int
}

func (r *rateMeter) sample(now time.Time, count uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples[r.next%len(r.samples)], r.times[r.next%len(r.samples)] = count, now
	r.next++
}

func (r *rateMeter) perSecond() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next < 2 {
		return 0
	}
	last := (r.next - 1) % len(r.samples)
	first := 0
	if r.next > len(r.samples) {
		first = r.next % len(r.samples)
	}
	seconds := r.times[last].Sub(r.times[first]).Seconds()
	if seconds <= 0 {
		return 0
	}
	return float64(r.samples[last]-r.samples[first]) / seconds
}
