package timeslice

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// RunDetached returns as soon as its context is canceled, and leaves the function running. No more such functions
// run at once than there are processors.
func TestRunDetachedReturnsOnCancel(t *testing.T) {
	hold := make(chan struct{})
	for range processors {
		ctx, cancel := context.WithCancel(t.Context())
		if _, err := RunDetached(ctx, func() (int, error) { cancel(); <-hold; return 1, nil }); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*SliceDuration)
	defer cancel()
	if _, err := RunDetached(ctx, func() (int, error) { return 1, nil }); err == nil {
		t.Error("an extra step ran")
	}
	close(hold)
	if n, err := RunDetached(t.Context(), func() (int, error) { return 1, nil }); n != 1 || err != nil {
		t.Error(n, err)
	}
}

func TestRunDetachedPropagatesPanics(t *testing.T) {
	defer func() {
		if p := recover(); p != "bug" {
			t.Error(p)
		}
	}()
	_, _ = RunDetached(t.Context(), func() (int, error) { panic("bug") })
}

func TestGrow(t *testing.T) {
	list := make([]int, LargeBytes/8)
	for i := range list {
		list[i] = i
	}
	ctx, cancel := context.WithCancel(t.Context())
	if grown, err := Grow(ctx, list, 7); err != nil || !slices.Equal(grown, list) || cap(grown) < len(list)+7 {
		t.Errorf("%d of %d, %v", len(grown), cap(grown), err)
	}
	cancel()
	if kept, err := Grow(ctx, list, 7); err == nil || len(kept) != len(list) {
		t.Errorf("%d, %v", len(kept), err)
	}
}

// The slots stand for the processors, which all synctest bubbles share. A wait for a slot must count as computation:
// it neither advances virtual time nor looks like a deadlock.
func TestBubblesShareDetachedSlots(t *testing.T) {
	var bubbles sync.WaitGroup
	for range 2 * processors {
		bubbles.Go(func() {
			t.Run("bubble", func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
					defer cancel()
					for range 1000 {
						if _, err := RunDetached(ctx, func() (int, error) { runtime.Gosched(); return 1, nil }); err != nil {
							t.Fatal(err)
						}
					}
				})
			})
		})
	}
	bubbles.Wait()
}
