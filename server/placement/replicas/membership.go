package replicas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

const (
	// convergeTimeout limits one attempt to change the members, so that the reason for a delay is reported.
	convergeTimeout = 5 * time.Second
	// retryInterval is the pause after an attempt that did not finish.
	retryInterval = 250 * time.Millisecond
	// blockedLogDelay is how long a change may be blocked before the reason is logged.
	blockedLogDelay = 10 * time.Second
)

// Blocked says why the members of Raft groups that this node leads differ from the cluster record, such as "waiting for
// n4 to catch up". A Raft group whose change is proceeding has no entry.
func (m *Manager) Blocked() map[object.RaftGroupID]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.blocked)
}

// setBlocked records the result of an attempt to change the members.
func (m *Manager) setBlocked(id object.RaftGroupID, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		delete(m.blocked, id)
	} else {
		m.blocked[id] = err.Error()
	}
}

// watchMembers keeps the members of a Raft group equal to the cluster record, and executes its splits, whenever this
// replica leads it. It returns when the replica stops or ctx ends.
func (m *Manager) watchMembers(ctx context.Context, g *replication.RaftGroup) {
	roles, stop := g.Roles()
	defer stop()
	defer m.setBlocked(g.ID(), nil)
	log := m.cfg.Logger.With("group", g.ID())
	catchingUp := !g.IsVoter()
	unblocked, logged := time.Now(), ""
	for {
		changed, pause := m.cfg.Catalog.Changed(), syncInterval
		err := m.converge(ctx, g)
		if err == nil {
			err = m.split(ctx, g)
		}
		if err != nil {
			pause = retryInterval
		}
		if errors.As(err, new(*transport.NotLeader)) || ctx.Err() != nil {
			err = nil
		}
		m.setBlocked(g.ID(), err)
		if err == nil {
			unblocked, logged = time.Now(), ""
		} else if time.Since(unblocked) > blockedLogDelay && err.Error() != logged {
			logged = err.Error()
			log.Info("the Raft group's operation is delayed", "reason", err)
		}
		if catchingUp && g.IsVoter() {
			log.Info("this node's new replica has caught up, and votes")
			catchingUp = false
		}
		select {
		case <-changed:
		case <-roles:
		case <-time.After(pause):
		case <-g.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// converge makes one attempt to give a Raft group the members that the record lists, if this replica leads it.
func (m *Manager) converge(ctx context.Context, g *replication.RaftGroup) error {
	c := &m.cfg.Catalog.Catalog().Cluster
	listed := c.RaftGroup(g.ID())
	if !g.IsLeader() || listed == nil || !isChanging(listed) && g.HasVoters(wantedVoters(c, listed)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, convergeTimeout)
	defer cancel()
	var epoch atomic.Uint64 // of the last target; Converge may return before Voters does
	err := g.Converge(ctx, replication.Target{
		Voters: func(ctx context.Context) ([]replication.MemberID, error) {
			if err := m.cfg.Catalog.RefreshPlaces(ctx); err != nil {
				return nil, fmt.Errorf("waiting for the oracle: %w", err)
			}
			c := &m.cfg.Catalog.Catalog().Cluster
			listed := c.RaftGroup(g.ID())
			epoch.Store(listed.Epoch)
			if planted.Is(planted.PhantomReplica) {
				return []replication.MemberID{g.Member()}, nil
			}
			return wantedVoters(c, listed), nil
		},
		Quiesce: func(ctx context.Context) func() { return m.cfg.Services.Quiesce(ctx, g.ID()) },
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("waiting for the oracle or for a majority of the Raft group")
	} else if err != nil {
		return err
	}
	return m.cfg.Catalog.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		complete(next.RaftGroup(g.ID()), epoch.Load())
		return nil
	})
}

// isChanging reports whether the operation in progress on a Raft group adds or removes replicas.
func isChanging(g *catalog.RaftGroup) bool { return g.Busy() && g.Split == nil }

// wantedVoters returns the members that a Raft group has once its operation is complete, the preferred leader first.
// An operation does not wait for the nodes that a recovery has left behind, because they may never be replaced.
func wantedVoters(c *catalog.Cluster, g *catalog.RaftGroup) (wanted []replication.MemberID) {
	for _, r := range g.Replicas {
		switch {
		case r.State == catalog.ReplicaRemoving, g.Busy() && membership.IsLost(c, r.Node):
		case r.Node == g.PreferredLeader:
			wanted = slices.Insert(wanted, 0, MemberID(c, r))
		default:
			wanted = append(wanted, MemberID(c, r))
		}
	}
	return wanted
}

// complete records that a Raft group has the members that were wanted at an epoch. It does nothing if the operation has
// been revised since.
func complete(g *catalog.RaftGroup, epoch uint64) {
	if g.Epoch != epoch || !isChanging(g) {
		return
	}
	g.Replicas = slices.DeleteFunc(g.Replicas, func(r catalog.Replica) bool { return r.State == catalog.ReplicaRemoving })
	for i := range g.Replicas {
		g.Replicas[i].State = catalog.ReplicaActive
	}
	if g.Replica(g.PreferredLeader) == nil {
		g.PreferredLeader, g.LeaderPinned = "", false
	}
	g.Epoch, g.Reason, g.Started = epoch+1, "", 0
}
