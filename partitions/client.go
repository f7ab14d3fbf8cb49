package partitions

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/commit"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/snapshot"
)

// Client reaches the partitions of the whole cluster. It is safe for concurrent use. A node must have only one, because it
// assigns the sequence numbers of the node's commands.
type Client struct {
	*client.Client
	*commit.Coordinator
	*snapshot.Source

	local   Local
	flushed sync.Once
}

// Local is the node's own service.Service.
type Local interface {
	client.Local
	snapshot.Local
	RecoverOrphans(ctx context.Context, decide func(rpc.Orphan))
	ResumeIndexBuilds(ctx context.Context, execute func(context.Context, object.PartitionID, command.Body) (any, error))
	LockCounts() (waits, orphans int64)
}

// NewClient creates the node's client, and starts the work for which the node's leaders need a client. local is nil if the node
// holds no replicas.
func NewClient(cfg client.Config, network rpc.Network, local Local) (*Client, error) {
	base, err := client.New(cfg, network, local)
	if err != nil {
		return nil, err
	}
	c := &Client{
		Client:      base,
		Coordinator: commit.NewCoordinator(base),
		Source:      snapshot.NewSource(base, local, transport.ClockOf(network), transport.RoundTripsOf(network)),
		local:       local,
	}
	if local != nil {
		c.Tasks.Go(func() { local.RecoverOrphans(c.Tasks.Context(), c.Recover) })
		c.Tasks.Go(func() { local.ResumeIndexBuilds(c.Tasks.Context(), c.Execute) })
	}
	return c, nil
}

// Close stops the background work, and then makes a last attempt to send the pending decisions and to drop the pins of closed
// snapshots. In-flight calls fail as if no node were reachable. Close is idempotent.
func (c *Client) Close() error {
	c.Client.Close()
	c.flushed.Do(func() {
		c.Flush(c.FlushDecisions)
		c.Flush(c.FlushUnpins)
	})
	return nil
}

// Counter is a named count of events since the node started.
type Counter struct {
	Name  string
	Value int64
}

// Counters returns this node's counters, always in the same order.
func (c *Client) Counters() []Counter {
	commits, snapshots := &c.Coordinator.Counters, &c.Source.Counters
	var lockWaits, orphans int64
	if c.local != nil {
		lockWaits, orphans = c.local.LockCounts()
	}
	return []Counter{
		{"commands_one_partition", commits.OnePartition.Load() + c.Delegations().Committed()},
		{"commands_several_partitions", commits.SeveralPartitions.Load()},
		{"commands_one_entry", commits.OneEntry.Load()},
		{"conflicts", commits.Conflicts.Load()},
		{"attempts_locked", commits.Locked.Load()},
		{"attempts_again", commits.Retries.Load()},
		{"attempts_in_order", commits.Ordered.Load()},
		{"outcomes_unknown", commits.Unknown.Load()},
		{"recoveries", commits.Recovered.Load()},
		{"locks_ended", orphans},
		{"snapshots", snapshots.Requested.Load()},
		{"snapshots_again", snapshots.Retries.Load()},
		{"snapshots_held", snapshots.Held.Load()},
		{"commands_queued", lockWaits},
	}
}
