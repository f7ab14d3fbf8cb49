package broadcast

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func TestWakeClosesOnlyEarlierChannels(t *testing.T) {
	var s Signal
	s.Wake()
	first, second := s.Wait(), s.Wait()
	if isClosed(first) || isClosed(second) {
		t.Fatal("Wait reports a change that happened before the call")
	}
	s.Wake()
	if !isClosed(first) || !isClosed(second) {
		t.Error("Wake did not close every channel")
	}
	s.Wake()
	if isClosed(s.Wait()) {
		t.Error("Wait returns a closed channel after Wake")
	}
}

// A goroutine that calls Wait before it reads the state misses no change. If it did, synctest would report a deadlock.
func TestNoChangeIsMissed(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		const goroutines, changes = 4, 1000
		var (
			s     Signal
			state atomic.Int64
			wg    sync.WaitGroup
		)
		for turn := range int64(goroutines) {
			wg.Go(func() {
				for {
					changed := s.Wait()
					switch n := state.Load(); {
					case n == changes:
						return
					case n%goroutines == turn:
						state.Add(1)
						s.Wake()
					default:
						<-changed
					}
				}
			})
		}
		wg.Wait()
	})
}
