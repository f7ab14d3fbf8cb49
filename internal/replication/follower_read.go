package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

const (
	// After a follower read fails, reads go directly to the leader for a backoff period. The period doubles from
	// minFollowerBackoff up to maxFollowerBackoff.
	minFollowerBackoff = 2 * time.Millisecond
	maxFollowerBackoff = 64 * time.Millisecond
	// A failed read wastes a round trip. The period is therefore multiplied by the round trip in units of lanRoundTrip, but
	// at most by maxBackoffFactor.
	lanRoundTrip     = 250 * time.Microsecond
	maxBackoffFactor = 128
	// If reads are infrequent, the period ends before the next one. AdmitFollowerRead therefore also rejects this many
	// reads after a failure.
	minSkippedReads = 64
	// maxReadIndexGroups limits the number of Raft groups in one read index request.
	maxReadIndexGroups = 1 << 12
	// A follower asks for follower leases if its read index requests are less than followerLeaseThreshold apart.
	followerLeaseThreshold = 3 * followerLeaseDuration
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
func (g *RaftGroup) ReadOnFollower(ctx context.Context, fn func() error) error {
	clock := g.host.cfg.Clock
	leader := g.role.Load().Leader
	if !g.mayAsk(leader) {
		return ErrBehind
	}
	if planted.Is(planted.StaleRead) {
		return g.readAt(g.AppliedIndex(), fn)
	}
	if grant := g.readLease.Load(); grant != nil && !elapsed.Reached(clock.Now(), grant.until) {
		err := g.readAt(grant.index, fn)
		// The clock is read again, because the lease vouches for the leader's state only until it expires, and fn may be
		// slow.
		if !errors.Is(err, ErrBehind) && !elapsed.Reached(clock.Now(), grant.until) {
			return err
		}
	}
	call, trips := waits.Begin(ctx, waits.OtherNode), waits.BeginCall(ctx)
	grant, err := g.host.readIndexClientFor(leader).readIndex(ctx, g.id)
	trips.EndCall()
	call.End()
	if err != nil {
		return err
	}
	// This read needs no lease, however long it takes. The leader was at that index at some time after the call began, and the
	// read takes effect at that time.
	if err = g.readAt(grant.index, fn); errors.Is(err, ErrBehind) {
		g.readBackoff.recordFailure(clock, g.host.roundTrips().RoundTrip(leader))
		g.readBackoff.skips.Store(minSkippedReads)
		return err
	}
	g.readBackoff.recordSuccess()
	if old := g.readLease.Load(); old == nil || old.until.Before(grant.until) {
		g.readLease.Store(&grant)
	}
	return err
}

func (g *RaftGroup) mayAsk(leader object.NodeID) bool {
	return leader != "" && leader != g.host.self && !g.host.cfg.Timing.NoLease && g.readBackoff.shouldTry(g.host.cfg.Clock)
}

// AdmitFollowerRead decides whether the next read should try ReadOnFollower. Each call counts as one of the
// minSkippedReads that are rejected after a failure.
//
// It admits a read if this replica is a follower that seems up to date. If its log has entries that it has not applied,
// the leader has probably applied them, and asking would waste a round trip. A paced follower does not know of the latest
// entries, so it can only go by its recent failures.
func (g *RaftGroup) AdmitFollowerRead() bool {
	leader := g.role.Load().Leader
	return !g.readBackoff.skipsRead() && g.mayAsk(leader) && g.host.readIndexClientFor(leader).backoff.shouldTry(g.host.cfg.Clock) &&
		(g.raft.AppliedIndex() >= g.raft.LastIndex() || planted.Is(planted.StaleRead))
}

// readAt runs fn, and returns ErrBehind unless the visible state was at exactly index for the whole call.
func (g *RaftGroup) readAt(index uint64, fn func() error) error {
	g.stateSwap.RLock()
	defer g.stateSwap.RUnlock()
	if index == 0 || g.AppliedIndex() != index || g.ctx.Err() != nil {
		return ErrBehind
	}
	err := fn()
	// publishedIndex advances before a batch becomes readable, and AppliedIndex after it. Checking them in the opposite
	// order detects every batch that fn may have seen.
	if g.publishedIndex.Load() != index {
		return ErrBehind
	}
	return err
}

// leaderReadIndex returns the index of the visible state if this replica holds the leader lease and is not
// splitting the Raft group, and 0 otherwise. It does not block.
//
// If the parameter granting is true, it also tries to grant a follower lease. The second result
// reports whether it granted one.
func (g *RaftGroup) leaderReadIndex(granting bool) (index uint64, given bool) {
	role := g.role.Load()
	if !role.Leading || g.leaving.Load() != nil {
		return 0, false
	}
	// The index is read before the lease is checked. After a pause between the two, the check fails instead of vouching for the
	// state of a deposed leader.
	index = g.AppliedIndex()
	given = granting && g.gate.grantFollowerLease()
	// These checks follow the grant. A batch or a split that began before it is detected here, and a later one waits for the
	// follower lease. The leader lease proves that any successor collects its votes after the grant, so the successor's wait
	// covers it too.
	if g.leaving.Load() != nil || g.publishedIndex.Load() != index || !g.lease.isValid(role.Term) {
		return 0, false
	}
	return index, given
}

// A read index request is one byte that is 1 to ask for follower leases, followed by 4 bytes for each Raft group
// ID. The response has an 8-byte index for each Raft group, or 0 if the node cannot provide one. followerLeaseBit
// is set in the index if a follower lease was granted.
const followerLeaseBit = 1 << 63

func (h *Host) handleReadIndex(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req)%4 != 1 || len(req) > 1+4*maxReadIndexGroups || req[0] > 1 {
		return nil, errMalformedMessage
	}
	granting := req[0] == 1
	answer := make([]byte, 0, 2*len(req))
	for req = req[1:]; len(req) > 0; req = req[4:] {
		var index uint64
		if g := h.RaftGroup(object.RaftGroupID(binary.BigEndian.Uint32(req))); g != nil {
			var given bool
			if index, given = g.leaderReadIndex(granting); given {
				index |= followerLeaseBit
			}
			if f := g.onReadIndex.Load(); f != nil && index != 0 {
				(*f)(from)
			}
		}
		answer = binary.BigEndian.AppendUint64(answer, index)
	}
	return answer, nil
}

// OnReadIndexRequest registers f to be called with the requesting node whenever this replica, as the leader,
// answers a read index request. One request may stand for many reads. f must not block.
func (g *RaftGroup) OnReadIndexRequest(f func(from object.NodeID)) { g.onReadIndex.Store(&f) }

// followerReadBackoff suspends follower reads with exponential backoff after they fail.
type followerReadBackoff struct {
	failing atomic.Bool  // the last read failed
	until   atomic.Int64 // end of the backoff, in nanoseconds since epoch
	skips   atomic.Int32 // the reads that are still to be skipped, also after that time
	epoch   time.Time    // monotonic time base, because the wall clock may jump

	mu    sync.Mutex // guards delay, and serializes writes to failing and until
	delay backoff.Exponential
}

func (f *followerReadBackoff) now(clock Clock) int64 { return int64(clock.Now().Sub(f.epoch)) }

func (f *followerReadBackoff) shouldTry(clock Clock) bool {
	return !f.failing.Load() || f.now(clock) >= f.until.Load()
}

// skipsRead counts a read, and reports whether it is one of those to be skipped.
func (f *followerReadBackoff) skipsRead() bool { return f.skips.Load() > 0 && f.skips.Add(-1) >= 0 }

func (f *followerReadBackoff) recordFailure(clock Clock, roundTrip time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now(clock)
	if now < f.until.Load() {
		return // a concurrent read has already recorded this failure
	}
	factor := min(max(roundTrip/lanRoundTrip, 1), maxBackoffFactor)
	f.until.Store(now + int64(factor*f.delay.Next(minFollowerBackoff, maxFollowerBackoff)))
	f.failing.Store(true)
}

func (f *followerReadBackoff) recordSuccess() {
	if f.failing.Load() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.delay.Reset()
		f.failing.Store(false)
	}
}

// readIndexClient requests applied indexes from one leader node. Reads that arrive while a request is in flight
// wait for the next request. Every response therefore answers a request that was sent after all of its waiters
// arrived.
type readIndexClient struct {
	h       *Host
	node    object.NodeID
	backoff followerReadBackoff // backs off while the node does not respond

	mu      sync.Mutex        // guards the fields below
	next    *readIndexRequest // the request that new reads join; nil if there is none
	running bool              // the run goroutine is active
	last    time.Time         // when the last request was sent
}

// readIndexRequest is one batched request for the applied indexes of several Raft groups.
type readIndexRequest struct {
	groups []object.RaftGroupID // guarded by readIndexClient.mu until the request is sent
	sent   time.Time            // taken before sending; set before done is closed
	answer []byte               // set before done is closed; nil if the request failed
	done   chan struct{}
}

// readIndexClientFor returns the client for a node, creating it if needed.
func (h *Host) readIndexClientFor(node object.NodeID) *readIndexClient {
	if a, ok := h.readIndexClients.Load(node); ok {
		return a.(*readIndexClient)
	}
	a, _ := h.readIndexClients.LoadOrStore(node, &readIndexClient{h: h, node: node, backoff: followerReadBackoff{epoch: h.cfg.Clock.Now()}})
	return a.(*readIndexClient)
}

// readIndex returns the index of the leader's visible state at some time after the call began, and the expiry of
// the follower lease if one was granted. It returns ErrBehind if the node does not respond.
func (a *readIndexClient) readIndex(ctx context.Context, group object.RaftGroupID) (followerLease, error) {
	q, i := a.joinNextRequest(group)
	if q == nil {
		return followerLease{}, ErrBehind
	}
	select {
	case <-q.done:
	case <-ctx.Done():
		return followerLease{}, ctx.Err()
	}
	if q.answer == nil {
		return followerLease{}, ErrBehind
	}
	index := binary.BigEndian.Uint64(q.answer[8*i:])
	if index&followerLeaseBit == 0 {
		return followerLease{index: index}, nil
	}
	return followerLease{index: index &^ followerLeaseBit, until: q.sent.Add(followerLeaseDuration)}, nil
}

// joinNextRequest adds a Raft group to the next request, and returns the request and the group's position in it. It
// returns nil if the client is backing off, the host is closed or the request is full.
func (a *readIndexClient) joinNextRequest(group object.RaftGroupID) (*readIndexRequest, int) {
	if !a.backoff.shouldTry(a.h.cfg.Clock) {
		return nil, 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next = &readIndexRequest{done: make(chan struct{})}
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
	if len(q.groups) == maxReadIndexGroups {
		return nil, 0
	}
	q.groups = append(q.groups, group)
	return q, len(q.groups) - 1
}

// run sends requests until none is pending.
func (a *readIndexClient) run() {
	defer a.h.running.Done()
	for {
		// Yield so that runnable readers can still join this request.
		runtime.Gosched()
		a.mu.Lock()
		// The request is closed to new reads before it is sent. A later read could otherwise get an index that lacks a write
		// that was acknowledged before the read began.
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
		roundTrip := a.h.roundTrips().RoundTrip(a.node)
		distant := roundTrip >= followerLeaseDuration // a lease would expire on its way
		ask := func() {
			q.answer = a.send(q.groups, !distant && q.sent.Sub(last) < followerLeaseThreshold, roundTrip)
			close(q.done)
		}
		if distant { // requests overlap, so that a read does not wait for two round trips
			a.h.running.Go(ask)
			backoff.Sleep(a.h.ctx, roundTrip/8)
		} else {
			ask()
		}
	}
}

// send sends one request and returns the response, or nil after a failure. A slow node delays the waiting reads by
// at most half a heartbeat timeout, and the client then backs off.
func (a *readIndexClient) send(groups []object.RaftGroupID, granting bool, roundTrip time.Duration) []byte {
	ctx, cancel := context.WithTimeout(a.h.ctx, a.h.cfg.Timing.Heartbeat/2+roundTrip)
	defer cancel()
	answer, err := a.h.cfg.Network.Call(ctx, a.node, methodReadIndex, encodeReadIndexRequest(groups, granting))
	if err != nil || len(answer) != 8*len(groups) {
		a.backoff.recordFailure(a.h.cfg.Clock, roundTrip)
		return nil
	}
	a.backoff.recordSuccess()
	return answer
}
