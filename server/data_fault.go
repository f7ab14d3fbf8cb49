package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/membership"
)

// A node whose data is damaged or outdated may have forgotten log entries that it acknowledged and votes that it gave, so
// it must not vote again (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). It records
// the fault in its identity file and restarts. It then asks the cluster to replace it with an empty member, as an operator
// would after a lost disk. Its files stay in place until the cluster has agreed, which requires a majority of the other
// replicas of each Raft group.

// ErrRestart means that the node has found its data damaged or outdated. Once the process is restarted, the node
// copies the data from its peers. Test for it with errors.Is.
var ErrRestart = errors.New("the node must restart to repair its data")

// dataFault is the record of why a data directory's stores must not be used.
type dataFault struct {
	Reason string    `json:"reason"`
	Time   time.Time `json:"time"`
	// Conflict is true if the stores hold committed writes that the cluster has lost. Such stores are never deleted,
	// and the node does not rejoin until an operator runs accept-data-loss, which sets Accepted.
	Conflict bool `json:"conflict,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
	// NextDataDirID is the nodeIdentity.DataDirID under which the node rejoins.
	NextDataDirID string `json:"next_folder"`
}

// damageError wraps an error that shows that this node's data is damaged or outdated. Errors from a state machine
// are never wrapped, because they may come from a bug that affects all replicas rather than from local damage.
type damageError struct{ error }

// Unwrap returns the marked error.
func (e damageError) Unwrap() error { return e.error }

// asDamage wraps err in a damageError if it reports corruption, and otherwise returns it unchanged. The error must
// come from a store or from opening a replica's log.
func asDamage(err error) error {
	if damage := new(storage.DamageError); errors.As(err, &damage) {
		return damageError{damage}
	} else if errors.Is(err, storage.ErrCorrupt) {
		return damageError{err}
	}
	return err
}

// storeFailure returns the error that made a store fail. It returns nil if the store is healthy or is not open.
func storeFailure(s *storage.Store) error {
	if s == nil {
		return nil
	}
	return asDamage(s.Err())
}

// replicaFailed fails the whole node if a replica has stopped with a *replication.ConflictError, which means that it
// has a committed entry that the leader lacks. If a replica stops for any other reason, the node keeps running.
func (n *Node) replicaFailed(err error) {
	if errors.As(err, new(*replication.ConflictError)) {
		go n.fail(err)
	}
}

// recordFault durably records a dataFault if cause is a damageError or a *replication.ConflictError. It returns the
// error that the node should exit with.
func (n *Node) recordFault(cause error) error {
	conflict := errors.As(cause, new(*replication.ConflictError))
	if !conflict && !errors.As(cause, new(damageError)) {
		return cause
	}
	fault := &dataFault{Reason: cause.Error(), Time: time.Now().UTC().Truncate(time.Second), Conflict: conflict, NextDataDirID: rand.Text()}
	sole := membership.HoldsOnlyCopy(n.members.Record(), n.cfg.Node)
	if sole && n.sessions.planner.Load() == nil {
		// No other node has the data, and the damage was found during startup, so every later start will find it
		// too. Do not record the fault, so that the node can start as soon as the operator has restored the file.
		return fault.startupError(n.dir.path)
	}
	if !n.dir.identity().Formed {
		return fmt.Errorf("%w\nThe node has not joined a cluster yet. Start it with an empty data directory", cause)
	}
	if err := n.dir.updateIdentity(func(id *nodeIdentity) { id.Fault = fault }); err != nil {
		return errors.Join(cause, err)
	}
	if conflict || sole {
		n.log.Error("this node stops serving its data", "reason", cause)
		return fault.startupError(n.dir.path)
	}
	n.log.Error("this node's data is damaged or outdated; restarting to copy it from the other nodes", "reason", cause)
	return fmt.Errorf("%w: %w", ErrRestart, cause)
}

// startupError returns the error that keeps the node from starting until an operator has acted.
func (f *dataFault) startupError(dir string) error {
	if f.Conflict {
		return fmt.Errorf("%s. The other nodes have lost acknowledged writes, probably because one of them was restored from an old copy, "+
			"and data directory %s may hold the only copy of those writes. It has not been modified. "+
			"To keep that copy in a subdirectory and rejoin the cluster without those writes, run \"ssmr-server accept-data-loss\" with this node's configuration",
			f.Reason, dir)
	}
	return fmt.Errorf("%s. This node has no peers to copy its data from. Restore data directory %s from a backup, or "+
		"run \"ssmr-server accept-data-loss\" with this node's configuration to keep the data that can still be read", f.Reason, dir)
}

const (
	rejoinInterval    = 500 * time.Millisecond
	rejoinLogInterval = 10 * time.Second
)

// assumeNextIdentity begins the repair of a node whose identity file records a fault. It must be called before the node
// answers introductions.
func (f *clusterFormation) assumeNextIdentity() error {
	old := f.dir.identity()
	if old.Fault == nil {
		return nil
	}
	if membership.HoldsOnlyCopy(&old.Record, old.Node) || old.Fault.Conflict && !old.Fault.Accepted {
		return old.Fault.startupError(f.dir.path)
	}
	// Do not write the new identity to disk until the cluster has accepted it, so that accept-data-loss can still
	// restart the node under the old identity.
	f.damaged = &old
	f.dir.assumeIdentity(nodeIdentity{
		Format: old.Format, Cluster: old.Cluster, Node: old.Node, Incarnation: 1, DataDirID: old.Fault.NextDataDirID,
		Founders: old.Founders, Accepted: old.Accepted, Record: old.Record, Recoveries: old.Recoveries,
	})
	return nil
}

// rejoinAfterFault completes a repair. It waits until the cluster has accepted this node as a new, empty member, and then
// moves the old stores away. It does nothing if no fault is recorded.
func (n *Node) rejoinAfterFault(ctx context.Context) error {
	f := n.formation
	if f.damaged == nil {
		return nil
	}
	old, fault := *f.damaged, f.damaged.Fault
	n.sessions.setStartupStatus("waiting to copy its damaged or outdated data from the other nodes")
	n.log.Warn("this node does not vote; it will rejoin as a new member and copy its data from the other nodes", "reason", fault.Reason)
	for logged := time.Now(); ; {
		if accepted, err := f.acceptedByCluster(ctx, old); err != nil {
			return err
		} else if accepted {
			break
		}
		r, err := requestReplace(ctx, n.transport, f.peerAddresses(), n.cfg.Node)
		if err == nil && r.Rejected != "" {
			err = errors.New(r.Rejected)
		}
		if err != nil && time.Since(logged) > rejoinLogInterval {
			n.log.Warn("cannot rejoin until a majority of the cluster is running and undamaged; start all undamaged nodes, "+
				"and if they are too few, stop one damaged node and run \"ssmr-server accept-data-loss\" on it", "last_error", err)
			logged = time.Now()
		}
		if !backoff.Sleep(ctx, rejoinInterval) {
			return ctx.Err()
		}
	}
	prefix := repairedPrefix
	if fault.Accepted {
		prefix = savedPrefix
	}
	kept, err := n.dir.setAside(asideDirName(prefix, fault.Time, fault.NextDataDirID), stateDir, logDir, attemptsFile, statisticsDir)
	if err != nil {
		return err
	}
	n.log.Info("the cluster has accepted this node as a new member; its old files can be deleted when they are no longer needed", "old_files", kept)
	return n.dir.updateIdentity(func(id *nodeIdentity) { id.Record = *n.members.Record() }) // writes the assumed identity
}

// acceptedByCluster reports whether a member of the cluster knows this node by its present identity. It returns an
// error if the node was removed, or if the cluster was recovered without the node's old identity. The old stores may
// then hold the only copy of some writes, so an automatic repair must not give them up.
func (f *clusterFormation) acceptedByCluster(ctx context.Context, old nodeIdentity) (bool, error) {
	for _, peer := range f.members.Peers() {
		other, err := f.introduceTo(ctx, peer)
		switch {
		case err != nil || other.Record == nil || !maps.Equal(old.Founders, other.Founders):
			continue
		case predates(old.Recoveries, other.Recoveries):
			return false, errSuperseded(f.dir.path, f.cfg.Node)
		case !slices.Equal(old.Recoveries, other.Recoveries):
			continue
		case f.checkListed(other) == nil:
			return true, nil
		}
		// The peer may know members that this node does not, and only they may still be running.
		if f.members.Adopt(other.Record) && membership.Member(other.Record, f.cfg.Node) == nil {
			return false, errRemoved(f.dir.path, f.cfg.Node)
		}
	}
	return false, nil
}

// peerAddresses returns the addresses of the other members.
func (f *clusterFormation) peerAddresses() (list []string) {
	addresses := f.members.Addresses()
	for _, peer := range f.members.Peers() {
		list = append(list, addresses[peer])
	}
	return list
}

// Name prefixes of the subdirectories that setAside creates. An automatic repair uses repairedPrefix and deletes the
// subdirectory of the previous repair. Files that an operator has given up with accept-data-loss go under
// savedPrefix and are never deleted, because they may be the only copy of some writes.
const (
	repairedPrefix = "damaged-"
	savedPrefix    = "saved-"
)

// asideDirName returns the name of a subdirectory for setAside. It ends with the first characters of a random id.
func asideDirName(prefix string, at time.Time, id string) string {
	return fmt.Sprintf("%s%s-%.4s", prefix, at.Format("20060102-150405"), id)
}

// setAside moves the named files of the data directory into the subdirectory dir, and returns the subdirectory's
// path. If dir starts with repairedPrefix, the subdirectories of earlier repairs are deleted. The call is safe to
// repeat after a crash.
func (d *dataDir) setAside(dir string, names ...string) (string, error) {
	into := filepath.Join(d.path, dir)
	earlier, _ := fs.Glob(os.DirFS(d.path), repairedPrefix+"*")
	for _, name := range earlier {
		if name != dir && strings.HasPrefix(dir, repairedPrefix) {
			if err := os.RemoveAll(filepath.Join(d.path, name)); err != nil {
				return "", err
			}
		}
	}
	if err := os.MkdirAll(into, 0o700); err != nil {
		return "", err
	}
	// Copy the identity file too, so that the subdirectory is a complete data directory.
	text, err := os.ReadFile(filepath.Join(d.path, identityFile))
	if err == nil {
		err = writeSynced(filepath.Join(into, identityFile), text)
	}
	for _, name := range names {
		if moveErr := os.Rename(filepath.Join(d.path, name), filepath.Join(into, name)); !errors.Is(moveErr, fs.ErrNotExist) {
			err = errors.Join(err, moveErr)
		}
	}
	return into, errors.Join(err, syncDir(into), syncDir(d.path))
}
