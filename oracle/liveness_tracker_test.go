package oracle

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/oracle/state"
)

// Work for a schema change continues while the requester keeps polling for the outcome, and is canceled some time
// after the last poll.
func TestAbandonedSchemaChangeIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s livenessTracker[state.RequestID]
		ctx, stop := s.watch(t.Context(), state.RequestID{1})
		defer stop()
		for range 20 {
			time.Sleep(longPollTimeout)
			s.recordContact(state.RequestID{1})
		}
		time.Sleep(requesterTimeout - longPollTimeout)
		if ctx.Err() != nil {
			t.Fatalf("canceled too early: %v", context.Cause(ctx))
		}
		time.Sleep(3 * longPollTimeout)
		if !errors.Is(context.Cause(ctx), errRequesterGone) {
			t.Errorf("got %v", context.Cause(ctx))
		}
	})
}
