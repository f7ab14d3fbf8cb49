package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

const (
	kioskCount    = 4
	restoredKiosk = 0
)

// kioskTraffic runs together with the operation restoreGroup. Each kiosk is a placement group, whose row has the number and the sum
// of its vouchers. A partial restore, or one that overlaps with a writer, would make them disagree.
type kioskTraffic struct {
	lastVoucher atomic.Int64
	// sold and unknown count the vouchers of the kiosks that are never restored.
	sold, unknown atomic.Int64
}

func (*kioskTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	w.grouped["kiosk"], w.grouped["voucher"] = true, true
	_, err := conn.Exec(ctx, fmt.Sprintf(`CREATE TABLE kiosk (id bigint PRIMARY KEY, vouchers bigint NOT NULL, total bigint NOT NULL)
			WITH (placement = %s, 'placement.group' = 'id');
		CREATE TABLE voucher (id bigint PRIMARY KEY, kiosk bigint NOT NULL REFERENCES kiosk, amount bigint NOT NULL)
			WITH ('placement.follow' = 'voucher_kiosk_fkey');
		INSERT INTO kiosk SELECT generate_series(0, %d), 0, 0`, w.policy(true), kioskCount-1))
	return err
}

func (*kioskTraffic) tables() []table {
	key := func(rnd *rand.Rand) int64 { return rnd.Int64N(kioskCount) }
	return []table{{name: "kiosk", key: key}, {name: "voucher", groupName: "kiosk", key: key}}
}

func (t *kioskTraffic) step(c *client) {
	switch c.rnd.IntN(5) {
	case 0:
		c.run("read all kiosks", func(ctx context.Context, o *operation) error {
			_, err := readKiosks(ctx, o.conn)
			return err
		})
	case 1:
		c.exec(fmt.Sprintf(`WITH gone AS (DELETE FROM voucher WHERE kiosk = %[1]d AND id %% 8 = %[2]d RETURNING amount)
			UPDATE kiosk SET vouchers = vouchers - (SELECT count(*) FROM gone), total = total - (SELECT coalesce(sum(amount), 0) FROM gone)
			WHERE id = %[1]d`, restoredKiosk, c.rnd.IntN(8)))
	case 2:
		sellVoucher(c, restoredKiosk, t.lastVoucher.Add(1))
	default:
		switch sellVoucher(c, 1+c.rnd.IntN(kioskCount-1), t.lastVoucher.Add(1)).outcome {
		case done:
			t.sold.Add(1)
		case unknown:
			t.unknown.Add(1)
		}
	}
}

func sellVoucher(c *client, kiosk int, id int64) result {
	return c.exec(fmt.Sprintf(`INSERT INTO voucher (id, kiosk, amount) VALUES (%[2]d, %[1]d, %[3]d);
		UPDATE kiosk SET vouchers = vouchers + 1, total = total + %[3]d WHERE id = %[1]d`, kiosk, id, 1+c.rnd.IntN(1000)))
}

// readKiosks compares each kiosk with its vouchers, and returns the number of vouchers outside restoredKiosk.
func readKiosks(ctx context.Context, conn *pgx.Conn) (vouchers int64, err error) {
	var agreeing int
	err = conn.QueryRow(ctx, `SELECT count(*) FILTER (WHERE vouchers = n AND total = sum), coalesce(sum(n) FILTER (WHERE id <> $1), 0)::bigint
		FROM (SELECT k.id, vouchers, total, count(amount) AS n, coalesce(sum(amount), 0) AS sum
			FROM kiosk k LEFT JOIN voucher ON kiosk = k.id GROUP BY 1, 2, 3) counted`, restoredKiosk).Scan(&agreeing, &vouchers)
	if err == nil && agreeing != kioskCount {
		return 0, wrongResultError(fmt.Sprintf("only %d of %d kiosks agree with their vouchers", agreeing, kioskCount))
	}
	return vouchers, err
}

func (t *kioskTraffic) finish(c *client) error {
	return c.run("read all kiosks", func(ctx context.Context, o *operation) error {
		n, err := readKiosks(ctx, o.conn)
		if lo, hi := t.sold.Load(), t.sold.Load()+t.unknown.Load(); err == nil && (n < lo || n > hi) {
			return wrongResultError(fmt.Sprintf("the kiosks that were not restored have %d vouchers, want %d to %d", n, lo, hi))
		}
		return err
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*kioskTraffic) check(*verdict) {}

// restoreGroup backs up restoredKiosk, sells a voucher that the backup lacks, and restores the kiosk in place. It does not repeat a
// failed statement, because the background tasks may have changed the tables.
func restoreGroup(s *injector) {
	if !s.backups.restoresGroup.CompareAndSwap(false, true) { // another backup could have the voucher
		return
	}
	s.announce("restore a placement group")
	s.inBackground(func(c *client) {
		defer s.backups.restoresGroup.Store(false)
		var remaining int
		var id string
		group := fmt.Sprint("GROUP kiosk WHERE id = ", restoredKiosk)
		if c.exec(fmt.Sprintf("BACKUP %s TO '%s'", pick(c.rnd, group, "DATABASE postgres"), s.backups.url), &id, nil, nil, nil).err != nil {
			return
		}
		voucher := -c.log.now()
		if sellVoucher(c, restoredKiosk, voucher).err != nil || c.exec(fmt.Sprintf("RESTORE %s FROM '%s' BACKUP '%s'", group, s.backups.url, id)).err != nil {
			return
		}
		if c.execUntilDone(fmt.Sprint("SELECT count(*) FROM voucher WHERE id = ", voucher), &remaining) && remaining > 0 {
			c.verdict.addf("kiosks", "voucher %d has survived the restore of backup %s", voucher, id)
		}
	})
}
