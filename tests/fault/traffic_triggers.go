package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

const (
	triggerShelves = 4
	triggerParcels = 24
)

// triggerTraffic writes a table of parcels whose triggers maintain three things: a revision in each parcel, the total
// amount in a counter table, and an audit table with one row for each change. If a trigger is skipped, takes effect twice
// or is separated from its statement, they no longer agree with the parcels.
type triggerTraffic struct{}

func newTriggers() *triggerTraffic { return &triggerTraffic{} }

const triggerDefinitions = `
INSERT INTO tally (id, total) SELECT g, 0 FROM generate_series(0, 3) g;
INSERT INTO shelf (id) SELECT generate_series(0, 3);

CREATE FUNCTION parcel_revise() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.revision := OLD.revision + 1;
  RETURN NEW;
END $$;
CREATE TRIGGER revise BEFORE UPDATE ON parcel FOR EACH ROW EXECUTE FUNCTION parcel_revise();

CREATE FUNCTION parcel_count() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  UPDATE tally SET total = total + coalesce(NEW.amount, 0) - coalesce(OLD.amount, 0) WHERE id = coalesce(NEW.id, OLD.id) % 4;
  RETURN NULL;
END $$;
CREATE TRIGGER count AFTER INSERT OR UPDATE OR DELETE ON parcel FOR EACH ROW EXECUTE FUNCTION parcel_count();

CREATE FUNCTION parcel_audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO audit (id, revisions) VALUES (NEW.id, 1);
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER audit AFTER INSERT OR UPDATE ON parcel INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION parcel_audit();

CREATE FUNCTION parcel_audit_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO audit (id, revisions) SELECT id, -revision FROM gone;
  RETURN NULL;
END $$;
CREATE TRIGGER audit_deleted AFTER DELETE ON parcel REFERENCING OLD TABLE gone EXECUTE FUNCTION parcel_audit_deleted()`

func (*triggerTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	for _, t := range [][2]string{
		{"shelf", "id bigint PRIMARY KEY"},
		{"parcel", "id bigint PRIMARY KEY, shelf bigint REFERENCES shelf ON DELETE CASCADE, amount bigint, revision bigint DEFAULT 1"},
		{"tally", "id bigint PRIMARY KEY, total bigint"},
		{"audit", "id bigint, n bigserial, revisions bigint, PRIMARY KEY (id, n)"},
	} {
		if err := w.create(ctx, conn, t[0], t[1]); err != nil {
			return err
		}
	}
	_, err := conn.Exec(ctx, triggerDefinitions)
	return err
}

func (*triggerTraffic) tables() []table {
	parcel := func(rnd *rand.Rand) int64 { return rnd.Int64N(triggerParcels) }
	return []table{
		{name: "parcel", key: parcel, indexed: "amount"},
		{name: "tally", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(4) }, indexed: "total"},
		{name: "audit", key: parcel, compositeKey: true},
	}
}

func (t *triggerTraffic) step(c *client) {
	id, shelf, amount := c.rnd.Int64N(triggerParcels), c.rnd.Int64N(triggerShelves), 1+c.rnd.Int64N(100)
	var sql string
	switch choice := c.rnd.IntN(24); {
	case choice < 3:
		sql = fmt.Sprintf("INSERT INTO shelf (id) VALUES (%d) ON CONFLICT DO NOTHING", shelf)
	case choice < 10:
		sql = fmt.Sprintf("INSERT INTO parcel (id, shelf, amount) VALUES (%d, %d, %d) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount", id, shelf, amount)
	case choice < 15:
		sql = fmt.Sprintf("UPDATE parcel SET amount = amount + %d WHERE id IN (%d, %d)", amount, id, (id+4)%triggerParcels)
	case choice < 17:
		sql = fmt.Sprintf("DELETE FROM parcel WHERE id = %d", id)
	case choice == 17:
		sql = fmt.Sprintf("DELETE FROM shelf WHERE id = %d", shelf)
	default:
		_ = t.finish(c) // the client has recorded any violation
		return
	}
	begin := ""
	if c.transactions && c.rnd.IntN(3) == 0 {
		begin = c.beginEither()
	}
	c.run(begin+" "+sql, func(ctx context.Context, o *operation) error {
		write := func() error {
			_, err := o.conn.Exec(ctx, sql)
			return err
		}
		if begin == "" {
			return write()
		}
		return o.transaction(ctx, begin, func() error {
			if err := o.withSavepointRollback(ctx, write); err != nil {
				return err
			}
			return write()
		})
	})
}

// finish compares the three tables in one statement.
func (*triggerTraffic) finish(c *client) error {
	return c.run("compare the parcels with their counters and audit rows", func(ctx context.Context, o *operation) error {
		var amounts, total, revisions, audited int64
		err := o.conn.QueryRow(ctx, "SELECT coalesce(sum(amount), 0), (SELECT sum(total) FROM tally), "+
			"coalesce(sum(revision), 0), (SELECT coalesce(sum(revisions), 0) FROM audit) FROM parcel").Scan(&amounts, &total, &revisions, &audited)
		o.note("amounts %d, counted %d; revisions %d, audited %d", amounts, total, revisions, audited)
		if err == nil && (amounts != total || revisions != audited) {
			return wrongResultError(fmt.Sprintf("the parcels have the amount %d and %d revisions, but the counters say %d and the audit table %d", amounts, revisions, total, audited))
		}
		return err
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*triggerTraffic) check(*verdict) {}
