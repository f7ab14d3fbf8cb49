// Package interrupt lets the executor's loops and waits end promptly when a statement is canceled.
//
// Its functions return the cause of a context (context.Cause) and not context.Canceled, because the cause is the
// error that the client sees, such as a statement timeout.
package interrupt

import (
	"context"
	"iter"
	"slices"
	"time"
)

// Cause returns the cause of ctx if ctx has ended, and err otherwise. It is for operations that had no
// effect.
func Cause(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil {
		return c
	}
	return err
}

// Poll checks ctx on every 256th step and returns its cause if it has ended. Loops over many rows that never
// block call it, so that cancellation stays prompt.
func Poll(ctx context.Context, step int) error {
	if step%256 == 255 && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// Sorted collects and sorts values, and stops early if ctx ends. Sorting a hundred thousand values takes tens of
// milliseconds.
func Sorted[T any](ctx context.Context, values iter.Seq[T], compare func(a, b T) int) ([]T, error) {
	var list []T
	steps, err := 0, error(nil)
	for v := range values {
		if err := Poll(ctx, len(list)); err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	slices.SortFunc(list, func(a, b T) int {
		if steps++; err == nil {
			err = Poll(ctx, steps)
		}
		if err != nil {
			return 0 // finish the sort quickly
		}
		return compare(a, b)
	})
	return list, err
}

// Sleep waits for d. If ctx ends first, it returns the context's cause.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// WithGracePeriod returns a context that ends the given duration after ctx ends.
func WithGracePeriod(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = Sleep(longer, by)
		cancel()
	})
	return longer, func() { stop(); cancel() }
}

// MaxPresized limits the initial capacity of maps. A map grows in small steps, but its initial allocation is one
// uninterruptible step.
const MaxPresized = 1 << 14
