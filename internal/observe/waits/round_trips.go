package waits

import (
	"context"
	"sync/atomic"
)

// RoundTrips counts the sequential round trips of a statement to other nodes. A round trip begins with a call that is sent
// while no other call is in flight. The methods are safe for concurrent use, and do nothing on a nil receiver.
type RoundTrips struct{ inFlight, count atomic.Int32 }

type roundTripsKey struct{}

// CountRoundTrips returns a context whose calls are counted, in addition to the given number of earlier round trips.
func CountRoundTrips(ctx context.Context, earlier int) context.Context {
	r := new(RoundTrips)
	r.count.Store(int32(earlier))
	return context.WithValue(ctx, roundTripsKey{}, r)
}

// RoundTripsOf returns the context's counter, or nil if it has none.
func RoundTripsOf(ctx context.Context) *RoundTrips {
	r, _ := ctx.Value(roundTripsKey{}).(*RoundTrips)
	return r
}

// BeginCall records that the statement starts to wait for another node. The caller must call EndCall on the result.
func BeginCall(ctx context.Context) *RoundTrips {
	r := RoundTripsOf(ctx)
	if r != nil && r.inFlight.Add(1) == 1 {
		r.count.Add(1)
	}
	return r
}

// EndCall records that a call has ended.
func (r *RoundTrips) EndCall() {
	if r != nil {
		r.inFlight.Add(-1)
	}
}

// Count returns the number of round trips so far.
func (r *RoundTrips) Count() int {
	if r == nil {
		return 0
	}
	return int(r.count.Load())
}
