package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

const (
	colocatedLibraries = 5
	colocatedBookcases = 8
	booksPerBookcase   = 3
	colocatedKeys      = 5
)

// colocatedTraffic searches by foreign keys while they lose their marks. Bookcases and books follow their libraries, and each
// book refers to its bookcase by several keys. Clients move a bookcase to another library together with its books, which keeps the
// marks. Rarely, they exchange the values of one key between two bookcases, which clears its mark. The first key never changes.
//
// Every search by any key must find booksPerBookcase books.
type colocatedTraffic struct{}

func (colocatedTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	placement := w.policy(true)
	w.logf("table library: placement = %s, followed by bookcase and book", placement)
	w.grouped["library"], w.grouped["bookcase"], w.grouped["book"] = true, true, true
	var keys, values string
	for k := range colocatedKeys {
		keys += fmt.Sprintf(", bookcase%d bigint REFERENCES bookcase%s", k, when(k%2 == 1, " INITIALLY DEFERRED"))
		values += ", id"
	}
	const create = "CREATE TABLE %[1]s (id bigint PRIMARY KEY, library bigint REFERENCES library%s) WITH ('placement.follow' = '%[1]s_library_fkey')"
	for _, sql := range []string{
		"CREATE TABLE library (id bigint PRIMARY KEY) WITH (placement = " + placement + ", 'placement.group' = 'id')",
		fmt.Sprintf(create, "bookcase", ""),
		fmt.Sprintf(create, "book", keys),
		fmt.Sprintf("INSERT INTO library SELECT generate_series(0, %d)", colocatedLibraries-1),
		fmt.Sprintf("INSERT INTO bookcase SELECT g, g %% %d FROM generate_series(0, %d) g", colocatedLibraries, colocatedBookcases-1),
		fmt.Sprintf("INSERT INTO book SELECT id * %[1]d + g, library%s FROM bookcase, generate_series(1, %[1]d) g", booksPerBookcase, values),
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (colocatedTraffic) tables() (list []table) {
	for _, name := range []string{"library", "bookcase", "book"} {
		list = append(list, table{name: name, groupName: "library", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(colocatedLibraries) }})
	}
	return list
}

func (t colocatedTraffic) step(c *client) {
	key, bookcase := c.rnd.IntN(colocatedKeys), c.rnd.Int64N(colocatedBookcases)
	switch choice := c.rnd.IntN(100); {
	case choice == 0 && key > 0:
		t.exchange(c, key, bookcase, (bookcase+1)%colocatedBookcases)
	case choice < 20:
		t.moveBookcase(c, bookcase, c.rnd.Int64N(colocatedLibraries))
	default:
		_ = t.search(c, key, bookcase)
	}
}

func (colocatedTraffic) exchange(c *client, key int, a, b int64) {
	c.run(fmt.Sprintf("exchange bookcases %d and %d in key %d", a, b, key), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSerializable, func() error {
			_, err := o.conn.Exec(ctx, fmt.Sprintf("UPDATE book SET bookcase%d = $1 - bookcase%[1]d + $2 WHERE bookcase%[1]d IN ($1, $2)", key), a, b)
			return err
		})
	})
}

func (colocatedTraffic) moveBookcase(c *client, bookcase, library int64) {
	c.run(fmt.Sprintf("move bookcase %d to library %d", bookcase, library), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			_, err := o.conn.Exec(ctx, "UPDATE bookcase SET library = $2 WHERE id = $1", bookcase, library)
			if err == nil {
				_, err = o.conn.Exec(ctx, "UPDATE book SET library = $2 WHERE bookcase0 = $1", bookcase, library)
			}
			return err
		})
	})
}

func (colocatedTraffic) search(c *client, key int, bookcase int64) error {
	return c.run(fmt.Sprintf("search bookcase %d by key %d", bookcase, key), func(ctx context.Context, o *operation) error {
		return inOptionalTransaction(ctx, c, o, func() error {
			books, err := queryIDs(ctx, o.conn, fmt.Sprintf("SELECT id FROM book WHERE bookcase%d = $1", key), bookcase)
			if err == nil && len(books) != booksPerBookcase {
				return wrongResultError(fmt.Sprintf("key %d found the books %v on bookcase %d", key, books, bookcase))
			}
			return err
		})
	}).err
}

// finish searches every bookcase by every key.
func (t colocatedTraffic) finish(c *client) error {
	for i := range colocatedKeys * colocatedBookcases {
		if err := t.search(c, i%colocatedKeys, int64(i/colocatedKeys)); err != nil {
			return err
		}
	}
	return nil
}

// check does nothing, because the operations report violations immediately.
func (colocatedTraffic) check(*verdict) {}
