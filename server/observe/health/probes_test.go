package health

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Probes
		expect := func(live int, ready string) {
			t.Helper()
			liveness, readiness := httptest.NewRecorder(), httptest.NewRecorder()
			h.ServeLiveness(liveness, nil)
			h.ServeReadiness(readiness, nil)
			if liveness.Code != live || !strings.Contains(readiness.Body.String(), ready) || (readiness.Code == http.StatusOK) != (ready == "ok") {
				t.Errorf("got %d and %d %q, want %d and %q", liveness.Code, readiness.Code, readiness.Body, live, ready)
			}
		}
		expect(200, "starting")
		var problem error
		h.SetServing(func(context.Context) error { return problem })
		expect(200, "ok")
		problem = errors.New("no leader")
		expect(200, "ok") // the previous result is reused
		time.Sleep(leaderCheckReuse)
		expect(200, "no leader")
		h.Draining.Store(true)
		expect(200, "shutting down")
		h.Failed.Store(true)
		expect(503, "failed")
	})
}

// The metric follows the readiness without any probe, and does not wait for a check that hangs.
func TestReadinessMetric(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Probes
		var hangs atomic.Bool
		h.SetServing(func(ctx context.Context) error {
			if hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		go h.CheckPeriodically(t.Context())
		for i, step := range []struct {
			hangs bool
			wait  time.Duration
			want  bool
		}{{false, 0, true}, {true, readyCheckInterval, true}, {true, leaderCheckTimeout, false}, {false, notReadyCheckInterval, true}} {
			hangs.Store(step.hangs)
			time.Sleep(step.wait)
			synctest.Wait()
			if h.WasReady() != step.want {
				t.Errorf("step %d: the metric is not %v", i, step.want)
			}
		}
	})
}
