package replication

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// votePromises enforces the follower's side of the leader lease. A replica that acknowledges a message from its
// leader promises not to vote for another node, and not to campaign, until the promise expires.
//
// Raft has a similar rule: it rejects votes while it knows a leader. But that check is not atomic with the
// acknowledgement, because heartbeats are answered concurrently with Raft's main goroutine, which may be about to
// vote. The rule is therefore enforced here, under one mutex, in the transport that all messages pass through.
type votePromises struct {
	clock  Clock
	length time.Duration
	lease  *leaderLease // this replica's own leader lease, suspended while it votes

	mu              sync.Mutex // guards the fields below
	startupGraceEnd time.Time  // no votes before this time, because promises are not persisted
	until           time.Time
	term            uint64
	leader          MemberID
	voted           uint64         // highest term in which this replica voted or campaigned
	pending         map[uint64]int // number of vote requests that Raft is processing, by term
	transferTerm    uint64         // the term whose leader is transferring leadership to this replica
}

func newVotePromises(clock Clock, length time.Duration, fresh bool, lease *leaderLease) *votePromises {
	p := &votePromises{clock: clock, length: length, lease: lease, pending: make(map[uint64]int)}
	// An earlier process may have made a promise just before it crashed, and its leader may still be serving reads.
	if !fresh {
		p.startupGraceEnd = clock.Now().Add(length)
	}
	return p
}

// acknowledge makes a promise to the leader of term, as part of a successful response. It returns the duration of
// the promise, or 0 if none can be made.
func (p *votePromises) acknowledge(leader MemberID, term uint64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Raft may have accepted the message just before a vote in a later term. A promise would then extend the lease of a leader
	// whose successor already has this replica's vote. The same holds for a vote that is still in progress.
	if p.voted > term || p.term > term {
		return 0
	}
	for t := range p.pending {
		if t > term {
			return 0
		}
	}
	p.until, p.term, p.leader = p.clock.Now().Add(p.length), term, leader
	return p.length
}

// waitStartupGrace waits until the period after startup in which the replica must not vote is over.
func (p *votePromises) waitStartupGrace(ctx context.Context) error {
	p.mu.Lock()
	left := p.startupGraceEnd.Sub(p.clock.Now())
	p.mu.Unlock()
	if left > 0 && !backoff.Sleep(ctx, left) {
		return ctx.Err()
	}
	return nil
}

// mayVote reports whether the promises allow a vote for candidate in term. transfer is true if the previous term's
// leader initiated a leadership transfer. The caller holds mu.
func (p *votePromises) mayVote(candidate MemberID, term uint64, transfer bool) bool {
	now := p.clock.Now()
	switch {
	// The leader has given up its lease before it started the transfer, so no read relies on the promise.
	case transfer && p.term < term:
		return true
	case now.Before(p.startupGraceEnd):
		return false
	case p.term >= term, candidate == p.leader:
		return true // Raft checks the term itself, and a leader that campaigns has no lease
	}
	return !now.Before(p.until)
}

// mayPreVote reports whether a pre-vote request may be passed to Raft.
func (p *votePromises) mayPreVote(candidate MemberID, term uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mayVote(candidate, term, false)
}

// beginVote reports whether a vote request may be passed to Raft. If it returns true, the replica stops making
// promises to leaders of earlier terms. It resumes at endVote, unless the vote was granted.
func (p *votePromises) beginVote(candidate MemberID, term uint64, transfer bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mayVote(candidate, term, transfer) {
		return false
	}
	// Both steps precede Raft's decision. Afterwards it would be too late, because a concurrent heartbeat or read could
	// already have relied on this replica not voting.
	p.pending[term]++
	p.lease.beginVote(term)
	return true
}

func (p *votePromises) endVote(term uint64, granted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending[term]--
	if p.pending[term] == 0 {
		delete(p.pending, term)
	}
	// The vote is recorded under the same lock that ends its pending state, so acknowledge finds one or the other.
	if granted {
		p.voted = max(p.voted, term)
	}
	p.lease.endVote(term, granted)
}

// recordTransfer records that the leader of term is transferring leadership to this replica.
func (p *votePromises) recordTransfer(term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.transferTerm = max(p.transferTerm, term)
}

// tryCampaign reports whether this replica may request votes in term. transfer reports whether it may claim that
// the previous term's leader transferred leadership to it.
func (p *votePromises) tryCampaign(self MemberID, term uint64) (ok, transfer bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A transfer covers only the election that directly follows it. A later term may have had a leader with a lease of its own.
	transfer = p.transferTerm != 0 && p.transferTerm+1 == term
	if !p.mayVote(self, term, transfer) {
		return false, false
	}
	// A candidate votes for itself. It therefore stops making promises to earlier leaders, and ends its own lease, before the
	// first request is sent.
	p.voted = max(p.voted, term)
	p.lease.beginVote(term)
	p.lease.endVote(term, true)
	return true, transfer
}
