package partitions

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
)

// Row locks survive the failure of a leader, because its successor collects them from the nodes of their transactions. Package
// rowlocks has the rules, under "Reclaiming".

const (
	// reclaimTimeout is how long a new leader waits for a node's locks, in addition to the network's delay.
	reclaimTimeout = 500 * time.Millisecond
	// maxReclaimBytes limits the locks that one node reclaims from one leader. The transactions that do not fit fail.
	maxReclaimBytes = 8 << 20
)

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
			lists[i], _ = fetchReclaimedLocks(ctx, s.network, node, g.ReclaimedGrant(term), checkpoint)
		})
	}
	asking.Wait()
	return slices.Concat(lists...)
}

func fetchReclaimedLocks(ctx context.Context, network Network, from object.NodeID, grant command.LockGrant, checkpoint []byte) ([]*rowlocks.Request, error) {
	answer, err := network.Call(ctx, from, methodReclaimLocks, append(appendGrant(nil, grant), checkpoint...))
	if err != nil {
		return nil, err
	}
	return decodeLocks(answer)
}

// SetReclaimer lets an open transaction keep its locks if a leader fails. r is not called after Unlock has returned.
func (c *Client) SetReclaimer(owner object.TransactionID, r rowlocks.Reclaimer) {
	c.lockOwners.mu.Lock()
	defer c.lockOwners.mu.Unlock()
	c.lockOwners.reclaimers[owner.Sequence] = r
}

func (c *Client) handleReclaimLocks(_ context.Context, _ object.NodeID, req []byte) (answer []byte, _ error) {
	in := newWireDecoder(req)
	grant := in.grant()
	checkpoint := &rowlocks.Checkpoint{Last: in.grant(), Held: make(map[object.TransactionID]command.LockGrant)}
	for range in.Count(1) {
		owner := in.transaction()
		checkpoint.Held[owner] = in.grant()
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	c.lockOwners.mu.Lock()
	defer c.lockOwners.mu.Unlock()
	for _, r := range c.lockOwners.reclaimers {
		if longer := appendLocks(answer, r.Reclaim(checkpoint, grant)); len(longer) <= maxReclaimBytes {
			answer = longer
		}
	}
	return answer, nil
}

func encodeCheckpoint(c *rowlocks.Checkpoint) []byte {
	dst := binary.AppendUvarint(appendGrant(nil, c.Last), uint64(len(c.Held)))
	for owner, grant := range c.Held {
		dst = appendGrant(appendTransaction(dst, owner), grant)
	}
	return dst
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
	if g.group.Load().SetLeaderNote(ctx, checkpoint.Last.Term, encodeCheckpoint(checkpoint)) != nil {
		return cmp.Or[error](ctx.Err(), &transport.NotLeader{}) // the caller's request was not executed
	}
	g.checkpointed.Store(revocations)
	return nil
}

// keepsCheckpoints reports whether the cluster has format.LockReclaim. An earlier leader may have learned that before this node.
func (g *raftGroupLocks) keepsCheckpoints() bool {
	group, cluster := g.group.Load(), g.service.cfg.Cluster
	return group != nil && (g.inheritedCheckpoint.Load() || cluster != nil && cluster().Has(format.LockReclaim))
}
