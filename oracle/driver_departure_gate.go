package oracle

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// A range scan needs an instant at which none of its objects is in transit. If batches have been in transit without
// a break for maxTransitPeriod, new departures are therefore blocked. They resume transitPause after the last batch
// has arrived.
//
// A batch may be slow to arrive because it is waiting for a transaction. If the batches have not arrived after
// drainTimeout, departures resume anyway and are not blocked again for drainRetryDelay.
const (
	maxTransitPeriod = 200 * time.Millisecond
	transitPause     = 20 * time.Millisecond
	drainTimeout     = 250 * time.Millisecond
	drainRetryDelay  = 2 * time.Second
)

// departureGate counts the move batches in transit and periodically blocks departures, so that there are periods
// with no batch in transit.
type departureGate struct {
	now       func() time.Time
	after     func(d time.Duration, f func())
	roundTrip func() time.Duration // of the network, which lengthens the pauses

	mu        sync.Mutex
	inTransit int           // guarded by mu; number of batches that may be in transit
	busySince time.Time     // guarded by mu; when the last pause in transit ended
	idleSince time.Time     // guarded by mu; when inTransit last dropped to zero
	pause     chan struct{} // guarded by mu; closed when departures may resume; nil if not paused
	drained   bool          // guarded by mu; all batches have arrived during this pause
}

func newDepartureGate(roundTrip func() time.Duration) *departureGate {
	return &departureGate{roundTrip: roundTrip, now: time.Now, after: func(d time.Duration, f func()) { time.AfterFunc(d, f) }}
}

func (g *departureGate) pauseLength() time.Duration { return transitPause + 2*g.roundTrip() }

// enter waits until a batch may depart. It returns false if ctx ends first.
func (g *departureGate) enter(ctx context.Context) bool {
	for {
		pause := g.tryEnter()
		if pause == nil {
			return true
		}
		select {
		case <-pause:
		case <-ctx.Done():
			return false
		}
	}
}

// tryEnter admits a batch and returns nil, or returns a channel that is closed when the current pause ends.
func (g *departureGate) tryEnter() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pause != nil {
		return g.pause
	}
	now := g.now()
	if g.inTransit == 0 && now.Sub(g.idleSince) >= g.pauseLength() {
		g.busySince = now
	}
	if now.Sub(g.busySince) < maxTransitPeriod {
		g.inTransit++
		return nil
	}
	pause := make(chan struct{})
	g.pause, g.drained = pause, g.inTransit == 0
	if g.drained {
		g.after(g.pauseLength(), func() { g.endPause(pause) })
	} else {
		g.after(drainTimeout+12*g.roundTrip(), func() { g.endPause(pause) })
	}
	return pause
}

// leave records that a batch has arrived and that its source has been notified.
func (g *departureGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inTransit--; g.inTransit > 0 {
		return
	}
	g.idleSince = g.now()
	if pause := g.pause; pause != nil && !g.drained {
		g.drained = true
		g.after(g.pauseLength(), func() { g.endPause(pause) })
	}
}

// endPause resumes departures if the given pause is still the current one.
func (g *departureGate) endPause(pause chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pause == pause {
		close(pause)
		g.pause, g.busySince = nil, g.now()
		if !g.drained {
			g.busySince = g.busySince.Add(drainRetryDelay)
		}
	}
}

// notifyArrival notifies the source partition that a batch has arrived, without waiting for the log entry that
// finishes the batch. This lets the range scans on the source that are waiting for the batch continue sooner. If the
// notification fails, those scans wait until cleanUpSource has run.
func (d *driver) notifyArrival(from object.PartitionID, move object.LocationVersion) {
	cleanUp := &command.CleanUpMove{Moves: []object.LocationVersion{move}, Arrived: true}
	if _, err := d.execute(from, 0, cleanUp); err != nil {
		d.logger.Debug("could not notify source partition of arrival", "partition", from, "move", uint64(move), "error", err)
	}
}
