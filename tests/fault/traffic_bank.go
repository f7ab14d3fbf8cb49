package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	bankAccounts = 12
	bankBalance  = 100 // initial balance of each account
	// One in every bankSlow transfers under READ COMMITTED is slow: it holds a lock for bankPause, which is longer
	// than a move waits for a lock.
	bankSlow  = 25
	bankPause = 400 * time.Millisecond
)

// bankTraffic transfers money between accounts. Every read of all accounts must find the same total and no negative
// balance. The final balances must match the acknowledged transfers.
type bankTraffic struct {
	mu        sync.Mutex // guards the fields below
	reads     []bankRead
	transfers []bankTransfer
	finals    []bankRead
}

type bankRead struct {
	result
	how      string
	balances map[int64]int64
}

type bankTransfer struct {
	result
	from, to, amount int64
}

func newBank() *bankTraffic { return &bankTraffic{} }

func (b *bankTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	if err := w.create(ctx, conn, "bank", "id bigint PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0)"); err != nil {
		return err
	}
	for id := range bankAccounts {
		if _, err := conn.Exec(ctx, "INSERT INTO bank (id, balance) VALUES ($1, $2)", id, bankBalance); err != nil {
			return err
		}
	}
	return nil
}

func (b *bankTraffic) tables() []table {
	return []table{{name: "bank", indexed: "balance", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(bankAccounts) }}}
}

func (b *bankTraffic) step(c *client) {
	if c.rnd.IntN(5) < 2 {
		_ = b.read(c, c.rnd.IntN(6), &b.reads)
		return
	}
	pair := randomDistinct(c.rnd, 2, bankAccounts)
	t := bankTransfer{from: pair[0], to: pair[1], amount: 1 + c.rnd.Int64N(40)}
	choice := c.rnd.IntN(5)
	if !c.transactions {
		choice = 0
	}
	t.result = c.run(fmt.Sprintf("transfer %d from %d to %d", t.amount, t.from, t.to), func(ctx context.Context, o *operation) error {
		switch choice {
		case 0:
			return t.singleStatement(ctx, o)
		case 1:
			return t.readThenWrite(ctx, o, "")
		case 2:
			return t.readThenWrite(ctx, o, " FOR UPDATE")
		case 3:
			return t.relativeUpdates(ctx, o, beginSerializable, 0)
		}
		if c.rnd.IntN(bankSlow) == 0 {
			return t.relativeUpdates(ctx, o, beginReadCommitted, bankPause)
		}
		return t.relativeUpdates(ctx, o, beginReadCommitted, 0)
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.transfers = append(b.transfers, t)
}

// singleStatement runs the transfer as one UPDATE.
func (t *bankTransfer) singleStatement(ctx context.Context, o *operation) error {
	tag, err := o.conn.Exec(ctx, "UPDATE bank SET balance = balance + CASE WHEN id = $1 THEN -$3::bigint ELSE $3::bigint END WHERE id IN ($1, $2)",
		t.from, t.to, t.amount)
	if err == nil && tag.RowsAffected() != 2 {
		err = wrongResultError(fmt.Sprintf("%d of 2 accounts were changed", tag.RowsAffected()))
	}
	return err
}

// readThenWrite reads both accounts, computes the new balances in the client, and writes them.
func (t *bankTransfer) readThenWrite(ctx context.Context, o *operation, lock string) error {
	return o.transaction(ctx, beginSerializable, func() error {
		balance := make(map[int64]int64)
		for _, id := range []int64{t.from, t.to} {
			if err := queryPairs(ctx, o.conn, balance, "SELECT id, balance FROM bank WHERE id = $1"+lock, id); err != nil {
				return err
			}
		}
		o.note("found %v", balance)
		if balance[t.from] < t.amount {
			return abandonedError("poor")
		}
		for id, n := range map[int64]int64{t.from: balance[t.from] - t.amount, t.to: balance[t.to] + t.amount} {
			if _, err := o.conn.Exec(ctx, "UPDATE bank SET balance = $2 WHERE id = $1", id, n); err != nil {
				return err
			}
		}
		return nil
	})
}

// relativeUpdates adds to both balances without reading them, always in order of account ID. After each update, it
// sleeps for the given duration.
func (t *bankTransfer) relativeUpdates(ctx context.Context, o *operation, begin string, pause time.Duration) error {
	return o.transaction(ctx, begin, func() error {
		changes := [][2]int64{{t.from, -t.amount}, {t.to, t.amount}}
		if t.to < t.from {
			slices.Reverse(changes)
		}
		for _, change := range changes {
			if _, err := o.conn.Exec(ctx, "UPDATE bank SET balance = balance + $2 WHERE id = $1", change[0], change[1]); err != nil {
				return err
			}
			time.Sleep(pause)
		}
		return nil
	})
}

// read reads all accounts, using the method that the choice argument selects, and appends the result to the given
// slice.
func (b *bankTraffic) read(c *client, choice int, into *[]bankRead) error {
	r := bankRead{balances: make(map[int64]int64), how: [...]string{
		"a scan", "keys", "a transaction", "a transaction that writes", "a statement of a READ COMMITTED transaction",
		"one statement per account",
	}[choice]}

	if !c.transactions {
		choice %= 2
	}
	consistent := false // true once all accounts are read, even if the transaction then fails
	r.result = c.run("read all by "+r.how, func(ctx context.Context, o *operation) (err error) {
		defer func() { o.note("%v", r.balances) }()
		switch choice {
		case 0:
			return queryPairs(ctx, o.conn, r.balances, "SELECT id, balance FROM bank")
		case 1:
			return queryPairs(ctx, o.conn, r.balances, "SELECT id, balance FROM bank WHERE id = ANY ($1)", randomDistinct(c.rnd, bankAccounts, bankAccounts))
		}
		if choice == 4 {
			return o.transaction(ctx, beginReadCommitted, func() error {
				if _, err := o.conn.Exec(ctx, "SELECT id FROM bank WHERE id = $1", c.rnd.Int64N(bankAccounts)); err != nil {
					return err
				}
				return queryPairs(ctx, o.conn, r.balances, "SELECT id, balance FROM bank")
			})
		}
		if choice == 5 {
			return o.transaction(ctx, beginSerializable, func() error {
				for _, id := range randomDistinct(c.rnd, bankAccounts, bankAccounts) {
					if err := queryPairs(ctx, o.conn, r.balances, "SELECT id, balance FROM bank WHERE id = $1", id); err != nil {
						return err
					}
				}
				consistent = true
				return nil
			})
		}
		begin := beginSnapshot
		if choice == 3 {
			begin = beginSerializable
		}
		return o.transaction(ctx, begin, func() error {
			middle := c.rnd.Int64N(bankAccounts)
			for _, where := range []string{"id < $1", "id >= $1"} {
				if err := queryPairs(ctx, o.conn, r.balances, "SELECT id, balance FROM bank WHERE "+where, middle); err != nil {
					return err
				}
			}
			consistent = true
			if choice == 3 {
				_, err := o.conn.Exec(ctx, "UPDATE bank SET balance = balance WHERE id = $1", middle)
				return err
			}
			time.Sleep(time.Duration(c.rnd.IntN(50)) * time.Millisecond) // let other clients commit
			again := make(map[int64]int64)
			err := queryPairs(ctx, o.conn, again, "SELECT id, balance FROM bank")
			if err == nil && !maps.Equal(again, r.balances) {
				err = wrongResultError(fmt.Sprintf("a READ ONLY transaction found %v on its second read", again))
			}
			return err
		})
	})
	if r.outcome != done && !consistent {
		return r.err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	*into = append(*into, r)
	return nil
}

func (b *bankTraffic) finish(c *client) error { return b.read(c, 0, &b.finals) }

func (b *bankTraffic) check(v *verdict) {
	v.add(checkSums(append(slices.Clone(b.reads), b.finals...), b.transfers)...)
	v.add(checkBalances(b.transfers, b.finals)...)
}

// checkSums reports reads with a wrong total, a missing account or a negative balance. The explanation lists the
// transfers that were concurrent with the read.
func checkSums(reads []bankRead, transfers []bankTransfer) []violation {
	var out []violation
	for i := range reads {
		r := &reads[i]
		sum, lo := int64(0), int64(0)
		for _, n := range r.balances {
			sum += n
			lo = min(lo, n)
		}
		if sum == bankAccounts*bankBalance && len(r.balances) == bankAccounts && lo == 0 {
			continue
		}
		lines := []string{r.describe()}
		for j := range transfers {
			t := &transfers[j]
			if t.outcome != rejected && t.call < r.returned && (t.outcome == unknown || t.returned > r.call) {
				lines = append(lines, t.describe())
			}
		}
		out = append(out, violation{where: "bank", text: explain(lines...),
			what: fmt.Sprintf("the sum of %d accounts is %d, want %d of %d, none below zero", len(r.balances), sum, bankAccounts*bankBalance, bankAccounts)})
	}
	return out
}

// checkBalances checks that the final balances match the transfers.
func checkBalances(transfers []bankTransfer, finals []bankRead) []violation {
	var out []violation
	lo, hi := make(map[int64]int64), make(map[int64]int64)
	for id := range int64(bankAccounts) {
		lo[id], hi[id] = bankBalance, bankBalance
	}
	for _, t := range transfers {
		if t.outcome == rejected {
			continue
		}
		lo[t.from] -= t.amount
		hi[t.to] += t.amount
		if t.outcome == done {
			hi[t.from] -= t.amount
			lo[t.to] += t.amount
		}
	}
	for i := range finals {
		for id, n := range finals[i].balances {
			if n < lo[id] || n > hi[id] {
				out = append(out, violation{where: "bank", text: finals[i].describe(),
					what: fmt.Sprintf("account %d has a final balance of %d; the transfers allow %d to %d", id, n, lo[id], hi[id])})
			}
		}
	}
	return out
}

func (r *bankRead) describe() string {
	text := ""
	for _, id := range slices.Sorted(maps.Keys(r.balances)) {
		text += fmt.Sprintf(" %d:%d", id, r.balances[id])
	}
	return fmt.Sprintf("%s: read by %s:%s", r.span(), r.how, text)
}

func (t *bankTransfer) describe() string {
	return fmt.Sprintf("%s: transfer %d from %d to %d", t.span(), t.amount, t.from, t.to)
}
