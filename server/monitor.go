package server

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// peerQueryTimeout limits how long a query on a table in schema ssmr waits for another node.
	peerQueryTimeout = time.Second
	// maxLoadAge is the age at which the load statistics for placement policies are refreshed.
	maxLoadAge = 2 * time.Second
	// loadRefreshWait limits how long a statement waits for fresh load statistics.
	loadRefreshWait = 100 * time.Millisecond
)

// clusterMonitor collects cluster-wide status for the tables in schema ssmr and for load-based placement policies.
type clusterMonitor struct {
	node *Node

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	load       []placement.Partition
	loadTaken  time.Time
	refreshing chan struct{} // closed when the running refresh ends; nil if there is none
}

func newClusterMonitor(n *Node) *clusterMonitor {
	m := &clusterMonitor{node: n}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

func (m *clusterMonitor) close() error {
	m.stop()
	m.running.Wait()
	return nil
}

// Self returns the name of this node.
func (m *clusterMonitor) Self() object.NodeID { return m.node.cfg.Node }

// CacheStats returns the statistics of this node's location cache.
func (m *clusterMonitor) CacheStats() catalog.CacheStats { return m.node.cache.CacheStats() }

// Moves returns the moves that the oracle has on record.
func (m *clusterMonitor) Moves(ctx context.Context) ([]catalog.Move, error) {
	return m.node.cache.Moves(ctx)
}

// partitionStatuses requests the status of each partition in all from its leader. An element is nil if the leader does
// not respond.
func (m *clusterMonitor) partitionStatuses(ctx context.Context, all []catalog.Partition) []*partitions.Status {
	out := make([]*partitions.Status, len(all))
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	var callCtx sync.WaitGroup
	for i, p := range all {
		callCtx.Go(func() {
			if s, err := m.node.client.Status(ctx, p.ID); err == nil {
				out[i] = &s
			}
		})
	}
	callCtx.Wait()
	return out
}

// Partitions returns the status of every partition.
func (m *clusterMonitor) Partitions(ctx context.Context) ([]status.Partition, error) {
	all := m.node.cache.Catalog().Partitions
	statuses := m.partitionStatuses(ctx, all)
	out := make([]status.Partition, len(all))
	for i, p := range all {
		out[i] = status.Partition{Partition: p.ID}
		if s := statuses[i]; s != nil {
			out[i].Known, out[i].Leader, out[i].Applied = true, s.Leader, s.Applied
			out[i].Size, out[i].CommandsPerSecond, out[i].Unbuilt = status.Size(s.Size), s.CommandsPerSecond, s.UnbuiltIndexes
			out[i].TableObjects = make(map[object.TableID]int64, len(s.Tables))
			for id, size := range s.Tables {
				out[i].TableObjects[id] = size.Objects
			}
		}
	}
	return out, nil
}

// TableSizes returns the size of each table, summed over all partitions. It returns nil if a partition does not
// respond.
func (m *clusterMonitor) TableSizes(ctx context.Context) (map[object.TableID]status.Size, error) {
	out := make(map[object.TableID]status.Size)
	for id := range m.node.cache.Catalog().Tables.Keys() {
		out[id] = status.Size{}
	}
	for _, s := range m.partitionStatuses(ctx, m.node.cache.Catalog().Partitions) {
		if s == nil {
			return nil, nil // a partial sum would be misleading
		}
		for id, size := range s.Tables {
			if sum, ok := out[id]; ok {
				out[id] = status.Size{Objects: sum.Objects + size.Objects, Bytes: sum.Bytes + size.Bytes}
			}
		}
	}
	return out, nil
}

// partitionLoad returns the size and load of each partition, ordered by ID, for placement policies. Stale
// statistics are refreshed in the background. If they are very stale, as after an idle period, the caller waits
// briefly for the refresh.
func (m *clusterMonitor) partitionLoad() []placement.Partition {
	m.mu.Lock()
	age := time.Since(m.loadTaken)
	if m.refreshing == nil && age > maxLoadAge && m.ctx.Err() == nil {
		m.refreshing = make(chan struct{})
		m.running.Go(m.refreshLoad)
	}
	refreshing := m.refreshing
	m.mu.Unlock()
	if refreshing != nil && age > 2*maxLoadAge {
		select {
		case <-refreshing:
		case <-time.After(loadRefreshWait):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.load
}

func (m *clusterMonitor) refreshLoad() {
	all := m.node.cache.Catalog().Partitions
	statuses := m.partitionStatuses(m.ctx, all)
	load := make([]placement.Partition, len(all))
	for i, p := range all {
		load[i] = placement.Partition{ID: uint32(p.ID)}
		if s := statuses[i]; s != nil {
			load[i].Objects, load[i].Bytes, load[i].CommandsPerSecond = s.Size.Objects, s.Size.Bytes, s.CommandsPerSecond
			load[i].Leader = string(s.Leader)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.load, m.loadTaken = load, time.Now()
	close(m.refreshing)
	m.refreshing = nil
}
