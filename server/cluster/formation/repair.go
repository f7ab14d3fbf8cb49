package formation

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// A node whose data is damaged or outdated may have forgotten log entries that it acknowledged and votes that it gave, so
// it must not vote again (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). It records
// the fault in its identity file and restarts. It then asks the cluster to replace it with an empty member, as an operator
// would after a lost disk. Its files stay in place until the cluster has agreed, which requires a majority of the other
// replicas of each Raft group.

// RecordFault durably records a datadir.Fault if cause is a datadir.DamageError or a *replication.ConflictError.
// It returns the error that the node should exit with.
func (f *Formation) RecordFault(cause error) error {
	conflict := errors.As(cause, new(*replication.ConflictError))
	if !conflict && !errors.As(cause, new(datadir.DamageError)) {
		return cause
	}
	fault := &datadir.Fault{Reason: cause.Error(), Time: time.Now().UTC().Truncate(time.Second), Conflict: conflict, NextDataDirID: rand.Text()}
	sole := membership.HoldsOnlyCopy(f.members.Record(), f.cfg.Node)
	if sole && !f.startup.Serving() {
		// No other node has the data, and the damage was found during startup, so every later start will find it
		// too. Do not record the fault, so that the node can start as soon as the operator has restored the file.
		return fault.StartupError(f.dir.Path)
	}
	if !f.dir.Identity().Formed {
		return fmt.Errorf("%w\nThe node has not joined a cluster yet. Start it with an empty data directory", cause)
	}
	if err := f.dir.Update(func(id *datadir.Identity) { id.Fault = fault }); err != nil {
		return errors.Join(cause, err)
	}
	if conflict || sole {
		f.log.Error("this node stops serving its data", "reason", cause)
		return fault.StartupError(f.dir.Path)
	}
	f.log.Error("this node's data is damaged or outdated; restarting to copy it from the other nodes", "reason", cause)
	return fmt.Errorf("%w: %w", datadir.ErrRestart, cause)
}

const (
	rejoinInterval    = 500 * time.Millisecond
	rejoinLogInterval = 10 * time.Second
)

// assumeNextIdentity begins the repair of a node whose identity file records a fault. It must be called before the node
// answers introductions.
func (f *Formation) assumeNextIdentity() error {
	old := f.dir.Identity()
	if old.Fault == nil {
		return nil
	}
	if membership.HoldsOnlyCopy(&old.Record, old.Node) || old.Fault.Conflict && !old.Fault.Accepted {
		return old.Fault.StartupError(f.dir.Path)
	}
	// Do not write the new identity to disk until the cluster has accepted it, so that accept-data-loss can still
	// restart the node under the old identity.
	f.damaged = &old
	f.dir.Assume(datadir.Identity{
		Format: old.Format, Cluster: old.Cluster, Node: old.Node, Incarnation: 1, DataDirID: old.Fault.NextDataDirID,
		Founders: old.Founders, Accepted: old.Accepted, Record: old.Record, Recoveries: old.Recoveries,
		ResetChangeLog: old.ResetChangeLog,
	})
	return nil
}

// RejoinAfterFault completes a repair. It waits until the cluster has accepted this node as a new, empty member, and then
// moves the old stores away. It does nothing if no fault is recorded.
func (f *Formation) RejoinAfterFault(ctx context.Context) error {
	if f.damaged == nil {
		return nil
	}
	old, fault := *f.damaged, f.damaged.Fault
	f.startup.SetStartupStatus("waiting to copy its damaged or outdated data from the other nodes")
	f.log.Warn("this node does not vote; it will rejoin as a new member and copy its data from the other nodes", "reason", fault.Reason)
	for logged := time.Now(); ; {
		if accepted, err := f.acceptedByCluster(ctx, old); err != nil {
			return err
		} else if accepted {
			break
		}
		r, err := requestReplace(ctx, f.transport, f.peerAddresses(), f.cfg.Node)
		if err == nil && r.Rejected != "" {
			err = errors.New(r.Rejected)
		}
		if err != nil && time.Since(logged) > rejoinLogInterval {
			f.log.Warn("cannot rejoin until a majority of the cluster is running and undamaged; start all undamaged nodes, "+
				"and if they are too few, stop one damaged node and run \"ssmr-server accept-data-loss\" on it", "last_error", err)
			logged = time.Now()
		}
		if !backoff.Sleep(ctx, rejoinInterval) {
			return ctx.Err()
		}
	}
	prefix := datadir.RepairedPrefix
	if fault.Accepted {
		prefix = datadir.SavedPrefix
	}
	kept, err := f.dir.SetAside(datadir.AsideDirName(prefix, fault.Time, fault.NextDataDirID), datadir.StateDir, datadir.LogDir, datadir.AttemptsFile, datadir.StatisticsDir)
	if err != nil {
		return err
	}
	f.log.Info("the cluster has accepted this node as a new member; its old files can be deleted when they are no longer needed", "old_files", kept)
	return f.dir.Update(func(id *datadir.Identity) { id.Record = *f.members.Record() }) // writes the assumed identity
}

// acceptedByCluster reports whether a member of the cluster knows this node by its present identity. It returns an
// error if the node was removed, or if the cluster was recovered without the node's old identity. The old stores may
// then hold the only copy of some writes, so an automatic repair must not give them up.
func (f *Formation) acceptedByCluster(ctx context.Context, old datadir.Identity) (bool, error) {
	for _, peer := range f.members.Peers() {
		other, err := f.IntroduceTo(ctx, peer)
		switch {
		case err != nil || other.Record == nil || !maps.Equal(old.Founders, other.Founders):
			continue
		case predates(old.Recoveries, other.Recoveries):
			return false, datadir.SupersededError(f.dir.Path, f.cfg.Node)
		case !slices.Equal(old.Recoveries, other.Recoveries):
			continue
		case f.checkListed(other) == nil:
			return true, nil
		}
		// The peer may know members that this node does not, and only they may still be running.
		if f.members.Adopt(other.Record) && membership.Member(other.Record, f.cfg.Node) == nil {
			return false, datadir.RemovedError(f.dir.Path, f.cfg.Node)
		}
	}
	return false, nil
}

// peerAddresses returns the addresses of the other members.
func (f *Formation) peerAddresses() (list []string) {
	addresses := f.members.Addresses()
	for _, peer := range f.members.Peers() {
		list = append(list, addresses[peer])
	}
	return list
}
