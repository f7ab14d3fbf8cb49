package tablelocks

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// TestWaitForTableUsersIsCancelable checks that DDL stops waiting if it is canceled while polling for a table's users, in
// any polling round.
func TestWaitForTableUsersIsCancelable(t *testing.T) {
	for last := 1; last <= 9; last++ {
		ctx, cancel := context.WithCancel(context.Background())
		asked := 0
		announce := func(_ context.Context, c Claim) []object.TransactionID {
			if len(c.Tables) == 0 {
				return nil
			}
			if asked++; asked == last {
				cancel()
				return nil // no node responds in time
			}
			return []object.TransactionID{{Node: "other", Sequence: 1}}
		}
		await := func(context.Context, object.TransactionID) error { return nil }
		if _, err := Exclusive(ctx, object.TransactionID{Node: "this", Sequence: 2}, []object.TableID{7}, announce, await, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("polled %d times: %v", last, err)
		}
	}
}

// TestExistingUserBypassesClaim checks that a transaction that already uses one table of a claim can use the claim's
// other tables without waiting. Otherwise several claims with overlapping time slices could block the transaction
// forever, while all of them wait for it.
func TestExistingUserBypassesClaim(t *testing.T) {
	var u Locks
	user, later := object.TransactionID{Node: "n", Sequence: 1}, object.TransactionID{Node: "n", Sequence: 2}
	first, second := []*catalog.Table{{ID: 7}}, []*catalog.Table{{ID: 8}}
	u.UseNoWait(user, first)
	u.Claim(Claim{By: object.TransactionID{Node: "n", Sequence: 3}, Tables: []object.TableID{7, 8}, Shuts: true})
	if u.tryUse(user, second) != nil {
		t.Error("a transaction waits for the claim that waits for it")
	}
	if u.tryUse(later, second) == nil {
		t.Error("a later transaction bypassed the claim")
	}
}
