package formation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// The oracle can lose committed changes, if its replicas are restored from old copies or salvaged with accept-data-loss. A
// node without a replica of the oracle does not learn this from Raft, and its catalog and member list are then ahead of
// the oracle's. So are the member lists of the peers that it has introduced itself to.

const (
	rollbackCheckInterval = 2 * time.Second
	// rollbackGrace is how long a member list may be ahead of the oracle before it is discarded. The delay is for
	// peers that are in this list but not in the oracle's. They can show that this node is outdated, or can learn from the
	// oracle that it no longer lists them.
	rollbackGrace = 5 * time.Second
)

// WatchForRollback periodically compares this node's catalog and member list with the oracle's, until ctx ends.
func (r *Registrar) WatchForRollback(ctx context.Context) {
	var ahead *catalog.Cluster
	var since time.Time
	for backoff.Sleep(ctx, rollbackCheckInterval) {
		own := r.members.Record()
		err := r.cache.RefreshPlaces(ctx)
		switch confirmed := &r.cache.Catalog().Cluster; {
		case errors.Is(err, oracle.ErrRolledBack) && r.checkOracleLeader() == nil:
			r.log.Error("restarting to reload the catalog", "reason", err)
			r.fail(fmt.Errorf("%w: %w", datadir.ErrRestart, err))
			return
		case err != nil || !isRolledBack(own, confirmed):
		case own != ahead:
			ahead, since = own, time.Now()
		case time.Since(since) >= rollbackGrace:
			_ = r.rollBackMembers(own, confirmed) // it has failed the node, or the next check repeats it
		}
	}
}

// isRolledBack reports whether the oracle has lost a record, given the one that it has confirmed since. It may have reused
// the revision.
func isRolledBack(own, confirmed *catalog.Cluster) bool {
	return own.Revision > confirmed.Revision || own.Revision == confirmed.Revision && !slices.Equal(own.Members(), confirmed.Members())
}

// checkOracleLeader fails unless the oracle's leader has passed the history check. Until then it may be an old copy that
// leads only itself, and its catalog proves nothing.
func (r *Registrar) checkOracleLeader() error {
	if leader := r.oracle.Leader(); leader != r.cfg.Node {
		return r.history.Admit(leader)
	}
	return nil
}

// rollBackMembers replaces the member list own with the record that the oracle has confirmed since, if own was lost. If
// the confirmed record lacks this node or one of its replicas, the node fails and keeps its data.
func (r *Registrar) rollBackMembers(own, confirmed *catalog.Cluster) error {
	if !isRolledBack(own, confirmed) {
		return nil
	}
	if err := r.checkOracleLeader(); err != nil {
		return err
	}
	unknown := datadir.CheckMembership(confirmed, r.dir.Identity(), r.dir.Path) != nil
	for _, member := range r.host.StoredMembers() {
		unknown = unknown || catalog.ReplicaID(member.ReplicaID()) > confirmed.LastReplicaID
	}
	if unknown {
		err := datadir.ForgottenError(r.dir.Path, r.cfg.Node)
		r.fail(err)
		return err
	}
	r.lostRevision.Store(own.Revision)
	if r.members.Reset(confirmed, func(old *catalog.Cluster) bool { return old == own }) {
		r.log.Warn("the oracle has lost changes of the member list", "revision", confirmed.Revision, "lost_revision", own.Revision)
		r.storeMembers()
	}
	return nil
}
