package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/scans"
)

// delegateWithEntries is the end of delegate for an INSERT that creates index entries in other partitions. See "Keys in other
// partitions" in delegation/DESIGN.md.
func (e *Execution) delegateWithEntries(ctx context.Context, out *outgoing, entries []scans.PredictedEntry) (done bool, err error) {
	tx := e.st.Tx
	if tx == nil { // the delegate cannot commit in several partitions
		e.lendsOwnTxn = true
		return true, e.runInOwnReadCommittedTxn(ctx)
	}
	if e.lendsOwnTxn { // the commit follows at once, so the delegate checks the deferred constraints too
		out.Txn.Modes = []delegation.ConstraintMode{{Deferred: false}}
	}
	entries = slices.DeleteFunc(entries, func(entry scans.PredictedEntry) bool {
		return e.x.deps.Delegations.NodeFor(entry.Partition, true) == out.node && e.st.Settings.Delegation != delegation.Always
	})
	for _, entry := range entries {
		out.Reserved = append(out.Reserved, entry.ID)
	}
	reserved := false
	out.meanwhile = func() { reserved = e.writer.Scanner.Reserve(ctx, entries) }
	err = tx.WithSavepoint(func() error {
		reply, err := e.x.send(ctx, out)
		if reply != nil && tx.Err() == nil {
			err = e.adoptChanges(ctx, reply.Txn) // even if they are discarded, so that the rollback releases their locks
		}
		if err != nil || reply == nil || !reserved {
			return cmp.Or[error](tx.Err(), err, delegation.ErrUnsuitable)
		}
		return e.adoptResult(reply)
	})
	return !errors.Is(err, delegation.ErrUnsuitable), err
}
