package objects

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// The cache returns the last value that was written, and stays within its size limit.
func TestRecent(t *testing.T) {
	const limit = 64 << 10
	const seed = 1 // fixed, so that failures are reproducible
	rnd := rand.New(rand.NewPCG(seed, 0))
	c := newGenerationalCache(limit)
	truth := make(map[object.ID][]byte)
	hits := 0
	for i := range 100_000 {
		id := object.ID(fmt.Sprint(min(rnd.IntN(1000), rnd.IntN(1000), rnd.IntN(1000))))
		switch r, found := c.get(id); {
		case found && (!bytes.HasPrefix(truth[id], r.Row) || r.RowBytes() != len(truth[id])):
			t.Fatalf("%s is %q, should be %q", id, r.Row, truth[id])
		case found:
			hits++
		case truth[id] != nil:
			c.put(id, cachedRecord{Record: Record{Row: truth[id]}})
		}
		switch rnd.IntN(20) {
		case 0:
			delete(truth, id)
			c.entries.Delete(id)
		case 1:
			if rnd.IntN(1000) == 0 {
				clear(truth)
				c.entries.Clear()
			}
		default:
			row := fmt.Appendf(nil, "%d %*s", i, rnd.IntN(100), "")
			if rnd.IntN(100) == 0 {
				row = make([]byte, limit/2)
			}
			truth[id] = bytes.Clone(row)
			if _, found := c.get(id); found {
				c.put(id, cachedRecord{Record: Record{Row: bytes.Clone(row)}})
			}
			clear(row) // the cache must have copied the row
		}
		size := 0
		for id, r := range c.entries.All() {
			size += len(id) + len(r.Row) + CachedObjectOverhead
		}
		if i%100 == 0 && size > limit {
			t.Fatalf("%d bytes are cached, the limit is %d", size, limit)
		}
	}
	if hits < 30_000 {
		t.Errorf("%d hits", hits)
	}
}
