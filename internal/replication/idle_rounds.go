package replication

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/fanout"
)

// roundsPerTimeout makes the interval of idleRounds equal to Raft's longest pause between two heartbeats.
const roundsPerTimeout = 5

// idleRounds lets the Raft groups of a node send their heartbeats and repeated commit notices at the same instants, in one
// network write for each peer. Raft sends each at a random time, and the wakeups cost an idle node more than the messages.
type idleRounds struct {
	origin   time.Time // rounds are due at multiples of interval after it
	interval time.Duration

	mu   sync.Mutex // guards next
	next *idleRound // may be nil, or in the past
}

type idleRound struct {
	fanout.Round
	at  time.Time
	due chan struct{}
}

// join adds a message to the next round, and returns a channel that is closed when the round is due. It returns nil if that would
// be more than one interval after the previous message, which has the given age.
func (r *idleRounds) join(age time.Duration) (*fanout.Member, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(r.origin) % r.interval
	if age > elapsed {
		return nil, nil
	}
	if r.next == nil || !r.next.at.After(now) {
		round := &idleRound{at: now.Add(r.interval - elapsed), due: make(chan struct{})}
		time.AfterFunc(r.interval-elapsed, func() {
			round.Seal()
			close(round.due)
		})
		r.next = round
	}
	return r.next.Join(), r.next.due
}

// awaitRound delays a message that tells the follower nothing new, until the next round is due. It returns nil at once for
// any other message, and as soon as the delay would block a write or a read. The caller must leave the round.
func (t *raftTransport) awaitRound(to MemberID, req *raft.AppendEntriesRequest) *fanout.Member {
	var previous time.Time
	var interrupted <-chan struct{} // it is taken before its condition is checked
	switch {
	case isHeartbeat(req):
		interrupted = t.heartbeats.started.Wait()
		if !t.heartbeats.isRunning() {
			previous = t.lease.lastAck(to).sent
		}
	case len(req.Entries) == 0:
		interrupted = t.log.appended.Wait()
		// Raft cannot send entries or a new commit index during the delay. There are none until the log grows.
		if last, err := t.log.LastIndex(); err == nil && req.PrevLogEntry == last && req.LeaderCommitIndex == last {
			previous = t.notices.lastSent(to, req)
		}
	}
	if previous.IsZero() {
		return nil
	}
	member, due := t.rounds.join(t.clock.Now().Sub(previous))
	if member == nil {
		return nil
	}
	select {
	case <-due:
		return member
	case <-interrupted:
	case <-t.ctx.Done():
	}
	member.Leave()
	return nil
}
