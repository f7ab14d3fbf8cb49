package allocator

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	roundInterval = time.Second
	probeTimeout  = 2 * time.Second
	updateTimeout = 5 * time.Second
	// blockedLogDelay is how long a step must be blocked before a warning is logged. Nodes that start together need a
	// moment until all of them respond.
	blockedLogDelay = 10 * time.Second
)

// Catalog reads and changes the cluster record. oracle.Cache implements it.
type Catalog interface {
	Catalog() *catalog.Snapshot
	UpdateCluster(ctx context.Context, edit func(snap *catalog.Snapshot, next *catalog.Cluster) error) error
}

// Config holds the dependencies of a Runner. All fields are required.
type Config struct {
	Catalog Catalog
	// LeadsOracle reports whether this node leads the oracle, and in which term.
	LeadsOracle func() (term uint64, leading bool)
	// Probe asks a node, which may be this one, for the Raft groups that it leads.
	Probe  func(ctx context.Context, node object.NodeID) ([]Leader, error)
	Logger *slog.Logger
}

// Runner applies Decide to the cluster while this node leads the oracle. It is safe for concurrent use.
type Runner struct {
	cfg Config

	// Only Run uses these fields.
	liveness livenessTracker
	pending  map[stepKey]pendingStep

	mu      sync.Mutex // guards the fields below
	term    uint64     // the oracle's term in which steps was computed; 0 if there is none
	steps   []Step
	started map[string]int64
}

// stepKey identifies a pending step across rounds. It omits the description, because the best node for a step that has
// not started may change.
type stepKey struct {
	action, reason string
	raftGroup      object.RaftGroupID
}

type pendingStep struct {
	since        time.Time
	blockedSince time.Time // zero if the step is not blocked
	logged       bool      // a warning has been logged since blockedSince
}

// NewRunner returns a Runner that does nothing until Run is called.
func NewRunner(cfg Config) *Runner {
	r := &Runner{cfg: cfg, started: make(map[string]int64)}
	for _, action := range []string{AddReplica, RemoveReplica, MoveReplica, CancelMove, SplitRaftGroup, AddPartitions, MoveLeader, RemoveNode} {
		r.started[action] = 0
	}
	return r
}

// Run probes the nodes and starts steps once a second, until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	ticker := time.NewTicker(roundInterval)
	defer ticker.Stop()
	for lastTerm := uint64(0); ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		term, leading := r.cfg.LeadsOracle()
		if !leading {
			continue
		}
		if term != lastTerm {
			lastTerm, r.liveness, r.pending = term, livenessTracker{}, nil
		}
		r.round(ctx, term)
	}
}

// Steps returns the pending steps as of the latest round. It reports false if this node does not lead the oracle, or
// has not completed a round as its leader. The caller must not modify the result.
func (r *Runner) Steps() ([]Step, bool) {
	r.mu.Lock()
	term, steps := r.term, r.steps
	r.mu.Unlock()
	if term == 0 || !r.leads(term) {
		return nil, false
	}
	return steps, true
}

// Started returns the number of steps that this node has started, by action.
func (r *Runner) Started() map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.started)
}

func (r *Runner) leads(term uint64) bool {
	current, leading := r.cfg.LeadsOracle()
	return leading && current == term
}

var errNotLeader = errors.New("this node no longer leads the oracle")

func (r *Runner) round(ctx context.Context, term uint64) {
	responded, leaders := r.probe(ctx, r.cfg.Catalog.Catalog().Cluster.Members())
	now := time.Now()
	liveness := r.liveness.observe(now, responded)
	decide := func(snap *catalog.Snapshot) Plan {
		return Decide(State{Cluster: &snap.Cluster, Partitions: snap.Partitions, Slots: snap.Slots, Liveness: liveness, Leaders: leaders, Now: now})
	}
	plan := decide(r.cfg.Catalog.Catalog())
	if len(plan.Started) > 0 {
		updateCtx, cancel := context.WithTimeout(ctx, updateTimeout)
		defer cancel()
		err := r.cfg.Catalog.UpdateCluster(updateCtx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
			if !r.leads(term) { // a deposed leader may be cut off from nodes that are fine
				return errNotLeader
			}
			plan = decide(snap)
			*next = *plan.Next
			return nil
		})
		if err != nil {
			if ctx.Err() == nil && r.leads(term) {
				r.cfg.Logger.Warn("could not record the allocator's steps", "err", err)
			}
			return
		}
	}
	r.publish(term, plan, now)
}

// probe calls all nodes concurrently. If two nodes claim to lead a Raft group, the higher term wins.
func (r *Runner) probe(ctx context.Context, nodes []object.NodeID) (responded map[object.NodeID]bool, leaders map[object.RaftGroupID]Leader) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	reports, errs := make([][]Leader, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() { reports[i], errs[i] = r.cfg.Probe(ctx, node) })
	}
	calls.Wait()
	responded, leaders = make(map[object.NodeID]bool), make(map[object.RaftGroupID]Leader)
	for i, node := range nodes {
		responded[node] = errs[i] == nil
		for _, l := range reports[i] {
			if l.Term >= leaders[l.RaftGroup].Term {
				leaders[l.RaftGroup] = l
			}
		}
	}
	return responded, leaders
}

// publish logs the changes in a plan that has been recorded, and makes it the result of Steps.
func (r *Runner) publish(term uint64, plan Plan, now time.Time) {
	for _, s := range plan.Started {
		r.logger(s).Info("allocator step started")
	}
	pending := make(map[stepKey]pendingStep, len(plan.Pending))
	for i := range plan.Pending {
		s := &plan.Pending[i]
		key := stepKey{action: s.Action, reason: s.Reason}
		if s.RaftGroup != nil {
			key.raftGroup = *s.RaftGroup
		}
		p, known := r.pending[key]
		if !known {
			p.since = now
		}
		switch {
		case s.State != Blocked:
			p.blockedSince, p.logged = time.Time{}, false
		case p.blockedSince.IsZero():
			p.blockedSince = now
		case !p.logged && now.Sub(p.blockedSince) >= blockedLogDelay:
			r.logger(*s).Warn("allocator step is blocked", "detail", s.Detail)
			p.logged = true
		}
		if pending[key] = p; s.Since.IsZero() {
			s.Since = p.since
		}
	}
	r.pending = pending

	r.mu.Lock()
	defer r.mu.Unlock()
	r.term, r.steps = term, plan.Pending
	for _, s := range plan.Started {
		r.started[s.Action]++
	}
}

func (r *Runner) logger(s Step) *slog.Logger {
	log := r.cfg.Logger
	if s.RaftGroup != nil {
		log = log.With("group", *s.RaftGroup)
	}
	return log.With("step", s.Description, "reason", s.Reason)
}
