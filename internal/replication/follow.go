package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/planted"
)

const (
	// After a follower read fails, reads go directly to the leader for a backoff period. The period doubles from
	// minFollowerBackoff up to maxFollowerBackoff.
	followPauseFirst = 2 * time.Millisecond
	followPauseMost  = 64 * time.Millisecond
	// maxReadIndexGroups limits the number of Raft groups in one read index request.
	questionGroups = 1 << 12
	// A follower asks for follower leases if its read index requests are less than followerLeaseThreshold apart.
	grantAsked = 3 * grantTime
)

// ErrBehind is returned by ReadOnFollower if this replica cannot confirm that its state equals the leader's. This
// is not a failure. The caller should read from the leader instead.
var ErrBehind = errors.New("replica is not known to be up to date with its leader")

// ReadOnFollower is like Read, but runs on a follower and reads the follower's own state. It requests the leader's
// applied index, and returns ErrBehind unless the local state is at exactly that index. ErrBehind is common shortly
// after a write.
//
// Reads that arrive while a request is in flight share the next request, across all Raft groups that the same node
// leads. If requests are frequent and there are no writes, the leader grants a short follower lease, during which
// no requests are needed.
//
// See "Follower reads" in DESIGN.md for the correctness argument.
func (g *Group) ReadFollowing(ctx context.Context, fn func() error) error {
	clock := g.host.cfg.Clock
	leader := g.role.Load().Leader
	if leader == "" || leader == g.host.self || g.host.cfg.Timing.NoLease || !g.following.worthwhile(clock) {
		return ErrBehind
	}
	if planted.Is(planted.StaleRead) {
		return g.readAt(g.AppliedIndex(), fn)
	}
	if grant := g.granted.Load(); grant != nil && clock.Now().Before(grant.until) {
		err := g.readAt(grant.index, fn)
		if !errors.Is(err, ErrBehind) && clock.Now().Before(grant.until) {
			return err
		}
	}
	grant, err := g.host.asker(leader).ask(ctx, g.id)
	if err != nil {
		return err
	}
	if err = g.readAt(grant.index, fn); errors.Is(err, ErrBehind) {
		g.following.failed(clock)
		return err
	}
	g.following.served()
	if old := g.granted.Load(); old == nil || old.until.Before(grant.until) {
		g.granted.Store(&grant)
	}
	return err
}

// readAt runs fn, and returns ErrBehind unless the visible state was at exactly index for the whole call.
func (g *Group) readAt(index uint64, fn func() error) error {
	g.changeover.RLock()
	defer g.changeover.RUnlock()
	if index == 0 || g.AppliedIndex() != index || g.ctx.Err() != nil {
		return ErrBehind
	}
	err := fn()
	if g.shown.Load() != index {
		return ErrBehind
	}
	return err
}

// leaderReadIndex returns the index of the visible state if this replica holds the leader lease, and 0 otherwise.
// It does not block. If granting is true it also tries to grant a follower lease, and given reports whether it did.
func (g *Group) leadingIndex(granting bool) (index uint64, given bool) {
	role := g.role.Load()
	if !role.Leading {
		return 0, false
	}
	index = g.AppliedIndex()
	given = granting && g.gate.grant()
	if g.shown.Load() != index || !g.lease.holds(role.Term) {
		return 0, false
	}
	return index, given
}

// A read index request is one byte that is 1 to ask for follower leases, followed by 4 bytes for each Raft group
// ID. The response has an 8-byte index for each Raft group, or 0 if the node cannot provide one. followerLeaseBit
// is set in the index if a follower lease was granted.
const grantBit = 1 << 63

func (h *Host) handleIndexes(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req)%4 != 1 || len(req) > 1+4*questionGroups || req[0] > 1 {
		return nil, errMessage
	}
	granting := req[0] == 1
	answer := make([]byte, 0, 2*len(req))
	for req = req[1:]; len(req) > 0; req = req[4:] {
		var index uint64
		if g := h.Group(object.GroupID(binary.BigEndian.Uint32(req))); g != nil {
			var given bool
			if index, given = g.leadingIndex(granting); given {
				index |= grantBit
			}
			if f := g.asked.Load(); f != nil && index != 0 {
				(*f)(from)
			}
		}
		answer = binary.BigEndian.AppendUint64(answer, index)
	}
	return answer, nil
}

// OnReadIndexRequest registers f to be called with the requesting node whenever this replica, as the leader,
// answers a read index request. One request may stand for many reads. f must not block.
func (g *Group) HearQuestions(f func(from object.NodeID)) { g.asked.Store(&f) }

// followerReadBackoff suspends follower reads with exponential backoff after they fail.
type following struct {
	pause atomic.Int64 // last backoff period; 0 after a successful read
	until atomic.Int64 // end of the backoff, in nanoseconds since epoch
	epoch time.Time    // monotonic time base, because the wall clock may jump
}

func (f *following) now(clock Clock) int64 { return int64(clock.Now().Sub(f.epoch)) }

func (f *following) worthwhile(clock Clock) bool {
	return f.pause.Load() == 0 || f.now(clock) >= f.until.Load()
}

func (f *following) failed(clock Clock) {
	now := f.now(clock)
	if now < f.until.Load() {
		return // a concurrent read has already recorded this failure
	}
	pause := min(max(2*f.pause.Load(), int64(followPauseFirst)), int64(followPauseMost))
	f.until.Store(now + pause)
	f.pause.Store(pause)
}

func (f *following) served() {
	if f.pause.Load() != 0 {
		f.pause.Store(0)
	}
}

// readIndexClient requests applied indexes from one leader node. Reads that arrive while a request is in flight
// wait for the next request. Every response therefore answers a request that was sent after all of its waiters
// arrived.
type asker struct {
	h    *Host
	node object.NodeID
	down following // backs off while the node does not respond

	mu      sync.Mutex // guards the fields below
	next    *question  // the request that new reads join; nil if there is none
	running bool       // the run goroutine is active
	last    time.Time  // when the last request was sent
}

// readIndexRequest is one batched request for the applied indexes of several Raft groups.
type question struct {
	groups []object.GroupID // guarded by readIndexClient.mu until the request is sent
	sent   time.Time        // taken before sending; set before done is closed
	answer []byte           // set before done is closed; nil if the request failed
	done   chan struct{}
}

// readIndexClientFor returns the client for a node, creating it if needed.
func (h *Host) asker(node object.NodeID) *asker {
	if a, ok := h.askers.Load(node); ok {
		return a.(*asker)
	}
	a, _ := h.askers.LoadOrStore(node, &asker{h: h, node: node})
	return a.(*asker)
}

// readIndex returns the index of the leader's visible state at some time after the call began, and the expiry of
// the follower lease if one was granted. It returns ErrBehind if the node does not respond.
func (a *asker) ask(ctx context.Context, group object.GroupID) (granted, error) {
	q, i := a.join(group)
	if q == nil {
		return granted{}, ErrBehind
	}
	select {
	case <-q.done:
	case <-ctx.Done():
		return granted{}, ctx.Err()
	}
	if q.answer == nil {
		return granted{}, ErrBehind
	}
	index := binary.BigEndian.Uint64(q.answer[8*i:])
	if index&grantBit == 0 {
		return granted{index: index}, nil
	}
	return granted{index: index &^ grantBit, until: q.sent.Add(grantTime)}, nil
}

// joinNextRequest adds a Raft group to the next request, and returns the request and the group's position in it. It
// returns nil if the client is backing off, the host is closed or the request is full.
func (a *asker) join(group object.GroupID) (*question, int) {
	if !a.down.worthwhile(a.h.cfg.Clock) {
		return nil, 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next = &question{done: make(chan struct{})}
		if !a.running {
			if !a.h.enter() {
				a.next = nil
				return nil, 0
			}
			a.running = true
			go a.run()
		}
	}
	q := a.next
	for i, g := range q.groups {
		if g == group {
			return q, i
		}
	}
	if len(q.groups) == questionGroups {
		return nil, 0
	}
	q.groups = append(q.groups, group)
	return q, len(q.groups) - 1
}

// run sends requests until none is pending.
func (a *asker) run() {
	defer a.h.running.Done()
	for {
		// Yield so that runnable readers can still join this request.
		runtime.Gosched()
		a.mu.Lock()
		q := a.next
		a.next = nil
		a.running = q != nil
		last := a.last
		if q != nil {
			q.sent = a.h.cfg.Clock.Now() // before sending, because follower leases count from this time
			a.last = q.sent
		}
		a.mu.Unlock()
		if q == nil {
			return
		}
		q.answer = a.send(q.groups, q.sent.Sub(last) < grantAsked)
		close(q.done)
	}
}

// send sends one request and returns the response, or nil after a failure. A slow node delays the waiting reads by
// at most half a heartbeat timeout, and the client then backs off.
func (a *asker) send(groups []object.GroupID, granting bool) []byte {
	ctx, cancel := context.WithTimeout(a.h.ctx, a.h.cfg.Timing.Heartbeat/2)
	defer cancel()
	answer, err := a.h.cfg.Network.Call(ctx, a.node, methodIndexes, encodeIndexesRequest(groups, granting))
	if err != nil || len(answer) != 8*len(groups) {
		a.down.failed(a.h.cfg.Clock)
		return nil
	}
	a.down.served()
	return answer
}
