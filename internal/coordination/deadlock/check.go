package deadlock

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// FirstCheck is the delay of a Watch's first check. Shorter waits cause no messages.
	FirstCheck = 100 * time.Millisecond
	// firstYieldingCheck replaces FirstCheck for a transaction that yields, so that it finds a cycle before the other members do.
	firstYieldingCheck = 5 * time.Millisecond
	// maxInterval limits the time between two checks, and the wait for a source.
	maxInterval = time.Second
)

// Source supplies a part of the wait-for graph.
type Source struct {
	Kind Kind
	// Read returns the current waits, or none if it cannot get them. It must return soon after its context ends.
	Read func(context.Context) []Wait
	// Known, if not nil, holds waits that the caller has just received. Read is then called only to confirm a cycle.
	Known []Wait
}

// Check returns a 40P01 error if w is the victim of a deadlock. A silent source does not delay that error, but it delays a nil
// result by a second.
func Check(ctx context.Context, w Waiter, sources []Source) *pgerror.Error {
	// The search omits the waits of better victims. They break their cycles themselves.
	cycle := search(ctx, w, sources, w.losesTo)
	if cycle == nil {
		return nil
	}
	if w.Yields { // a phantom cycle costs it only a restart, and it must give up before the other members have confirmed the cycle
		return Error(cycle)
	}
	// Every second reading begins after all first readings have ended. Waits that appear in both thus overlap in time.
	var again []Source
	for _, s := range sources {
		if slices.ContainsFunc(cycle, func(wait Wait) bool { return wait.Kind == s.Kind }) {
			again = append(again, Source{Kind: s.Kind, Read: s.Read})
		}
	}
	if search(ctx, w, again, func(wait Wait) bool { return slices.Contains(cycle, wait) }) == nil {
		return nil
	}
	return Error(cycle)
}

// Suspect returns a holder through which w seems to wait for itself. The cycle is not confirmed, and w need not be its victim.
func Suspect(ctx context.Context, w Waiter, sources []Source) (holder object.TransactionID, found bool) {
	cycle := search(ctx, w, sources, func(wait Wait) bool { return wait.Waiter != w.ID || wait.Kind == w.Kind })
	if cycle == nil {
		return object.TransactionID{}, false
	}
	return cycle[0].Holder, true
}

// search reads the sources concurrently, until the waits that it includes form a cycle through w.
func search(ctx context.Context, w Waiter, sources []Source, includes func(Wait) bool) []Wait {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithTimeout(ctx, maxInterval)
	defer cancel()
	answers := make(chan Source, len(sources))
	for _, s := range sources {
		reading.Go(func() {
			if s.Known == nil {
				s.Known = s.Read(ctx)
			}
			answers <- s
		})
	}
	g := make(graph)
	for range sources {
		s := <-answers
		for _, wait := range s.Known {
			wait.Kind = s.Kind
			if includes(wait) {
				g[wait.Waiter] = append(g[wait.Waiter], wait)
			}
		}
		if cycle := g.findCycle(w.ID); cycle != nil {
			return cycle
		}
	}
	return nil
}

// Watch calls Check in the background, at growing intervals.
type Watch struct {
	timer   *time.Timer
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	verdict *pgerror.Error
}

// StartWatch returns a context that is canceled if w becomes the victim of a deadlock. It calls sources before each check. The
// caller must call Stop.
func StartWatch(ctx context.Context, w Waiter, sources func() []Source) (context.Context, *Watch) {
	watched, cancel := context.WithCancelCause(ctx)
	first := FirstCheck
	if w.Yields {
		first = firstYieldingCheck
	}
	watch := &Watch{cancel: cancel}
	watch.running.Add(1)
	watch.timer = time.AfterFunc(first, func() {
		defer watch.running.Done()
		var delay backoff.Exponential
		for watched.Err() == nil {
			watch.verdict = Check(watched, w, sources())
			if watch.verdict != nil {
				cancel(watch.verdict)
			}
			backoff.Sleep(watched, delay.Next(first, maxInterval))
		}
	})
	return watched, watch
}

// Stop ends the watch and cancels its context. It returns the 40P01 error if the transaction is a victim. It may be called again.
func (w *Watch) Stop() *pgerror.Error {
	w.cancel(nil)
	if w.timer.Stop() {
		w.running.Done()
	}
	w.running.Wait()
	return w.verdict
}
