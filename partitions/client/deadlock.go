package client

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
)

// watchDeadlock checks for deadlocks across Raft groups while owner requests row locks. See deadlock.StartWatch.
func (c *Client) watchDeadlock(ctx context.Context, owner object.TransactionID, yields bool) (context.Context, *deadlock.Watch) {
	return deadlock.StartWatch(ctx, deadlock.Waiter{ID: owner, Kind: deadlock.RowLock, Yields: yields}, c.watchedWaits)
}

// waitsAcrossRaftGroups is WaitSources, unless one leader sees all cycles of row locks. That may change during a wait, if the
// catalog lacked a split.
func (c *Client) waitsAcrossRaftGroups() []deadlock.Source {
	if list := c.allPartitions(); len(list) <= 1 || c.cfg.RaftGroup != nil && c.SameRaftGroup(list) {
		return nil
	}
	return c.WaitSources()
}

// WaitSources returns the leaders of all partitions as sources for the deadlock detector.
func (c *Client) WaitSources() (sources []deadlock.Source) {
	for _, p := range c.allPartitions() {
		sources = append(sources, deadlock.Source{Kind: deadlock.RowLock, Read: func(ctx context.Context) (list []deadlock.Wait) {
			for _, t := range c.Transactions(ctx, []object.PartitionID{p}) {
				if !t.Waiting {
					continue
				}
				for _, holder := range t.WaitsFor {
					list = append(list, deadlock.Wait{Waiter: cmp.Or(t.Owner, t.ID), Holder: holder})
				}
			}
			return list
		}})
	}
	return sources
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
