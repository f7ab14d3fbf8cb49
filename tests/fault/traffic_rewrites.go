package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	rewriteCrates  = 8
	rewriteBottles = 32 // that clients write; others only make the table large enough for online rewrites
)

// rewriteTraffic writes bottles in crates, while one client at a time changes their placement online. A trigger mirrors each write
// in a table that is never rewritten, so a change that a rewrite loses or repeats makes the two differ. Crates are
// also deleted while triggers are disabled, and inserted again.
type rewriteTraffic struct {
	changing sync.Mutex // is held during a change, and guards next
	next     time.Time  // the earliest start of the next change
	// postponed is true while no change may start.
	postponed *atomic.Bool
}

const rewriteDefinitions = `
CREATE TABLE crate (id bigint PRIMARY KEY, cellar bigint NOT NULL) WITH ('placement.group' = 'cellar');
CREATE TABLE bottle (id bigint PRIMARY KEY, crate bigint REFERENCES crate, code bigint UNIQUE, n bigint);
CREATE INDEX ON bottle (crate);
INSERT INTO crate SELECT g, g % 3 FROM generate_series(0, 8) g;
INSERT INTO bottle SELECT -g, 8, NULL, 0 FROM generate_series(1, 2100) g;

CREATE FUNCTION bottle_reflect() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO bottle_mirror AS m (id, total) VALUES (coalesce(NEW.id, OLD.id), coalesce(NEW.n, 0) - coalesce(OLD.n, 0))
    ON CONFLICT (id) DO UPDATE SET total = m.total + excluded.total;
  RETURN NULL;
END $$;
CREATE TRIGGER reflect AFTER INSERT OR UPDATE OR DELETE ON bottle FOR EACH ROW EXECUTE FUNCTION bottle_reflect()`

func (*rewriteTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	if err := w.create(ctx, conn, "bottle_mirror", "id bigint PRIMARY KEY, total bigint"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, rewriteDefinitions)
	return err
}

// tables omits the rewritten tables, because the background tasks need to know a table's placement.
func (*rewriteTraffic) tables() []table {
	return []table{{name: "bottle_mirror", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(rewriteBottles) }, indexed: "total"}}
}

func (t *rewriteTraffic) step(c *client) {
	id, crate := c.rnd.Int64N(rewriteBottles), c.rnd.Int64N(rewriteCrates)
	switch choice := c.rnd.IntN(23); {
	case choice == 20 && id%4 == 0:
		t.exec(c, fmt.Sprintf("SET LOCAL session_replication_role = replica; DELETE FROM crate WHERE id = %d", crate))
	case choice >= 20:
		t.exec(c, fmt.Sprintf("INSERT INTO crate VALUES (%d, %d) ON CONFLICT DO NOTHING", crate, id%3))
	case choice < 10:
		t.exec(c, fmt.Sprintf("INSERT INTO bottle AS b VALUES (%d, nullif(%d, 0), %d, 1) "+
			"ON CONFLICT (id) DO UPDATE SET crate = excluded.crate, code = excluded.code, n = b.n + 1", id, crate, c.rnd.Int64N(4*rewriteBottles)))
	case choice < 12:
		t.exec(c, fmt.Sprintf("DELETE FROM bottle WHERE id = %d", id))
	case choice < 14:
		t.exec(c, fmt.Sprintf("UPDATE crate SET cellar = %d WHERE id = %d", id%3, crate))
	case choice == 14:
		t.exec(c, fmt.Sprintf("MOVE GROUP crate WHERE cellar = %d TO PARTITION %d", id%3, 1+c.rnd.Int64N(c.node.cluster.partitions.Load())))
	case choice < 18:
		t.changePlacement(c)
	default:
		_ = t.compare(c) // the client has recorded any violation
	}
}

func (*rewriteTraffic) exec(c *client, sql string) {
	c.run(sql, func(ctx context.Context, o *operation) error {
		o.usedTransaction = true
		_, err := o.conn.Exec(ctx, sql)
		return err
	})
}

func (t *rewriteTraffic) changePlacement(c *client) {
	if !t.changing.TryLock() {
		return
	}
	defer t.changing.Unlock()
	if time.Now().Before(t.next) || t.postponed.Load() {
		return
	}
	defer func(timeout time.Duration) { c.timeout, t.next = timeout, time.Now().Add(2*time.Second) }(c.timeout)
	c.timeout = scaleStallLimit
	if c.rnd.IntN(5) == 0 {
		t.swapKey(c)
		return
	}
	const follow, reset = "bottle SET ('placement.follow' = 'bottle_crate_fkey')", "bottle RESET ('placement.follow'), SET (placement = "
	t.exec(c, "ALTER TABLE "+pick(c.rnd, follow, follow, follow, reset+"'hash')", reset+"'auto')", reset+"'replicated')",
		"crate SET (placement = 'hash')", "crate SET (placement = 'least_loaded')"))
}

// swapKey replaces the primary key with an equal one, which also rewrites the table.
func (t *rewriteTraffic) swapKey(c *client) {
	const swap = "ALTER TABLE bottle DROP CONSTRAINT bottle_pkey, ADD CONSTRAINT bottle_pkey PRIMARY KEY USING INDEX bottle_next"
	t.exec(c, "CREATE UNIQUE INDEX IF NOT EXISTS bottle_next ON bottle (id)")
	c.run(swap, func(ctx context.Context, o *operation) error {
		o.usedTransaction = true
		_, err := o.conn.Exec(ctx, swap)
		if code := codeOf(err); code == "42704" || code == "55000" {
			return abandonedError("the index has not been built")
		}
		return err
	})
}

func (*rewriteTraffic) compare(c *client) error {
	return c.run("compare the bottles with their mirror", func(ctx context.Context, o *operation) error {
		return wantNoRows(ctx, o, `SELECT format('bottle %s has %s, and its mirror %s', id, n, total)
			FROM (SELECT * FROM bottle WHERE id >= 0) b FULL JOIN bottle_mirror USING (id) WHERE coalesce(n, 0) <> coalesce(total, 0)
			UNION ALL SELECT count(*) || ' unwritten bottles' FROM bottle WHERE crate = 8 HAVING count(*) <> 2100`)
	}).err
}

func (t *rewriteTraffic) finish(c *client) error {
	if err := t.compare(c); err != nil {
		return err
	}
	return c.run("check the rewritten tables", func(ctx context.Context, o *operation) error {
		return wantNoRows(ctx, o, `SELECT * FROM ssmr.check_table('crate')
			UNION ALL SELECT * FROM ssmr.check_table('bottle') p WHERE p::text NOT LIKE '%breaks foreign key%'`)
	}).err
}

// wantNoRows runs a query whose rows describe violations.
func wantNoRows(ctx context.Context, o *operation, sql string) error {
	rows, _ := o.conn.Query(ctx, sql)
	problems, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err == nil && len(problems) > 0 {
		return wrongResultError(strings.Join(problems, "; "))
	}
	return err
}

// check does nothing, because the operations report violations immediately.
func (*rewriteTraffic) check(*verdict) {}
