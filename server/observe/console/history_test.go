package console

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// totals returns n statements that each took between 0.5 and 1 ms, of which a tenth failed.
func totals(n uint64) Totals {
	t := Totals{Errors: n / 10}
	t.Latency.Buckets[slices.Index(usage.LatencyBounds[:], time.Millisecond)] = n
	return t
}

func TestRates(t *testing.T) {
	type rates = map[object.NodeID]float64
	type nodes = map[object.NodeID]Totals
	var h history
	now := time.Now()
	h.add(now, Sample{Nodes: nodes{"a": totals(1000), "b": totals(1000)}})
	for _, step := range []struct {
		what   string
		nodes  nodes
		want   rates
		errors float64
		median float64
	}{
		{"traffic", nodes{"a": totals(1500), "b": totals(1050)}, rates{"a": 100, "b": 10}, 11, 0.75},
		{"b is down", nodes{"a": totals(1500)}, rates{"a": 0}, 0, 0},
		{"b is back", nodes{"a": totals(1550), "b": totals(9000)}, rates{"a": 10}, 1, 0.75},
		{"a has restarted", nodes{"a": totals(10), "b": totals(9050)}, rates{"b": 10}, 1, 0.75},
	} {
		now = now.Add(sampleInterval)
		h.add(now, Sample{Nodes: step.nodes})
		if p := h.points[len(h.points)-1]; !maps.Equal(p.Statements, step.want) || p.Errors != step.errors || math.Abs(p.P50-step.median) > 1e-9 {
			t.Errorf("%s: got %+v", step.what, p)
		}
	}
	for range 1000 {
		now = now.Add(sampleInterval)
		h.add(now, Sample{Nodes: nodes{}})
	}
	if got := len(h.traffic()); got != int(historyLength/sampleInterval) {
		t.Errorf("the history has %d points", got)
	}
}

func TestQuantileBeyondTheLastBound(t *testing.T) {
	h := totals(90).Latency
	h.Buckets[len(usage.LatencyBounds)] = 10
	if got, want := quantile(h, 0.99), usage.LatencyBounds[len(usage.LatencyBounds)-1].Seconds()*1000; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
