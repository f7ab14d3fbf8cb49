package oracle

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// timers is a fake clock with timers, which the test advances.
type timers struct {
	now time.Time
	due []timer
}

type timer struct {
	at time.Time
	f  func()
}

func (c *timers) advance(d time.Duration) {
	c.now = c.now.Add(d)
	left := c.due
	c.due = nil
	for _, t := range left {
		if t.at.After(c.now) {
			c.due = append(c.due, t)
		} else {
			t.f()
		}
	}
}

func newTestGate() (*departureGate, *timers) {
	c := &timers{now: time.Unix(1000, 0)}
	return &departureGate{
		roundTrip: func() time.Duration { return 0 },
		now:       func() time.Time { return c.now },
		after:     func(d time.Duration, f func()) { c.due = append(c.due, timer{c.now.Add(d), f}) },
	}, c
}

// If batches are in transit continuously, the gate blocks new departures until those batches have arrived, and then
// for a short pause.
func TestGatePausesDepartures(t *testing.T) {
	g, c := newTestGate()
	enters := func(want bool) {
		t.Helper()
		if got := g.tryEnter() == nil; got != want {
			t.Fatalf("may depart: %v, want %v", got, want)
		}
	}
	enters(true)
	for range maxTransitPeriod/(10*time.Millisecond) - 1 {
		c.advance(10 * time.Millisecond)
		enters(true)
		g.leave()
	}
	c.advance(10 * time.Millisecond)
	enters(false)
	c.advance(transitPause)
	enters(false) // one batch is still in transit
	g.leave()
	c.advance(transitPause - 1)
	enters(false)
	c.advance(1)
	enters(true)
	g.leave()
	// Idle periods that are too short for a statement do not count as a pause.
	for range maxTransitPeriod / transitPause * 2 {
		c.advance(transitPause / 2)
		if g.tryEnter() != nil {
			break
		}
		g.leave()
	}
	enters(false)
	c.advance(transitPause)
	enters(true)
	// Longer idle periods do count.
	g.leave()
	for range 100 {
		c.advance(transitPause)
		enters(true)
		g.leave()
	}
	// A batch that never arrives blocks other batches only until drainTimeout.
	c.advance(transitPause)
	enters(true)
	c.advance(maxTransitPeriod)
	enters(false)
	c.advance(drainTimeout)
	enters(true)
	c.advance(drainRetryDelay)
	enters(true)
	g.leave()
	g.leave()
	g.leave()
	c.advance(time.Hour)
	enters(true)
}

// The source partition is notified of the arrival even if the oracle cannot finish the move.
func TestSourceIsNotifiedOfArrival(t *testing.T) { bubble.Test(t, testSourceIsNotifiedOfArrival) }

func testSourceIsNotifiedOfArrival(t *testing.T) {
	o := startOracle(t)
	ids := o.fill(o.createTable("t", false))
	heard, tried := make(chan object.LocationVersion, 8), make(chan struct{}, 1000)
	o.partitions.mu.Lock()
	o.partitions.after = func(_ object.PartitionID, body command.Body) error {
		if s, ok := body.(*command.CleanUpMove); ok && s.Arrived {
			heard <- s.Moves[0]
		}
		return nil
	}
	o.partitions.mu.Unlock()
	o.group.mu.Lock()
	o.group.before = func(c state.Command) error {
		if _, ok := c.(*state.FinishBatch); ok {
			tried <- struct{}{}
			return errInjected
		}
		return nil
	}
	o.group.mu.Unlock()
	at, err := o.cache.Confirm(o.ctx(), ids[:1])
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: at[0].Partition%4 + 1, IDs: ids[:1]})
		ended <- err
	}()
	if move, b := <-heard, o.group.machine.Work().Batches; len(b) != 1 || b[0].Move != move {
		t.Errorf("the source was notified of %d; in flight: %+v", move, b)
	}
	<-tried
	o.calm()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
