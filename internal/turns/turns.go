// Package turns has long computations take turns, so that they leave a processor to short ones.
//
// Go's scheduler knows no priorities: where each processor has something long to compute, a goroutine
// that becomes ready waits for some milliseconds, and what comes from the network is noticed as late.
// A statement passes several goroutines. (What takes no turns is left to the operating system: shareProcessors in
// server/ssmr-server.)
package turns

import (
	"runtime"
	"time"
)

// Length is that of a turn: of the first one too, which is had without waiting.
const Length = time.Millisecond

// Turns are those of a process. They are made by New; nil has nobody wait.
type Turns struct {
	slots chan struct{}
	check func() error
}

// processors are those that the process has begun with. It may have more threads later.
var processors = runtime.GOMAXPROCS(0)

// New makes turns on all processors but one, and on one at least. check is asked before each turn but a computation's first, and may end it.
func New(check func() error) *Turns { return &Turns{make(chan struct{}, max(1, processors-1)), check} }

// Turn is the last one of a computation. The zero value is that of one that begins.
type Turn struct {
	ends  time.Time
	timer *time.Timer // gives its slot back; nil: it has none
	err   error       // that has ended the computation
}

// Next is called by a computation from time to time, several times in a turn. At the end of its turn
// it waits for the next one, behind all who wait already. The error is that of New's check, and is returned
// from then on: who could not return it at once has gone on with a result that means nothing.
func (t *Turns) Next(turn *Turn) error {
	if t == nil || turn.err != nil {
		return turn.err
	}
	now := time.Now()
	switch {
	case turn.ends.IsZero():
	case now.Before(turn.ends):
		return nil
	default:
		if turn.err = t.check(); turn.err != nil {
			return turn.err
		}
		t.slots <- struct{}{}
		// Nobody has to end a turn: its computation may be over before, or wait for something.
		turn.timer = time.AfterFunc(Length, func() { <-t.slots })
		now = time.Now()
	}
	turn.ends = now.Add(Length)
	return nil
}

// Yield gives others what is left of a turn that was waited for. The computation waits for another one when it goes on.
func (t *Turns) Yield(turn *Turn) {
	if turn.timer != nil && turn.timer.Stop() {
		turn.ends = turn.ends.Add(-Length)
		<-t.slots
	}
	turn.timer = nil
}
