package tpcc

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// newOrderFunction runs the same statements as Terminal.newOrder, and returns the order's total amount.
const newOrderFunction = `
CREATE OR REPLACE FUNCTION place_order(w int, d int, c int, all_local int, items int[], suppliers int[], quantities int[])
RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE
	warehouse_tax numeric;
	district_tax numeric;
	order_id int;
	buyer record;
	product record;
	supply record;
	remaining int;
	amount numeric;
	total numeric := 0;
BEGIN
	SELECT w_tax INTO warehouse_tax FROM warehouse WHERE w_id = w;
	SELECT c_discount, c_last, c_credit INTO buyer FROM customer WHERE c_w_id = w AND c_d_id = d AND c_id = c;
	UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = w AND d_id = d
		RETURNING d_next_o_id - 1, d_tax INTO order_id, district_tax;
	INSERT INTO orders VALUES (w, d, order_id, c, now(), NULL, cardinality(items), all_local);
	INSERT INTO new_order VALUES (w, d, order_id);
	FOR i IN 1..cardinality(items) LOOP
		SELECT i_price, i_name, i_data INTO STRICT product FROM item WHERE i_id = items[i];
		SELECT s_quantity, s_dist, s_data INTO supply FROM stock WHERE s_w_id = suppliers[i] AND s_i_id = items[i] FOR UPDATE;
		remaining := supply.s_quantity - quantities[i];
		IF remaining < 10 THEN
			remaining := remaining + 91;
		END IF;
		UPDATE stock SET s_quantity = remaining, s_ytd = s_ytd + quantities[i], s_order_cnt = s_order_cnt + 1,
			s_remote_cnt = s_remote_cnt + (suppliers[i] <> w)::int WHERE s_w_id = suppliers[i] AND s_i_id = items[i];
		amount := product.i_price * quantities[i];
		INSERT INTO order_line VALUES (w, d, order_id, i, items[i], suppliers[i], NULL, quantities[i], amount, supply.s_dist);
		total := total + amount;
	END LOOP;
	RETURN total * (1 - buyer.c_discount) * (1 + warehouse_tax + district_tax);
END $$`

// CreateFunction creates the PL/pgSQL function that CallNewOrder calls. The tables must exist.
func (d Data) CreateFunction(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, newOrderFunction)
	return err
}

// CallNewOrder is like Next, but always executes New-Order, as a single call of a function. See Data.CreateFunction.
func (t *Terminal) CallNewOrder(ctx context.Context) (string, error) {
	o := t.randomOrder()
	var items, suppliers, quantities []int
	for _, l := range o.lines {
		items, suppliers, quantities = append(items, l.item), append(suppliers, l.from), append(quantities, l.quantity)
	}
	_, err := t.conn.Exec(ctx, "SELECT place_order($1, $2, $3, $4, $5, $6, $7)", t.warehouse, o.district, o.customer, o.local, items, suppliers, quantities)
	const noDataFound = "P0002" // the order has an invalid item, and was rolled back
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) && e.Code == noDataFound {
		err = nil
	}
	return "new-order", err
}
