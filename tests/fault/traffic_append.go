package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/checker"
)

const listKeys = 10

// listAppendPattern is the accessPattern that appends to lists and reads them.
type listAppendPattern struct {
	table string
	value atomic.Int64
}

func newLists() *graphTraffic { return listsIn("append", "list") }

func newCommitted() *graphTraffic {
	t := listsIn("committed", "committed")
	t.level = checker.ReadCommitted
	return t
}

func newRepeatable() *graphTraffic {
	t := listsIn("repeatable", "repeatable_list")
	t.level = checker.SnapshotIsolation
	return t
}

func listsIn(name, table string) *graphTraffic {
	return &graphTraffic{
		name: name, table: table, columns: "id bigint PRIMARY KEY, v text NOT NULL",
		keys: listKeys, ops: 300, access: &listAppendPattern{table: table}, // keeps the lists short
	}
}

func (l *listAppendPattern) randomAccess(ctx context.Context, c *client, o *operation, rec *checker.Recording, first int64) error {
	key := first + c.rnd.Int64N(listKeys)
	n := c.rnd.IntN(10)
	if o.usedTransaction && c.rnd.IntN(4) == 0 {
		switch n % 3 {
		case 0:
			return l.appendAndRollBack(ctx, o, key)
		case 1:
			return l.readByError(ctx, o, rec, key)
		}
		return l.query(ctx, o, rec, "SELECT id, v FROM "+l.table+" WHERE id = $1 FOR UPDATE", key)
	}
	switch {
	case n < 4:
		return l.append(ctx, o, rec, key)
	case n < 8:
		return l.read(ctx, o, rec, key)
	}
	return l.read(ctx, o, rec, first+c.rnd.Int64N(3), first+3+c.rnd.Int64N(3), first+6+c.rnd.Int64N(3))
}

func (l *listAppendPattern) readAll(ctx context.Context, o *operation, rec *checker.Recording, first int64) error {
	var keys []int64
	for i := range int64(listKeys) {
		keys = append(keys, first+i)
	}
	return l.read(ctx, o, rec, keys...)
}

// append appends a unique value to a list and records the append.
func (l *listAppendPattern) append(ctx context.Context, o *operation, rec *checker.Recording, key int64) error {
	value := l.value.Add(1)
	rec.Append(strconv.FormatInt(key, 10), value)
	return l.put(ctx, o, key, value)
}

func (l *listAppendPattern) put(ctx context.Context, o *operation, key, value int64) error {
	o.note("append %d to %d", value, key)
	_, err := o.conn.Exec(ctx, "INSERT INTO "+l.table+" (id, v) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET v = "+l.table+".v || ',' || EXCLUDED.v",
		key, strconv.FormatInt(value, 10))
	return err
}

// appendAndRollBack appends a value and rolls back to a savepoint. The append is not recorded, so the checker
// reports any read of the value as an unwritten value.
func (l *listAppendPattern) appendAndRollBack(ctx context.Context, o *operation, key int64) error {
	return o.withSavepointRollback(ctx, func() error { return l.put(ctx, o, key, l.value.Add(1)) })
}

// readByError reads a list from the error message of a failing cast, and then rolls back to a savepoint.
func (l *listAppendPattern) readByError(ctx context.Context, o *operation, rec *checker.Recording, key int64) error {
	var found []int64
	err := o.withSavepointRollback(ctx, func() error {
		var n int64
		err := o.conn.QueryRow(ctx, "SELECT (v || ',')::bigint FROM "+l.table+" WHERE id = $1", key).Scan(&n)
		var pg *pgconn.PgError
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			return nil
		case !errors.As(err, &pg) || pg.Code != "22P02":
			return err
		}
		_, text, _ := strings.Cut(pg.Message, ": \"")
		found, err = parseList(strings.TrimSuffix(text, ",\""))
		return err
	})
	if err != nil {
		return err
	}
	rec.List(strconv.FormatInt(key, 10), found)
	o.note("error message shows that list %d is %v", key, found)
	return nil
}

// read reads lists in one statement.
func (l *listAppendPattern) read(ctx context.Context, o *operation, rec *checker.Recording, keys ...int64) error {
	if len(keys) == 1 {
		return l.query(ctx, o, rec, "SELECT id, v FROM "+l.table+" WHERE id = $1", keys[0])
	}
	return l.query(ctx, o, rec, "SELECT id, v FROM "+l.table+" WHERE id = ANY ($1)", keys...)
}

// query reads lists with a query whose only parameter is a single key or an array of keys.
func (l *listAppendPattern) query(ctx context.Context, o *operation, rec *checker.Recording, sql string, keys ...int64) error {
	var which any = keys
	if len(keys) == 1 {
		which = keys[0]
	}
	rows, err := o.conn.Query(ctx, sql, which)
	if err != nil {
		return err
	}
	found := make(map[int64][]int64)
	var id int64
	var text string
	if _, err := pgx.ForEachRow(rows, []any{&id, &text}, func() error {
		found[id], err = parseList(text)
		return err
	}); err != nil {
		return err
	}
	for _, key := range keys {
		rec.List(strconv.FormatInt(key, 10), found[key])
		o.note("list %d is %v", key, found[key])
	}
	return nil
}

func parseList(text string) ([]int64, error) {
	var out []int64
	for part := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseInt(part, 10, 64)
		if err != nil {
			return nil, wrongResultError(fmt.Sprintf("%q is not a list of numbers", text))
		}
		out = append(out, n)
	}
	return out, nil
}
