package replication

import (
	"sync"
	"time"
)

// stalenessTracker bounds the staleness of a follower's state. Once the follower has applied a commit index that
// the leader reported, its state is current as of the time when that report arrived.
type stalenessTracker struct {
	mu      sync.Mutex      // guards the fields below
	current time.Time       // the applied state is current as of this time
	waiting [2]commitReport // oldest and newest reports that are not yet applied
}

type commitReport struct {
	commit uint64
	at     time.Time
}

// recordCommit records a commit index from the leader and the time when it arrived.
func (f *stalenessTracker) recordCommit(commit uint64, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.waiting[0].at.IsZero() {
		f.waiting[0] = commitReport{commit, at}
		return
	}
	f.waiting[1] = commitReport{commit, at}
}

// currentAsOf returns a time at which the state with the given applied index was current, or zero if no such time
// is known.
func (f *stalenessTracker) currentAsOf(applied uint64) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.waiting[0].at.IsZero() && f.waiting[0].commit <= applied {
		if f.waiting[0].at.After(f.current) {
			f.current = f.waiting[0].at
		}
		f.waiting[0], f.waiting[1] = f.waiting[1], commitReport{}
	}
	return f.current
}
