package datadir

import (
	"errors"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
)

// ErrRestart means that the node has found its data damaged or outdated. Once the process is restarted, the node
// copies the data from its peers. Test for it with errors.Is.
var ErrRestart = errors.New("the node must restart to repair its data")

// Fault is the record of why a data directory's stores must not be used.
type Fault struct {
	Reason string    `json:"reason"`
	Time   time.Time `json:"time"`
	// Conflict is true if the stores hold committed writes that the cluster has lost. Such stores are never deleted,
	// and the node does not rejoin until an operator runs accept-data-loss, which sets Accepted.
	Conflict bool `json:"conflict,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
	// NextDataDirID is the Identity.DataDirID under which the node rejoins.
	NextDataDirID string `json:"next_folder"`
}

// StartupError returns the error that keeps the node from starting until an operator has acted.
func (f *Fault) StartupError(dir string) error {
	if f.Conflict {
		return fmt.Errorf("%s. The other nodes have lost acknowledged writes, probably because one of them was restored from an old copy, "+
			"and data directory %s may hold the only copy of those writes. It has not been modified. "+
			"To keep that copy in a subdirectory and rejoin the cluster without those writes, run \"ssmr-server accept-data-loss\" with this node's configuration",
			f.Reason, dir)
	}
	return fmt.Errorf("%s. This node has no peers to copy its data from. Restore data directory %s from a backup, or "+
		"run \"ssmr-server accept-data-loss\" with this node's configuration to keep the data that can still be read", f.Reason, dir)
}

// DamageError wraps an error that shows that this node's data is damaged or outdated. Errors from a state machine
// are never wrapped, because they may come from a bug that affects all replicas rather than from local damage.
type DamageError struct{ Err error }

func (e DamageError) Error() string { return e.Err.Error() }

// Unwrap returns the marked error.
func (e DamageError) Unwrap() error { return e.Err }

// AsDamage wraps err in a DamageError if it reports corruption, and otherwise returns it unchanged. The error must
// come from a store or from opening a replica's log.
func AsDamage(err error) error {
	if damage := new(storage.DamageError); errors.As(err, &damage) {
		return DamageError{damage}
	} else if errors.Is(err, storage.ErrCorrupt) {
		return DamageError{err}
	}
	return err
}
