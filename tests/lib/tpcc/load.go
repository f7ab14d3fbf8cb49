// Package tpcc implements the tables and the five transactions of TPC-C for pgx, following revision 5.11 of the
// specification. Transactions are sent statement by statement, as applications send them. There is no think time,
// and districts have fewer customers and orders than the specification requires, so the results are not valid TPC-C
// results.
//
//	data := tpcc.Data{Warehouses: 10}
//	err := data.Load(ctx, conn)
//	...
//	terminal := data.Terminal(conn, 1, 7) // one per connection
//	name, err := terminal.Next(ctx)       // executes the next transaction
//	err = data.Check(ctx, conn)           // consistency conditions 1 to 4
package tpcc

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Data describes the size and placement of a TPC-C data set.
type Data struct {
	Warehouses int
	// Grouped puts all rows of a warehouse into one placement group, and the item table, which every warehouse
	// reads, into one partition. It works only with ssmr.
	Grouped bool
	// Small loads fewer items and order lines, for tests that do not measure speed.
	Small bool
}

const (
	districts = 10
	customers = 120 // per district; the specification has 3,000, and as many orders
)

// sizes returns the number of items, and the number of lines of each initially loaded order. The specification has
// 100,000 items.
func (d Data) sizes() (items, lines int) {
	if d.Small {
		return 500, 1
	}
	return 5000, 10
}

// tables lists the TPC-C tables. In every table except item, the first column identifies the warehouse.
var tables = []struct{ name, columns string }{
	{"warehouse", `w_id int, w_name text, w_street text, w_city text, w_state text, w_zip text, w_tax numeric(4,4), w_ytd numeric(12,2), PRIMARY KEY (w_id)`},
	{"district", `d_w_id int, d_id int, d_name text, d_street text, d_city text, d_state text, d_zip text, d_tax numeric(4,4), d_ytd numeric(12,2),
		d_next_o_id int, PRIMARY KEY (d_w_id, d_id)`},
	{"customer", `c_w_id int, c_d_id int, c_id int, c_first text, c_middle text, c_last text, c_street text, c_city text, c_state text, c_zip text, c_phone text,
		c_since timestamp, c_credit text, c_credit_lim numeric(12,2), c_discount numeric(4,4), c_balance numeric(12,2), c_ytd_payment numeric(12,2),
		c_payment_cnt int, c_delivery_cnt int, c_data text, PRIMARY KEY (c_w_id, c_d_id, c_id)`},
	{"history", `h_w_id int NOT NULL, h_d_id int, h_c_w_id int, h_c_d_id int, h_c_id int, h_date timestamp, h_amount numeric(6,2), h_data text`},
	{"orders", `o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamp, o_carrier_id int, o_ol_cnt int, o_all_local int, PRIMARY KEY (o_w_id, o_d_id, o_id)`},
	{"new_order", `no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id)`},
	{"order_line", `ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int, ol_delivery_d timestamp, ol_quantity int,
		ol_amount numeric(6,2), ol_dist_info text, PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number)`},
	{"stock", `s_w_id int, s_i_id int, s_quantity int, s_dist text, s_ytd int, s_order_cnt int, s_remote_cnt int, s_data text, PRIMARY KEY (s_w_id, s_i_id)`},
	{"item", `i_id int PRIMARY KEY, i_im_id int, i_name text, i_price numeric(5,2), i_data text`},
}

// Load creates and fills the tables, replacing any existing ones.
func (d Data) Load(ctx context.Context, conn *pgx.Conn) error {
	items, lines := d.sizes()
	statements := make([]string, 0, 3*len(tables))
	for _, t := range tables {
		with := ""
		if column, _, _ := strings.Cut(t.columns, " "); d.Grouped && t.name == "item" {
			with = " WITH (placement = 'range', 'range.column' = 'i_id', 'range.bounds' = '1000000')"
		} else if d.Grouped {
			with = fmt.Sprintf(" WITH (placement = 'least_loaded', 'placement.group' = '%s', 'placement.group_name' = 'warehouses')", column)
		}
		statements = append(statements, "DROP TABLE IF EXISTS "+t.name, fmt.Sprintf("CREATE TABLE %s (%s)%s", t.name, t.columns, with))
	}
	statements = append(statements,
		"CREATE INDEX customer_name ON customer (c_w_id, c_d_id, c_last, c_first)",
		"CREATE INDEX orders_customer ON orders (o_w_id, o_d_id, o_c_id, o_id)",
		fmt.Sprintf("INSERT INTO item SELECT i, i %% 1000, 'item ' || i, 1 + i %% 100, CASE WHEN i %% 10 = 0 THEN 'ORIGINAL' ELSE 'other' END FROM generate_series(1, %d) AS i", items))
	const syllables = "ARRAY['BAR', 'OUGHT', 'ABLE', 'PRI', 'PRES', 'ESE', 'ANTI', 'CALLY', 'ATION', 'EING']"
	for w := 1; w <= d.Warehouses; w++ {
		statements = append(statements,
			fmt.Sprintf("INSERT INTO warehouse VALUES (%d, 'name', 'street', 'city', 'ST', '123411111', 0.1, %d)", w, 30_000*districts),
			fmt.Sprintf("INSERT INTO stock SELECT %d, i, 10 + i %% 91, repeat('s', 24), 0, 0, 0, repeat('d', 40) FROM generate_series(1, %d) AS i", w, items),
			fmt.Sprintf("INSERT INTO district SELECT %d, d, 'name', 'street', 'city', 'ST', '123411111', 0.1, 30000, %d FROM generate_series(1, %d) AS d", w, customers+1, districts),
			fmt.Sprintf(`INSERT INTO customer SELECT %d, d, c, 'first ' || c %% 7, 'OE', (%[2]s)[1 + (c - 1) / 100 %% 10] || (%[2]s)[1 + (c - 1) / 10 %% 10] || (%[2]s)[1 + (c - 1) %% 10],
				'street', 'city', 'ST', '123411111', '0123456789012345', now(), CASE WHEN c %% 10 = 0 THEN 'BC' ELSE 'GC' END, 50000, 0.1, -10, 10, 1, 0, repeat('c', 300)
				FROM generate_series(1, %d) AS d, generate_series(1, %d) AS c`, w, syllables, districts, customers),
			fmt.Sprintf("INSERT INTO orders SELECT %d, d, o, 1 + (o * 7) %% %d, now(), CASE WHEN o <= %d THEN 1 END, %d, 1 FROM generate_series(1, %d) AS d, generate_series(1, %d) AS o",
				w, customers, delivered, lines, districts, customers),
			fmt.Sprintf("INSERT INTO new_order SELECT %d, d, o FROM generate_series(1, %d) AS d, generate_series(%d, %d) AS o", w, districts, delivered+1, customers),
			fmt.Sprintf(`INSERT INTO order_line SELECT %d, d, o, n, 1 + (o * 31 + n * 17 + d) %% %d, %d, CASE WHEN o <= %d THEN now() END, 5, CASE WHEN o <= %d THEN 0 ELSE 1 + n END, repeat('s', 24)
				FROM generate_series(1, %d) AS d, generate_series(1, %d) AS o, generate_series(1, %d) AS n`, w, items, w, delivered, delivered, districts, customers, lines))
	}
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%.200s: %w", sql, err)
		}
	}
	return nil
}

// delivered is the number of orders per district that are loaded as already delivered: seven in ten.
const delivered = customers * 7 / 10

// Check verifies consistency conditions 1 to 4 of the specification (section 3.3.2).
func (d Data) Check(ctx context.Context, conn *pgx.Conn) error {
	for _, c := range []struct{ what, wrong string }{
		{"a warehouse's year-to-date payments equal the sum over its districts", `SELECT count(*) FROM warehouse JOIN (SELECT d_w_id, sum(d_ytd) AS paid FROM district GROUP BY d_w_id) AS d ON d_w_id = w_id WHERE w_ytd <> paid`},
		{"a district's next order ID follows its last order", `SELECT count(*) FROM district JOIN (SELECT o_w_id, o_d_id, max(o_id) AS last FROM orders GROUP BY o_w_id, o_d_id) AS o
			ON o_w_id = d_w_id AND o_d_id = d_id WHERE d_next_o_id <> last + 1`},
		{"the IDs of new orders have no gaps", `SELECT count(*) FROM (SELECT 1 AS x FROM new_order GROUP BY no_w_id, no_d_id HAVING max(no_o_id) - min(no_o_id) + 1 <> count(*)) AS n`},
		{"the line counts of orders match their order lines", `SELECT count(*) FROM (SELECT o_w_id, o_d_id, sum(o_ol_cnt) AS said FROM orders GROUP BY o_w_id, o_d_id) AS o
			JOIN (SELECT ol_w_id, ol_d_id, count(*) AS there FROM order_line GROUP BY ol_w_id, ol_d_id) AS l ON ol_w_id = o_w_id AND ol_d_id = o_d_id WHERE said <> there`},
	} {
		var wrong int
		if err := conn.QueryRow(ctx, c.wrong).Scan(&wrong); err != nil {
			return err
		}
		if wrong > 0 {
			return fmt.Errorf("consistency condition violated (%s): %d times", c.what, wrong)
		}
	}
	return nil
}
