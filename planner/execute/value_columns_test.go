package execute_test

import (
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// computedKey needs a value column, and fails if n is 0.
const computedKey = "ascii(md5((1000 / n)::text))"

// wantIndexed checks that the index x on computedKey finds each row of table a.
func (b *bank) wantIndexed() {
	b.t.Helper()
	for _, id := range b.run("SELECT id FROM a") {
		key := b.must(nil, "SELECT "+computedKey+" FROM a WHERE id = "+id)
		b.want(nil, "SELECT id FROM a WHERE id + 0 = "+id+" AND "+computedKey+" = '"+key+"'", id)
	}
}

func TestValueColumnsAreFilledFromOneScan(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		var reads atomic.Int32
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "read" && len(b.w.Catalog().Relation("public", "a").Indexes) > 0 {
				reads.Add(1)
			}
			return nil
		})
		b.must(nil, "CREATE INDEX x ON a ("+computedKey+")")
		b.w.SetHook(nil)
		if reads.Load() != 3 {
			t.Errorf("the build sent %d reads, want one for each of 3 partitions", reads.Load())
		}
		b.wantIndexed()
	})
}

// TestValueColumnsWithConcurrentWrites changes rows after the build has scanned them.
func TestValueColumnsWithConcurrentWrites(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, c := range []struct{ first, step, change, want string }{
			{"1", "transact", "SELECT 1", "1,1 2,2 3,3"},
			{"1", "transact", "UPDATE a SET n = 9 WHERE id = 1", "1,9 2,2 3,3"},
			{"1", "transact", "DELETE FROM a WHERE id = 3", "1,1 2,2"},
			{"1", "transact", "UPDATE a SET id = 7 WHERE id = 1", "2,2 3,3 7,1"},
			{"0", "answered", "UPDATE a SET n = 9 WHERE id = 1", "1,9 2,2 3,3"},
		} {
			b.must(nil, "DELETE FROM a")
			b.must(nil, "INSERT INTO a VALUES (1, "+c.first+"), (2, 2), (3, 3)")
			var changed atomic.Bool
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == c.step && len(b.w.Catalog().Relation("public", "a").Indexes) > 0 && changed.CompareAndSwap(false, true) {
					b.move(2)
					b.must(nil, c.change)
				}
				return nil
			})
			b.must(nil, "CREATE INDEX x ON a ("+computedKey+")")
			b.w.SetHook(nil)
			b.want(nil, "SELECT id, n FROM a ORDER BY id", c.want)
			b.wantIndexed()
			b.must(nil, "DROP INDEX x")
		}
	})
}
