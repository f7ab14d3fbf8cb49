package txn

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
)

// As in PostgreSQL, a change of a sequence waits for the transactions that have used it, and then blocks nextval and setval
// until its own transaction ends. Each node checks the lock in its memory before it takes a value from its cached block, and
// refreshes its catalog before it drops the lock.

// useSequence waits while another transaction is changing a sequence. If tx is not nil, later changes wait for it.
func (mgr *Manager) useSequence(ctx context.Context, tx *Transaction, timeout time.Duration, sequence object.OID) error {
	if !mgr.tableLocks.HasClaims() && (tx == nil || tx.SingleStatement() || tx.Tables.lastSequence == sequence) {
		return nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	r := tx.lockRequest(tablelocks.OnObject(sequence, lockmode.RowExclusive))
	r.Queues = true
	err := mgr.tableLocks.Use(ctx, r)
	if err == nil && tx != nil {
		tx.Tables.lastSequence = sequence
	}
	return err
}

// sequencesToLock returns the locks for those definitions that are sequences which other sessions can use at present.
func (mgr *Manager) sequencesToLock(tx *Transaction, definitions ...object.OID) (locks []tablelocks.Lock) {
	snap := mgr.deps.Catalog.Catalog()
	for _, oid := range definitions {
		d, l := snap.Definitions.Get(oid), tablelocks.OnObject(oid, lockmode.AccessExclusive)
		if d != nil && d.Sequence != nil && !snap.TemporarySchema(d.Schema) && (tx == nil || !tx.Tables.holds(l)) {
			locks = append(locks, l)
		}
	}
	return locks
}

// RestartSequence sets the position of a sequence. It blocks concurrent calls of nextval. Otherwise a node could return a
// value from its cached block that another node has just taken from the new position.
func (mgr *Manager) RestartSequence(ctx context.Context, tx *Transaction, lockTimeout time.Duration, sequence object.OID, to catalog.SequencePosition) error {
	if err := mgr.useSequence(ctx, tx, lockTimeout, sequence); err != nil {
		return err
	}
	pause := mgr.Begin(Options{})
	defer pause.Rollback()
	pause.Tables.retain(mgr.sequencesToLock(tx, sequence))
	return SchemaError(ctx, mgr.sequences(tx).RestartSequence(ctx, sequence, to))
}

// SequencePosition returns the position of a sequence.
func (mgr *Manager) SequencePosition(ctx context.Context, tx *Transaction, sequence object.OID) (catalog.SequencePosition, error) {
	p, err := mgr.sequences(tx).SequencePosition(ctx, sequence)
	if err != nil {
		err = mgr.router.OracleError(ctx, err)
	}
	return p, err
}

// sequences returns the sequences that are visible to tx, which may be nil.
func (mgr *Manager) sequences(tx *Transaction) Sequences {
	if tx != nil && tx.Schema.catalogTxn != nil {
		return tx.Schema.catalogTxn
	}
	return mgr.deps.Sequences
}

// AllocateSequence allocates up to n consecutive values of a sequence. tx may be nil. If ordered is true, the values follow
// all those that any node has used before.
func (mgr *Manager) AllocateSequence(ctx context.Context, tx *Transaction, lockTimeout time.Duration, sequence object.OID, n int, ordered bool) (values catalog.SequenceBlock, err error) {
	if err := mgr.useSequence(ctx, tx, lockTimeout, sequence); err != nil {
		return values, err
	}
	if ordered {
		values, err = mgr.sequences(tx).AllocateOrdered(ctx, sequence, n)
	} else {
		values, err = mgr.sequences(tx).AllocateSequence(ctx, sequence, n)
	}
	if err != nil {
		err = mgr.router.OracleError(ctx, err)
	}
	return values, err
}
