package allocator

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestWaitForDepartingNodeIsBounded(t *testing.T) {
	for live, limit := range map[bool]time.Duration{true: time.Minute, false: departureSilence} {
		r, began := NewRunner(Config{DepartureTimeout: time.Minute}), time.Unix(1000, 0)
		s := State{
			Cluster:  &catalog.Cluster{Nodes: []catalog.Node{{Name: "n1", State: catalog.NodeDecommissioning}}},
			Liveness: map[object.NodeID]Liveness{"n1": {Live: live, Since: began}},
		}
		for _, elapsed := range []time.Duration{0, limit - 1, limit} {
			s.Now = began.Add(elapsed)
			if got, want := r.departing(s)["n1"], elapsed < limit; got != want {
				t.Errorf("live %t, after %s: departing is %t, want %t", live, elapsed, got, want)
			}
		}
	}
}
