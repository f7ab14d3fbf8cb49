package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

const (
	sampleInterval = 5 * time.Second
	historyLength  = 15 * time.Minute
	heatMapRows    = 16
)

// MaxSampledGroups is the number of placement groups that the history keeps of each Sample.
const MaxSampledGroups = 64

// Sample is one measurement of the cluster's traffic.
type Sample struct {
	// Nodes holds the totals of the nodes that responded.
	Nodes map[object.NodeID]Totals
	// Groups holds the busiest placement groups, busiest first.
	Groups []status.PlacementGroup
	Own    NodeState
}

// NodeState holds the facts about this node that its health depends on, and that no system view has.
type NodeState struct {
	// Relayed lists the peers that it reaches only through another node.
	Relayed []object.NodeID `json:"relayed,omitempty"`
	// CatalogShare is the used share of the catalog's budget, or 0 if the node has no replica of the oracle.
	CatalogShare float64 `json:"catalog_share"`
}

// Totals counts the statements of one node since it started.
type Totals struct {
	Errors  uint64
	Latency usage.Histogram // includes the statements that failed
}

// Record samples the cluster's traffic for the charts and the heat map until ctx is done.
func (c *Console) Record(ctx context.Context, sample func(context.Context) Sample) {
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		sampleCtx, cancel := context.WithTimeout(ctx, queryTimeout)
		c.history.add(c.cfg.Now(), sample(sampleCtx))
		cancel()
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// point is the traffic between two samples. Rates are per second, and latencies are in milliseconds.
type point struct {
	At         int64                     `json:"at"` // the end of the interval, in milliseconds since 1970
	Statements map[object.NodeID]float64 `json:"statements"`
	Errors     float64                   `json:"errors"`
	P50        float64                   `json:"p50,omitempty"` // P50 and P99 are 0 if there were no statements
	P99        float64                   `json:"p99,omitempty"`
	groups     []groupLoad
}

type groupLoad struct {
	id        object.ID
	partition object.PartitionID
	rate      float64
}

// history holds the points of the last historyLength. The zero value is empty and ready to use.
type history struct {
	mu       sync.Mutex // guards the fields below
	points   []point    // oldest first; a point is immutable
	latest   map[object.NodeID]Totals
	latestAt time.Time
	own      NodeState
}

func (h *history) add(now time.Time, s Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before, seconds := h.latest, now.Sub(h.latestAt).Seconds()
	h.latest, h.latestAt, h.own = s.Nodes, now, s.Own
	if before == nil || seconds <= 0 {
		return
	}
	p := point{At: now.UnixMilli(), Statements: make(map[object.NodeID]float64)}
	var latency usage.Histogram
	for node, totals := range s.Nodes {
		earlier, known := before[node]
		if added, ok := totals.since(earlier); known && ok {
			latency = latency.Add(added.Latency)
			p.Statements[node] = float64(added.Latency.Count()) / seconds
			p.Errors += float64(added.Errors) / seconds
		}
	}
	p.P50, p.P99 = quantile(latency, 0.5), quantile(latency, 0.99)
	for _, g := range s.Groups[:min(len(s.Groups), MaxSampledGroups)] {
		p.groups = append(p.groups, groupLoad{g.ID, g.Placed.To, g.CommandsPerSecond})
	}
	oldest := now.Add(-historyLength).UnixMilli()
	h.points = append(slices.DeleteFunc(h.points, func(p point) bool { return p.At <= oldest }), p)
}

// since subtracts earlier totals. It reports false if a count has decreased, because the node has restarted.
func (t Totals) since(earlier Totals) (added Totals, ok bool) {
	for i, n := range t.Latency.Buckets {
		if n < earlier.Latency.Buckets[i] {
			return added, false
		}
		added.Latency.Buckets[i] = n - earlier.Latency.Buckets[i]
	}
	added.Errors = t.Errors - earlier.Errors
	return added, t.Errors >= earlier.Errors
}

// quantile estimates a quantile of a histogram in milliseconds, by linear interpolation within its bucket. It
// returns 0 for an empty histogram, and never more than the last bound.
func quantile(h usage.Histogram, q float64) float64 {
	rank, lower := q*float64(h.Count()), 0.0
	if rank == 0 {
		return 0
	}
	for i, bound := range usage.LatencyBounds {
		n, upper := float64(h.Buckets[i]), bound.Seconds()*1000
		if rank <= n {
			return lower + (upper-lower)*rank/n
		}
		rank, lower = rank-n, upper
	}
	return lower
}

// traffic returns the points, oldest first.
func (h *history) traffic() []point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]point{}, h.points...)
}

func (h *history) nodeState() NodeState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.own
}

// heatMap is the load of the busiest placement groups over time.
type heatMap struct {
	Times []int64    `json:"times"`
	Rows  []*heatRow `json:"rows"` // busiest first
}

// heatRow is the history of one placement group. Its slices have an element for each of heatMap.Times, which is 0
// if the placement group was not among the busiest at that time.
type heatRow struct {
	Schema     string               `json:"schema"`
	Name       string               `json:"name"`
	Key        *string              `json:"key"` // nil if the role may not see it
	Rates      []float64            `json:"rates"`
	Partitions []object.PartitionID `json:"partitions"`
}

// heatMap returns the busiest placement groups of snap's database, with the keys that actor may see.
func (h *history) heatMap(snap *catalog.Snapshot, actor *catalog.Actor) heatMap {
	points := h.traffic()
	out := heatMap{Times: make([]int64, len(points)), Rows: []*heatRow{}}
	// Later points weigh more, so that a new hot spot displaces one that has cooled down.
	scores := make(map[object.ID]float64)
	var order []object.ID
	for i, p := range points {
		out.Times[i] = p.At
		for _, g := range p.groups {
			if _, seen := scores[g.id]; !seen {
				order = append(order, g.id)
			}
			scores[g.id] += g.rate * float64(i+1)
		}
	}
	slices.SortStableFunc(order, func(a, b object.ID) int { return cmp.Compare(scores[b], scores[a]) })
	rows := make(map[object.ID]*heatRow)
	for _, id := range order {
		d, ok := status.DescribePlacementGroup(snap, actor, id)
		if !ok {
			continue
		}
		row := &heatRow{Schema: d.Schema, Name: d.Name, Rates: make([]float64, len(points)), Partitions: make([]object.PartitionID, len(points))}
		if d.Readable {
			row.Key = new(shorten(d.Key))
		}
		rows[id] = row
		if out.Rows = append(out.Rows, row); len(out.Rows) == heatMapRows {
			break
		}
	}
	for i, p := range points {
		for _, g := range p.groups {
			if row := rows[g.id]; row != nil {
				row.Rates[i], row.Partitions[i] = math.Round(g.rate*100)/100, g.partition
			}
		}
	}
	return out
}
