package txn

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// RestartSequence sets the position of a sequence. It blocks concurrent calls of nextval. Otherwise a node could return a
// value from its cached block that another node has just taken from the new position.
func (mgr *Manager) RestartSequence(ctx context.Context, tx *Transaction, lockTimeout time.Duration, sequence object.OID, to catalog.SequencePosition) error {
	if err := mgr.Locks.UseSequence(ctx, tx.Tables(), lockTimeout, sequence); err != nil {
		return err
	}
	defer mgr.Locks.PauseSequence(tx.Tables(), sequence)()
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
	if tx.RunsDelegatedRoutines() && mgr.deps.BeginTentative != nil {
		if tx.drawn == nil {
			tx.drawn = mgr.deps.BeginTentative()
		}
		return tx.drawn
	}
	return mgr.deps.Sequences
}

// returnValuesTimeout is the time after which returned values are left as a gap.
const returnValuesTimeout = time.Second

// ReturnSequenceValues is called if delegated routines run again on the session's node. They then usually get the same values. t may
// be nil.
func (t *Transaction) ReturnSequenceValues(ctx context.Context) {
	if t != nil && t.drawn != nil {
		// The statement's context has often been canceled, in order to send the statement back.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), returnValuesTimeout)
		defer cancel()
		t.drawn.Return(ctx)
	}
}

// AllocateSequence allocates up to n consecutive values of a sequence. tx may be nil. If ordered is true, the values follow
// all those that any node has used before.
func (mgr *Manager) AllocateSequence(ctx context.Context, tx *Transaction, lockTimeout time.Duration, sequence object.OID, n int, ordered bool) (values catalog.SequenceBlock, err error) {
	if err := mgr.Locks.UseSequence(ctx, tx.Tables(), lockTimeout, sequence); err != nil {
		return values, err
	}
	if tx != nil {
		tx.FirstAccess = nil // another attempt would skip these values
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
