package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
)

const counterKeys = 24

// counterTraffic increments counters. Every acknowledged increment must take effect exactly once, and every other
// increment at most once. Each row's values must increase in real-time order.
type counterTraffic struct {
	mu     sync.Mutex // guards the fields below
	counts []counterOp
	finals []counterOp
}

// counterOp records an increment of some rows or a read of all rows.
type counterOp struct {
	result
	keys   []int64
	values map[int64]int64 // the returned value of each row
}

func newCounter() *counterTraffic { return &counterTraffic{} }

func (k *counterTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	if err := w.create(ctx, conn, "counter", "id bigint PRIMARY KEY, n bigint NOT NULL"); err != nil {
		return err
	}
	for id := range counterKeys {
		if _, err := conn.Exec(ctx, "INSERT INTO counter (id, n) VALUES ($1, 0)", id); err != nil {
			return err
		}
	}
	return nil
}

func (k *counterTraffic) tables() []table {
	return []table{{name: "counter", indexed: "n", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(counterKeys) }}}
}

func (k *counterTraffic) step(c *client) {
	at := counterOp{keys: randomDistinct(c.rnd, 1+c.rnd.IntN(4), counterKeys), values: make(map[int64]int64)}
	at.result = c.run(fmt.Sprintf("count %v", at.keys), func(ctx context.Context, o *operation) error {
		err := queryPairs(ctx, o.conn, at.values, "UPDATE counter SET n = n + 1 WHERE id = ANY ($1) RETURNING id, n", at.keys)
		if err == nil {
			o.note("%v", at.values)
		}
		return err
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.counts = append(k.counts, at)
}

func (k *counterTraffic) finish(c *client) error {
	at := counterOp{values: make(map[int64]int64)}
	at.result = c.run("read all", func(ctx context.Context, o *operation) error {
		return queryPairs(ctx, o.conn, at.values, "SELECT id, n FROM counter")
	})
	if at.outcome != done {
		return at.err
	}
	k.finals = append(k.finals, at)
	return nil
}

func (k *counterTraffic) check(v *verdict) { v.add(checkCounts(k.counts, k.finals)...) }

// checkCounts reports increments that were lost, applied more than once, or applied out of real-time order.
func checkCounts(counts, finals []counterOp) []violation {
	var out []violation
	bad := func(what, text string) { out = append(out, violation{where: "counter", what: what, text: text}) }
	acknowledged, possible := make(map[int64]int64), make(map[int64]int64)
	byValue := make(map[int64]map[int64]*counterOp)
	for i := range counts {
		c := &counts[i]
		for _, key := range c.keys {
			switch c.outcome {
			case unknown:
				possible[key]++
				continue
			case rejected:
				continue
			}
			acknowledged[key]++
			value, found := c.values[key]
			if !found {
				bad(fmt.Sprintf("an update of row %d did not find it", key), c.describe())
				continue
			}
			if byValue[key] == nil {
				byValue[key] = make(map[int64]*counterOp)
			}
			if other := byValue[key][value]; other != nil {
				bad(fmt.Sprintf("two updates both set row %d to %d", key, value), explain(other.describe(), c.describe()))
			}
			byValue[key][value] = c
		}
	}
	for key, values := range byValue {
		out = append(out, countsInOrder(key, values)...)
	}
	for i := range finals {
		for key, n := range finals[i].values {
			if lo, hi := acknowledged[key], acknowledged[key]+possible[key]; n < lo || n > hi {
				bad(fmt.Sprintf("row %d is %d in the end; %d updates of it were acknowledged, %d more are unknown", key, n, lo, possible[key]),
					finals[i].describe())
			}
		}
		if len(finals[i].values) != counterKeys {
			bad(fmt.Sprintf("%d rows exist in the end, want %d", len(finals[i].values), counterKeys), finals[i].describe())
		}
	}
	return out
}

// countsInOrder checks that a row's values increase in real-time order. It reports a violation if one increment was
// acknowledged before another began, but the later increment returned the lower value.
func countsInOrder(key int64, values map[int64]*counterOp) []violation {
	type made struct {
		value int64
		by    *counterOp
	}
	var all []made
	for value, by := range values {
		all = append(all, made{value, by})
	}
	slices.SortFunc(all, func(a, b made) int { return cmp.Compare(b.value, a.value) })
	var earliest *made // among the higher values, the one that was returned first
	for i := range all {
		m := &all[i]
		if earliest != nil && earliest.by.before(&m.by.result) {
			return []violation{{where: "counter", what: fmt.Sprintf("row %d was %d before it was %d", key, earliest.value, m.value),
				text: explain(earliest.by.describe(), m.by.describe())}}
		}
		if earliest == nil || m.by.returned < earliest.by.returned {
			earliest = m
		}
	}
	return nil
}

func (c *counterOp) describe() string {
	return fmt.Sprintf("%s: rows %v, values %v", c.span(), c.keys, c.values)
}
