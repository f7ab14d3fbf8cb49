package oracle

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// If a call fails because there is no leader, requests that were queued during that call fail with it. They do not
// wait for the whole timeout again.
func TestQueuedRequestsShareLeaderTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, end := make(chan struct{}, 2), make(chan struct{})
		g := newRequestBatcher(context.Background(), batchLimits{maxItems: 9, maxQueued: 9, parallel: 1}, func(context.Context, []int) ([]int, error) {
			began <- struct{}{}
			<-end
			return nil, pgerror.Unavailable("the oracle")
		})
		errs := make(chan error, 2)
		ask := func() {
			_, err := g.do(t.Context(), []int{1})
			errs <- err
		}
		go ask()
		<-began
		go ask()
		synctest.Wait()
		close(end)
		for range 2 {
			if err := <-errs; sqlState(err) != pgerror.CannotConnectNow {
				t.Errorf("error is %v, want 57P03", err)
			}
		}
		g.close()
		if len(began) > 0 {
			t.Error("the oracle was called again")
		}
	})
}
