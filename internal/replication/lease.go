package replication

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
)

// leaseFraction is the fraction of a follower's vote promise that the leader relies on. The rest is a margin for
// clock drift.
const leaseFraction = 0.9

// leaderLease tracks the leader lease. For each follower it records the send time of the last acknowledged message
// of the term, and until when the follower has promised not to vote for another node.
type leaderLease struct {
	clock    Clock
	disabled bool // leases are off, so reads wait for heartbeats

	state   atomic.Pointer[leaseState] // replaced under mu
	changed broadcast.Signal           // woken after state is replaced

	mu              sync.Mutex // guards the fields below
	self            MemberID
	voters          []MemberID
	contact         map[MemberID]followerAck
	term            uint64         // the term that this replica leads; 0 after it ends
	voting          map[uint64]int // number of votes in progress on this replica, by term
	revokedBelow    uint64         // this replica's vote has ended the leases of lower terms
	transferredTerm uint64         // the last term in which a leadership transfer began
}

type followerAck struct {
	sent  time.Time // send time of the last acknowledged message
	until time.Time // end of the vote promise, measured from the send time
	match uint64    // last acknowledged log index
}

// leaseState is an immutable summary of the lease, which readers load without locking.
type leaseState struct {
	term      uint64    // 0 if this replica is not the leader
	sent      time.Time // a quorum has acknowledged messages sent at or after this time
	until     time.Time // a quorum has promised not to vote before this time
	soleVoter bool      // this replica is the only voter
	voting    bool      // this replica may be about to vote in a later term
}

func newLease(clock Clock, self MemberID, off bool) *leaderLease {
	l := &leaderLease{clock: clock, self: self, disabled: off, voting: make(map[uint64]int)}
	l.state.Store(new(leaseState))
	return l
}

// begin starts tracking a term in which this replica is the leader.
func (l *leaderLease) begin(term uint64, voters []MemberID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// A promise from an earlier term does not count. Another leader may have been elected in between.
	if l.term != term {
		l.contact = make(map[MemberID]followerAck)
	}
	l.term = term
	l.voters = slices.Clone(voters)
	l.update()
}

// setVoters updates the voters of a term after a membership change.
func (l *leaderLease) setVoters(term uint64, voters []MemberID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term == term {
		l.voters = slices.Clone(voters)
		l.update()
	}
}

// currentVoters returns the voters of the term. The caller must not modify the slice.
func (l *leaderLease) currentVoters() []MemberID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.voters
}

// end stops tracking a term.
func (l *leaderLease) end(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term == term {
		l.term = 0
		l.update()
	}
}

// beginVote suspends the leader leases of all terms before the given term, because this replica may be about to vote
// in that term. The caller must call endVote.
func (l *leaderLease) beginVote(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voting[term]++
	l.update()
}

// endVote ends the suspension that beginVote started. If the replica voted, the leases of earlier terms are revoked
// permanently.
func (l *leaderLease) endVote(term uint64, voted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voting[term]--
	if l.voting[term] == 0 {
		delete(l.voting, term)
	}
	// The revocation and the end of the suspension are published together, so the lease never looks valid in between.
	if voted {
		l.revokedBelow = max(l.revokedBelow, term)
	}
	l.update()
}

// beginTransfer gives up the lease for the rest of a term, before a leadership transfer. Reads then wait for
// heartbeats.
func (l *leaderLease) beginTransfer(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transferredTerm = max(l.transferredTerm, term)
	l.update()
}

// recordAck records a follower's acknowledgement of a message that was sent at the given time. promise is the
// duration of the follower's vote promise. match is the last log index in the message, or 0 if it had no entries.
func (l *leaderLease) recordAck(member MemberID, term uint64, sent time.Time, promise time.Duration, match uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// An answer may arrive after its term has ended, and says nothing about the follower's votes in a later one.
	if l.term != term {
		return
	}
	c := l.contact[member]
	if sent.After(c.sent) {
		c.sent = sent
	}
	// The follower's promise began after the message was sent, so a lease that counts from the send time ends first, however
	// late the answer is. A follower that crashes forgets its promise, and makes up for that by not voting for a whole
	// promise after its restart.
	if until := sent.Add(time.Duration(float64(promise) * leaseFraction)); promise > 0 && until.After(c.until) {
		c.until = until
	}
	c.match = max(c.match, match)
	l.contact[member] = c
	l.update()
}

// update recomputes the lease state from the followers' acknowledgements. The caller holds mu.
func (l *leaderLease) update() {
	defer l.changed.Wake()
	if l.term == 0 || l.term < l.revokedBelow {
		l.state.Store(new(leaseState))
		return
	}
	s := &leaseState{term: l.term}
	for t := range l.voting {
		s.voting = s.voting || t > l.term
	}
	var sent, until []time.Time
	for _, v := range l.voters {
		if v != l.self {
			sent = append(sent, l.contact[v].sent)
			until = append(until, l.contact[v].until)
		}
	}
	others := len(l.voters)/2 + 1
	if slices.Contains(l.voters, l.self) {
		others--
	}
	switch {
	case others > len(sent):
	case others == 0:
		s.soleVoter = true
	default:
		// Every election needs a vote from this quorum, so the lease lasts until the first of its promises ends. This
		// replica's own vote is covered by beginVote.
		latest := func(a, b time.Time) int { return b.Compare(a) }
		slices.SortFunc(sent, latest)
		slices.SortFunc(until, latest)
		s.sent, s.until = sent[others-1], until[others-1]
	}
	if l.disabled || l.transferredTerm >= l.term {
		// The votes of a leadership transfer ignore promises. Its request may be delayed, so even a transfer that seems to
		// have failed ends the lease for the whole term.
		s.until = time.Time{}
	}
	l.state.Store(s)
}

// isValid reports whether the lease for term is valid now, which guarantees that there is no other leader.
func (l *leaderLease) isValid(term uint64) bool {
	// The clock is read after the state, so a pause between the two can only make the lease look expired.
	s := l.state.Load()
	return s.term == term && !s.voting && (s.soleVoter || (!s.until.IsZero() && !elapsed.Reached(l.clock.Now(), s.until)))
}

// remaining returns how long the lease will last without further acknowledgements.
func (l *leaderLease) remaining() time.Duration {
	s := l.state.Load()
	if s.term == 0 || s.until.IsZero() {
		return 0
	}
	return max(s.until.Sub(l.clock.Now()), 0)
}

// waitForQuorum waits until a quorum has acknowledged a message sent after the given time, which proves that there
// was no other leader at that time. It triggers heartbeats by calling the callback ask. It returns false if this
// replica is no longer the leader of the given term.
func (l *leaderLease) waitForQuorum(ctx context.Context, term uint64, after time.Time, ask func()) (bool, error) {
	for {
		// The channel is taken before the state is loaded, so that an acknowledgement in between is not missed.
		changed := l.changed.Wait()
		switch s := l.state.Load(); {
		case s.term != term:
			return false, nil
		case s.voting: // wait for the vote to finish
		// The send time counts, not the arrival of the answer. A delayed answer to an older message may predate another leader's
		// election.
		case s.soleVoter || s.sent.After(after):
			return true, nil
		default:
			ask()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// lastAck returns a member's latest acknowledgement, or the zero value if this replica is not the leader.
func (l *leaderLease) lastAck(member MemberID) followerAck {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term == 0 {
		return followerAck{}
	}
	return l.contact[member]
}
