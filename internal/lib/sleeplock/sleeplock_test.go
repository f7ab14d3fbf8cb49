package sleeplock

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestLocksAreGrantedInOrderWhileTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = "wrrwwr"
		var m RWMutex
		var holders sync.WaitGroup
		start, grantedAt := time.Now(), make([]float64, len(requests))
		for i, kind := range requests {
			holders.Go(func() {
				if kind == 'w' {
					m.Lock()
					defer m.Unlock()
				} else {
					m.RLock()
					defer m.RUnlock()
				}
				grantedAt[i] = time.Since(start).Seconds()
				time.Sleep(time.Second)
			})
			synctest.Wait()
		}
		holders.Wait()
		if want := []float64{0, 1, 1, 2, 3, 4}; !slices.Equal(grantedAt, want) {
			t.Errorf("the requests %q were granted at the seconds %v, want %v", requests, grantedAt, want)
		}
	})
}

func TestMutexExcludesAndStarvesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const goroutines, rounds = 4, 100
		var m Mutex
		var holders sync.WaitGroup
		start := time.Now()
		for range goroutines {
			holders.Go(func() {
				for range rounds {
					asked := time.Now()
					m.Lock()
					if waited := time.Since(asked); waited > 3*goroutines*time.Second {
						t.Errorf("waited for %s, although each holder takes a second", waited)
					}
					time.Sleep(time.Second)
					m.Unlock()
				}
			})
		}
		holders.Wait()
		if got, want := time.Since(start), goroutines*rounds*time.Second; got != want {
			t.Errorf("the holders took %s in all, want %s", got, want)
		}
	})
}

func TestOnceMakesLaterCallsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var once Once
		start := time.Now()
		go once.Do(func() { time.Sleep(time.Second) })
		synctest.Wait()
		once.Do(func() { t.Error("the second function was called") })
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("the second call waited for %s, want 1s", waited)
		}
	})
}
