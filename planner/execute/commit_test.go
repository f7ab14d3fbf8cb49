package execute_test

import (
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
)

// TestLockingQueryIsOfOneState holds that FOR UPDATE outside of a transaction returns all that another one has written, or nothing of it.
func TestLockingQueryIsOfOneState(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		other := b.x.Begin(execute.TransactionOptions{})
		b.must(other, "UPDATE a SET n = 90 WHERE id = 1")
		b.must(other, "INSERT INTO a VALUES (50, 10)")
		var committed atomic.Bool
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "lock" && !committed.Swap(true) {
				b.commit(other)
			}
			return nil
		})
		b.want(nil, "SELECT id, n FROM a ORDER BY id FOR UPDATE", "1,90 2,100 3,100 4,100 5,100 6,100 50,10")
	})
}

// TestInsertOfSharedRows holds that an INSERT is one instant with what it reads by a query of WITH that is computed once.
func TestInsertOfSharedRows(t *testing.T) {
	for _, sql := range []string{
		"WITH s AS MATERIALIZED (SELECT n FROM a WHERE id = 1) INSERT INTO a SELECT 50, n FROM s",
		"WITH s AS (SELECT n FROM a WHERE id = 1) INSERT INTO a SELECT 50, n FROM s UNION SELECT 50, n FROM s",
	} {
		both(t, func(t *testing.T, b *bank) {
			var changed atomic.Bool
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if (step == "write" || step == "transact") && !changed.Swap(true) {
					b.must(nil, "UPDATE a SET n = 1 WHERE id = 1")
					b.want(nil, "SELECT n FROM a WHERE id = 50", "")
				}
				return nil
			})
			b.must(nil, sql)
			b.want(nil, "SELECT n FROM a WHERE id = 50", "1")
		})
	}
}
