package replication

import (
	"sync"
	"time"
)

// stalenessTracker bounds the staleness of a follower's state. Once the follower has applied a commit index that
// the leader reported, its state is current as of the time when that report arrived.
type freshness struct {
	mu      sync.Mutex // guards the fields below
	current time.Time  // the applied state is current as of this time
	waiting [2]heard   // oldest and newest reports that are not yet applied
}

type heard struct {
	commit uint64
	at     time.Time
}

// recordCommit records a commit index from the leader and the time when it arrived.
func (f *freshness) heard(commit uint64, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.waiting[0].at.IsZero() {
		f.waiting[0] = heard{commit, at}
		return
	}
	f.waiting[1] = heard{commit, at}
}

// currentAsOf returns a time at which the state with the given applied index was current, or zero if no such time
// is known.
func (f *freshness) at(applied uint64) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.waiting[0].at.IsZero() && f.waiting[0].commit <= applied {
		if f.waiting[0].at.After(f.current) {
			f.current = f.waiting[0].at
		}
		f.waiting[0], f.waiting[1] = f.waiting[1], heard{}
	}
	return f.current
}
