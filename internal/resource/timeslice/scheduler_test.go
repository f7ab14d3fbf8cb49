package timeslice

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A long computation waits until another one's time slice ends, and every computation eventually gets a slice.
func TestEveryComputationGetsASlice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := &Scheduler{make(chan struct{}, 1), func() error { return nil }}
		all.slots <- struct{}{}
		var over atomic.Bool
		var done sync.WaitGroup
		for range 8 {
			done.Go(func() {
				for range 5 {
					_ = all.Next(&TimeSlice{ends: time.Now().Add(-SliceDuration)}) // as if its time slice were used up
					if !over.Load() {
						t.Error("a computation did not wait")
					}
				}
			})
		}
		synctest.Wait()
		over.Store(true)
		<-all.slots
		done.Wait()
	})
}

// Yield frees the slot immediately and only once. The computation acquires a new time slice when it resumes.
func TestYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, slice := &Scheduler{make(chan struct{}, 1), func() error { return nil }}, TimeSlice{ends: time.Now().Add(-SliceDuration)}
		for range 3 {
			if _ = all.Next(&slice); len(all.slots) != 1 {
				t.Fatal("a computation continued without a time slice")
			}
			all.Yield(&slice)
			if all.Yield(&slice); len(all.slots) != 0 {
				t.Fatal("the slot was not released")
			}
		}
		all.slots <- struct{}{} // another computation takes the slot
		if time.Sleep(2 * SliceDuration); len(all.slots) != 1 {
			t.Error("a slot was released twice")
		}
	})
}

// A computation that finishes within its first time slice never waits.
func TestShortComputationNeverWaits(t *testing.T) {
	all := &Scheduler{make(chan struct{}, 1), func() error { return nil }}
	all.slots <- struct{}{} // occupy the only slot permanently
	for range 100 {
		var slice TimeSlice
		_ = all.Next(&slice)
	}
	var none *Scheduler
	_ = none.Next(&TimeSlice{})
}

// The scheduler's check function can abort a long computation. It is not called during the first time slice.
func TestCheck(t *testing.T) {
	full := errors.New("full")
	all := New(func() error { return full })
	if err := all.Next(&TimeSlice{}); err != nil {
		t.Errorf("first time slice: %v", err)
	}
	if err := all.Next(&TimeSlice{ends: time.Now().Add(-SliceDuration)}); !errors.Is(err, full) {
		t.Errorf("second time slice: %v", err)
	}
}

// After the check has failed, Next keeps returning the error. An interrupted comparison cannot return an error
// itself, so the next caller must see it.
func TestCheckErrorIsSticky(t *testing.T) {
	full := errors.New("full")
	all, slice := New(func() error { return full }), TimeSlice{ends: time.Now().Add(-SliceDuration)}
	first := all.Next(&slice)
	full = nil
	if err := all.Next(&slice); err == nil || err != first {
		t.Errorf("%v, and then %v", first, err)
	}
}
