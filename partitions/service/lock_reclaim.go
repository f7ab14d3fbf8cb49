package service

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Row locks survive the failure of a leader, because its successor collects them from the nodes of their transactions. Package
// rowlocks has the rules, under "Reclaiming".

// reclaimTimeout is how long a new leader waits for a node's locks, in addition to the network's delay.
const reclaimTimeout = 500 * time.Millisecond

// reclaimLocks asks all nodes for the locks that they held under the last checkpoint.
func (g *raftGroupLocks) reclaimLocks(checkpoint []byte, term uint64) []*rowlocks.Request {
	s := g.service
	if len(checkpoint) == 0 || s.cfg.Cluster == nil || planted.Is(planted.LostWriteLock) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.closing, reclaimTimeout+4*s.roundTrip())
	defer cancel()
	nodes := s.cfg.Cluster().Members()
	lists := make([][]*rowlocks.Request, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { // after an error, the node's transactions have lost their locks
			lists[i], _ = s.peer(node).ReclaimLocks(ctx, g.ReclaimedGrant(term), checkpoint)
		})
	}
	asking.Wait()
	return slices.Concat(lists...)
}

// awaitCheckpoint replicates a checkpoint of the lock table if the last one is outdated, which is rare. It must succeed between
// granting a request and acting on it. Otherwise a transaction could reclaim a conflicting lock that it had lost.
func (g *raftGroupLocks) awaitCheckpoint(ctx context.Context) error {
	needed := g.Revocations()
	if g.checkpointed.Load() >= needed || !g.keepsCheckpoints() {
		return nil
	}
	select {
	case g.checkpointing <- struct{}{}:
		defer func() { <-g.checkpointing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if g.checkpointed.Load() >= needed {
		return nil
	}
	checkpoint, revocations := g.Checkpoint()
	if g.group.Load().SetLeaderNote(ctx, checkpoint.Last.Term, rpc.EncodeCheckpoint(checkpoint)) != nil {
		return cmp.Or[error](ctx.Err(), &transport.NotLeader{}) // the caller's request was not executed
	}
	// Only now may requests act on the revocations. After a crash before this point, the old holders can reclaim their
	// locks, which is safe because no other transaction has used them.
	g.checkpointed.Store(revocations)
	return nil
}

// keepsCheckpoints reports whether the cluster has format.LockReclaim. An earlier leader may have learned that before this node.
func (g *raftGroupLocks) keepsCheckpoints() bool {
	group, cluster := g.group.Load(), g.service.cfg.Cluster
	return group != nil && (g.inheritedCheckpoint.Load() || cluster != nil && cluster().Has(format.LockReclaim))
}
