package txnblock

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// ExportSnapshot implements pg_export_snapshot.
func (tx *Block) ExportSnapshot(ctx context.Context, all *snapshots.Manager, database object.OID) (string, error) {
	if len(tx.Savepoints) > 0 {
		return "", pgerror.New(pgerror.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	if err := tx.Replay.GuardSideEffect(); err != nil {
		return "", err
	}
	kept, err := tx.Ensure().Reads.ExportSnapshot(ctx)
	switch {
	case err != nil:
		return "", err
	case kept == nil:
		return "", pgerror.NotSupported("pg_export_snapshot after a write, or in a REPEATABLE READ or SERIALIZABLE transaction that is not READ ONLY")
	}
	id, end := all.Export(kept, database, "")
	tx.endExports = append(tx.endExports, end)
	return id, nil
}

// ImportSnapshot executes SET TRANSACTION SNAPSHOT. It makes the transaction read-only, because an exported snapshot cannot detect
// conflicts with later writes. Copy tools import snapshots without declaring READ ONLY.
func (tx *Block) ImportSnapshot(ctx context.Context, all *snapshots.Manager, id string, database object.OID, lease snapshots.LeaseFunc) error {
	switch {
	case tx.Queried || len(tx.Savepoints) > 0:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case ReadsCommitted(tx.Modes.Isolation):
		return pgerror.New(pgerror.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	snapshot, err := all.Import(ctx, id, database, lease)
	if err != nil {
		tx.Replay.Disable()
		return err
	}
	tx.SetReadOnly(true)
	tx.UseSnapshot(snapshot)
	return nil
}

// UseSnapshot makes a transaction that has not read anything yet read the given snapshot. It takes over the caller's reference.
func (tx *Block) UseSnapshot(s *snapshots.Snapshot) {
	tx.Replay.Disable()
	tx.Queried = true
	tx.Ensure().Reads.ImportSnapshot(s)
}

// ForgetExported unregisters the transaction's exported snapshots, so that they can no longer be imported.
func (tx *Block) ForgetExported() {
	for _, end := range tx.endExports {
		end()
	}
	tx.endExports = nil
}
