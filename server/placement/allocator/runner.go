package allocator

import (
	"cmp"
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
	// followerRoundInterval is the pause between the probes of a node that follows the oracle's leader.
	followerRoundInterval = 3 * time.Second
	probeTimeout          = 2 * time.Second
	updateTimeout         = 5 * time.Second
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
	// FollowsOracle reports whether this node has a replica of the oracle that is in contact with a leader.
	FollowsOracle func() bool
	// Probe asks a node, which may be this one, for its report.
	Probe func(ctx context.Context, node object.NodeID) (Report, error)
	// DiskFull reports whether a node lacks disk space.
	DiskFull func(object.NodeID) bool
	// Usage measures the size and load of the whole cluster.
	Usage func(context.Context) (catalog.Weights, error)
	// PinnedGroup returns the ID of the placement group of a pin, or "" if this node does not know it.
	PinnedGroup func(catalog.PinnedGroup) object.ID
	// DepartureTimeout is how long a node may take to remove itself. See Removable.
	DepartureTimeout time.Duration
	Logger           *slog.Logger
}

// Report is a node's answer to a probe.
type Report struct {
	Leads []Leader `json:"leads"`
	// Failed lists the Raft groups whose replicas on the node have stopped with an error.
	Failed []object.RaftGroupID `json:"failed,omitempty"`
}

// Runner applies Decide to the cluster while this node leads the oracle. It is safe for concurrent use.
type Runner struct {
	cfg Config

	// Only Run uses these fields.
	liveness       livenessTracker
	usage          usageWindow
	failed         map[Replica]time.Time // as of the latest probes
	pending        map[stepKey]pendingStep
	removableSince map[object.NodeID]time.Time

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
	for _, action := range []string{
		AddReplica, RemoveReplica, MoveReplica, CancelMove, SplitRaftGroup, AddPartitions, MoveLeader, RemoveNode, MoveDatabase, MoveGroup, RecordWeights,
	} {
		r.started[action] = 0
	}
	return r
}

// Run probes the nodes and starts steps once a second, until ctx ends. A node that only follows the oracle's leader also
// probes, so that changes of the leader do not postpone repairs.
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
			if r.cfg.FollowsOracle() && time.Since(r.liveness.lastRound) >= followerRoundInterval {
				r.observe(ctx)
			}
			continue
		}
		if term != lastTerm {
			lastTerm, r.pending, r.removableSince = term, nil, nil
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
	s := r.observe(ctx)
	decide := func(snap *catalog.Snapshot) Plan {
		s.Cluster, s.Partitions, s.Slots = &snap.Cluster, snap.Partitions, snap.Slots
		s.Databases, s.PinnedGroups = databasesOf(snap), r.pinnedGroupsOf(snap)
		s.Departing = r.departing(s)
		return Decide(s)
	}
	plan := decide(r.cfg.Catalog.Catalog())
	if len(plan.Started) > 0 || plan.CleanedUp {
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
	r.publish(term, plan, s.Now)
}

func databasesOf(snap *catalog.Snapshot) map[object.OID]Database {
	databases := map[object.OID]Database{0: {"the initial database", snap.DatabaseSlot(0)}}
	for _, d := range snap.Databases() {
		databases[d.OID] = Database{"database " + d.Name, snap.DatabaseSlot(d.OID)}
	}
	return databases
}

func (r *Runner) pinnedGroupsOf(snap *catalog.Snapshot) map[catalog.PinnedGroup]PlacementGroup {
	groups := make(map[catalog.PinnedGroup]PlacementGroup)
	for _, pin := range snap.Cluster.GroupPins {
		if t := snap.Groups.Get(pin.Group.Kind()); t != nil {
			id := r.cfg.PinnedGroup(pin.Group)
			groups[pin.Group] = PlacementGroup{
				Description: "a placement group of " + t.ForPolicy().Placement.Group.Name,
				Suits:       func(p *catalog.Partition) bool { return id != "" && snap.CanDedicate(id, pin.Node, p) },
			}
		}
	}
	return groups
}

// sampleUsage adds a sample to the window if one is due.
func (r *Runner) sampleUsage(ctx context.Context) {
	c, now := &r.cfg.Catalog.Catalog().Cluster, time.Now()
	if r.usage.due(now, c.Settings.AutoSplitDelay) {
		if sample, err := r.cfg.Usage(ctx); err == nil {
			r.usage.add(now, sample)
		}
	}
}

// observe probes all nodes concurrently, and returns the fields of a State that are not in the catalog. If two nodes claim
// to lead a Raft group, the higher term wins.
func (r *Runner) observe(ctx context.Context) State {
	nodes := r.cfg.Catalog.Catalog().Cluster.Members()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	reports, errs := make([]Report, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() { reports[i], errs[i] = r.cfg.Probe(ctx, node) })
	}
	r.sampleUsage(ctx)
	calls.Wait()
	s := State{Leaders: make(map[object.RaftGroupID]Leader), Failed: make(map[Replica]time.Time), Samples: r.usage.samples, Now: time.Now()}
	s.DiskFull = make(map[object.NodeID]bool)
	responded := make(map[object.NodeID]bool)
	for i, node := range nodes {
		responded[node] = errs[i] == nil
		s.DiskFull[node] = r.cfg.DiskFull(node)
		for _, l := range reports[i].Leads {
			if l.Term >= s.Leaders[l.RaftGroup].Term {
				s.Leaders[l.RaftGroup] = l
			}
		}
		for _, g := range reports[i].Failed {
			s.Failed[Replica{g, node}] = cmp.Or(r.failed[Replica{g, node}], s.Now)
		}
	}
	s.Liveness, r.failed = r.liveness.observe(s.Now, responded), s.Failed
	return s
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
