package partitions

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// Leadership follows the traffic. If a Raft group's clients are on another node than its leader, every command
// needs an extra network hop. Raft groups with different leaders also cannot share messages or disk syncs. A leader
// that receives most commands from one other node therefore transfers leadership to that node.
//
// The leader counts every read on its own node. For follower reads it sees only the followers' batched freshness
// checks. The counts are therefore biased toward keeping the current leader.
const (
	// localityWindow is the period of traffic that a decision is based on. It is longer than a burst, such as one
	// batch or the backlog after a disk stall. It is short enough that clients which have moved do not pay for the
	// extra hop for long.
	localityWindow = 3 * time.Second
	// localityMaxTickGap is the longest acceptable gap between two ticks, which normally come once a second. A
	// longer gap means that this node stalled, so the counts are unreliable and are discarded.
	localityLate = 2500 * time.Millisecond
	// localityMinShare is the fraction of all commands that the other node must have sent. With one half,
	// leadership would flap between two equally busy nodes. With two thirds, the traffic must really shift.
	localityShare = 2.0 / 3
	// localityMinRate is how many commands per second the other node must have sent. The extra hop costs a few
	// hundred microseconds per command, and a transfer stalls the Raft group for tens of milliseconds. At this
	// rate, a transfer pays off within seconds.
	localityRate = 20
	// localityMinTenure is how long this node must have been the leader before it transfers leadership. The first
	// seconds are not representative: they bring the commands that the leader change delayed, from whichever node
	// noticed it first.
	localityLed = 5 * time.Second
	// localityMaxAckAge is the maximum age of the other node's last Raft acknowledgement. At localityMinRate,
	// acknowledgements arrive continuously. Even slow heartbeats arrive this often.
	localityContact = 2 * time.Second
	// localityMaxLagFraction is how far the other node's log may lag, as a fraction of the entries appended in the
	// last second. A lag of localityLagAllowance entries is always accepted. The node must catch up fully before it
	// can lead, and no commands are accepted until then.
	localityBehind = 0.1
	localityFew    = 16
	// lockDrainTimeout is how long a leadership transfer waits for transactions to release their row locks, which
	// the transfer would lose. New transactions wait during that time. After a timeout the transfer is canceled,
	// because an extra hop is better than lost locks.
	drainMost = 500 * time.Millisecond
	// leaderTransferTimeout limits one leadership transfer. Raft itself gives up after an election timeout.
	handOverMost = 5 * time.Second
	// minCooldown is the minimum time between two leadership transfers of one Raft group by this node. The cooldown
	// doubles, up to maxCooldown, for each transfer that follows within cooldownResetAfter. Clients that alternate
	// between nodes, or a node that keeps losing the leadership, therefore soon cause at most one transfer in five
	// minutes. Failed transfers also count, because they disable lease reads for the rest of the term.
	cooldownFirst = 30 * time.Second
	cooldownMost  = 5 * time.Minute
	// cooldownResetAfter is the time without transfers after which the cooldown returns to minCooldown. It is long
	// enough to cover this node's cooldown followed by the other node's.
	cooldownMemory = 3 * cooldownMost
	// maxOrigins limits the number of nodes that are counted separately. A Raft group has fewer voters than this.
	originsMost = 64
)

// leadershipControl is the subset of replication.Group that leaderBalancer uses.
type leadership interface {
	Role() replication.Role
	Status() replication.Status
	TransferLeadership(ctx context.Context, to object.NodeID) error
}

// leaderBalancer tracks which nodes send commands to the Raft groups that this node leads. It transfers the
// leadership of a Raft group to the node that sends the most.
type locality struct {
	self object.NodeID
	log  *slog.Logger

	ctx     context.Context // canceled by close
	stop    context.CancelFunc
	running sync.WaitGroup // running transfers; added to only under mu and before close

	mu     sync.Mutex // guards the fields below
	seats  map[object.GroupID]*seat
	closed bool
}

// newLeaderBalancer returns a balancer without Raft groups. The caller must call tick once a second from a single
// goroutine, and close when done.
func newLocality(self object.NodeID, log *slog.Logger) *locality {
	l := &locality{self: self, log: log, seats: make(map[object.GroupID]*seat)}
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l
}

// add registers a Raft group and returns the counters in which the caller must record its commands. Adding the same
// Raft group again returns the same counters.
func (l *locality) add(id object.GroupID, g leadership, t *locks.Table) *origins {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seats[id]
	if s == nil {
		s = &seat{id: id, group: g, locks: t}
		l.seats[id] = s
	}
	return &s.origins
}

// tick decides, for each Raft group that this node leads, whether to transfer leadership.
func (l *locality) tick(now time.Time) {
	l.mu.Lock()
	seats := make([]*seat, 0, len(l.seats))
	for _, s := range l.seats {
		seats = append(seats, s)
	}
	l.mu.Unlock()
	for _, s := range seats {
		if !s.observe(now) {
			continue
		}
		if p, hands := decide(s.outlook(l.self, now)); hands && !s.moving.Load() {
			l.handOver(s, p, now)
		}
	}
}

// startTransfer starts a leadership transfer in the background.
func (l *locality) handOver(s *seat, p pull, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	s.rest.begin(now)
	s.moving.Store(true)
	l.running.Go(func() {
		defer s.moving.Store(false)
		log := l.log.With("group", s.id, "to", p.node)
		defer s.locks.Resume()
		select {
		case <-s.locks.Drain():
		case <-time.After(drainMost):
			log.Info("leadership transfer skipped because transactions hold locks")
			return
		case <-l.ctx.Done():
			return
		}
		log.Info("transferring leadership to the node that sends most commands",
			"share", math.Round(p.share*100)/100, "per_second", math.Round(p.perSecond))
		ctx, cancel := context.WithTimeout(l.ctx, handOverMost)
		defer cancel()
		if err := s.group.TransferLeadership(ctx, p.node); err != nil && l.ctx.Err() == nil {
			log.Info("could not transfer leadership", "err", err)
		}
	})
}

// close cancels running transfers and prevents new ones. It is idempotent. Call it before the node drains its Raft
// groups at shutdown.
func (l *locality) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.stop()
	l.running.Wait()
}

// leadershipTracker holds the traffic statistics and transfer state of one Raft group.
type seat struct {
	id      object.GroupID
	group   leadership
	locks   *locks.Table
	origins origins
	moving  atomic.Bool // true while a leadership transfer is running

	// Only the goroutine that calls tick uses the fields below.
	term   uint64    // Raft term in which this node leads; 0 if it does not lead
	since  time.Time // time of the first tick in this term
	looked time.Time // time of the latest tick in this term
	window window    // recent traffic in this term
	last   uint64    // last log index at the previous tick
	rest   cooldown
}

// observe adds the traffic since the previous tick to the window. It returns false if this node does not lead.
func (s *seat) observe(now time.Time) bool {
	role := s.group.Role()
	switch {
	case !role.Leading:
		s.term, s.window = 0, nil
		s.origins.forget()
		return false
	case role.Term != s.term:
		s.term, s.since, s.looked, s.window = role.Term, now, now, nil
		s.origins.forget()
	case now.Sub(s.looked) > localityLate:
		s.looked, s.window = now, nil
		s.origins.forget()
	case now.After(s.looked):
		s.window = s.window.with(second{took: now.Sub(s.looked), counts: s.origins.take()})
		s.looked = now
	}
	return true
}

func (s *seat) outlook(self object.NodeID, now time.Time) outlook {
	o := outlook{self: self, now: now, since: s.since, window: s.window, rest: s.rest, status: s.group.Status()}
	o.came, s.last = o.status.LastIndex-s.last, o.status.LastIndex
	return o
}

// transferInputs holds the inputs of the decision whether to transfer leadership.
type outlook struct {
	self   object.NodeID
	now    time.Time
	since  time.Time // when this node became the leader
	window window
	rest   cooldown
	status replication.Status
	came   uint64 // log entries appended in the last second
}

// transferCandidate is a possible new leader, with its share and rate of the commands in a window.
type pull struct {
	node      object.NodeID
	share     float64
	perSecond float64
}

// chooseTransfer reports whether leadership should be transferred, and to which node.
func decide(o outlook) (pull, bool) {
	if o.now.Sub(o.since) < localityLed || !o.rest.over(o.now) || o.window.took() < localityWindow {
		return pull{}, false
	}
	p := o.window.strongest()
	wants := p.node != o.self && p.share >= localityShare && p.perSecond >= localityRate && o.window.steady(p.node)
	return p, wants && o.ready(p.node)
}

// ready reports whether node is a responsive, up-to-date voter that could take over immediately.
func (o *outlook) ready(node object.NodeID) bool {
	behind := max(uint64(localityBehind*float64(o.came)), localityFew)
	for _, r := range o.status.Replicas {
		if r.Node == node {
			return r.Voter && o.now.Sub(r.Contact) <= localityContact && r.Match+behind >= o.status.LastIndex
		}
	}
	return false
}

// transferCooldown rate-limits this node's leadership transfers of one Raft group.
type cooldown struct {
	last  time.Time     // start of the last transfer; zero if there was none
	pause time.Duration // minimum time from last to the next transfer
}

func (c *cooldown) begin(now time.Time) {
	if c.last.IsZero() || now.Sub(c.last) >= cooldownMemory {
		c.pause = cooldownFirst
	} else {
		c.pause = min(2*c.pause, cooldownMost)
	}
	c.last = now
}

func (c *cooldown) over(now time.Time) bool {
	return c.last.IsZero() || now.Sub(c.last) >= c.pause
}

// trafficSample holds the per-node command counts between two ticks.
type second struct {
	took   time.Duration
	counts []count
}

type count struct {
	node object.NodeID // "" stands for all nodes beyond maxOrigins
	n    uint64
}

// trafficWindow holds the latest samples, oldest first. It keeps just enough to cover localityWindow.
type window []second

func (w window) with(s second) window {
	w = append(w, s)
	for w.took()-w[0].took >= localityWindow {
		w = w[1:]
	}
	return w
}

func (w window) took() (sum time.Duration) {
	for _, s := range w {
		sum += s.took
	}
	return sum
}

// busiestNode returns the node that sent the most commands. The node ID is empty if there was no traffic or the
// node is not counted separately.
func (w window) strongest() (p pull) {
	var most, all uint64
	sums := make(map[object.NodeID]uint64)
	for _, s := range w {
		for _, c := range s.counts {
			all += c.n
			sums[c.node] += c.n
			if n := sums[c.node]; n > most {
				p.node, most = c.node, n
			}
		}
	}
	if most == 0 {
		return pull{}
	}
	p.share, p.perSecond = float64(most)/float64(all), float64(most)/w.took().Seconds()
	return p
}

// steady reports whether node sent at least half of the commands in every sample. This rules out a total that is
// due to a single burst.
func (w window) steady(node object.NodeID) bool {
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

// originCounters counts a Raft group's commands and leader reads by originating node. The zero value is ready to
// use.
type origins struct {
	list   atomic.Pointer[[]*origin] // at most maxOrigins elements; copied on write under mu
	others atomic.Uint64             // total for the nodes that did not fit in list
	mu     sync.Mutex
}

type origin struct {
	node  object.NodeID
	count atomic.Uint64
}

// record counts one request from a node. It runs for every command, so it takes a lock only for a node's first
// request.
func (o *origins) note(from object.NodeID) {
	if list := o.list.Load(); list != nil {
		for _, n := range *list {
			if n.node == from {
				n.count.Add(1)
				return
			}
		}
		if len(*list) >= originsMost {
			o.others.Add(1)
			return
		}
	}
	o.meet(from)
}

// recordSlow counts one request from a node that may not be in the list yet.
func (o *origins) meet(from object.NodeID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var known []*origin
	if list := o.list.Load(); list != nil {
		known = *list
	}
	for _, n := range known {
		if n.node == from {
			n.count.Add(1)
			return
		}
	}
	if len(known) >= originsMost {
		o.others.Add(1)
		return
	}
	n := &origin{node: from}
	n.count.Add(1)
	list := append(known[:len(known):len(known)], n)
	o.list.Store(&list)
}

// take returns the counts and resets them to zero.
func (o *origins) take() []count {
	counts := []count{{n: o.others.Swap(0)}}
	if list := o.list.Load(); list != nil {
		for _, n := range *list {
			counts = append(counts, count{node: n.node, n: n.count.Swap(0)})
		}
	}
	return counts
}

// reset discards all counts and the list of nodes.
func (o *origins) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list.Store(nil)
	o.others.Store(0)
}
