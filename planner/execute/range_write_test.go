package execute_test

import (
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestRangeWriteSearchesOnce checks that a write at the local leader repeats its search only if the table changes before the
// write has locked its rows.
func TestRangeWriteSearchesOnce(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "INSERT INTO a SELECT g, g FROM generate_series(10, 40) g")
		id := b.must(nil, "SELECT max(id) FROM a WHERE _partition = 2")
		for _, c := range []struct {
			change, deleted string
			searches        int32
		}{{"SELECT 1", id, 1}, {"UPDATE a SET n = 0 WHERE id = " + id, "", 2}} {
			var searches atomic.Int32
			var changed atomic.Bool
			b.w.SetHook(func(step string, p object.PartitionID) error {
				if step == "evaluate" && p == 1 {
					searches.Add(1)
				}
				if step == "lock" && searches.Load() > 0 && changed.CompareAndSwap(false, true) {
					b.must(nil, c.change)
				}
				return nil
			})
			tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
			b.want(tx, "DELETE FROM a WHERE n = "+id+" RETURNING id", c.deleted)
			b.w.SetHook(nil)
			tx.Rollback()
			if searches.Load() != c.searches {
				t.Errorf("%s: %d searches, want %d", c.change, searches.Load(), c.searches)
			}
		}
	})
}
