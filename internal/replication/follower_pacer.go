package replication

import (
	"context"
	"math/bits"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// minPaceDelay and maxPaceDelay bound the delay of entries for a follower that is not needed for the quorum.
	// Within these bounds, the delay is paceFactor times the latency of the faster followers.
	minPaceDelay = 8 * time.Millisecond
	maxPaceDelay = 40 * time.Millisecond
	paceFactor   = 8
	// paceStuckTimeout is how long a follower may take to respond before another one replaces it in the quorum.
	paceStuckTimeout = 50 * time.Millisecond
	// A message with at least paceEntries entries or paceBytes bytes is never delayed, because its size shows that
	// the follower is lagging.
	paceEntries = entriesPerMessage / 2
	paceBytes   = 256 << 10
)

// followerPacer decides which followers receive log entries immediately. A write waits only for a quorum, but every
// additional follower costs a message, a sync and a commit for each entry. The additional followers therefore
// receive entries in batches, a few milliseconds later. They are not delayed if the other followers fail or are
// slow.
type followerPacer struct {
	clock Clock
	group object.RaftGroupID

	mu    sync.Mutex // guards the fields below
	peers map[MemberID]*pacedPeer
}

type pacedPeer struct {
	sent       time.Time     // send time of the in-flight message; zero if there is none
	latency    time.Duration // moving average of the response time
	failed     bool          // the last message got no response
	commitSent time.Time     // when the commit index was last sent together with entries
}

func newFollowerPacer(clock Clock, group object.RaftGroupID) *followerPacer {
	return &followerPacer{clock: clock, group: group, peers: make(map[MemberID]*pacedPeer)}
}

func (p *followerPacer) peer(node MemberID) *pacedPeer {
	f := p.peers[node]
	if f == nil {
		f = new(pacedPeer)
		p.peers[node] = f
	}
	return f
}

// delay waits before entries are sent to a follower that is not needed for the quorum, and reports whether it
// waited. Halfway through the delay, it checks whether the other followers have committed the entries, and stops
// waiting if they have not.
func (p *followerPacer) delay(ctx context.Context, to, self MemberID, voters []MemberID, committed func() bool) bool {
	wait := p.allowedDelay(to, self, voters)
	if wait == 0 {
		return false
	}
	timer := time.NewTimer(wait / 2)
	defer timer.Stop()
	for range 2 {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return true
		}
		if !committed() {
			break
		}
		timer.Reset(wait / 2)
	}
	return true
}

// allowedDelay returns how long entries for a follower may be delayed, or 0 if the follower is needed for the
// quorum.
func (p *followerPacer) allowedDelay(to, self MemberID, voters []MemberID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock.Now()
	rank := p.rank(to, voters)
	before := 0
	took := time.Duration(0)
	for _, v := range voters {
		f := p.peer(v)
		if v == self || v == to || f.failed || !f.sent.IsZero() && now.Sub(f.sent) > paceStuckTimeout {
			continue
		}
		if p.rank(v, voters) < rank {
			before++
			took = max(took, f.latency)
		}
	}
	if before < len(voters)/2 || len(voters) < 3 {
		return 0
	}
	return min(max(paceFactor*took, minPaceDelay), maxPaceDelay)
}

// rank returns a sort key that orders faster voters first. Ties rotate with the Raft group ID, which spreads the
// load across followers. The caller holds mu.
func (p *followerPacer) rank(node MemberID, voters []MemberID) int {
	position := len(voters) // a non-voter ranks last, because no write waits for it
	for i, v := range voters {
		if v == node {
			position = (i + int(p.group)) % len(voters)
		}
	}
	speed := bits.Len64(uint64(p.peer(node).latency/(4*time.Millisecond))) / 2
	return speed*(len(voters)+1) + position
}

// shouldSendCommit reports whether the next message with entries for a follower should include the commit index. It
// returns true at most once per minPaceDelay. The follower applies entries when it learns that they are committed,
// so sending the index less often lets it apply several at once, which is cheaper.
func (p *followerPacer) shouldSendCommit(to MemberID) bool {
	now := p.clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.peer(to)
	if now.Sub(f.commitSent) < minPaceDelay {
		return false
	}
	f.commitSent = now
	return true
}

// begin records that entries are being sent to a follower. The caller reports the outcome with end.
func (p *followerPacer) begin(to MemberID, sent time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peer(to).sent = sent
}

// recordFailure records that a message without entries got no response. For a new leader this may be the only sign
// that a follower is down, because Raft sends it no entries until such a message is answered.
func (p *followerPacer) recordFailure(to MemberID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peer(to).failed = true
}

func (p *followerPacer) end(to MemberID, sent time.Time, err error) {
	now := p.clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.peer(to)
	f.sent, f.failed = time.Time{}, err != nil
	if err == nil {
		f.latency += (now.Sub(sent) - f.latency) / 8
	}
}
