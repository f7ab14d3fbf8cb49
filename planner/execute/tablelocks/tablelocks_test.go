package tablelocks

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// TestWaitForUnusedTablesEnds: a schema change whose time is over while it asks who uses a table ends, however often it has asked.
func TestWaitForUnusedTablesEnds(t *testing.T) {
	for last := 1; last <= 9; last++ {
		ctx, cancel := context.WithCancel(context.Background())
		asked := 0
		tell := func(_ context.Context, c Claim) []object.TransactionID {
			if len(c.Tables) == 0 {
				return nil
			}
			if asked++; asked == last {
				cancel()
				return nil // nobody answers in time
			}
			return []object.TransactionID{{Node: "other", Sequence: 1}}
		}
		await := func(context.Context, object.TransactionID) error { return nil }
		if _, err := Exclusive(ctx, object.TransactionID{Node: "this", Sequence: 2}, []object.TableID{7}, tell, await, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("asked %d times: %v", last, err)
		}
	}
}
