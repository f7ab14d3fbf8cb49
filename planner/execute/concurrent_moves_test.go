package execute_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestRowsMoveBeforeEveryAttempt checks that a multi-row statement succeeds when a different row moves before
// each attempt. The total number of moves exceeds the retry limit for a single row.
func TestRowsMoveBeforeEveryAttempt(t *testing.T) {
	for _, placement := range []string{"hash", "chosen"} {
		bubble.Run(t, placement, func(t *testing.T) {
			b := newBank(t, placement)
			const first, many = 100, 30
			b.do(fmt.Sprintf("INSERT INTO a SELECT g, 0 FROM generate_series(%d, %d) AS g", first, first+many-1))
			ids := make([]string, many)
			for i := range ids {
				ids[i] = fmt.Sprint(first + i)
			}
			var moved atomic.Int64
			b.w.SetHook(func(kind string, _ object.PartitionID) error {
				if kind == "transact" && moved.Load() < many {
					b.move(first + moved.Add(1) - 1)
				}
				return nil
			})
			b.do("UPDATE a SET n = n + 1 WHERE id IN (" + strings.Join(ids, ", ") + ")")
			b.w.SetHook(nil)
			if got := b.run("SELECT sum(n) FROM a WHERE id >= 100"); got[0] != fmt.Sprint(many) {
				t.Errorf("%s rows have been changed", got[0])
			}
			if moved.Load() < many {
				t.Errorf("%d objects have moved", moved.Load())
			}
		})
	}
}
