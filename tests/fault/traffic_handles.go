package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
)

const (
	handleTenants = 8
	// Clients compete for handleWindow keys, and move on by one after handleTurns attempts. An insert with an unknown outcome thus
	// blocks its key only for a while.
	handleWindow = 3
	handleTurns  = 12
)

// handleTraffic lets different tenants insert the same primary key or unique key, and delete it again. Two rows never have a key
// at the same time, and an insert is rejected as a duplicate only while another row may have the key.
type handleTraffic struct {
	mu       sync.Mutex // guards the fields below
	attempts int64
	tenures  map[handleKey][]tenure
}

// handleKey is a value of the column id or name.
type handleKey struct {
	column string
	value  int64
}

// tenure is an attempt to insert a key, and the deletion of its row.
type tenure struct {
	insert    result
	duplicate bool    // the insert was rejected with 23505
	deletion  *result // nil if none was sent
}

func newHandles() *handleTraffic { return &handleTraffic{tenures: make(map[handleKey][]tenure)} }

func (*handleTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	placement := w.policy(true)
	w.logf("table handle: placement = %s, in groups by tenant", placement)
	w.grouped["handle"] = true
	_, err := conn.Exec(ctx, "CREATE TABLE handle (id bigint PRIMARY KEY, name bigint UNIQUE, tenant bigint NOT NULL, token bigint NOT NULL) "+
		"WITH (placement = "+placement+", 'placement.group' = 'tenant', 'placement.group_name' = 'handle')")
	return err
}

func (*handleTraffic) tables() []table {
	return []table{{name: "handle", group: "tenant", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(handleTenants) }}}
}

func (t *handleTraffic) step(c *client) {
	switch c.rnd.IntN(16) {
	case 0:
		c.run("VACUUM handle", func(ctx context.Context, o *operation) error {
			_, err := o.conn.Exec(ctx, "VACUUM handle")
			return err
		})
	case 1:
		_ = t.finish(c)
	default:
		t.compete(c)
	}
}

func (t *handleTraffic) compete(c *client) {
	t.mu.Lock()
	t.attempts++
	token := t.attempts
	t.mu.Unlock()
	key := handleKey{pick(c.rnd, "id", "name"), token/handleTurns + c.rnd.Int64N(handleWindow)}
	one := insertHandle(c, key, token)
	if one.insert.outcome == done {
		one.deletion = new(deleteHandle(c, key, token))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tenures[key] = append(t.tenures[key], one)
}

// insertHandle inserts a row with the key for a random tenant. Its other unique column has a new value.
func insertHandle(c *client, key handleKey, token int64) (one tenure) {
	id, name, tenant := key.value, -token, c.rnd.Int64N(handleTenants)
	if key.column == "name" {
		id, name = name, id
	}
	sql := "INSERT INTO handle VALUES ($1, $2, $3, $4)" + pick(c.rnd, "", "", "", " ON CONFLICT DO NOTHING")
	begin := pick(c.rnd, "", "", beginReadCommitted, beginReadCommitted, beginRepeatableRead, beginSerializable)
	one.insert = c.run(fmt.Sprintf("%s; tenant %d takes %v with the token %d", begin, tenant, key, token), func(ctx context.Context, o *operation) error {
		insert := func() error {
			tag, err := o.conn.Exec(ctx, sql, id, name, tenant, token)
			if one.duplicate = err == nil && tag.RowsAffected() == 0 || err != nil && codeOf(err) == "23505"; one.duplicate {
				return rolledBackError{abandonedError("duplicate")}
			}
			return err
		}
		if begin == "" {
			return insert()
		}
		return o.transaction(ctx, begin, func() error {
			if err := insert(); err != nil {
				return err
			}
			if err := wantHandle(ctx, o.conn, key, token); err != nil || c.rnd.IntN(4) > 0 {
				return err
			}
			return errRolledBack
		})
	})
	return one
}

// wantHandle fails unless a lookup of the key finds exactly the row with the token.
func wantHandle(ctx context.Context, conn *pgx.Conn, key handleKey, token int64) error {
	var tokens []int64
	err := conn.QueryRow(ctx, "SELECT array_agg(token) FROM handle WHERE "+key.column+" = $1", key.value).Scan(&tokens)
	if err == nil && !slices.Contains(tokens, token) { // a snapshot may also have an earlier row
		return wrongResultError(fmt.Sprintf("%v has the tokens %v, want %d", key, tokens, token))
	}
	return err
}

func deleteHandle(c *client, key handleKey, token int64) result {
	return c.run(fmt.Sprintf("delete %v with the token %d", key, token), func(ctx context.Context, o *operation) error {
		if err := wantHandle(ctx, o.conn, key, token); err != nil {
			return err
		}
		return changeRows(ctx, o, 1, "DELETE FROM handle WHERE "+key.column+" = $1 AND token = $2", key.value, token)
	})
}

// finish looks for duplicates without using the indexes.
func (*handleTraffic) finish(c *client) error {
	return c.run("count the duplicate handles", func(ctx context.Context, o *operation) error {
		var duplicates int64
		err := o.conn.QueryRow(ctx, "SELECT 2 * count(*) - count(DISTINCT id + 0) - count(DISTINCT name + 0) FROM handle").Scan(&duplicates)
		if err == nil && duplicates > 0 {
			return wrongResultError(fmt.Sprintf("%d handles are duplicates", duplicates))
		}
		return err
	}).err
}

func (t *handleTraffic) check(v *verdict) {
	for key, list := range t.tenures {
		for i, a := range list {
			if j := slices.IndexFunc(list[:i], a.surelyOverlaps); j >= 0 {
				v.add(violation{where: "handles", what: fmt.Sprintf("two rows have had %v", key), text: explain(a.insert.span(), list[j].insert.span())})
			}
			if a.duplicate && !slices.ContainsFunc(list, a.mayHaveMet) {
				v.add(violation{where: "handles", what: fmt.Sprintf("%v was free, but counted as a duplicate", key), text: explain(a.insert.span())})
			}
		}
	}
}

// surelyOverlaps reports whether both rows have existed at some instant.
func (a tenure) surelyOverlaps(b tenure) bool {
	return a.deletion != nil && b.deletion != nil && a.insert.returned < b.deletion.call && b.insert.returned < a.deletion.call
}

// mayHaveMet reports whether the row of b may have existed during the insert of a.
func (a tenure) mayHaveMet(b tenure) bool {
	gone := int64(math.MaxInt64)
	if b.deletion != nil && b.deletion.outcome == done {
		gone = b.deletion.returned
	}
	return b.insert.outcome != rejected && b.insert.call <= a.insert.returned && a.insert.call <= gone
}
