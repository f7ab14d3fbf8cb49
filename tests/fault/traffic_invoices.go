package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	invoices = 64
	// maxClosingTime is longer than an election, so that some transactions outlive the leader that has their lock.
	maxClosingTime = 5 * time.Second
)

// invoiceTraffic closes invoices, and adds lines to open ones. Only the lock of an UPDATE keeps a line out of an invoice that is
// being closed, because the two transactions write different rows, and there is no foreign key.
type invoiceTraffic struct{}

func (invoiceTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	if err := w.create(ctx, conn, "invoice", "id bigint PRIMARY KEY, closed bool, total bigint"); err != nil {
		return err
	}
	if err := w.create(ctx, conn, "invoice_line", "id bigint, n bigserial, PRIMARY KEY (id, n)"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO invoice (id, closed) SELECT g, true FROM generate_series(0, %d) g", invoices-1))
	return err
}

func (invoiceTraffic) tables() []table {
	key := func(rnd *rand.Rand) int64 { return rnd.Int64N(invoices) }
	return []table{{name: "invoice", key: key, longLocks: true}, {name: "invoice_line", key: key, compositeKey: true, longLocks: true}}
}

func (t invoiceTraffic) step(c *client) {
	if c.rnd.IntN(30) == 0 {
		t.reopenAndClose(c, c.id%invoices)
		_ = t.finish(c) // the client has recorded any violation
		return
	}
	c.run("add lines to the open invoices", func(ctx context.Context, o *operation) error {
		_, err := o.conn.Exec(ctx, "INSERT INTO invoice_line (id) SELECT id FROM invoice WHERE NOT closed FOR UPDATE SKIP LOCKED")
		return err
	})
}

func (invoiceTraffic) reopenAndClose(c *client, id int) {
	c.run(fmt.Sprintf("reopen invoice %d", id), func(ctx context.Context, o *operation) error {
		_, err := o.conn.Exec(ctx, "UPDATE invoice SET closed = false WHERE id = $1", id)
		return err
	})
	c.run(fmt.Sprintf("close invoice %d", id), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginReadCommitted, func() error {
			if _, err := o.conn.Exec(ctx, "UPDATE invoice SET closed = true WHERE id = $1", id); err != nil {
				return err
			}
			var total int64
			if err := o.conn.QueryRow(ctx, "SELECT count(*) FROM invoice_line WHERE id = $1", id).Scan(&total); err != nil {
				return err
			}
			backoff.Sleep(ctx, time.Duration(c.rnd.Int64N(int64(maxClosingTime))))
			_, err := o.conn.Exec(ctx, "UPDATE invoice SET total = $1 WHERE id = $2", total, id)
			return err
		})
	})
}

// finish compares the closed invoices with their lines.
func (invoiceTraffic) finish(c *client) error {
	return c.run("compare the invoices with their lines", func(ctx context.Context, o *operation) error {
		var wrong []int64
		err := o.conn.QueryRow(ctx, "SELECT array_agg(id) FROM invoice JOIN (SELECT id, count(*) FROM invoice_line GROUP BY id) l USING (id) "+
			"WHERE closed AND total <> l.count").Scan(&wrong)
		if err == nil && len(wrong) > 0 {
			return wrongResultError(fmt.Sprintf("the invoices %v got lines while they were being closed", wrong))
		}
		return err
	}).err
}

// check does nothing, because the operations report violations immediately.
func (invoiceTraffic) check(*verdict) {}
