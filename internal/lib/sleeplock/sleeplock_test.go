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
