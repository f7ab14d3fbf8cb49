package timeslice

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestTurns: a long computation waits until another one's turn is over, and all come to theirs.
func TestTurns(t *testing.T) {
	all := &Scheduler{make(chan struct{}, 1), func() error { return nil }}
	all.slots <- struct{}{}
	var over atomic.Bool
	var done sync.WaitGroup
	for range 8 {
		done.Go(func() {
			for range 5 {
				_ = all.Next(&TimeSlice{ends: time.Now().Add(-SliceDuration)}) // it has computed for so long
				if !over.Load() {
					t.Error("somebody has not waited")
				}
			}
		})
	}
	time.Sleep(5 * time.Millisecond) // who does not wait fails now
	over.Store(true)
	<-all.slots
	done.Wait()
}

// TestYield: who pauses frees the slot at once, and only once, and takes another turn when it goes on.
func TestYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, turn := &Scheduler{make(chan struct{}, 1), func() error { return nil }}, TimeSlice{ends: time.Now().Add(-SliceDuration)}
		for range 3 {
			if _ = all.Next(&turn); len(all.slots) != 1 {
				t.Fatal("it goes on without a turn")
			}
			all.Yield(&turn)
			if all.Yield(&turn); len(all.slots) != 0 {
				t.Fatal("the slot is kept")
			}
		}
		all.slots <- struct{}{} // another's
		if time.Sleep(2 * SliceDuration); len(all.slots) != 1 {
			t.Error("a slot was given back twice")
		}
	})
}

// TestShort: what is short waits for nobody.
func TestShort(t *testing.T) {
	all := &Scheduler{make(chan struct{}, 1), func() error { return nil }}
	all.slots <- struct{}{} // for ever
	for range 100 {
		var turn TimeSlice
		_ = all.Next(&turn)
	}
	var none *Scheduler
	_ = none.Next(&TimeSlice{})
}

// TestCheck: the check ends what is long, and is not asked for what is short.
func TestCheck(t *testing.T) {
	full := errors.New("full")
	all := New(func() error { return full })
	if err := all.Next(&TimeSlice{}); err != nil {
		t.Errorf("a first turn: %v", err)
	}
	if err := all.Next(&TimeSlice{ends: time.Now().Add(-SliceDuration)}); !errors.Is(err, full) {
		t.Errorf("a second turn: %v", err)
	}
}

// TestCheckEndsForGood: a comparison that was ended has no error of its own, so who asks next must hear of it.
func TestCheckEndsForGood(t *testing.T) {
	full := errors.New("full")
	all, turn := New(func() error { return full }), TimeSlice{ends: time.Now().Add(-SliceDuration)}
	first := all.Next(&turn)
	full = nil
	if err := all.Next(&turn); err == nil || err != first {
		t.Errorf("%v, and then %v", first, err)
	}
}
