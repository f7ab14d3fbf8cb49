package planner

import (
	"context"
	"crypto/rand"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// exportedSnapshots holds the snapshots that this node's transactions have exported, keyed by the identifiers that
// pg_export_snapshot returned. A snapshot can be imported until the exporting transaction ends.
type exportedSnapshots struct {
	mu    sync.Mutex // guards the maps and keeps the exporting transactions from ending
	byID  map[string]*txn.Snapshot
	loans map[string]*snapshotLoan // the snapshots of new replication slots
}

// exportSnapshot implements pg_export_snapshot.
func (tx *transaction) exportSnapshot(ctx context.Context) (string, error) {
	if len(tx.savepoints) > 0 {
		return "", pgerror.New(pgerror.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	if err := tx.replay.guardSideEffect(); err != nil {
		return "", err
	}
	kept, err := tx.ensure().ExportSnapshot(ctx)
	switch {
	case err != nil:
		return "", err
	case kept == nil:
		return "", pgerror.NotSupported("pg_export_snapshot in a transaction that is not READ ONLY and REPEATABLE READ or SERIALIZABLE")
	}
	id, all := rand.Text(), tx.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = make(map[string]*txn.Snapshot)
	}
	all.byID[id] = kept
	tx.exported = append(tx.exported, id)
	return id, nil
}

// importSnapshot executes SET TRANSACTION SNAPSHOT.
func (s *Session) importSnapshot(ctx context.Context, id string) error {
	tx := &s.tx
	switch {
	case tx.queried || len(tx.savepoints) > 0:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case readsCommitted(tx.modes.isolation):
		return pgerror.New(pgerror.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	case !tx.modes.readOnly:
		return pgerror.NotSupported("SET TRANSACTION SNAPSHOT in a transaction that is not READ ONLY")
	}
	if tx.importLocalSnapshot(id) {
		return nil
	}
	tx.replay.disable()
	tx.queried = true
	return s.borrowSnapshot(ctx, id)
}

// importLocalSnapshot reports whether this node has exported the snapshot, and if so makes the transaction read it.
func (tx *transaction) importLocalSnapshot(id string) bool {
	all := tx.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	kept := all.byID[id]
	if loan := all.loans[id]; loan != nil {
		kept = loan.snapshot
	}
	if kept != nil {
		tx.useSnapshot(kept)
	}
	return kept != nil
}

// useSnapshot makes a transaction that has not read anything yet read the given snapshot.
func (tx *transaction) useSnapshot(s *txn.Snapshot) {
	tx.replay.disable()
	tx.queried = true
	tx.ensure().ImportSnapshot(s)
}

// forgetExported unregisters the transaction's exported snapshots, so that they can no longer be imported.
func (tx *transaction) forgetExported() {
	if len(tx.exported) == 0 {
		return
	}
	all := tx.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, id := range tx.exported {
		delete(all.byID, id)
	}
	tx.exported = nil
}
