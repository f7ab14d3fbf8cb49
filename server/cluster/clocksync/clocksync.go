// Package clocksync gives a node's hybrid logical clock its physical time: the median of the wall clocks of the cluster's nodes.
// Timestamps never go back, so one node with a wall clock far in the future must not be able to set them.
package clocksync

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	// interval is the time between two measurements, and retryInterval replaces it after a failure.
	interval      = 30 * time.Second
	retryInterval = 100 * time.Millisecond
	// maxRetryInterval limits the backoff after repeated failures.
	maxRetryInterval = 500 * time.Millisecond
	// awaitTimeout limits Await.
	awaitTimeout = 2 * time.Second
	// warnOffset is the offset of the node's wall clock from which it is logged.
	warnOffset = 5 * time.Second
)

// Config contains the parts of a node that a Synchronizer uses. All fields but Skew are required.
type Config struct {
	Peers *rpc.Peers
	// Now reads the wall clock.
	Now    func() time.Time
	Logger *slog.Logger
	// Skew returns the error that a test has injected into the clocks.
	Skew func() Skew
}

// Synchronizer keeps the clock of a node's transport synchronized.
type Synchronizer struct {
	cfg     Config
	offset  atomic.Int64
	awaited sleeplock.Once
}

// New returns a Synchronizer, and starts to answer the requests of other nodes.
func New(cfg Config) *Synchronizer {
	rpc.Provide(cfg.Peers, rpc.MethodWallClock, func() int64 { return cfg.Now().Add(cfg.skew().Wall).UnixNano() })
	return &Synchronizer{cfg: cfg}
}

// Offset returns how far the node's wall clock was ahead of the median at the last measurement.
func (s *Synchronizer) Offset() time.Duration { return time.Duration(s.offset.Load()) }

// Lead returns how far the hybrid logical clock is ahead of its physical time, or 0 if it has none yet.
func (s *Synchronizer) Lead() time.Duration {
	clock := s.cfg.Peers.Transport.Clock()
	if latest, physical := clock.Latest(), clock.Physical(); physical != 0 {
		return max(latest.Sub(physical), 0)
	}
	return 0
}

// Run synchronizes the clock periodically until ctx ends.
func (s *Synchronizer) Run(ctx context.Context) {
	var delay backoff.Exponential
	var injected Skew
	for pause := time.Duration(0); s.cfg.sleep(ctx, pause, injected); {
		injected = s.cfg.skew()
		if s.synchronize(ctx, injected) {
			pause = interval
			delay.Reset()
		} else {
			pause = delay.Next(retryInterval, maxRetryInterval)
		}
	}
}

// Await synchronizes the clock at once, even before Run has begun. If too few nodes answer,
// Await gives up after about two seconds, because writes must not depend on the clock. Later calls only wait for the first.
func (s *Synchronizer) Await() {
	s.awaited.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), awaitTimeout+2*s.cfg.Peers.Transport.LongestRoundTrip())
		defer cancel()
		for !s.synchronize(ctx, s.cfg.skew()) {
			if !backoff.Sleep(ctx, retryInterval) {
				s.cfg.Logger.Warn("too few nodes answer to synchronize the clock; commit timestamps will be too early until they do")
				return
			}
		}
	})
}

// synchronize reports whether enough nodes have answered.
func (s *Synchronizer) synchronize(ctx context.Context, injected Skew) bool {
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout+2*s.cfg.Peers.Transport.LongestRoundTrip())
	defer cancel()
	now := func() time.Time { return s.cfg.Now().Add(injected.Wall) }
	record := s.cfg.Peers.Members.Record() // the nodes that a recovery has left behind never answer
	nodes := slices.DeleteFunc(record.Members(), func(node object.NodeID) bool { return membership.IsLost(record, node) })
	var mu sync.Mutex
	var offsets []time.Duration
	var all sync.WaitGroup
	for _, node := range nodes {
		all.Go(func() {
			// A delayed answer makes the peer's clock seem earlier, which does less harm than the opposite.
			if theirs, err := rpc.Call[int64](ctx, s.cfg.Peers, node, rpc.MethodWallClock, nil); err == nil {
				mu.Lock()
				defer mu.Unlock()
				offsets = append(offsets, time.Unix(0, theirs).Sub(now()))
			}
		})
	}
	all.Wait()
	median, ok := medianOffset(offsets, len(nodes))
	if !ok {
		return false
	}
	s.cfg.Peers.Transport.Clock().Synchronize(now().Add(median + injected.Physical))
	if was := time.Duration(s.offset.Swap(int64(-median))); median.Abs() > warnOffset && was.Abs() <= warnOffset {
		s.cfg.Logger.Warn("the clock of this node differs from the other nodes' clocks", "ahead_by", (-median).Round(time.Millisecond))
	}
	return true
}

// medianOffset returns the lower median of the answers. It needs two answers unless the cluster has one node, and three if it has more
// than four, so that a single clock that is ahead cannot decide. A majority may be down while some Raft groups still work.
func medianOffset(offsets []time.Duration, nodes int) (median time.Duration, ok bool) {
	if len(offsets) < min(nodes/2+1, 3) {
		return 0, false
	}
	slices.Sort(offsets)
	return offsets[(len(offsets)-1)/2], true
}
