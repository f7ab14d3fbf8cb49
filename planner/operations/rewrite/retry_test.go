package rewrite

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

func TestRetryBudget(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	expect := func(ctx context.Context, err error, want int) {
		t.Helper()
		attempts := 1
		for retries := (retryBudget{}); attempts <= want && retries.allow(ctx, err); {
			attempts++
		}
		if attempts != want {
			t.Errorf("a step that fails with %q got %d attempts, want %d", err, attempts, want)
		}
	}
	expect(t.Context(), routing.ErrSchemaChanged(), maxAttempts)
	expect(t.Context(), routing.ErrSnapshotTooOld, maxAttempts)
	expect(t.Context(), pgerror.New(pgerror.CannotConnectNow, "no quorum"), maxAttempts)
	expect(t.Context(), routing.ErrLockTimeout, 1)
	expect(canceled, routing.ErrSchemaChanged(), 1)
}
