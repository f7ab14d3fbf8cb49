package autobackup

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/oracle/state"
)

// Oracle stores the record that the schedulers share. *oracle.Client implements it.
type Oracle interface {
	// BackupStatus returns this node's copy of the record, which may be stale.
	BackupStatus() state.BackupStatus
	// SwapBackupStatus stores next if its version follows the current one, and returns the resulting record.
	SwapBackupStatus(ctx context.Context, next state.BackupStatus) (state.BackupStatus, error)
}

// RecordSuccess records that a backup of the whole cluster, scheduled or not, finished at the given time.
func RecordSuccess(ctx context.Context, oracle Oracle, finished time.Time) error {
	return update(ctx, oracle, func(status *state.BackupStatus) error {
		status.LastSuccess = max(status.LastSuccess, finished.UnixMicro())
		return nil
	})
}

// readStatus returns the current record. No version is followed by 0, so its swap changes nothing.
func readStatus(ctx context.Context, oracle Oracle) (state.BackupStatus, error) {
	return oracle.SwapBackupStatus(ctx, state.BackupStatus{})
}

// update applies change to the record, and starts again if another node has changed the record first.
// It returns an error from change only if change was given the current record.
func update(ctx context.Context, oracle Oracle, change func(*state.BackupStatus) error) error {
	current, err := readStatus(ctx, oracle)
	for err == nil {
		next := current
		next.Version++
		if err := change(&next); err != nil {
			return err
		}
		if current, err = oracle.SwapBackupStatus(ctx, next); current == next {
			break
		}
	}
	return err
}
