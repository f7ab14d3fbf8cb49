package monitor

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// maxCommandCost limits the CPU time that one command is taken to cost on all nodes together. Time beyond it belongs to background
// work, which no split divides.
const maxCommandCost = 500 * time.Microsecond

// CPUUse is the response to rpc.MethodCPUUse.
type CPUUse struct {
	// Cores is the CPU time that the node may use per second, and Used is the time that it does use.
	Cores float64 `json:"cores"`
	Used  float64 `json:"used"`
	// Load is that of all its replicas; see catalog.Usage.
	Load float64 `json:"load"`
}

// CPUMeter measures a node's CPUUse. It is safe for concurrent use.
type CPUMeter struct {
	// CPUTime returns the CPU time that the node has used so far, and Cores returns its quota.
	CPUTime func() time.Duration
	Cores   func() float64

	mu   sync.Mutex // guards the fields below
	at   time.Time
	used time.Duration
}

// Use returns the average since the previous call. It returns nothing the first time.
func (m *CPUMeter) Use(replicas map[object.PartitionID]map[object.TableID]service.TableUsage) (list []CPUUse) {
	used, cores := m.CPUTime(), m.Cores()
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if !m.at.IsZero() && now.After(m.at) {
		use := CPUUse{Cores: cores, Used: float64(used-m.used) / float64(now.Sub(m.at))}
		for _, tables := range replicas {
			for _, u := range tables {
				use.Load += u.Load
			}
		}
		list = append(list, use)
	}
	m.at, m.used = now, used
	return list
}

// SampleWeights is like Usage, but also measures the capacity of a node since the previous call.
func (m *Monitor) SampleWeights(ctx context.Context) (catalog.Weights, error) {
	w, err := m.Usage(ctx)
	if err != nil {
		return w, err
	}
	nodes, err := rpc.Gather[CPUUse](ctx, m.deps.Peers, rpc.MethodCPUUse, nil)
	w.NodeCapacity = nodeCapacity(nodes)
	return w, err
}

// nodeCapacity returns catalog.Weights.NodeCapacity.
func nodeCapacity(nodes []CPUUse) int64 {
	if len(nodes) == 0 {
		return 0
	}
	var total CPUUse
	for _, n := range nodes {
		total = CPUUse{total.Cores + n.Cores, total.Used + n.Used, total.Load + n.Load}
	}
	cost := maxCommandCost.Seconds()
	if total.Load > 0 && total.Used > 0 {
		cost = min(cost, total.Used/total.Load)
	}
	return int64(total.Cores / float64(len(nodes)) / cost)
}
