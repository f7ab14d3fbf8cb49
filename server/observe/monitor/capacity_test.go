package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/service"
)

func TestNodeCapacity(t *testing.T) {
	for name, test := range map[string]struct {
		nodes []CPUUse
		want  int64
	}{
		"unknown":         {nil, 0},
		"idle":            {[]CPUUse{{Cores: 4, Used: 0.01}}, 8000},
		"background work": {[]CPUUse{{Cores: 4, Used: 4, Load: 10}}, 8000},
		"one leader":      {[]CPUUse{{Cores: 2, Used: 1.5, Load: 32768}, {Cores: 2, Used: 0.5}}, 32768},
		"small machines":  {[]CPUUse{{Cores: 0.125, Used: 0.125, Load: 512}}, 512},
	} {
		if got := nodeCapacity(test.nodes); got != test.want {
			t.Errorf("%s: got a capacity of %d, want %d", name, got, test.want)
		}
	}
}

func TestCPUMeterAveragesSincePreviousCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		used := time.Hour
		m := CPUMeter{CPUTime: func() time.Duration { return used }, Cores: func() float64 { return 2 }}
		replicas := map[object.PartitionID]map[object.TableID]service.TableUsage{1: {1: {Load: 10}, 2: {Load: 5}}, 2: {1: {Load: 1}}}
		if got := m.Use(replicas); got != nil {
			t.Errorf("the first call returned %v", got)
		}
		time.Sleep(10 * time.Second)
		used += 5 * time.Second
		if got, want := m.Use(replicas), (CPUUse{Cores: 2, Used: 0.5, Load: 16}); len(got) != 1 || got[0] != want {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
