package tpcc

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// Terminal executes transactions on one connection. It is not safe for concurrent use.
type Terminal struct {
	data      Data
	conn      *pgx.Conn
	warehouse int
	r         *rand.Rand
}

// Terminal returns a terminal for the given home warehouse. The seed determines its random choices.
func (d Data) Terminal(conn *pgx.Conn, warehouse int, seed uint64) *Terminal {
	return &Terminal{data: d, conn: conn, warehouse: warehouse, r: rand.New(rand.NewPCG(seed, uint64(warehouse)))}
}

// errInvalidItem rolls back a New-Order transaction, as the specification requires for one in a hundred.
var errInvalidItem = errors.New("item does not exist")

// Next executes the next transaction of the mix and returns its name. It does not retry. After error 40001 or
// 40P01, the caller may call Next again.
func (t *Terminal) Next(ctx context.Context) (string, error) {
	name, run := "stock-level", t.stockLevel
	switch n := t.r.IntN(100); {
	case n < 45:
		name, run = "new-order", t.newOrder
	case n < 88:
		name, run = "payment", t.payment
	case n < 92:
		name, run = "order-status", t.orderStatus
	case n < 96:
		name, run = "delivery", t.delivery
	}
	err := pgx.BeginFunc(ctx, t.conn, func(tx pgx.Tx) error { return run(ctx, tx) })
	if errors.Is(err, errInvalidItem) {
		err = nil
	}
	return name, err
}

func (t *Terminal) between(low, high int) int { return low + t.r.IntN(high-low+1) }

// nuRand is the non-uniform random function NURand (section 2.1.6).
func (t *Terminal) nuRand(a, low, high int) int {
	const constant = 42
	return ((t.between(0, a)|t.between(low, high))+constant)%(high-low+1) + low
}

func (t *Terminal) customer() int { return t.nuRand(63, 1, customers) }

func (t *Terminal) item() int {
	items, _ := t.data.sizes()
	return t.nuRand(1023, 1, items)
}

// remoteWarehouse returns a random other warehouse, or the home warehouse if it is the only one.
func (t *Terminal) remoteWarehouse() int {
	if t.data.Warehouses == 1 {
		return t.warehouse
	}
	w := t.between(1, t.data.Warehouses-1)
	if w >= t.warehouse {
		w++
	}
	return w
}

// orderInput is the input of a New-Order transaction.
type orderInput struct {
	district, customer int
	lines              []orderLine
	local              int // 1 if the home warehouse supplies every line, otherwise 0
}

type orderLine struct{ item, from, quantity int }

// randomOrder generates the input of a New-Order transaction (section 2.4.1).
func (t *Terminal) randomOrder() orderInput {
	o := orderInput{district: t.between(1, districts), customer: t.customer(), lines: make([]orderLine, t.between(5, 15)), local: 1}
	invalid := t.r.IntN(100) == 0
	for i := range o.lines {
		l := &o.lines[i]
		*l = orderLine{t.item(), t.warehouse, t.between(1, 10)}
		if t.r.IntN(100) == 0 {
			l.from = t.remoteWarehouse()
		}
		if l.from != t.warehouse {
			o.local = 0
		}
	}
	if invalid {
		items, _ := t.data.sizes()
		o.lines[len(o.lines)-1].item = items + 1
	}
	return o
}

// newOrder runs the New-Order transaction (section 2.4).
func (t *Terminal) newOrder(ctx context.Context, tx pgx.Tx) error {
	o := t.randomOrder()
	w, d, c := t.warehouse, o.district, o.customer
	var warehouseTax, districtTax, discount float64
	var last, credit string
	var order int
	if err := tx.QueryRow(ctx, "SELECT w_tax FROM warehouse WHERE w_id = $1", w).Scan(&warehouseTax); err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, "SELECT c_discount, c_last, c_credit FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3", w, d, c).Scan(&discount, &last, &credit); err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, "UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = $1 AND d_id = $2 RETURNING d_next_o_id - 1, d_tax", w, d).Scan(&order, &districtTax); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1, $2, $3, $4, now(), NULL, $5, $6)", w, d, order, c, len(o.lines), o.local); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, "INSERT INTO new_order VALUES ($1, $2, $3)", w, d, order); err != nil {
		return err
	}
	for i, l := range o.lines {
		var price float64
		var name, data, info string
		err := tx.QueryRow(ctx, "SELECT i_price, i_name, i_data FROM item WHERE i_id = $1", l.item).Scan(&price, &name, &data)
		if errors.Is(err, pgx.ErrNoRows) {
			return errInvalidItem
		}
		if err != nil {
			return err
		}
		var exists int
		if err := tx.QueryRow(ctx, "SELECT s_quantity, s_dist, s_data FROM stock WHERE s_w_id = $1 AND s_i_id = $2 FOR UPDATE", l.from, l.item).Scan(&exists, &info, &data); err != nil {
			return err
		}
		if exists -= l.quantity; exists < 10 {
			exists += 91
		}
		away := 0
		if l.from != w {
			away = 1
		}
		if _, err := tx.Exec(ctx, "UPDATE stock SET s_quantity = $3, s_ytd = s_ytd + $4, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $5 WHERE s_w_id = $1 AND s_i_id = $2",
			l.from, l.item, exists, l.quantity, away); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "INSERT INTO order_line VALUES ($1, $2, $3, $4, $5, $6, NULL, $7, $8, $9)",
			w, d, order, i+1, l.item, l.from, l.quantity, price*float64(l.quantity), info); err != nil {
			return err
		}
	}
	return nil
}

// chooseCustomer returns the ID of a random customer. In three of five cases it selects by last name and takes the
// middle one of the matching customers.
func (t *Terminal) chooseCustomer(ctx context.Context, tx pgx.Tx, w, d int) (int, error) {
	c := t.customer()
	if t.r.IntN(100) >= 60 {
		return c, nil
	}
	rows, err := tx.Query(ctx, `SELECT c_id FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3 ORDER BY c_first`, w, d, lastName(c-1))
	if err != nil {
		return 0, err
	}
	ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		return 0, err
	}
	return ids[len(ids)/2], nil
}

// lastName returns the customer last name for a number (section 4.3.2.3).
func lastName(n int) string {
	syllables := [...]string{"BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"}
	return syllables[n/100%10] + syllables[n/10%10] + syllables[n%10]
}

// payment runs the Payment transaction (section 2.5).
func (t *Terminal) payment(ctx context.Context, tx pgx.Tx) error {
	w, d, amount := t.warehouse, t.between(1, districts), float64(t.between(100, 500_000))/100
	cw, cd := w, d
	if t.r.IntN(100) >= 85 {
		cw, cd = t.remoteWarehouse(), t.between(1, districts)
	}
	var warehouse, district, credit string
	if err := tx.QueryRow(ctx, "UPDATE warehouse SET w_ytd = w_ytd + $2 WHERE w_id = $1 RETURNING w_name", w, amount).Scan(&warehouse); err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, "UPDATE district SET d_ytd = d_ytd + $3 WHERE d_w_id = $1 AND d_id = $2 RETURNING d_name", w, d, amount).Scan(&district); err != nil {
		return err
	}
	c, err := t.chooseCustomer(ctx, tx, cw, cd)
	if err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, `UPDATE customer SET c_balance = c_balance - $4, c_ytd_payment = c_ytd_payment + $4, c_payment_cnt = c_payment_cnt + 1
		WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3 RETURNING c_credit`, cw, cd, c, amount).Scan(&credit); err != nil {
		return err
	}
	if credit == "BC" {
		if _, err := tx.Exec(ctx, `UPDATE customer SET c_data = left(c_id::text || ' ' || c_d_id::text || ' ' || c_w_id::text || ' ' || $4::text || c_data, 500)
			WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3`, cw, cd, c, warehouse); err != nil {
			return err
		}
	}
	_, err = tx.Exec(ctx, "INSERT INTO history VALUES ($1, $2, $3, $4, $5, now(), $6, $7)", w, d, cw, cd, c, amount, warehouse+"    "+district)
	return err
}

// orderStatus runs the Order-Status transaction (section 2.6).
func (t *Terminal) orderStatus(ctx context.Context, tx pgx.Tx) error {
	w, d := t.warehouse, t.between(1, districts)
	c, err := t.chooseCustomer(ctx, tx, w, d)
	if err != nil {
		return err
	}
	var balance float64
	var first, middle, last string
	if err := tx.QueryRow(ctx, "SELECT c_balance, c_first, c_middle, c_last FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3", w, d, c).Scan(&balance, &first, &middle, &last); err != nil {
		return err
	}
	var order int
	var carrier pgtype.Int4
	err = tx.QueryRow(ctx, "SELECT o_id, o_carrier_id FROM orders WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 ORDER BY o_id DESC LIMIT 1", w, d, c).Scan(&order, &carrier)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3", w, d, order)
	return err
}

// delivery runs the Delivery transaction (section 2.7) directly, without the specification's queue.
func (t *Terminal) delivery(ctx context.Context, tx pgx.Tx) error {
	w, carrier := t.warehouse, t.between(1, 10)
	for d := 1; d <= districts; d++ {
		var order, customer int
		var total float64
		err := tx.QueryRow(ctx, "SELECT no_o_id FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 ORDER BY no_o_id LIMIT 1 FOR UPDATE", w, d).Scan(&order)
		if errors.Is(err, pgx.ErrNoRows) {
			continue
		}
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "DELETE FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3", w, d, order); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "UPDATE orders SET o_carrier_id = $4 WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3 RETURNING o_c_id", w, d, order, carrier).Scan(&customer); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "UPDATE order_line SET ol_delivery_d = now() WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3", w, d, order); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "SELECT sum(ol_amount) FROM order_line WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3", w, d, order).Scan(&total); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "UPDATE customer SET c_balance = c_balance + $4, c_delivery_cnt = c_delivery_cnt + 1 WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3", w, d, customer, total); err != nil {
			return err
		}
	}
	return nil
}

// stockLevel runs the Stock-Level transaction (section 2.8).
func (t *Terminal) stockLevel(ctx context.Context, tx pgx.Tx) error {
	w, d := t.warehouse, t.between(1, districts)
	var next, low int
	if err := tx.QueryRow(ctx, "SELECT d_next_o_id FROM district WHERE d_w_id = $1 AND d_id = $2", w, d).Scan(&next); err != nil {
		return err
	}
	return tx.QueryRow(ctx, `SELECT count(DISTINCT s_i_id) FROM order_line JOIN stock ON s_w_id = ol_w_id AND s_i_id = ol_i_id
		WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id >= $3 AND ol_o_id < $4 AND s_quantity < $5`, w, d, next-20, next, t.between(10, 20)).Scan(&low)
}
