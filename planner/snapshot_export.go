package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// exportSnapshot implements pg_export_snapshot.
func (s *Session) exportSnapshot(ctx context.Context) (string, error) {
	tx := &s.tx
	if len(tx.savepoints) > 0 {
		return "", pgerror.New(pgerror.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	if err := tx.replay.guardSideEffect(); err != nil {
		return "", err
	}
	kept, err := tx.ensure().Reads.ExportSnapshot(ctx)
	switch {
	case err != nil:
		return "", err
	case kept == nil:
		return "", pgerror.NotSupported("pg_export_snapshot in a transaction that is not READ ONLY and REPEATABLE READ or SERIALIZABLE")
	}
	id, end := s.backend.deps.Executor.Transactions().Snapshots.Export(kept, s.catalog.database, "")
	tx.endExports = append(tx.endExports, end)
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
	var lease snapshots.LeaseFunc
	if r := s.backend.deps.Replication; r != nil {
		lease = r.LeaseSnapshot
	}
	snapshot, err := s.backend.deps.Executor.Transactions().Snapshots.Import(ctx, id, s.catalog.database, lease)
	if err != nil {
		tx.replay.disable()
		return err
	}
	tx.useSnapshot(snapshot)
	return nil
}

// useSnapshot makes a transaction that has not read anything yet read the given snapshot. It takes over the caller's reference.
func (tx *transaction) useSnapshot(s *snapshots.Snapshot) {
	tx.replay.disable()
	tx.queried = true
	tx.ensure().Reads.ImportSnapshot(s)
}

// forgetExported unregisters the transaction's exported snapshots, so that they can no longer be imported.
func (tx *transaction) forgetExported() {
	for _, end := range tx.endExports {
		end()
	}
	tx.endExports = nil
}
