package main

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	// ledgerHolders is the number of clients that keep transactions open. Each locks a single row, so that the detected
	// loss of one lock cannot hide the undetected loss of another.
	ledgerHolders = 24
	// maxHoldTime limits how long such a transaction stays idle, because an operation may be waiting for its lock.
	maxHoldTime = time.Minute
)

// holdLocks runs transactions that lock a row, stay open across several operations and failures, and then rely on the
// lock. Other clients change such a row as soon as they find it unlocked. They use tables of their own, which no schema
// change has to wait for. The client's ID selects the row.
func (l *ledger) holdLocks(stop context.Context, c *client) {
	defer c.close()
	c.timeout = 2 * maxHoldTime
	wait := func() {
		stop, cancel := context.WithTimeout(stop, maxHoldTime)
		defer cancel()
		steps := &c.node.cluster.finishedSteps
		for end := steps.Load() + 1 + c.rnd.Int64N(6); steps.Load() < end && stop.Err() == nil; {
			backoff.Sleep(stop, 100*time.Millisecond)
		}
	}
	for ; stop.Err() == nil; backoff.Sleep(stop, 200*time.Millisecond) {
		switch {
		case !c.ensureConnected(stop):
		case c.rnd.IntN(2) == 0:
			l.transact(c, "hold a row lock", func(s *ledgerSession) error { return s.holdEscrow(int64(c.id), wait) })
		default:
			l.transact(c, "hold a parent row", func(s *ledgerSession) error { return s.holdVoucher(wait) })
		}
	}
}

// holdEscrow loses an update if it commits after losing its lock.
func (s *ledgerSession) holdEscrow(id int64, wait func()) error {
	return s.block("COMMIT", func() error {
		balance, err := s.queryOne(statement("SELECT balance FROM ledger_escrow WHERE id = $1 FOR UPDATE", id))
		if err != nil {
			return err
		}
		wait()
		amount := s.amount()
		return s.exec(statement("UPDATE ledger_escrow SET balance = $1 WHERE id = $2", balance+amount, id).adding("escrow", id, amount), s.insertReceipt())
	})
}

// holdVoucher leaves an orphan if it commits after losing the lock of its foreign key check.
func (s *ledgerSession) holdVoucher(wait func()) error {
	if err := s.exec(statement("INSERT INTO ledger_voucher (id) VALUES ($1)", s.receipt)); err != nil {
		return rolledBackError{err}
	}
	return s.block("COMMIT", func() error {
		if err := s.exec(statement("INSERT INTO ledger_claim (id, voucher) VALUES ($1, $1)", s.receipt).adding("claim", s.receipt, 1)); err != nil {
			return err
		}
		wait()
		return s.exec(s.insertReceipt())
	})
}

// takeUnlockedRows changes the escrows, or deletes the unclaimed vouchers, that no transaction has locked.
func (s *ledgerSession) takeUnlockedRows() error {
	return s.block("COMMIT", func() error {
		if s.rnd.IntN(2) == 0 {
			return s.exec(statement("DELETE FROM ledger_voucher WHERE id IN "+
				"(SELECT id FROM ledger_voucher WHERE id NOT IN (SELECT voucher FROM ledger_claim) FOR UPDATE SKIP LOCKED)"), s.insertReceipt())
		}
		amount := s.amount()
		rows, err := s.query(statement("UPDATE ledger_escrow SET balance = balance + $1 "+
			"WHERE id IN (SELECT id FROM ledger_escrow FOR UPDATE SKIP LOCKED) RETURNING id, balance", amount))
		if err != nil {
			return err
		}
		for _, row := range rows {
			s.observed("escrow", row[0], amount)
		}
		return s.exec(s.insertReceipt())
	})
}
