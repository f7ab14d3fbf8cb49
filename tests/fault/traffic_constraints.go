package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	constraintOwners = 8
	constraintThings = 6  // per owner
	constraintLabels = 30 // also the number of owner names
)

// constraintTraffic exercises constraints on a table of owners and a table of things. Each thing has a foreign key
// to its owner and lives in that owner's placement group. Things have unique labels, enforced by two indexes, one of
// which is local to the placement group. Every read must satisfy the constraints, and a client whose write is
// rejected must be able to see the cause.
type constraintTraffic struct{}

func newConstraints() *constraintTraffic { return &constraintTraffic{} }

func (*constraintTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	if err := w.create(ctx, conn, "owner", "id bigint PRIMARY KEY, name bigint UNIQUE"); err != nil {
		return err
	}
	w.grouped["thing"] = true
	_, err := conn.Exec(ctx, "CREATE TABLE thing (id bigint REFERENCES owner ON DELETE CASCADE, n bigint, label bigint, UNIQUE (label, id), UNIQUE (label), PRIMARY KEY (id, n))"+
		" WITH (placement = 'least_loaded', 'placement.group' = 'id')")
	return err
}

func (*constraintTraffic) tables() []table {
	key := func(rnd *rand.Rand) int64 { return rnd.Int64N(constraintOwners) }
	return []table{{name: "owner", key: key, indexed: "name"}, {name: "thing", key: key, indexed: "label", compositeKey: true}}
}

func (t *constraintTraffic) step(c *client) {
	id, n, label := c.rnd.Int64N(constraintOwners), c.rnd.Int64N(constraintThings), c.rnd.Int64N(constraintLabels)
	change := func(sql string, args ...any) {
		c.run(fmt.Sprintf("%s %v", sql, args), func(ctx context.Context, o *operation) error {
			_, err := o.conn.Exec(ctx, sql, args...)
			return err
		})
	}
	switch choice := c.rnd.IntN(12); {
	case choice < 2:
		change("INSERT INTO owner (id, name) VALUES ($1, $2)", id, label)
	case choice < 4:
		change("INSERT INTO thing (id, n, label) VALUES ($1, $2, $3)", id, n, label)
	case choice < 6:
		change("UPDATE thing SET label = $3 WHERE id = $1 AND n = $2", id, n, label)
	case choice == 6:
		change("DELETE FROM thing WHERE id = $1 AND n = $2", id, n)
	case choice == 7 && c.rnd.IntN(2) == 0:
		change("DELETE FROM owner WHERE id = $1", id)
	case choice < 10 && c.transactions:
		t.insertAndVerifyRejection(c, id, n, label)
	default:
		t.checkInvariants(c)
	}
}

// insertAndVerifyRejection inserts a thing in a transaction. If a constraint rejects the insert, it checks that the
// same transaction can see the cause.
func (*constraintTraffic) insertAndVerifyRejection(c *client, id, n, label int64) {
	c.run(fmt.Sprintf("insert thing %d %d with label %d, and verify any rejection", id, n, label), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSerializable, func() error {
			if _, err := o.conn.Exec(ctx, "SAVEPOINT before"); err != nil {
				return err
			}
			_, err := o.conn.Exec(ctx, "INSERT INTO thing (id, n, label) VALUES ($1, $2, $3)", id, n, label)
			var pg *pgconn.PgError
			if !errors.As(err, &pg) || pg.Code[:2] != "23" {
				return err
			}
			o.note("%s", describeError(err))
			if _, err := o.conn.Exec(ctx, "ROLLBACK TO before"); err != nil {
				return err
			}
			var things, owners int
			if err := o.conn.QueryRow(ctx, "SELECT (SELECT count(*) FROM thing WHERE label = $3 OR id = $1 AND n = $2), (SELECT count(*) FROM owner WHERE id = $1)",
				id, n, label).Scan(&things, &owners); err != nil {
				return err
			}
			o.note("%d things, %d owners", things, owners)
			if pg.Code == "23505" && things == 0 || pg.Code == "23503" && owners > 0 {
				return wrongResultError("a statement was rejected for a constraint violation that does not exist")
			}
			return nil
		})
	})
}

// checkInvariants reads both tables in one statement and checks the constraints.
func (t *constraintTraffic) checkInvariants(c *client) {
	c.run("read owners and things", func(ctx context.Context, o *operation) error {
		_, err := readLabels(ctx, o.conn)
		return err
	})
}

// readLabels returns a map from label to thing. It returns a wrongResultError if a constraint is violated.
func readLabels(ctx context.Context, conn *pgx.Conn) (map[int64]string, error) {
	rows, err := conn.Query(ctx, "SELECT thing.id || '/' || thing.n, thing.label, owner.id FROM thing LEFT JOIN owner ON owner.id = thing.id")
	if err != nil {
		return nil, err
	}
	var thing string
	var label, owner *int64
	with := make(map[int64]string)
	_, err = pgx.ForEachRow(rows, []any{&thing, &label, &owner}, func() error {
		switch {
		case owner == nil:
			return wrongResultError(fmt.Sprintf("thing %s has no owner", thing))
		case label == nil:
		case with[*label] != "":
			return wrongResultError(fmt.Sprintf("things %s and %s have label %d", with[*label], thing, *label))
		default:
			with[*label] = thing
		}
		return nil
	})
	return with, err
}

// finish checks the constraints, and also that a lookup by label agrees with the full scan.
func (t *constraintTraffic) finish(c *client) error {
	return c.run("read owners and things, then look up each label", func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSnapshot, func() error {
			with, err := readLabels(ctx, o.conn)
			if err != nil {
				return err
			}
			for label := range int64(constraintLabels) {
				found := ""
				err := o.conn.QueryRow(ctx, "SELECT id || '/' || n FROM thing WHERE label = $1", label).Scan(&found)
				if err != nil && !errors.Is(err, pgx.ErrNoRows) {
					return err
				}
				if found != with[label] {
					return wrongResultError(fmt.Sprintf("label %d belongs to thing %q in a scan, but to %q in the index", label, with[label], found))
				}
			}
			return nil
		})
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*constraintTraffic) check(*verdict) {}
