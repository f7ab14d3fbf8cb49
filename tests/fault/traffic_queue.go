package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
)

// queueTraffic runs producers that insert items, and consumers that lock an item with SELECT ... FOR UPDATE SKIP
// LOCKED and delete it. No item may be taken twice or lost.
type queueTraffic struct {
	mu       sync.Mutex // guards the fields below
	next     int64
	put      map[int64]result
	taken    []queueTake
	leftover []queueFinalRead
}

type queueTake struct {
	result
	id int64
}

// queueFinalRead records the items that remain at the end of the run.
type queueFinalRead struct {
	result
	ids []int64
}

func newQueue() *queueTraffic { return &queueTraffic{put: make(map[int64]result)} }

func (q *queueTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	return w.create(ctx, conn, "queue", "id bigint PRIMARY KEY, note text")
}

func (q *queueTraffic) tables() []table {
	return []table{{name: "queue", key: func(rnd *rand.Rand) int64 {
		q.mu.Lock()
		defer q.mu.Unlock()
		return max(0, q.next-1-rnd.Int64N(40))
	}}}
}

// nextItem lists equivalent queries that lock the first unlocked item. Some fetch from a cursor over another query.
var nextItem = []struct{ cursor, query string }{
	{query: "SELECT id FROM queue ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"},
	{query: "SELECT q.id FROM queue q JOIN queue same USING (id) ORDER BY q.id LIMIT 1 FOR UPDATE OF q SKIP LOCKED"},
	{cursor: "SELECT id FROM queue ORDER BY id FOR UPDATE SKIP LOCKED", query: "FETCH items"},
	{cursor: "SELECT q.id FROM queue q JOIN queue same USING (id) ORDER BY q.id FOR UPDATE OF q SKIP LOCKED", query: "FETCH items"},
}

func (q *queueTraffic) step(c *client) {
	if c.rnd.IntN(20) < 7 {
		q.produce(c)
		return
	}
	take, next := queueTake{id: -1}, nextItem[c.rnd.IntN(len(nextItem))]
	take.result = c.run("take an item", func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			if next.cursor != "" {
				if _, err := o.conn.Exec(ctx, "DECLARE items CURSOR FOR "+next.cursor); err != nil {
					return err
				}
			}
			err := o.conn.QueryRow(ctx, next.query).Scan(&take.id)
			if errors.Is(err, pgx.ErrNoRows) {
				return abandonedError("empty")
			} else if err != nil {
				return err
			}
			o.note("item %d", take.id)
			tag, err := o.conn.Exec(ctx, "DELETE FROM queue WHERE id = $1", take.id)
			if err == nil && tag.RowsAffected() != 1 {
				return wrongResultError(fmt.Sprintf("item %d was locked but does not exist", take.id))
			}
			return err
		})
	})
	if take.outcome == rejected {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken = append(q.taken, take)
}

// produce inserts one to three items.
func (q *queueTraffic) produce(c *client) {
	q.mu.Lock()
	var items []int64
	for range 1 + c.rnd.IntN(3) {
		items = append(items, q.next)
		q.next++
	}
	q.mu.Unlock()
	res := c.run(fmt.Sprintf("put %v", items), func(ctx context.Context, o *operation) error {
		_, err := o.conn.Exec(ctx, insertValues("queue", items))
		return err
	})
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range items {
		q.put[id] = res
	}
}

func (q *queueTraffic) finish(c *client) error {
	var left queueFinalRead
	left.result = c.run("read all", func(ctx context.Context, o *operation) (err error) {
		left.ids, err = queryIDs(ctx, o.conn, "SELECT id FROM queue")
		return err
	})
	if left.outcome != done {
		return left.err
	}
	q.leftover = append(q.leftover, left)
	return nil
}

func (q *queueTraffic) check(v *verdict) { v.add(checkQueue(q.put, q.taken, q.leftover)...) }

// checkQueue reports items that were taken twice, were lost, or still exist after they were taken.
func checkQueue(put map[int64]result, taken []queueTake, leftover []queueFinalRead) []violation {
	var out []violation
	bad := func(what string, lines ...string) {
		out = append(out, violation{where: "queue", what: what, text: explain(lines...)})
	}
	by := make(map[int64]*queueTake)
	ambiguous := make(map[int64]bool)
	for i := range taken {
		t := &taken[i]
		if t.outcome == unknown {
			ambiguous[t.id] = true
			continue
		}
		in, known := put[t.id]
		switch other := by[t.id]; {
		case other != nil:
			bad(fmt.Sprintf("item %d was taken twice", t.id), other.describe(), t.describe())
		case !known || in.outcome == rejected:
			bad(fmt.Sprintf("item %d was taken and never put", t.id), t.describe())
		case in.call > t.returned:
			bad(fmt.Sprintf("item %d was taken before it was put", t.id), t.describe())
		}
		by[t.id] = t
	}
	for i := range leftover {
		left := &leftover[i]
		slices.Sort(left.ids)
		for id, in := range put {
			_, exists := slices.BinarySearch(left.ids, id)
			switch {
			case exists && by[id] != nil:
				bad(fmt.Sprintf("item %d was taken and is there still", id), by[id].describe(), left.span())
			case exists && in.outcome == rejected:
				bad(fmt.Sprintf("item %d is there, and its insert was refused", id), in.span()+": put", left.span())
			case !exists && in.outcome == done && by[id] == nil && !ambiguous[id]:
				bad(fmt.Sprintf("item %d is lost", id), in.span()+": put", left.span())
			}
		}
	}
	return out
}

func (t *queueTake) describe() string { return fmt.Sprintf("%s: took item %d", t.span(), t.id) }
