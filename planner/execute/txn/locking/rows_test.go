package locking

import (
	"context"
	"errors"
	"testing"
)

// A free lock never blocks, so a statement that locks many rows must check for cancellation itself.
func TestLockingIsCancelable(t *testing.T) {
	cause := errors.New("canceled")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if _, err := new(Rows).lockIn(ctx, 1, nil); !errors.Is(err, cause) {
		t.Errorf("locking rows: got %v, want %v", err, cause)
	}
}
