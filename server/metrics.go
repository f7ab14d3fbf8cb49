package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/metrics"
)

// metricSources holds the functions that read the metrics of the running components. The HTTP port is open before
// those components start and after they close, so a scrape must not reach them in any other way.
type metricSources struct {
	mu   sync.RWMutex // guards read; held while the functions run
	read []func(*metrics.Snapshot)
}

// addMetrics makes each scrape call read, until the node begins to close the components that have started so far.
func (n *Node) addMetrics(read func(*metrics.Snapshot)) {
	m := &n.metrics
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.read)
	m.read = append(m.read, read)
	n.onClose("metrics", func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.read = slices.Delete(m.read, before, len(m.read))
		return nil
	})
}

// metricsSnapshot reads the node's metrics for one scrape.
func (n *Node) metricsSnapshot() *metrics.Snapshot {
	s := &metrics.Snapshot{Process: metrics.Process{
		Version: Version(), Node: n.cfg.Node, Ready: n.health.wasReady(),
		Connections: n.pgwire.Connections(), MaxConnections: n.cfg.Limits.Connections,
		MemoryLimit: MemoryLimit(&n.cfg.Config), MemoryBudget: n.budget.Bytes(), MemoryReserved: n.budget.Taken(),
	}}
	if n.certs != nil {
		own, authority := n.certs.Expiry()
		s.Process.CertificateExpiry = map[string]time.Time{"node": own}
		if !authority.IsZero() {
			s.Process.CertificateExpiry["ca"] = authority
		}
	}
	if disk, err := diskSpace(n.dir.path); err == nil {
		s.Disk = &disk
	}
	n.metrics.mu.RLock()
	defer n.metrics.mu.RUnlock()
	for _, read := range n.metrics.read {
		read(s)
	}
	return s
}

// readReplicaMetrics reads the metrics of the stores and the Raft groups.
func (n *Node) readReplicaMetrics(s *metrics.Snapshot) {
	s.Stores = map[string]storage.Stats{"state": n.state.Stats(), "log": n.logs.Stats()}
	problems := make(map[object.RaftGroupID]int)
	for _, p := range n.replicaProblems() {
		problems[p.Group]++
	}
	liveSince := time.Now().Add(-max(outageLogDelay, n.cfg.Timing.Heartbeat))
	for _, g := range n.host.RaftGroups() {
		m := raftGroupMetrics(g.Status(), n.cfg.Node, liveSince)
		m.Problems = problems[g.ID()]
		s.RaftGroups = append(s.RaftGroups, m)
	}
}

// raftGroupMetrics converts the status of the replica on node self. A follower is live if it has answered after
// liveSince.
func raftGroupMetrics(s replication.Status, self object.NodeID, liveSince time.Time) metrics.RaftGroup {
	m := metrics.RaftGroup{
		ID: s.ID, HasLeader: s.Role.Leader != "", Leading: s.Role.Leading, Term: s.Role.Term,
		ApplyLag: s.CommitIndex - min(s.AppliedIndex, s.CommitIndex), LogBytes: s.LogBytes,
		FollowerLag: make(map[object.NodeID]uint64),
	}
	members := make(map[object.NodeID]replication.Replica)
	for _, r := range s.Replicas { // a replacement is listed after its predecessor, and overrides it
		members[r.Node] = r
	}
	m.Members = len(members)
	for node, r := range members {
		if r.Voter && (node == self || r.LastContact.After(liveSince)) {
			m.LiveVoters++
		}
		if node != self {
			m.FollowerLag[node] = s.LastIndex - min(r.Match, s.LastIndex)
		}
	}
	return m
}

// exportServingMetrics adds the metrics of the components that serve clients.
func (n *Node) exportServingMetrics(context.Context) error {
	var backupInterval time.Duration
	if b := n.cfg.Backup; !b.URL.IsZero() {
		backupInterval = b.Schedule.LongestGap(n.started)
	}
	n.addMetrics(func(s *metrics.Snapshot) {
		s.Serving = &metrics.Serving{
			Workload: n.planner.Workload(), Cache: n.cache.CacheStats(),
			Counters: make(map[string]int64), Plugins: map[string]int{"ready": 0, "starting": 0, "failed": 0},
		}
		s.Cluster = metrics.NewCluster(n.cache.Catalog(), n.cfg.Node)
		if local := n.oracleClient.Local(); local != nil {
			s.Serving.Moves = local.MoveStats()
		}
		s.Backups = &metrics.Backups{LastSuccess: time.UnixMicro(n.oracleClient.BackupStatus().LastSuccess), Interval: backupInterval}
		for _, c := range n.counters() {
			s.Serving.Counters[c.Name] = c.Value
		}
		for _, p := range n.policies.Statuses() {
			if p.Kind == "plugin" {
				s.Serving.Plugins[p.State]++
			}
		}
	})
	return nil
}
