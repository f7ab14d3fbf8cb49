package deferred

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/queue"
)

// Key identifies one pending check: a foreign key value, or a row of a unique constraint.
type Key struct {
	Values string    // an encoded tuple, in the order of the foreign key's columns
	Lost   bool      // the parent row was deleted or its key changed
	Row    object.ID // the row of a unique constraint; for a followed key, the placement group that has its orphans, if any
	// Entry is the row's previous index entry, if any. For a colocated key, it is the placement group of the referencing rows. For
	// orphans, it is the only placement group that they may join, if their statement was confined to a tenant.
	Entry object.ID
}

func (k *Key) size() int64 { return int64(len(k.Values)+len(k.Row)+len(k.Entry)) + 96 }

// Keys holds the pending checks of one constraint. The recent ones are a set, because many rows usually have the same
// parent. A key may occur again among the older ones.
type Keys struct {
	recent map[Key]struct{}
	bytes  int64               // memory size of recent
	older  *queue.Queue[[]Key] // earlier contents of recent, each sorted
}

func (ks *Keys) empty() bool { return len(ks.recent) == 0 && ks.older.Len() == 0 }

func (ks *Keys) sortedRecent(ctx context.Context) ([]Key, error) {
	return interrupt.Sorted(ctx, maps.Keys(ks.recent), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Values, b.Values), cmp.Compare(a.Row, b.Row))
	})
}

// EachBatch calls check with at most maxKeys keys at a time, until it fails.
func (ks *Keys) EachBatch(ctx context.Context, maxKeys int, check func([]Key) error) error {
	inBatches := func(keys []Key) error {
		for some := range slices.Chunk(keys, maxKeys) {
			if err := check(some); err != nil {
				return err
			}
		}
		return nil
	}
	if err := ks.older.Each(ctx, inBatches); err != nil {
		return err
	}
	recent, err := ks.sortedRecent(ctx)
	if err != nil {
		return err
	}
	return inBatches(recent)
}

// flush moves the recent keys of all constraints to their queues.
func (dc *Checks) flush(ctx context.Context) error {
	all := slices.Collect(maps.Values(dc.pending))
	for _, c := range dc.checked {
		all = append(all, c.deferredConstraint)
	}
	for _, d := range all {
		ks := &d.keys
		if len(ks.recent) == 0 {
			continue
		}
		if ks.older == nil {
			ks.older = queue.New(dc.memory.QueueStore(), keyCodec{})
		}
		recent, err := ks.sortedRecent(ctx)
		if err == nil {
			err = ks.older.Add(ctx, recent)
		}
		if err != nil {
			return err
		}
		dc.memory.DeferredBytes -= ks.bytes
		ks.recent, ks.bytes = nil, 0
	}
	return nil
}

// keyCodec implements queue.Codec.
type keyCodec struct{}

func (keyCodec) Bytes(keys []Key) (bytes int64) {
	for i := range keys {
		bytes += keys[i].size()
	}
	return bytes
}

func (keyCodec) Encode(e *queue.Encoder, keys []Key) {
	e.Int(len(keys))
	for _, k := range keys {
		lost := 0
		if k.Lost {
			lost = 1
		}
		e.Text(k.Values)
		e.Int(lost)
		e.Text(string(k.Row))
		e.Text(string(k.Entry))
	}
}

func (keyCodec) Decode(d *queue.Decoder) []Key {
	keys := make([]Key, d.Int())
	for i := range keys {
		keys[i] = Key{Values: d.Text(), Lost: d.Int() == 1, Row: object.ID(d.Text()), Entry: object.ID(d.Text())}
	}
	return keys
}
