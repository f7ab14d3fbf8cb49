package objects

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// A value that was read before a write is never cached after it, at any stage of the write.
func TestCacheRejectsStaleFill(t *testing.T) {
	var c Cache
	c.Reset(1 << 20)
	id, old := object.ID("x"), Record{Row: []byte("old")}
	expect := func(when string, want bool) {
		t.Helper()
		if r, found, _ := c.Get(id, Latest); found != want {
			t.Errorf("%s: found %v %q, want %v", when, found, r.Row, want)
		}
	}
	_, _, before := c.Get(id, Latest)
	c.Write(id, Record{}, false, false)
	c.put(id, old, before)
	expect("read before the write, cached during it", false)
	_, _, during := c.Get(id, Latest)
	c.put(id, old, during)
	expect("read during the write", false)
	c.Committed()
	c.put(id, old, before)
	c.put(id, old, during)
	expect("read before the commit, cached after it", false)
	_, _, after := c.Get(id, Latest)
	c.put(id, Record{Row: []byte("new")}, after)
	expect("read after the commit", true)
	c.Write(id, Record{}, false, false)
	expect("while it is written again", false)
	c.Committed()

	_, _, ticket := c.Get(id, Latest)
	c.put(id, old, ticket)
	expect("before a pause", true)
	c.Pause()
	expect("during a pause", false)
	_, _, during = c.Get(id, Latest)
	c.put(id, old, during)
	c.Committed()
	c.put(id, old, ticket)
	expect("after a pause", false)
	_, _, ticket = c.Get(id, Latest)
	c.Reset(1 << 20)
	c.put(id, old, ticket)
	expect("after a reset", false)
}

func TestCacheIsBounded(t *testing.T) {
	var c Cache
	const limit = cacheShards * 4096
	c.Reset(limit)
	for i := range 20_000 {
		id := object.ID(fmt.Sprint("object ", i))
		_, _, ticket := c.Get(id, Latest)
		c.put(id, Record{Row: make([]byte, 50)}, ticket)
	}
	c.put("large", Record{Row: make([]byte, 4096)}, 0)
	kept, bytes := 0, 0
	for i := range c.shards {
		for id, r := range c.shards[i].objects.entries.All() {
			kept++
			bytes += len(id) + len(r.Row) + CachedObjectOverhead
		}
	}
	if bytes > limit || kept < 100 {
		t.Errorf("%d objects of %d bytes are cached, the limit is %d", kept, bytes, limit)
	}
}

// At every step, the cache agrees with the store for readers, with each snapshot for its readers, and with the uncommitted
// batch for the apply goroutine.
func TestCacheAgainstModel(t *testing.T) {
	const seed = 1 // fixed, so that failures are reproducible
	rnd := rand.New(rand.NewPCG(seed, 0))
	var c Cache
	c.Reset(cacheShards * 2 * 8 * 200)
	store, batch := make(map[object.ID]string), make(map[object.ID]string) // "" means absent
	type fill struct {
		id     object.ID
		want   string
		ticket uint64
	}
	var fills []fill // delayed cache insertions of slow readers
	type snapshot struct {
		asOf    Instant
		objects map[object.ID]string // nil until the snapshot has been taken
	}
	snapshots := []snapshot{{asOf: Latest, objects: store}, {asOf: c.Now()}, {asOf: c.Now()}}
	known, reported, inSnapshots := 0, 0, 0
	committed := false // the store has the batch, but the cache has not been told
	for step := range 400_000 {
		id := object.ID(fmt.Sprint(rnd.IntN(40)))
		switch n, s := rnd.IntN(20), &snapshots[rnd.IntN(len(snapshots))]; {
		case n < 6 && s.objects == nil:
			s.objects = maps.Clone(store)
		case n < 6 && s.asOf != Latest && rnd.IntN(10) == 0:
			*s = snapshot{asOf: c.Now()}
		case n < 6: // a read
			r, found, ticket := c.Get(id, s.asOf)
			want := s.objects[id]
			if found && (string(r.Row) != want || want == "") {
				t.Fatalf("step %d: %s is %q to readers as of %d, and %q in their state", step, id, r.Row, s.asOf, want)
			}
			switch {
			case found && s.asOf == Latest:
				reported++
			case found:
				inSnapshots++
			case want != "":
				fills = append(fills, fill{id, want, ticket})
			}
		case n < 9 && len(fills) > 0: // a slow reader caches its value
			i := rnd.IntN(len(fills))
			c.put(fills[i].id, Record{Row: []byte(fills[i].want)}, fills[i].ticket)
			fills[i] = fills[len(fills)-1]
			fills = fills[:len(fills)-1]
		case committed:
			c.Committed()
			committed = false
		case n < 16: // a command in a log entry
			r, kept := c.GetUncommitted(id)
			if kept && (string(r.Row) != batch[id] || batch[id] == "") {
				t.Fatalf("step %d: %s is %q to commands, and %q in the batch", step, id, r.Row, batch[id])
			}
			if kept {
				known++
			} else if batch[id] != "" && rnd.IntN(3) > 0 {
				c.Fill(id, Record{Row: []byte(batch[id])})
				kept = true
			}
			if batch[id] == "" && rnd.IntN(4) == 0 {
				batch[id] = fmt.Sprint(step)
				c.NoteUntrackedWrites()
			} else if rnd.IntN(2) == 0 {
				row := fmt.Append(nil, step)
				if batch[id] = string(row); rnd.IntN(5) == 0 {
					batch[id] = ""
				}
				c.Write(id, Record{Row: row}, batch[id] != "", kept)
				clear(row) // the cache must have copied the row
			}
		case n < 19:
			maps.Copy(store, batch)
			committed = true
		case rnd.IntN(200) == 0: // a Raft snapshot is installed; meanwhile, no reader takes a snapshot or reads the latest state
			for id := range batch {
				batch[id] = fmt.Sprint("installed ", step)
			}
			maps.Copy(store, batch)
			c.Reset(cacheShards * 2 * 8 * 200)
		case rnd.IntN(50) == 0: // a table is dropped
			c.Pause()
			for id := range batch {
				batch[id] = ""
			}
		}
	}
	if known < 10_000 || reported < 5_000 || inSnapshots < 5_000 {
		t.Errorf("%d hits of commands, %d of readers, %d in snapshots", known, reported, inSnapshots)
	}
}
