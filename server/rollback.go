package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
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

// watchForRollback periodically compares this node's catalog and member list with the oracle's, until ctx ends.
func (n *Node) watchForRollback(ctx context.Context) {
	var ahead *catalog.Cluster
	var since time.Time
	for backoff.Sleep(ctx, rollbackCheckInterval) {
		own := n.members.Record()
		err := n.cache.RefreshPlaces(ctx)
		switch confirmed := &n.cache.Catalog().Cluster; {
		case errors.Is(err, oracle.ErrRolledBack) && n.checkOracleLeader() == nil:
			n.log.Error("restarting to reload the catalog", "reason", err)
			n.fail(fmt.Errorf("%w: %w", ErrRestart, err))
			return
		case err != nil || !isRolledBack(own, confirmed):
		case own != ahead:
			ahead, since = own, time.Now()
		case time.Since(since) >= rollbackGrace:
			_ = n.rollBackMembers(own, confirmed) // it has failed the node, or the next check repeats it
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
func (n *Node) checkOracleLeader() error {
	if leader := n.oracleClient.Leader(); leader != n.cfg.Node {
		return n.witness.admit(leader)
	}
	return nil
}

// rollBackMembers replaces the member list own with the record that the oracle has confirmed since, if own was lost. If
// the confirmed record lacks this node or one of its replicas, the node fails and keeps its data.
func (n *Node) rollBackMembers(own, confirmed *catalog.Cluster) error {
	if !isRolledBack(own, confirmed) {
		return nil
	}
	if err := n.checkOracleLeader(); err != nil {
		return err
	}
	unknown := checkMembership(confirmed, n.dir.identity(), n.dir.path) != nil
	for _, member := range n.host.StoredMembers() {
		unknown = unknown || catalog.ReplicaID(member.ReplicaID()) > confirmed.LastReplicaID
	}
	if unknown {
		err := errForgotten(n.dir.path, n.cfg.Node)
		n.fail(err)
		return err
	}
	n.formation.lostRevision.Store(own.Revision)
	if n.members.Reset(confirmed, func(old *catalog.Cluster) bool { return old == own }) {
		n.log.Warn("the oracle has lost changes of the member list", "revision", confirmed.Revision, "lost_revision", own.Revision)
		n.formation.storeMembers()
	}
	return nil
}

// errForgotten returns the error for a data directory whose join or whose replicas the oracle no longer knows.
func errForgotten(path string, node object.NodeID) error {
	return &wrongDataDirError{text: fmt.Sprintf("the cluster has lost its record of node %q or of its replicas, probably because other nodes were restored from old copies; "+
		"data directory %s may hold the only copy of some writes. To keep them, see \"ssmr-server help recover\"; "+
		"otherwise join with an empty data directory and a new name, and decommission this node if the cluster lists it", node, path)}
}
