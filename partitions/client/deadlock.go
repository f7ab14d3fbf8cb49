package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// watchDeadlock checks for deadlocks across Raft groups while owner requests row locks. See deadlock.StartWatch.
func (c *Client) watchDeadlock(ctx context.Context, owner object.TransactionID, yields bool) (context.Context, *deadlock.Watch) {
	return deadlock.StartWatch(ctx, deadlock.Waiter{ID: owner, Kind: deadlock.RowLock, Yields: yields}, c.watchedWaits)
}

// waitsAcrossRaftGroups returns no source if one leader sees all cycles of row locks. That may change during a wait, if the catalog
// lacked a split.
func (c *Client) waitsAcrossRaftGroups() []deadlock.Source {
	if list := c.allPartitions(); len(list) <= 1 || c.cfg.RaftGroup != nil && c.SameRaftGroup(list) {
		return nil
	}
	return []deadlock.Source{{Kind: deadlock.RowLock, Read: c.lockWaits.Cyclic}}
}

// WaitSource returns the leaders of all partitions as a source for the deadlock detector.
func (c *Client) WaitSource() deadlock.Source {
	return deadlock.Source{Kind: deadlock.RowLock, Read: c.lockWaits.All}
}

// readLockWaits asks each node that has a replica for its waits. It omits the nodes that do not respond before ctx ends.
func (c *Client) readLockWaits(ctx context.Context) []deadlock.Wait {
	partitions := c.allPartitions()
	if c.cfg.Has != nil && !c.cfg.Has(format.NodeWaits) {
		return rpc.WaitsOf(c.Transactions(ctx, partitions))
	}
	var nodes []object.NodeID
	for _, p := range partitions {
		nodes = append(nodes, c.cfg.Replicas(p)...)
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	answers := make([][]deadlock.Wait, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { answers[i], _ = c.At(node).LockWaits(ctx) })
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// allPartitions lists all partitions. Without Config.Partitions, it lists those that this node has contacted.
func (c *Client) allPartitions() []object.PartitionID {
	if c.cfg.Partitions != nil {
		return c.cfg.Partitions()
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Keys(c.clientSessions))
}
