package transport

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// roundTripWindow is the length of the two periods whose fastest call counts as the round trip.
	roundTripWindow = 5 * time.Second
	// maxRoundTrip caps the estimate, and with it all timeouts that are derived from it.
	maxRoundTrip = time.Second
)

// roundTripMeter estimates the network's delay to one peer. It uses the minimum of recent calls, because their
// durations also include the work of their handlers.
type roundTripMeter struct {
	mu                sync.Mutex // guards the fields below
	current, previous time.Duration
	began             time.Time // start of the current period
}

func (m *roundTripMeter) record(sent time.Time, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.began.IsZero():
		m.previous, m.current, m.began = took, took, sent
	case sent.Sub(m.began) > roundTripWindow:
		m.previous, m.current, m.began = m.current, took, sent
	default:
		m.current = min(m.current, took)
	}
}

func (m *roundTripMeter) estimate() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(m.current, m.previous, maxRoundTrip)
}

// RoundTrips is implemented by networks that measure their delays.
type RoundTrips interface {
	RoundTrip(to object.NodeID) time.Duration
	LongestRoundTrip() time.Duration
}

// RoundTripsOf returns the measurements of a network. They are all zero if it does not implement RoundTrips.
func RoundTripsOf(network any) RoundTrips {
	if measured, ok := network.(RoundTrips); ok {
		return measured
	}
	return unmeasured{}
}

type unmeasured struct{}

func (unmeasured) RoundTrip(object.NodeID) time.Duration { return 0 }
func (unmeasured) LongestRoundTrip() time.Duration       { return 0 }

// RoundTrip returns the duration of the fastest recent call to a node, but at most a second. It returns 0 for this node,
// and for one that has never answered.
func (t *Transport) RoundTrip(to object.NodeID) time.Duration {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[to]; p != nil {
		return p.roundTrip.estimate()
	}
	return 0
}

// LongestRoundTrip returns the RoundTrip of the most distant peer. Add a multiple of it to a timeout that covers calls.
func (t *Transport) LongestRoundTrip() (longest time.Duration) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		longest = max(longest, p.roundTrip.estimate())
	}
	return longest
}
