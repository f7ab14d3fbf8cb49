// Package drain takes a node out of service, when it shuts down or is decommissioned.
//
// Before a node stops or leaves the cluster, it waits for two kinds of transactions: those of its own clients, and those
// of other nodes that read from its snapshots. Locks need no wait, because they move with the leadership.
package drain

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

const (
	drainPollInterval = 10 * time.Millisecond
	// minReaderGrace is the time that readers on other nodes get even if this node's clients have used up timing.drain.
	minReaderGrace = time.Second
	// handoverTimeout limits the transfer of all leaderships.
	handoverTimeout = 3 * time.Second
	// returnPollInterval is how often a stopping node checks whether it leads again. Such a leader may block its Raft
	// group for this long.
	returnPollInterval = 100 * time.Millisecond
	// lockReportTimeout limits the last report of advisory locks, which needs a leader of the oracle.
	lockReportTimeout = time.Second

	decommissionPollInterval = 200 * time.Millisecond
	// RemovalTimeout limits one attempt of a node to remove itself from the cluster record.
	RemovalTimeout = 5 * time.Second
)

// Clients is the client port. See pgwire.Server.
type Clients interface {
	Drain() (resume func())
	TerminateAll()
	Connections() int
}

// Partitions serves this node's replicas of partitions. See partitions.Service.
type Partitions interface {
	HasReaders() bool
	DrainLocks(context.Context) (awaitHandover func(context.Context))
}

// AdvisoryLocks tracks the advisory locks of this node's sessions. See advisory.Manager.
type AdvisoryLocks interface {
	Leave(context.Context) error
}

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	Changed() <-chan struct{}
	UpdateCluster(context.Context, func(*catalog.Snapshot, *catalog.Cluster) error) error
}

// Drainer takes a node out of service.
type Drainer struct {
	Node       object.NodeID
	Grace      time.Duration // timing.drain
	Members    *membership.List
	Host       *replication.Host
	Clients    Clients
	Partitions Partitions
	Locks      AdvisoryLocks
	Catalog    Catalog
	Failed     func() bool // reports whether the node has failed
	Logger     *slog.Logger
}

// ReleasePeers ends the dependence of other nodes on this one, which has no clients any more. It waits for their readers
// until grace ends.
func (d *Drainer) ReleasePeers(grace context.Context) {
	// Transfer leadership even if the grace period has expired. A transfer is faster than the election that the
	// other nodes would otherwise wait for.
	ctx := context.WithoutCancel(grace)
	err := d.transferLeadership(ctx)
	for since := time.Now(); d.hasRemoteReaders() && (grace.Err() == nil || time.Since(since) < minReaderGrace); {
		if time.Sleep(drainPollInterval); err == nil {
			err = d.transferLeadership(ctx) // a peer may have given it back
		}
	}
	if err != nil {
		d.Logger.Info("could not transfer leadership", "reason", err)
	} else if !d.Failed() {
		d.reportNoLocks(ctx)
	}
}

// AvoidLeadership transfers each leadership that this node regains after ReleasePeers, until stop is called.
//
// The node's replicas keep up until they close, so they can win an election, and peers return leadership to a preferred
// leader after a few seconds. But the node grants no more row locks, and its other components close one by one. As a
// leader, it would block the clients of all nodes for as long as a component takes to close.
func (d *Drainer) AvoidLeadership() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pause := returnPollInterval; backoff.Sleep(ctx, pause); {
			pause = returnPollInterval
			if err := d.transferLeadership(ctx); err != nil {
				pause = handoverTimeout // a leader accepts no commands during an attempt
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// hasRemoteReaders reports whether statements on other nodes may be reading from snapshots on this node.
func (d *Drainer) hasRemoteReaders() bool {
	return len(d.Members.Names()) > 1 && d.Partitions.HasReaders()
}

// transferLeadership gives the Raft groups that this node leads, and their row locks, to other nodes.
func (d *Drainer) transferLeadership(ctx context.Context) error {
	awaitLockHandover := d.Partitions.DrainLocks(ctx)
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout+10*d.Host.LongestRoundTrip())
	defer cancel()
	defer awaitLockHandover(ctx)
	return d.Host.Drain(ctx)
}

func (d *Drainer) reportNoLocks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lockReportTimeout)
	defer cancel()
	_ = d.Locks.Leave(ctx) // after a failure, the leader waits for the lease to expire
}

// WatchDecommission completes the decommission of this node when its last replica has moved away, until ctx ends.
func (d *Drainer) WatchDecommission(ctx context.Context) {
	for ctx.Err() == nil {
		changed := d.Catalog.Changed()
		if allocator.Removable(&d.Catalog.Catalog().Cluster, d.Node) {
			d.leaveCluster(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// leaveCluster lets transactions finish for up to timing.drain, and then removes this node from the cluster record. The
// order matters, because the peers stop answering a removed node. If the decommission is canceled in the meantime, the
// node accepts clients again.
func (d *Drainer) leaveCluster(ctx context.Context) {
	d.Logger.Info("draining clients to complete the decommission", "grace", d.Grace.String())
	resume := d.Clients.Drain()
	for since := time.Now(); backoff.Sleep(ctx, decommissionPollInterval); {
		record := &d.Catalog.Catalog().Cluster
		if membership.Member(record, d.Node) == nil {
			return
		}
		if !allocator.Removable(record, d.Node) {
			d.Logger.Info("accepting clients again, because the decommission was canceled or paused")
			resume()
			return
		}
		expired := time.Since(since) >= d.Grace
		if expired {
			d.Clients.TerminateAll()
		}
		if d.Clients.Connections() == 0 && (expired || !d.hasRemoteReaders()) {
			d.reportNoLocks(ctx)
			_ = d.recordRemoval(ctx) // the record shows the outcome, even if the reply is lost
		}
	}
}

func (d *Drainer) recordRemoval(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, RemovalTimeout)
	defer cancel()
	return d.Catalog.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if !allocator.Removable(next, d.Node) {
			return errors.New("the node is no longer to be removed")
		}
		next.Node(d.Node).State = catalog.NodeRemoved
		return nil
	})
}
