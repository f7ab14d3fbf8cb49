package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	referenceRates   = 4  // rows of the table rate; rows 2i and 2i+1 always change together
	referenceKinds   = 2  // few enough that deletes and foreign key checks meet
	referenceSites   = 32 // enough that there is one in most partitions
	referenceGadgets = 40
)

// referenceTraffic writes two replicated tables, and reads their copies in the partitions of random rows of the table
// site. No read of a rate may be older than a value that any client has already seen, through whichever copy. No gadget
// may lose its kind. After the run, ssmr.check_table compares all copies.
type referenceTraffic struct {
	kinds    [referenceKinds]kindSlot
	lastKind atomic.Int64

	mu   sync.Mutex                // guards seen
	seen [referenceRates / 2]int64 // the highest committed value that a client has seen, for each pair of rates
}

// kindSlot names one kind that gadgets use. Its ids increase.
type kindSlot struct {
	replacing sync.Mutex // held by the client that replaces the kind
	current   atomic.Int64
	deleted   atomic.Int64 // the latest id for which a delete was sent
}

func newReference() *referenceTraffic { return &referenceTraffic{} }

func (t *referenceTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	for i := range t.kinds {
		t.kinds[i].current.Store(t.lastKind.Add(1))
	}
	if _, err := conn.Exec(ctx, fmt.Sprintf(`
		CREATE TABLE rate (id bigint PRIMARY KEY, code text NOT NULL UNIQUE, n bigint NOT NULL) WITH (placement = 'replicated');
		CREATE TABLE kind (id bigint PRIMARY KEY, code bigint NOT NULL UNIQUE) WITH (placement = 'replicated');
		INSERT INTO rate SELECT i, 'r' || i, 0 FROM generate_series(0, %d) i;
		INSERT INTO kind SELECT i, i FROM generate_series(1, %d) i`, referenceRates-1, referenceKinds)); err != nil {
		return err
	}
	if err := w.create(ctx, conn, "gadget", "id bigint PRIMARY KEY, kind bigint REFERENCES kind ON DELETE CASCADE, code bigint REFERENCES kind (code) ON DELETE CASCADE"); err != nil {
		return err
	}
	if err := w.create(ctx, conn, "site", "id bigint PRIMARY KEY, pair bigint NOT NULL"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO site SELECT i, i %% %d FROM generate_series(0, %d) i", referenceRates/2, referenceSites-1))
	return err
}

func (*referenceTraffic) tables() []table {
	key := func(n int64) func(*rand.Rand) int64 { return func(rnd *rand.Rand) int64 { return rnd.Int64N(n) } }
	return []table{
		{name: "rate", replicated: true, indexed: "n"}, {name: "kind", replicated: true},
		{name: "site", key: key(referenceSites)}, {name: "gadget", key: key(referenceGadgets)},
	}
}

func (t *referenceTraffic) step(c *client) {
	kind := &t.kinds[c.rnd.IntN(referenceKinds)]
	switch choice := c.rnd.IntN(20); {
	case choice < 3:
		site := c.rnd.Int64N(referenceSites)
		t.raise(c, site%(referenceRates/2))
		_ = t.read(c, site) // while the second phase of the commit is in flight
	case choice < 11:
		_ = t.read(c, c.rnd.Int64N(referenceSites))
	case choice < 14 && kind.replacing.TryLock():
		defer kind.replacing.Unlock()
		t.replaceKind(c, kind)
	default:
		t.addGadget(c, c.rnd.Int64N(referenceGadgets), kind)
	}
}

// replaceKind inserts a new kind, deletes the one that it replaces, and looks for orphans. No id is used twice, because a
// new kind would adopt the orphans of the old one. It pauses before the delete commits, while other clients still use the
// old kind.
func (t *referenceTraffic) replaceKind(c *client, kind *kindSlot) {
	old, id := kind.current.Load(), t.lastKind.Add(1)
	if r := c.run(fmt.Sprintf("insert kind %d", id), func(ctx context.Context, o *operation) error {
		_, err := o.conn.Exec(ctx, "INSERT INTO kind (id, code) VALUES ($1, $1)", id)
		return err
	}); r.outcome != done {
		return
	}
	kind.deleted.Store(old)
	r := c.run(fmt.Sprintf("delete kind %d", old), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			o.readCommitted = false // a new partition may cause 40001
			return execAndPause(ctx, c, o, "DELETE FROM kind WHERE id = $1", old)
		})
	})
	if kind.current.Store(id); r.outcome == done {
		_ = t.checkOrphans(c)
	}
}

// execAndPause executes a statement and then keeps its locks for a while. The pause grows with the latency, so that races
// are as likely on a slow machine.
func execAndPause(ctx context.Context, c *client, o *operation, sql string, args ...any) error {
	began := time.Now()
	_, err := o.conn.Exec(ctx, sql, args...)
	if err == nil {
		time.Sleep(min(time.Since(began)*time.Duration(c.rnd.IntN(4)), time.Second))
	}
	return err
}

// observe checks the values of a pair of rates. before is the result of highest from before they were read.
func (t *referenceTraffic) observe(pair, before int64, values map[int64]int64) error {
	first, second := values[2*pair], values[2*pair+1]
	switch {
	case len(values) != 2 || first != second:
		return wrongResultError(fmt.Sprintf("rates that change together are %v", values))
	case first < before:
		return wrongResultError(fmt.Sprintf("rate %d is %d, although a client has already seen %d", 2*pair, first, before))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen[pair] = max(t.seen[pair], first)
	return nil
}

func (t *referenceTraffic) highest(pair int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen[pair]
}

// raise increments a pair of rates.
func (t *referenceTraffic) raise(c *client, pair int64) {
	c.run(fmt.Sprintf("raise pair %d", pair), func(ctx context.Context, o *operation) error {
		before, values := t.highest(pair), make(map[int64]int64)
		if err := queryPairs(ctx, o.conn, values, "UPDATE rate SET n = n + 1 WHERE id IN ($1, $2) RETURNING id, n", 2*pair, 2*pair+1); err != nil {
			return err
		}
		o.note("%v", values)
		return t.observe(pair, before+1, values)
	})
}

// read reads a pair of rates from the copy in a site's partition: by key, by unique index, by a scan or in a join.
func (t *referenceTraffic) read(c *client, site int64) error {
	pair := site % (referenceRates / 2)
	sql := []string{
		fmt.Sprintf("SELECT id, n FROM rate WHERE id IN (%d, %d)", 2*pair, 2*pair+1),
		fmt.Sprintf("SELECT id, n FROM rate WHERE code IN ('r%d', 'r%d')", 2*pair, 2*pair+1),
		fmt.Sprintf("SELECT id, n FROM rate WHERE id / 2 = %d", pair),
		fmt.Sprintf("SELECT r.id, r.n FROM site s JOIN rate r ON r.id / 2 = s.pair WHERE s.id = %d", site),
	}[c.rnd.IntN(4)]
	return c.run(fmt.Sprintf("at site %d: %s", site, sql), func(ctx context.Context, o *operation) error {
		before, values := t.highest(pair), make(map[int64]int64)
		query := func() error {
			if err := queryPairs(ctx, o.conn, values, sql); err != nil {
				return err
			}
			o.note("%v", values)
			return t.observe(pair, before, values)
		}
		if c.rnd.IntN(4) == 0 {
			return query()
		}
		return o.transaction(ctx, c.beginEither(), func() error {
			if _, err := o.conn.Exec(ctx, "SELECT id FROM site WHERE id = $1", site); err != nil {
				return err
			}
			return query()
		})
	}).err
}

// addGadget gives a gadget a kind, by either foreign key. It pauses before the commit, so that a delete of the kind may
// have to wait for it.
func (*referenceTraffic) addGadget(c *client, gadget int64, slot *kindSlot) {
	kind := slot.current.Load()
	sql := "INSERT INTO gadget (id, kind, code) VALUES ($1, " + []string{"$2, NULL", "NULL, $2"}[c.rnd.IntN(2)] +
		") ON CONFLICT (id) DO UPDATE SET kind = excluded.kind, code = excluded.code"
	c.run(fmt.Sprintf("gadget %d of kind %d", gadget, kind), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			err := execAndPause(ctx, c, o, sql, gadget, kind)
			if codeOf(err) == "23503" && slot.deleted.Load() < kind {
				return wrongResultError("a foreign key check did not find a kind that exists")
			}
			return err
		})
	})
}

func (*referenceTraffic) checkOrphans(c *client) error {
	return c.run("find gadgets without a kind", func(ctx context.Context, o *operation) error {
		orphans := make(map[int64]int64)
		err := queryPairs(ctx, o.conn, orphans, "SELECT g.id, coalesce(g.kind, g.code) FROM gadget g LEFT JOIN kind k ON k.id = coalesce(g.kind, g.code) WHERE k.id IS NULL")
		if err == nil && len(orphans) > 0 {
			return wrongResultError(fmt.Sprintf("gadgets refer to kinds that do not exist: %v", orphans))
		}
		return err
	}).err
}

func (t *referenceTraffic) finish(c *client) error {
	for site := range int64(referenceRates / 2) {
		if err := t.read(c, site); err != nil {
			return err
		}
	}
	return t.checkOrphans(c)
}

// check does nothing, because the operations report violations immediately.
func (*referenceTraffic) check(*verdict) {}
