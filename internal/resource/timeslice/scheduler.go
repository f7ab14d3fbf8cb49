// Package timeslice runs long computations in time slices, so that one processor stays free for short statements. It
// also has helpers that make uninterruptible steps cancellable (RunDetached).
//
// Go's scheduler has no priorities. If every processor is busy with a long computation, a goroutine that becomes
// runnable waits for several milliseconds, and network input is noticed equally late. A statement passes through
// several goroutines, so these delays add up.
//
// Work that does not use time slices is left to the operating system's scheduler. See shareProcessors in
// server/ssmr-server.
package timeslice

import (
	"runtime"
	"time"
)

// SliceDuration is the length of a time slice. A computation gets its first slice without waiting.
const SliceDuration = time.Millisecond

// Scheduler assigns time slices to the long computations of a process. Create one with New. A nil Scheduler never
// makes a computation wait.
type Scheduler struct {
	slots chan struct{}
	check func() error
}

// processors is GOMAXPROCS at process start. The process may raise GOMAXPROCS later.
var processors = runtime.GOMAXPROCS(0)

// New returns a Scheduler that leaves one processor free, unless there is only one. The Scheduler calls the check
// function before each time slice except a computation's first, and aborts the computation if that function returns
// an error.
func New(check func() error) *Scheduler {
	return &Scheduler{make(chan struct{}, max(1, processors-1)), check}
}

// TimeSlice is the current time slice of one computation. A computation starts with the zero value.
type TimeSlice struct {
	ends  time.Time
	timer *time.Timer // releases the slot when the slice ends; nil if no slot is held
	err   error       // the error that aborted the computation
}

// Next must be called by a computation several times per time slice. If the slice has ended, Next waits for another
// one, in first-come, first-served order.
//
// Next returns the error of the check function that was passed to New, and every later call with the same slice
// returns that error again. Some callers cannot propagate an error and continue with an invalid result, so a later
// call must still be able to fail the computation.
func (t *Scheduler) Next(slice *TimeSlice) error {
	if t == nil || slice.err != nil {
		return slice.err
	}
	now := time.Now()
	switch {
	case slice.ends.IsZero():
	case now.Before(slice.ends):
		return nil
	default:
		if slice.err = t.check(); slice.err != nil {
			return slice.err
		}
		t.slots <- struct{}{}
		// A timer releases the slot, because the computation may finish or block without calling Next again.
		slice.timer = time.AfterFunc(SliceDuration, func() { <-t.slots })
		now = time.Now()
	}
	slice.ends = now.Add(SliceDuration)
	return nil
}

// Yield gives the rest of the current time slice to other computations, so that the next call of Next waits for a
// new slice. It does nothing during a computation's first slice.
func (t *Scheduler) Yield(slice *TimeSlice) {
	if slice.timer != nil && slice.timer.Stop() {
		slice.ends = slice.ends.Add(-SliceDuration)
		<-t.slots
	}
	slice.timer = nil
}
