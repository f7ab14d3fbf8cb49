package server

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/durability/diskspace"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/node/version"
	"github.com/ssmr/ssmr/server/observe/console"
	"github.com/ssmr/ssmr/server/observe/health"
	"github.com/ssmr/ssmr/server/observe/metrics"
)

// addMetrics makes each scrape call read, until the node begins to close the components that have started so far.
func (n *Node) addMetrics(read func(*metrics.Snapshot)) {
	remove := n.reports.metrics.Add(read)
	n.life.onClose("metrics", func() error { remove(); return nil })
}

// readProcessMetrics reads the metrics that exist while the HTTP port is open.
func (n *Node) readProcessMetrics(s *metrics.Snapshot) {
	s.Process = metrics.Process{
		Version: version.String(), Node: n.cfg.Node, Ready: n.reports.probes.WasReady(), DiskStalled: n.reports.probes.DiskStalled.Load(),
		Connections: n.clients.Connections(), MaxConnections: n.cfg.Limits.Connections,
		MemoryLimit: limits.Memory(&n.cfg.Config), MemoryBudget: n.resources.Budget.Bytes(), MemoryReserved: n.resources.Budget.Taken(),
	}
	if n.ports.Certificates != nil {
		own, authority := n.ports.Certificates.Expiry()
		s.Process.CertificateExpiry = map[string]time.Time{"node": own}
		if !authority.IsZero() {
			s.Process.CertificateExpiry["ca"] = authority
		}
	}
	if disk := n.stores.disk.Status(); disk.Size > 0 {
		s.Disk = &metrics.Disk{Size: disk.Size, Available: disk.Available, Reserve: disk.Reserve, Full: disk.Level >= diskspace.Full}
	}
}

// readReplicaMetrics reads the metrics of the stores and the Raft groups.
func (n *Node) readReplicaMetrics(s *metrics.Snapshot) {
	s.Stores = map[string]storage.Stats{"state": n.stores.state.Stats(), "log": n.stores.log.Stats()}
	s.Relayed = n.peers.Transport.Relayed()
	problems := make(map[object.RaftGroupID]int)
	for _, p := range n.replicas.comparer.Problems() {
		problems[p.Group]++
	}
	liveSince := time.Now().Add(-max(health.OutageLogDelay, n.cfg.Timing.Heartbeat))
	for _, g := range n.replicas.host.RaftGroups() {
		m := metrics.NewRaftGroup(g.Status(), n.cfg.Node, liveSince)
		m.Problems = problems[g.ID()]
		s.RaftGroups = append(s.RaftGroups, m)
	}
}

// sampleForConsole measures the cluster's traffic and the state of this node.
func (n *Node) sampleForConsole(ctx context.Context) console.Sample {
	s := n.monitor.SampleTraffic(ctx)
	s.Own.Relayed = n.peers.Transport.Relayed()
	if local := n.view.Oracle.Local(); local != nil {
		catalog := local.CatalogUsage()
		s.Own.CatalogShare = float64(catalog.Bytes) / float64(catalog.Budget)
	}
	return s
}

// servingMetrics returns the function that reads the metrics of the components that serve clients.
func (n *Node) servingMetrics() func(*metrics.Snapshot) {
	var backupInterval time.Duration
	if b := n.cfg.Backup; !b.URL.IsZero() {
		backupInterval = b.Schedule.LongestGap(n.life.started)
	}
	return func(s *metrics.Snapshot) {
		s.Serving = &metrics.Serving{
			Workload: n.sql.planner.Workload(), Cache: n.view.Cache.CacheStats(),
			Counters: make(map[string]int64), Plugins: map[string]int{"ready": 0, "starting": 0, "failed": 0},
		}
		s.Cluster = metrics.NewCluster(n.view.Cache.Catalog(), n.cfg.Node)
		if local := n.view.Oracle.Local(); local != nil {
			s.Serving.Moves = local.MoveStats()
			s.Serving.Catalog = new(local.CatalogUsage())
		}
		s.Backups = &metrics.Backups{LastSuccess: time.UnixMicro(n.view.Oracle.BackupStatus().LastSuccess), Interval: backupInterval}
		if a := n.monitor.Archive(); a != nil {
			s.Backups.Archive = metrics.Archive{On: true, From: a.From.Time(), Until: a.Until.Time(), Lag: a.Lag, Failures: a.Failures}
		}
		for _, c := range n.counters() {
			s.Serving.Counters[c.Name] = c.Value
		}
		for _, p := range n.sql.policies.Statuses() {
			if p.Kind == "plugin" {
				s.Serving.Plugins[p.State]++
			}
		}
	}
}

// counters returns this node's counters, with the Node field unset.
func (n *Node) counters() []status.Counter {
	var out []status.Counter
	for _, c := range n.replicas.client.Counters() {
		out = append(out, status.Counter{Name: c.Name, Value: c.Value})
	}
	out = append(out, status.Counter{Name: "memory_taken", Value: n.resources.Budget.Taken()}, status.Counter{Name: "temporary_bytes_written", Value: n.stores.temporary.Written()},
		status.Counter{Name: "temporary_bytes", Value: n.stores.temporary.Used()})
	return slices.Concat(out, n.sql.policies.Counters(), n.sql.rebalancer.Counters(), n.sql.executor.Counters(), n.sql.samples.Counters(), n.sql.rewrites.Counters(),
		n.sql.planner.Jobs().Counters())
}
