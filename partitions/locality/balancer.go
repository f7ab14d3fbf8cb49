package locality

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

const (
	// windowLength is the period of traffic that a decision is based on. It is longer than a burst, such as one
	// batch or the backlog after a disk stall. It is short enough that clients which have moved do not pay for the
	// extra hop for long.
	windowLength = 3 * time.Second
	// maxTickGap is the longest acceptable gap between two ticks, which normally come once a second. A longer gap
	// means that this node stalled, so the counts are unreliable and are discarded.
	maxTickGap = 2500 * time.Millisecond
	// minShare is the fraction of all commands that another node must have sent to become the leader. With one half,
	// leadership would flap between two equally busy nodes. Two thirds requires a real shift in traffic.
	minShare = 2.0 / 3
	// minRate is how many commands per second the other node must have sent. The extra hop costs a few
	// hundred microseconds per command, and a transfer stalls the Raft group for tens of milliseconds. At this
	// rate, a transfer pays off within seconds.
	minRate = 20
	// minTenure is how long this node must have been the leader before it transfers leadership. The first
	// seconds are not representative: they bring the commands that the leader change delayed, from whichever node
	// noticed it first.
	minTenure = 5 * time.Second
	// maxAckAge is the maximum age of the other node's last Raft acknowledgement. At minRate, acknowledgements
	// arrive continuously. Even slow heartbeats arrive this often.
	maxAckAge = 2 * time.Second
	// maxLagFraction is how far the other node's log may lag, as a fraction of the entries appended in the last
	// second. A lag of lagAllowance entries is always accepted. The node must catch up fully before it can lead, and
	// no commands are accepted until then.
	maxLagFraction = 0.1
	lagAllowance   = 16
	// LockDrainTimeout is how long a leadership transfer waits for transactions to release their row locks. New
	// transactions wait during that time. After a timeout an optional transfer is canceled, because the new leader may
	// fail to copy the locks, and an extra hop is better than that.
	LockDrainTimeout = 500 * time.Millisecond
	// leaderTransferTimeout limits one leadership transfer. Raft itself gives up after an election timeout.
	leaderTransferTimeout = 5 * time.Second
	// minCooldown is the minimum time between two leadership transfers of one Raft group by this node. The cooldown
	// doubles, up to maxCooldown, for each transfer that follows within cooldownResetAfter. Clients that alternate
	// between nodes, or a node that keeps losing the leadership, therefore soon cause at most one transfer in five
	// minutes. Failed transfers also count, because they disable lease reads for the rest of the term.
	minCooldown = 30 * time.Second
	maxCooldown = 5 * time.Minute
	// cooldownResetAfter is the time without transfers after which the cooldown returns to minCooldown. It is longer
	// than two cooldowns, so two nodes that pass the leadership back and forth do not reset theirs.
	cooldownResetAfter = 3 * maxCooldown
	// dominanceMemory is how long a leader stays away from the preferred node after one node has sent most commands.
	// Short pauses of that node's clients therefore cause no transfer.
	dominanceMemory = 30 * time.Second
	// minReadyTicks is for how many ticks the preferred leader must have kept up. A node that has just restarted may
	// still be applying its log.
	minReadyTicks = 3
	// evacuationInterval is the time between two attempts of a draining node to give up its leadership.
	evacuationInterval = 3 * time.Second
	// maxOrigins limits the number of nodes that are counted separately. A Raft group has fewer voters than this.
	maxOrigins = 64
)

// RaftGroup is the subset of replication.RaftGroup that Balancer uses.
type RaftGroup interface {
	Role() replication.Role
	Status() replication.Status
	TransferLeadership(ctx context.Context, to object.NodeID) error
}

// Config configures a Balancer.
type Config struct {
	Self object.NodeID
	// IgnoreTraffic keeps leadership from moving to the node that sends the most commands.
	IgnoreTraffic bool
	// Unreachable reports whether the other nodes cannot connect to this one, which then gives up its leadership. It may be nil.
	Unreachable func() bool
	// Cluster returns the current cluster record, which has the preferred leaders and the states of the nodes. It may
	// be nil.
	Cluster func() *catalog.Cluster
	Logger  *slog.Logger
}

// Balancer tracks which nodes send commands to the Raft groups that this node leads, and transfers their leadership.
type Balancer struct {
	cfg Config

	ctx     context.Context // canceled by Close
	stop    context.CancelFunc
	running sync.WaitGroup // running transfers; added to only under mu and before Close

	mu         sync.Mutex // guards the fields below
	raftGroups map[object.RaftGroupID]*leadershipTracker
	closed     bool
}

// NewBalancer returns a balancer without Raft groups. The caller must call Tick once a second from a single
// goroutine, and Close when done.
func NewBalancer(cfg Config) *Balancer {
	l := &Balancer{cfg: cfg, raftGroups: make(map[object.RaftGroupID]*leadershipTracker)}
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l
}

// Add registers a Raft group and returns the counters in which the caller must record its commands. Adding the same
// Raft group again returns the same counters.
func (l *Balancer) Add(id object.RaftGroupID, g RaftGroup, t *rowlocks.Table) *Counters {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.raftGroups[id]
	if s == nil {
		s = &leadershipTracker{id: id, group: g, locks: t}
		l.raftGroups[id] = s
	}
	return &s.origins
}

// Remove forgets a Raft group.
func (l *Balancer) Remove(id object.RaftGroupID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.raftGroups, id)
}

// Tick decides, for each Raft group that this node leads, whether to transfer leadership.
func (l *Balancer) Tick(now time.Time) {
	l.mu.Lock()
	trackers := slices.Collect(maps.Values(l.raftGroups))
	l.mu.Unlock()
	cluster := new(catalog.Cluster)
	if l.cfg.Cluster != nil {
		cluster = l.cfg.Cluster()
	}
	for _, s := range trackers {
		if !s.observe(now) {
			continue
		}
		if p, transfer := chooseTransfer(s.transferInputs(&l.cfg, cluster, now)); transfer && !s.transferring.Load() {
			l.startTransfer(s, p, now)
		}
	}
}

// startTransfer starts a leadership transfer in the background.
func (l *Balancer) startTransfer(s *leadershipTracker, p transferCandidate, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	s.cooldown.begin(now)
	s.transferring.Store(true)
	l.running.Go(func() {
		defer s.transferring.Store(false)
		log := l.cfg.Logger.With("group", s.id, "to", p.node)
		defer s.locks.Resume()
		select {
		case <-s.locks.Drain():
		case <-time.After(LockDrainTimeout):
			if p.cause == traffic || p.cause == preference { // otherwise the new leader copies or reclaims the remaining locks
				log.Info("leadership transfer skipped because transactions hold locks")
				return
			}
		case <-l.ctx.Done():
			return
		}
		switch p.cause {
		case traffic:
			log.Info("transferring leadership to the node that sends most commands",
				"share", math.Round(p.share*100)/100, "per_second", math.Round(p.perSecond))
		case preference, pinnedMove:
			log.Info("transferring leadership to the preferred leader")
		case evacuation:
			log.Info("transferring leadership because this node is draining or being decommissioned")
		case unreachable:
			log.Info("transferring leadership because the other nodes cannot connect to this node")
		}
		ctx, cancel := context.WithTimeout(l.ctx, leaderTransferTimeout)
		defer cancel()
		if err := s.group.TransferLeadership(ctx, p.node); err != nil && l.ctx.Err() == nil {
			log.Info("could not transfer leadership", "err", err)
		}
	})
}

// Close cancels running transfers and prevents new ones. It is idempotent. Call it before the node drains its Raft
// groups at shutdown.
func (l *Balancer) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.stop()
	l.running.Wait()
}

// leadershipTracker holds the traffic statistics and transfer state of one Raft group.
type leadershipTracker struct {
	id           object.RaftGroupID
	group        RaftGroup
	locks        *rowlocks.Table
	origins      Counters
	transferring atomic.Bool // true while a leadership transfer is running

	// Only the goroutine that calls Tick uses the fields below.
	term     uint64        // Raft term in which this node leads; 0 if it does not lead
	since    time.Time     // time of the first tick in this term
	lastTick time.Time     // time of the latest tick in this term
	window   trafficWindow // recent traffic in this term
	last     uint64        // last log index at the previous tick
	cooldown transferCooldown
	// dominated is the last time at which one node sent most commands.
	dominated time.Time
	// preferredReady is the number of consecutive ticks at which the preferred leader could have taken over.
	preferredReady int
}

// observe adds the traffic since the previous tick to the window. It returns false if this node does not lead.
func (s *leadershipTracker) observe(now time.Time) bool {
	role := s.group.Role()
	switch {
	case !role.Leading:
		s.term, s.window = 0, nil
		s.origins.reset()
		return false
	case role.Term != s.term:
		s.term, s.since, s.lastTick, s.window = role.Term, now, now, nil
		s.origins.reset()
	case now.Sub(s.lastTick) > maxTickGap:
		s.lastTick, s.window = now, nil
		s.origins.reset()
	case now.After(s.lastTick):
		s.window = s.window.with(trafficSample{took: now.Sub(s.lastTick), counts: s.origins.take()})
		s.lastTick = now
	}
	return true
}

// transferInputs must be called once for each tick at which this node leads.
func (s *leadershipTracker) transferInputs(cfg *Config, cluster *catalog.Cluster, now time.Time) transferInputs {
	o := transferInputs{
		self: cfg.Self, now: now, since: s.since, window: s.window, cooldown: s.cooldown, status: s.group.Status(),
		ignoreTraffic: cfg.IgnoreTraffic, unreachable: cfg.Unreachable != nil && cfg.Unreachable(), cluster: *cluster,
	}
	o.newEntries, s.last = o.status.LastIndex-s.last, o.status.LastIndex
	if g := cluster.RaftGroup(s.id); g != nil {
		o.preferred, o.pinned = g.PreferredLeader, g.LeaderPinned
	}
	if s.preferredReady++; !o.ready(o.preferred) {
		s.preferredReady = 0
	}
	p := s.window.busiestNode()
	o.ignoreTraffic = o.ignoreTraffic || cluster.Reserves(p.node) // that node should lead only its own placement groups
	if !o.ignoreTraffic && p.dominates() && (p.node == o.self || o.ready(p.node)) {
		s.dominated = now
	}
	o.dominated, o.preferredReady = s.dominated, s.preferredReady
	return o
}

// transferInputs holds the inputs of the decision whether to transfer leadership.
type transferInputs struct {
	self       object.NodeID
	now        time.Time
	since      time.Time // when this node became the leader
	window     trafficWindow
	cooldown   transferCooldown
	status     replication.Status
	newEntries uint64 // log entries appended in the last second

	ignoreTraffic  bool
	unreachable    bool
	cluster        catalog.Cluster
	preferred      object.NodeID // may be empty
	pinned         bool          // see catalog.RaftGroup.LeaderPinned
	preferredReady int           // see leadershipTracker
	dominated      time.Time     // see leadershipTracker
}

// transferCause is the reason for a leadership transfer.
type transferCause uint8

const (
	traffic     transferCause = iota // the other node sends most commands
	preference                       // the other node is the preferred leader
	evacuation                       // this node should not lead
	pinnedMove                       // MOVE ... TO NODE is waiting for the other node to lead
	unreachable                      // the other nodes cannot connect to this node
)

// transferCandidate is a possible new leader, with its share and rate of the commands in a window.
type transferCandidate struct {
	node      object.NodeID
	share     float64
	perSecond float64
	cause     transferCause
}

func (p transferCandidate) dominates() bool { return p.share >= minShare && p.perSecond >= minRate }

// chooseTransfer reports whether leadership should be transferred, and to which node.
func chooseTransfer(o transferInputs) (transferCandidate, bool) {
	if o.unreachable {
		return o.evacuate(unreachable)
	}
	if !o.mayLead(o.self) {
		return o.evacuate(evacuation)
	}
	if o.pinned && slices.ContainsFunc(o.cluster.NodePins(), func(p catalog.NodePin) bool { return p.Moving && p.Node == o.preferred }) {
		return transferCandidate{node: o.preferred, cause: pinnedMove}, o.ready(o.preferred) && o.now.Sub(o.cooldown.last) >= evacuationInterval
	}
	if o.now.Sub(o.since) < minTenure || !o.cooldown.over(o.now) || o.window.took() < windowLength {
		return transferCandidate{}, false
	}
	if o.pinned {
		return transferCandidate{node: o.preferred, cause: preference}, o.preferredReady >= minReadyTicks
	}
	if p := o.window.busiestNode(); !o.ignoreTraffic && p.dominates() && o.window.steady(p.node) && o.ready(p.node) {
		return p, true
	}
	return transferCandidate{node: o.preferred, cause: preference}, o.preferredReady >= minReadyTicks && o.now.Sub(o.dominated) >= dominanceMemory
}

// evacuate is chooseTransfer for a node that must give up its leadership.
func (o *transferInputs) evacuate(cause transferCause) (transferCandidate, bool) {
	to := o.successor()
	return transferCandidate{node: to, cause: cause}, to != "" && o.now.Sub(o.cooldown.last) >= evacuationInterval
}

// mayLead reports whether a node is neither draining nor leaving the cluster.
func (o *transferInputs) mayLead(node object.NodeID) bool {
	n := o.cluster.Node(node)
	return n == nil || n.State == catalog.NodeActive
}

// successor returns a node that could take over, if possible the preferred leader. It returns "" if there is none.
func (o *transferInputs) successor() object.NodeID {
	if o.ready(o.preferred) {
		return o.preferred
	}
	for _, r := range o.status.Replicas {
		if o.ready(r.Node) {
			return r.Node
		}
	}
	return ""
}

// ready reports whether node is another responsive, up-to-date voter that may lead and could take over immediately.
func (o *transferInputs) ready(node object.NodeID) bool {
	if node == o.self || !o.mayLead(node) {
		return false
	}
	behind := max(uint64(maxLagFraction*float64(o.newEntries)), lagAllowance)
	for _, r := range o.status.Replicas {
		if r.Node == node {
			return r.Voter && o.now.Sub(r.LastContact) <= maxAckAge && r.Match+behind >= o.status.LastIndex
		}
	}
	return false
}

// transferCooldown rate-limits this node's leadership transfers of one Raft group.
type transferCooldown struct {
	last  time.Time           // start of the last transfer; zero if there was none
	pause backoff.Exponential // minimum time from last to the next transfer
}

func (c *transferCooldown) begin(now time.Time) {
	if now.Sub(c.last) >= cooldownResetAfter {
		c.pause.Reset()
	}
	c.pause.Next(minCooldown, maxCooldown)
	c.last = now
}

func (c *transferCooldown) over(now time.Time) bool {
	return c.last.IsZero() || now.Sub(c.last) >= c.pause.Last()
}

// trafficSample holds the per-node command counts between two ticks.
type trafficSample struct {
	took   time.Duration
	counts []nodeCount
}

type nodeCount struct {
	node object.NodeID // "" stands for all nodes beyond maxOrigins
	n    uint64
}

// trafficWindow holds the latest samples, oldest first. It keeps just enough to cover windowLength.
type trafficWindow []trafficSample

func (w trafficWindow) with(s trafficSample) trafficWindow {
	w = append(w, s)
	for w.took()-w[0].took >= windowLength {
		w = w[1:]
	}
	return w
}

func (w trafficWindow) took() (sum time.Duration) {
	for _, s := range w {
		sum += s.took
	}
	return sum
}

// busiestNode returns the node that sent the most commands. The node ID is empty if there was no traffic or the
// node is not counted separately.
func (w trafficWindow) busiestNode() (p transferCandidate) {
	var highest, all uint64
	sums := make(map[object.NodeID]uint64)
	for _, s := range w {
		for _, c := range s.counts {
			all += c.n
			sums[c.node] += c.n
			if n := sums[c.node]; n > highest {
				p.node, highest = c.node, n
			}
		}
	}
	if highest == 0 {
		return transferCandidate{}
	}
	p.share, p.perSecond = float64(highest)/float64(all), float64(highest)/w.took().Seconds()
	return p
}

// steady reports whether node sent at least half of the commands in every sample. This rules out a total that is
// due to a single burst.
func (w trafficWindow) steady(node object.NodeID) bool {
	for _, s := range w {
		var n, all uint64
		for _, c := range s.counts {
			if all += c.n; c.node == node {
				n += c.n
			}
		}
		if 2*n < all {
			return false
		}
	}
	return true
}

// Counters counts a Raft group's commands and leader reads by originating node. The zero value is ready to use.
type Counters struct {
	list   atomic.Pointer[[]*originCounter] // at most maxOrigins elements; copied on write under mu
	others atomic.Uint64                    // total for the nodes that did not fit in list
	mu     sync.Mutex
}

type originCounter struct {
	node  object.NodeID
	count atomic.Uint64
}

// Record counts one request from a node. It runs for every command, so it takes a lock only for a node's first
// request.
func (o *Counters) Record(from object.NodeID) {
	if list := o.list.Load(); list != nil {
		for _, n := range *list {
			if n.node == from {
				n.count.Add(1)
				return
			}
		}
		if len(*list) >= maxOrigins {
			o.others.Add(1)
			return
		}
	}
	o.recordSlow(from)
}

// recordSlow counts one request from a node that may not be in the list yet.
func (o *Counters) recordSlow(from object.NodeID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var known []*originCounter
	if list := o.list.Load(); list != nil {
		known = *list
	}
	for _, n := range known {
		if n.node == from {
			n.count.Add(1)
			return
		}
	}
	if len(known) >= maxOrigins {
		o.others.Add(1)
		return
	}
	n := &originCounter{node: from}
	n.count.Add(1)
	list := append(known[:len(known):len(known)], n)
	o.list.Store(&list)
}

// take returns the counts and resets them to zero.
func (o *Counters) take() []nodeCount {
	counts := []nodeCount{{n: o.others.Swap(0)}}
	if list := o.list.Load(); list != nil {
		for _, n := range *list {
			counts = append(counts, nodeCount{node: n.node, n: n.count.Swap(0)})
		}
	}
	return counts
}

// reset discards all counts and the list of nodes.
func (o *Counters) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list.Store(nil)
	o.others.Store(0)
}
