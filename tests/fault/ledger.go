package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

// ledger is the workload of the combination test. Its transactions are random lists of actions, sent in random forms.
//
// Every transaction inserts a receipt, and the client records how much the transaction adds to each measure, such as
// the balance of an account. An audit reads the receipts and all measures at one instant. Each measure must equal the
// sum over the transactions whose receipts the audit found. This one rule detects lost, repeated and partial
// transactions, even among those with an unknown outcome.
type ledger struct {
	ledgerFeatures
	published  atomic.Bool // is set after the subscriber has created its publication
	usedOutbox sync.Map    // has the receipts of the transactions that have run outboxStatements since then

	mu           sync.Mutex           // guards the fields below
	transactions []*ledgerTransaction // indexed by receipt
	audits       []audit
	reversals    []ledgerStatement // undo acknowledged migrations
}

func newLedger(features ledgerFeatures) *ledger { return &ledger{ledgerFeatures: features} }

// measure identifies a number that audits read. All measures start at zero.
type measure struct {
	kind string
	id   int64
}

// effect is the amount that a statement adds to a measure.
type effect struct {
	measure
	amount int64
}

// ledgerStatement is a statement with its parameters, and the effects that it has if it commits.
type ledgerStatement struct {
	sql     string
	args    []any
	effects []effect
	// reversal undoes a migration.
	reversal *ledgerStatement
}

func statement(sql string, args ...any) ledgerStatement { return ledgerStatement{sql: sql, args: args} }

// adding returns the statement with one more effect.
func (s ledgerStatement) adding(kind string, id, amount int64) ledgerStatement {
	s.effects = append(s.effects, effect{measure{kind, id}, amount})
	return s
}

// String returns the statement with literals in place of its parameters, which are all integers.
func (s ledgerStatement) String() string {
	for i, arg := range slices.Backward(s.args) {
		s.sql = strings.ReplaceAll(s.sql, fmt.Sprintf("$%d", i+1), fmt.Sprint(arg))
	}
	return s.sql
}

// ledgerTransaction is the client's record of a transaction.
type ledgerTransaction struct {
	result
	receipt int64
	// statements omits the statements that were rolled back to a savepoint.
	statements []ledgerStatement
}

// ledgerSession is a transaction in progress.
type ledgerSession struct {
	*operation
	*ledgerTransaction
	ledger *ledger
	ctx    context.Context
	rnd    *rand.Rand
	// simple selects the simple query protocol.
	simple bool
	// entries is the number of entries that the transaction has tried to insert.
	entries int64
}

func (l *ledger) step(c *client) {
	switch choice := c.rnd.IntN(40); {
	case choice == 0:
		_ = l.audit(c, c.rnd.IntN(2) == 0) // the client has recorded any violation
	case choice < 8 && l.longTransactions:
		l.transact(c, "take unlocked rows", (*ledgerSession).takeUnlockedRows)
	default:
		form := pick(c.rnd, l.forms...)
		l.transact(c, form.name, form.run)
	}
}

// transact runs a transaction with a new receipt, and records its outcome.
func (l *ledger) transact(c *client, what string, run func(*ledgerSession) error) {
	l.mu.Lock()
	t := &ledgerTransaction{receipt: int64(len(l.transactions))}
	l.transactions = append(l.transactions, t)
	l.mu.Unlock()
	t.result = c.run(fmt.Sprintf("receipt %d: %s", t.receipt, what), func(ctx context.Context, o *operation) error {
		o.usedTransaction = true
		return run(&ledgerSession{operation: o, ledgerTransaction: t, ledger: l, ctx: ctx, rnd: c.rnd, simple: c.rnd.IntN(2) == 0})
	})
	if !isPlausible(t.err) && violationOf(t.err, true) == "" {
		c.verdict.add(violation{where: c.traffic, what: "an unexpected error: " + describeError(t.err), text: t.describe()})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range t.statements {
		if s.reversal != nil && t.outcome == done {
			l.reversals = append(l.reversals, *s.reversal)
		}
	}
}

// begun returns the number of transactions so far.
func (l *ledger) begun() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.transactions))
}

// recentReceipt returns the receipt of one of the latest transactions.
func (l *ledger) recentReceipt(rnd *rand.Rand) int64 { return max(0, l.begun()-rnd.Int64N(32)) }

// isPlausible reports whether a failure or a concurrent transaction can cause err in a transaction of the ledger.
func isPlausible(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return true
	}
	switch pg.Code {
	case "23503", "23505":
		return strings.Contains(pg.Message, "ledger_document") || strings.Contains(pg.Message, "ledger_claim")
	case "23P01":
		return strings.Contains(pg.Message, "ledger_booking")
	case "53400":
		return strings.Contains(err.Error(), "size limit of the placement group") // see limitGroups
	case "40001", "40003", "40P01", "53100", "55P03", "57014", "57P01", "57P03":
		return true
	}
	return false
}

// describe lists the outcome and the statements, for the explanation of a violation.
func (t *ledgerTransaction) describe() string {
	head := fmt.Sprintf("receipt %d: %s", t.receipt, t.span())
	if t.outcome == rejected {
		head += ": " + describeError(t.err)
	}
	return explain(append([]string{head}, t.steps...)...)
}
