package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

const (
	colocatedLibraries = 5
	colocatedShelves   = 8
	booksPerShelf      = 3
	colocatedKeys      = 5
)

// colocatedTraffic searches by foreign keys while they lose their marks. Shelves and books follow their libraries, and each
// book refers to its shelf by several keys. Clients move a shelf to another library together with its books, which keeps the
// marks. Rarely, they exchange the values of one key between two shelves, which clears its mark. The first key never changes.
//
// Every search by any key must find booksPerShelf books.
type colocatedTraffic struct{}

func (colocatedTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	placement := w.policy(true)
	w.logf("table library: placement = %s, followed by shelf and book", placement)
	w.grouped["library"], w.grouped["shelf"], w.grouped["book"] = true, true, true
	var keys, values string
	for k := range colocatedKeys {
		keys += fmt.Sprintf(", shelf%d bigint REFERENCES shelf%s", k, when(k%2 == 1, " INITIALLY DEFERRED"))
		values += ", id"
	}
	const create = "CREATE TABLE %[1]s (id bigint PRIMARY KEY, library bigint REFERENCES library%s) WITH ('placement.follow' = '%[1]s_library_fkey')"
	for _, sql := range []string{
		"CREATE TABLE library (id bigint PRIMARY KEY) WITH (placement = " + placement + ", 'placement.group' = 'id')",
		fmt.Sprintf(create, "shelf", ""),
		fmt.Sprintf(create, "book", keys),
		fmt.Sprintf("INSERT INTO library SELECT generate_series(0, %d)", colocatedLibraries-1),
		fmt.Sprintf("INSERT INTO shelf SELECT g, g %% %d FROM generate_series(0, %d) g", colocatedLibraries, colocatedShelves-1),
		fmt.Sprintf("INSERT INTO book SELECT id * %[1]d + g, library%s FROM shelf, generate_series(1, %[1]d) g", booksPerShelf, values),
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (colocatedTraffic) tables() (list []table) {
	for _, name := range []string{"library", "shelf", "book"} {
		list = append(list, table{name: name, groupName: "library", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(colocatedLibraries) }})
	}
	return list
}

func (t colocatedTraffic) step(c *client) {
	key, shelf := c.rnd.IntN(colocatedKeys), c.rnd.Int64N(colocatedShelves)
	switch choice := c.rnd.IntN(100); {
	case choice == 0 && key > 0:
		t.exchange(c, key, shelf, (shelf+1)%colocatedShelves)
	case choice < 20:
		t.moveShelf(c, shelf, c.rnd.Int64N(colocatedLibraries))
	default:
		_ = t.search(c, key, shelf)
	}
}

func (colocatedTraffic) exchange(c *client, key int, a, b int64) {
	c.run(fmt.Sprintf("exchange shelves %d and %d in key %d", a, b, key), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSerializable, func() error {
			_, err := o.conn.Exec(ctx, fmt.Sprintf("UPDATE book SET shelf%d = $1 - shelf%[1]d + $2 WHERE shelf%[1]d IN ($1, $2)", key), a, b)
			return err
		})
	})
}

func (colocatedTraffic) moveShelf(c *client, shelf, library int64) {
	c.run(fmt.Sprintf("move shelf %d to library %d", shelf, library), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			_, err := o.conn.Exec(ctx, "UPDATE shelf SET library = $2 WHERE id = $1", shelf, library)
			if err == nil {
				_, err = o.conn.Exec(ctx, "UPDATE book SET library = $2 WHERE shelf0 = $1", shelf, library)
			}
			return err
		})
	})
}

func (colocatedTraffic) search(c *client, key int, shelf int64) error {
	return c.run(fmt.Sprintf("search shelf %d by key %d", shelf, key), func(ctx context.Context, o *operation) error {
		return inOptionalTransaction(ctx, c, o, func() error {
			books, err := queryIDs(ctx, o.conn, fmt.Sprintf("SELECT id FROM book WHERE shelf%d = $1", key), shelf)
			if err == nil && len(books) != booksPerShelf {
				return wrongResultError(fmt.Sprintf("key %d found the books %v on shelf %d", key, books, shelf))
			}
			return err
		})
	}).err
}

// finish searches every shelf by every key.
func (t colocatedTraffic) finish(c *client) error {
	for i := range colocatedKeys * colocatedShelves {
		if err := t.search(c, i%colocatedKeys, int64(i/colocatedKeys)); err != nil {
			return err
		}
	}
	return nil
}

// check does nothing, because the operations report violations immediately.
func (colocatedTraffic) check(*verdict) {}
