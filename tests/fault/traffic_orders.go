package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/jackc/pgx/v5"
)

const (
	orderCustomers = 10
	orderAddresses = 12 // few enough that customers compete for an address
	orderIDs       = 60
	orderStates    = 5
)

// orderTraffic imitates a typical application. It has customers with unique e-mail addresses, their orders with an
// index on the order state, and order lines. Deletes cascade from customers to orders and from orders to lines. No
// read may find a duplicate address, an orphaned row, or an order whose total differs from the sum of its lines.
// Index scans must agree with full scans.
type orderTraffic struct{}

func newOrders() *orderTraffic { return &orderTraffic{} }

func (*orderTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	for _, t := range []struct{ name, columns string }{
		{"customer", "id bigint PRIMARY KEY, email text NOT NULL UNIQUE, visits bigint NOT NULL DEFAULT 0"},
		{"purchase", "id bigint PRIMARY KEY, customer bigint NOT NULL REFERENCES customer ON DELETE CASCADE, state bigint NOT NULL DEFAULT 0, total bigint NOT NULL"},
		{"line", "id bigint REFERENCES purchase ON DELETE CASCADE, n bigint, amount bigint NOT NULL, PRIMARY KEY (id, n)"},
	} {
		if err := w.create(ctx, conn, t.name, t.columns); err != nil {
			return err
		}
	}
	for _, sql := range []string{"CREATE INDEX ON purchase (customer) WITH (scope = 'global')", "CREATE INDEX purchase_state ON purchase (state, total)"} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

func (*orderTraffic) tables() []table {
	key := func(n int64) func(*rand.Rand) int64 { return func(rnd *rand.Rand) int64 { return rnd.Int64N(n) } }
	return []table{
		{name: "customer", key: key(orderCustomers), indexed: "visits"}, {name: "purchase", key: key(orderIDs), indexed: "state"},
		{name: "line", key: key(orderIDs), indexed: "amount", compositeKey: true},
	}
}

func (t *orderTraffic) step(c *client) {
	customer, order, email := c.rnd.Int64N(orderCustomers), c.rnd.Int64N(orderIDs), fmt.Sprintf("%d@example.org", c.rnd.Int64N(orderAddresses))
	change := func(sql string, args ...any) {
		c.run(fmt.Sprintf("%s %v", sql, args), func(ctx context.Context, o *operation) error {
			_, err := o.conn.Exec(ctx, sql, args...)
			return err
		})
	}
	switch choice := c.rnd.IntN(20); {
	case choice < 2:
		change("INSERT INTO customer (id, email) VALUES ($1, $2)", customer, email)
	case choice < 4:
		change("INSERT INTO customer AS c (id, email) VALUES ($1, $2) ON CONFLICT (email) DO UPDATE SET visits = c.visits + 1", customer, email)
	case choice == 4:
		change("UPDATE customer SET email = $2 WHERE id = $1", customer, email)
	case choice == 5 && c.rnd.IntN(3) == 0:
		change("DELETE FROM customer WHERE id = $1", customer)
	case choice < 10 && c.transactions:
		t.buy(c, customer, order)
	case choice < 13:
		change("UPDATE purchase SET state = (state + 1) % $2 WHERE id = $1", order, orderStates)
	case choice == 13:
		change("UPDATE purchase SET state = 0 WHERE state = $1 AND total < $2", c.rnd.Int64N(orderStates), c.rnd.Int64N(20))
	case choice == 14:
		change("DELETE FROM purchase WHERE id = $1", order)
	case choice < 18:
		_ = t.checkIndex(c)
	case choice == 18 && c.transactions:
		t.audit(c, customer)
	default:
		_ = t.checkInvariants(c)
	}
}

// buy places an order.
func (*orderTraffic) buy(c *client, customer, order int64) {
	amounts := make([]int64, 1+c.rnd.IntN(3))
	total := int64(0)
	for i := range amounts {
		amounts[i] = c.rnd.Int64N(10)
		total += amounts[i]
	}
	c.run(fmt.Sprintf("order %d of customer %d: %v", order, customer, amounts), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			if _, err := o.conn.Exec(ctx, "INSERT INTO purchase (id, customer, total) VALUES ($1, $2, $3)", order, customer, total); err != nil {
				return err
			}
			for n, amount := range amounts {
				if _, err := o.conn.Exec(ctx, "INSERT INTO line VALUES ($1, $2, $3)", order, n, amount); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// audit checks a customer's orders by joining all three tables, and then adds a line to one of the orders in the
// same transaction.
func (*orderTraffic) audit(c *client, customer int64) {
	const (
		wrong = "SELECT p.id FROM purchase p LEFT JOIN customer c ON c.id = p.customer LEFT JOIN line l ON l.id = p.id WHERE p.customer = $1 " +
			"GROUP BY p.id, p.total HAVING count(c.id) = 0 OR p.total IS DISTINCT FROM sum(l.amount)"
		last = "SELECT p.id, p.total, l.n FROM customer c JOIN purchase p ON p.customer = c.id JOIN line l ON l.id = p.id WHERE c.id = $1 " +
			"ORDER BY p.id, l.n DESC LIMIT 1 FOR UPDATE OF p"
	)
	c.run(fmt.Sprintf("audit of customer %d", customer), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			var order, total, line int64
			if err := o.conn.QueryRow(ctx, wrong, customer).Scan(&order); err == nil {
				return wrongResultError(fmt.Sprintf("order %d has no customer, or is not the sum of its lines", order))
			} else if !errors.Is(err, pgx.ErrNoRows) {
				return err
			}
			if err := o.conn.QueryRow(ctx, last, customer).Scan(&order, &total, &line); errors.Is(err, pgx.ErrNoRows) {
				return abandonedError("no order")
			} else if err != nil {
				return err
			}
			_, err := o.conn.Exec(ctx, "WITH l AS (INSERT INTO line VALUES ($1, $2, 1)) UPDATE purchase SET total = $3 WHERE id = $1", order, line+1, total+1)
			return err
		})
	})
}

// checkIndex counts the orders of a state or of a customer, once with the index and once with a full scan, and
// compares the counts. It does the same for the orders' last lines, which a correlated subquery reads in batches.
func (*orderTraffic) checkIndex(c *client) error {
	const query = `SELECT (SELECT count(*) FROM purchase WHERE %[1]s = $1), (SELECT count(*) FROM purchase WHERE %[1]s + 0 = $1),
		(SELECT sum((SELECT n FROM line WHERE id = p.id ORDER BY n DESC LIMIT 1)) FROM purchase p WHERE %[1]s = $1) IS NOT DISTINCT FROM
		(SELECT sum(n) FROM (SELECT id, max(n) AS n FROM line GROUP BY id) l JOIN purchase p ON p.id = l.id + 0 WHERE %[1]s = $1)`
	column, value := "state", c.rnd.Int64N(orderStates)
	if c.rnd.IntN(2) == 0 {
		column, value = "customer", c.rnd.Int64N(orderCustomers)
	}
	return c.run(fmt.Sprintf("orders of %s %d", column, value), func(ctx context.Context, o *operation) error {
		var found, all int
		var sameLines bool
		if err := o.conn.QueryRow(ctx, fmt.Sprintf(query, column), value).Scan(&found, &all, &sameLines); err != nil {
			return err
		}
		if !sameLines {
			return wrongResultError(fmt.Sprintf("a subquery and a join find different last lines for the orders with %s %d", column, value))
		}
		if found != all {
			return wrongResultError(fmt.Sprintf("a full scan finds %d orders with %s %d, but the index finds %d", all, column, value, found))
		}
		return nil
	}).err
}

// checkInvariants checks each invariant with one statement. It reports all that are violated, because the combination tells a
// missed cascade from a deleted row that a scan has found.
func (*orderTraffic) checkInvariants(c *client) error {
	return c.run("check invariants", func(ctx context.Context, o *operation) error {
		var violated []string
		for _, q := range []struct{ wrong, sql string }{
			{"duplicate e-mail addresses", "SELECT email FROM customer GROUP BY email HAVING count(*) > 1"},
			{"different first orders in the index and in the table", "SELECT a::text || b::text FROM (SELECT " +
				"ARRAY(SELECT id FROM purchase ORDER BY state, total, id LIMIT 20) AS a, " +
				"(SELECT (array_agg(id ORDER BY state, total, id))[:20] FROM purchase) AS b OFFSET 0) lists WHERE a <> b"},
			{"orders without a customer", "SELECT p.id || ' of ' || p.customer FROM purchase p LEFT JOIN customer c ON c.id = p.customer WHERE c.id IS NULL"},
			{"orders whose total differs from their lines", "SELECT coalesce(p.id, l.id) || ': ' || coalesce(p.total::text, 'none') || ', ' || coalesce(l.total::text, 'none') FROM purchase p " +
				"FULL JOIN (SELECT id, sum(amount) AS total FROM line GROUP BY id) l ON l.id = p.id WHERE p.total IS DISTINCT FROM l.total"},
		} {
			rows, _ := o.conn.Query(ctx, q.sql) // CollectRows returns its error
			found, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil && violated == nil {
				return err
			}
			if len(found) > 0 {
				violated = append(violated, fmt.Sprintf("%s: %q", q.wrong, found))
			}
		}
		if violated != nil {
			return wrongResultError("there are " + strings.Join(violated, "; "))
		}
		return nil
	}).err
}

func (t *orderTraffic) finish(c *client) error {
	if err := t.checkInvariants(c); err != nil {
		return err
	}
	return t.checkIndex(c)
}

// check does nothing, because the operations report violations immediately.
func (*orderTraffic) check(*verdict) {}
