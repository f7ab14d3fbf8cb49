package quota

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestPoolLeavesCapacityForOthers(t *testing.T) {
	var p Pool
	check := func(owner Owner, want int64) {
		t.Helper()
		before := p.Total()
		for ok := true; ok; {
			_, ok = p.Take(Limit{Capacity: 64, ReserveDivisor: 4}, owner, 1)
		}
		if got := p.Total() - before; got != want {
			t.Errorf("owner %d could take %d, want %d", owner, got, want)
		}
	}
	check(1, 48)
	check(2, 12)
	check(1, 0)
	check(Exempt, 4)
	p.Release(1, 48)
	check(2, 33)
}

func TestSemaphoreQueuesEachOwnerSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSemaphore(1, 2)
		ctx, cancel := context.WithCancel(t.Context())
		var running atomic.Int32
		for _, step := range []struct {
			owner Owner
			want  int32
		}{{1, 1}, {1, 1}, {1, 1}, {2, 2}, {3, 2}} {
			go func() {
				err := s.Run(ctx, step.owner, func() error {
					running.Add(1)
					<-ctx.Done()
					return ctx.Err()
				})
				if !errors.Is(err, context.Canceled) {
					t.Errorf("Run returned %v after the cancellation", err)
				}
			}()
			synctest.Wait()
			if got := running.Load(); got != step.want {
				t.Errorf("%d workers run after a request of owner %d, want %d", got, step.owner, step.want)
			}
		}
		cancel()
		synctest.Wait()
		if len(s.owners)+len(s.slots) != 0 {
			t.Errorf("%d owners and %d slots remain", len(s.owners), len(s.slots))
		}
	})
}

func TestJobsRunOnePerOwner(t *testing.T) {
	var jobs Jobs
	proceed := make(chan struct{})
	jobs.Start(1, func() { <-proceed })
	jobs.Start(1, func() { t.Error("an owner got a second job") })
	jobs.Start(2, func() { close(proceed) })
	jobs.Wait()
	if jobs.Running(1) {
		t.Error("a job is running after Wait")
	}
}
