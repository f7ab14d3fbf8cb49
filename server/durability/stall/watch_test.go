package stall

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// phase describes a store for some time.
type phase struct {
	name                       string
	lasts, latency, writeStall time.Duration
	wantReports                int32 // in total; odd during a stall
}

type fakeStore struct{ atomic.Pointer[phase] }

func (s *fakeStore) DiskWait() time.Duration { return s.Load().latency }

func (s *fakeStore) Stalled() time.Duration { return s.Load().writeStall }

func (s *fakeStore) Sync(ctx context.Context) error {
	backoff.Sleep(ctx, s.Load().latency)
	return ctx.Err()
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(fakeStore)
		store.Store(&phase{})
		var reports atomic.Int32
		go Watch(t.Context(), 5*time.Second, []Store{store}, func(stalled bool) {
			if n := reports.Add(1); stalled != (n%2 == 1) {
				t.Errorf("report %d is %t, but the reports must alternate", n, stalled)
			}
		})
		for _, p := range []phase{
			{name: "a sync spans a pause of the process", lasts: time.Second, latency: time.Hour},
			{name: "the disk is slow", lasts: time.Minute, latency: 4 * time.Second},
			{name: "compactions lag", lasts: time.Minute, writeStall: 20 * time.Second},
			{name: "the disk hangs", lasts: 6 * time.Second, latency: time.Hour, wantReports: 1},
			{name: "it answers briefly", lasts: 2 * checkInterval, wantReports: 1},
			{name: "it stays near the limit", lasts: time.Minute, latency: 4 * time.Second, wantReports: 1},
			{name: "it recovers", lasts: 5 * time.Second, wantReports: 2},
			{name: "a flush hangs", lasts: time.Minute, writeStall: time.Minute, wantReports: 3},
			{name: "it recovers but is slow", lasts: time.Minute, latency: time.Second, wantReports: 4},
		} {
			store.Store(&p)
			time.Sleep(p.lasts)
			if got := reports.Load(); got != p.wantReports {
				t.Fatalf("%s: %d reports, want %d", p.name, got, p.wantReports)
			}
		}
	})
}
