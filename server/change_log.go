package server

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/node/locks"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/observe/metrics"
)

// oracleConfig returns the configuration of the oracle's service, and starts to report this node's free space.
func (n *Node) oracleConfig() oracle.ServiceConfig {
	rpc.Provide(n.peers, rpc.MethodFreeSpace, func() []int64 {
		if disk := n.stores.disk.Status(); disk.Size > 0 {
			return []int64{disk.Available}
		}
		return nil
	})
	return oracle.ServiceConfig{
		Transport: n.peers.Transport, Logger: n.log.With("part", "oracle"), Throttle: n.resources.Throttle,
		CPULoad: n.cfg.Env.CPULoad, CrashPoints: n.cfg.Env.CrashPoints, CatalogBytes: limits.CatalogBytes(&n.cfg.Config),
		OtherWaits: func() []deadlock.Source { return locks.OtherWaits(n.replicas.client, n.view.Oracle) },
		ChangeLogLimits: func() changelog.Limits {
			return changelog.Limits{Bytes: n.cfg.Limits.ChangeLogBytes, Age: n.cfg.Limits.ChangeLogAge}
		},
		FreeSpace: func(ctx context.Context) map[object.NodeID]int64 {
			free := make(map[object.NodeID]int64)
			_, _ = rpc.Gather(ctx, n.peers, rpc.MethodFreeSpace, func(bytes *int64, node object.NodeID) { free[node] = *bytes })
			return free
		},
	}
}

// resetChangeLog invalidates the consumers of the change log after "ssmr-server accept-data-loss". A node that holds the only copy of
// the data does so before it serves them. Any other node must be able to start without a majority.
func (n *Node) resetChangeLog(ctx context.Context) error {
	id := n.dir.Identity()
	if !id.ResetChangeLog {
		return nil
	}
	done := make(chan struct{})
	n.life.run("change log reset", func(ctx context.Context) {
		for n.replicas.changes.Reset(ctx, fmt.Sprintf("a loss of data was accepted on node %s", n.cfg.Node)) != nil {
			if !backoff.Sleep(ctx, time.Second) {
				return
			}
		}
		if err := n.dir.Update(func(id *datadir.Identity) { id.ResetChangeLog = false }); err != nil {
			n.log.Warn("could not record the reset of the change log; the next start will repeat it", "error", err)
		}
		close(done)
	})
	if !membership.HoldsOnlyCopy(&id.Record, n.cfg.Node) {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// readChangeLogMetrics reads the metrics of the clock and, on the oracle's leader, of the change log.
func (n *Node) readChangeLogMetrics(s *metrics.Snapshot) {
	s.Clock = &metrics.Clock{Offset: n.replicas.clock.Offset(), Lead: n.replicas.clock.Lead()}
	if local := n.view.Oracle.Local(); local != nil && n.view.LeadsOracle() {
		s.ChangeLog = new(local.ChangeLogStatus())
	}
}
