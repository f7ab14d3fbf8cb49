// Package hlc implements a hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). It orders the changes in
// the change log. No isolation guarantee depends on it.
//
// Each node has one Clock. Every message between nodes raises the receiver's Clock to the sender's, and the leader of a Raft
// group stamps each log entry with its Clock. Each Raft group has a Counter, from which its replicas derive the same
// timestamps for the commands of an entry. An event therefore has a later timestamp than every event that could have caused it.
package hlc

import (
	"math"
	"sync/atomic"
	"time"
)

// Timestamp is a time in nanoseconds since the Unix epoch, and a multiple of Tick. Zero means that the cluster's clocks have
// not been started.
type Timestamp uint64

const (
	// Tick is the distance between consecutive timestamps. The values in between are free for the positions within a
	// transaction that PostgreSQL's replication protocol needs.
	Tick Timestamp = 8
	// Max is the latest timestamp that a Clock accepts. It is in the year 2262.
	Max Timestamp = math.MaxInt64 &^ (Tick - 1)
)

// At returns the latest timestamp that is not after t. Times outside the range of timestamps give 0 or Max.
func At(t time.Time) Timestamp {
	switch {
	case t.Unix() < 0:
		return 0
	case t.After(Max.Time()):
		return Max
	}
	return Timestamp(t.UnixNano()) &^ (Tick - 1)
}

// Time returns t in UTC.
func (t Timestamp) Time() time.Time { return time.Unix(0, int64(t)).UTC() }

// Add returns the timestamp that is d after t.
func (t Timestamp) Add(d time.Duration) Timestamp { return At(t.Time().Add(d)) }

// Sub returns the time from u to t.
func (t Timestamp) Sub(u Timestamp) time.Duration { return time.Duration(int64(t) - int64(u)) }

// String returns t in the format of RFC 3339.
func (t Timestamp) String() string { return t.Time().Format(time.RFC3339Nano) }

// Clock is the clock of a node. It never goes back, and is safe for concurrent use. It shows 0 until the first call of
// Synchronize or Observe. A nil Clock always shows 0.
type Clock struct {
	latest atomic.Uint64
	origin atomic.Pointer[origin]
}

// origin relates the monotonic clock to the physical time.
type origin struct {
	local    time.Time
	physical Timestamp
}

// Synchronize sets the physical time, which then advances with the monotonic clock. The Clock never reads the wall clock
// itself, because a single time far in the future would stay in all later timestamps.
func (c *Clock) Synchronize(now time.Time) { c.origin.Store(&origin{time.Now(), At(now)}) }

// Physical returns the physical time, or 0 before Synchronize.
func (c *Clock) Physical() Timestamp {
	if c == nil {
		return 0
	}
	o := c.origin.Load()
	if o == nil {
		return 0
	}
	return (o.physical + Timestamp(time.Since(o.local))) &^ (Tick - 1)
}

// Now advances the clock to the physical time if it is behind, and returns its value.
func (c *Clock) Now() Timestamp {
	c.Observe(c.Physical())
	return c.Latest()
}

// Latest returns the latest timestamp that Now has returned or Observe has received.
func (c *Clock) Latest() Timestamp {
	if c == nil {
		return 0
	}
	return Timestamp(c.latest.Load())
}

// Observe raises the clock to t. It ignores a timestamp after Max.
func (c *Clock) Observe(t Timestamp) {
	if c == nil || t > Max {
		return
	}
	for t &^= Tick - 1; ; {
		if old := c.latest.Load(); uint64(t) <= old || c.latest.CompareAndSwap(old, uint64(t)) {
			return
		}
	}
}

// Counter issues the timestamps of one Raft group. It depends only on the log, so all replicas get the same values. It issues
// 0 until it is raised. A nil Counter always issues 0. It is not safe for concurrent use.
type Counter struct{ last Timestamp }

// Last returns the latest timestamp that the Counter has issued or was raised to.
func (c *Counter) Last() Timestamp {
	if c == nil {
		return 0
	}
	return c.last
}

// Next returns a timestamp that is later than all earlier ones.
func (c *Counter) Next() Timestamp {
	if c.Last() != 0 {
		c.last += Tick
	}
	return c.Last()
}

// Raise ensures that all later timestamps are after t.
func (c *Counter) Raise(t Timestamp) {
	if c != nil {
		c.last = max(c.last, t)
	}
}
