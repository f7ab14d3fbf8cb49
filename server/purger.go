package server

import (
	"context"

	"github.com/ssmr/ssmr/server/purge"
)

// startPurger periodically removes deleted data from the node's files, if the cluster has regions.
func (n *Node) startPurger(context.Context) error {
	cfg := purge.Config{
		Interval: n.cfg.Storage.PurgeInterval, State: n.state, LogStore: n.logs, PurgeFiles: n.executor.PurgeStatistics, Logger: n.log.With("part", "purge"),
		Needed: func() bool { return n.cache.Catalog().Cluster.HasRegions() },
		Logs: func() (logs []purge.Log) {
			for _, g := range n.host.RaftGroups() {
				logs = append(logs, g)
			}
			return logs
		},
	}
	n.runUntilClosed("purger", func(ctx context.Context) { purge.Run(ctx, cfg) })
	return nil
}
