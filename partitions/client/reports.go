package client

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Status returns the status reported by the partition's leader. For tables, see rpc.Reports.LeaderStatus.
func (c *Client) Status(ctx context.Context, p object.PartitionID, tables ...object.TableID) (rpc.Status, error) {
	return AskLeader(ctx, c, p, func(s rpc.Service) (rpc.Status, error) { return s.LeaderStatus(ctx, p, tables...) })
}

// hasLeaderTimeout is long enough for an election.
const hasLeaderTimeout = 3 * time.Second

// HasLeader reports whether the partition's leader responds within a few seconds.
func (c *Client) HasLeader(ctx context.Context, p object.PartitionID) bool {
	ctx, cancel := context.WithTimeout(ctx, hasLeaderTimeout+4*c.RoundTrip())
	defer cancel()
	_, err := c.Status(ctx, p)
	return err == nil
}

// Transactions returns the transactions known to the leaders of the given partitions. It omits partitions whose
// leader does not respond before ctx ends.
func (c *Client) Transactions(ctx context.Context, parts []object.PartitionID) []rpc.Transaction {
	var out []rpc.Transaction
	for _, one := range c.inspect(ctx, parts, false) {
		out = append(out, one.Transactions...)
	}
	return out
}

// Locks returns the held and requested locks of the given partitions, up to a few thousand for each. It omits
// partitions whose leader does not respond before ctx ends.
func (c *Client) Locks(ctx context.Context, parts []object.PartitionID) []rpc.Lock {
	var out []rpc.Lock
	for _, one := range c.inspect(ctx, parts, true) {
		for _, l := range one.Locks {
			l.Span = command.Span{Start: object.ID(l.Start), End: object.ID(l.End)}
			l.Lock.Object = object.ID(l.Object)
			out = append(out, l.Lock)
		}
	}
	return out
}

// inspect queries the partitions' leaders concurrently.
func (c *Client) inspect(ctx context.Context, parts []object.PartitionID, locks bool) []rpc.Inspection {
	out := make([]rpc.Inspection, len(parts))
	var asking sync.WaitGroup
	for i, p := range parts {
		asking.Go(func() {
			out[i], _ = AskLeader(ctx, c, p, func(s rpc.Service) (rpc.Inspection, error) { return s.Inspect(ctx, p, locks) })
		})
	}
	asking.Wait()
	return out
}

// PlacementGroupSizes calls rpc.Service.PlacementGroupSizes on a partition's leader.
func (c *Client) PlacementGroupSizes(ctx context.Context, p object.PartitionID, groups []object.ID) ([]*rpc.Size, error) {
	return AskLeader(ctx, c, p, func(s rpc.Service) ([]*rpc.Size, error) { return s.PlacementGroupSizes(ctx, p, groups) })
}

// ListPlacementGroups calls rpc.Service.ListPlacementGroups on a partition's leader.
func (c *Client) ListPlacementGroups(ctx context.Context, p object.PartitionID, tables []object.TableID, from object.ID) (rpc.GroupPage, error) {
	return AskLeader(ctx, c, p, func(s rpc.Service) (rpc.GroupPage, error) { return s.ListPlacementGroups(ctx, p, tables, from) })
}
