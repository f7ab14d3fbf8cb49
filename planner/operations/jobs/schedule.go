package jobs

import (
	"cmp"
	"maps"
	"sync"
	"time"
)

const (
	defaultGrowth = 4
	maxDelay      = 24 * time.Hour
)

// schedule spaces the attempts at periodic work that may be costly and futile. It is in the memory of the oracle's leader, so a new
// leader makes each attempt once more. The zero value is ready to use, and is safe for concurrent use.
type schedule[K comparable] struct {
	// growth is the factor by which each pause exceeds the previous one, up to maxDelay. 0 means defaultGrowth.
	growth time.Duration

	mu   sync.Mutex
	next map[K]attempt // guarded by mu
}

type attempt struct {
	at    time.Time
	delay time.Duration // the pause before it
}

// isDue reports whether it is time for an attempt. The first one is due after the given delay.
func (s *schedule[K]) isDue(key K, first time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if _, known := s.next[key]; !known {
		if s.next == nil {
			s.next = make(map[K]attempt)
		}
		maps.DeleteFunc(s.next, func(_ K, a attempt) bool { return now.Sub(a.at) > maxDelay })
		s.next[key] = attempt{at: now.Add(first)}
	}
	return !now.Before(s.next[key].at)
}

// postpone records an attempt. The next one follows after at least minDelay.
func (s *schedule[K]) postpone(key K, minDelay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := max(min(cmp.Or(s.growth, defaultGrowth)*s.next[key].delay, maxDelay), minDelay)
	s.next[key] = attempt{time.Now().Add(delay), delay}
}

// restart records an attempt after which the pauses begin again with the given delay.
func (s *schedule[K]) restart(key K, delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next[key] = attempt{time.Now().Add(delay), delay}
}

// compare orders keys by the time of their next attempts.
func (s *schedule[K]) compare(a, b K) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next[a].at.Compare(s.next[b].at)
}
