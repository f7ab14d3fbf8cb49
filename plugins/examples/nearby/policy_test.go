package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/plugins/placement"
)

func TestRebalance(t *testing.T) {
	in := func(region string) map[string]string { return map[string]string{"region": region} }
	type rates = map[string]float64
	b := &placement.Balance{
		Partitions: []placement.Partition{
			{ID: 1, Labels: in("eu"), CommandsPerSecond: 500}, {ID: 2, Labels: in("us"), CommandsPerSecond: 50},
			{ID: 3, Labels: in("us")}, {ID: 4, Labels: in("apac"), Closed: true},
		},
		Groups: []placement.Group{
			{Partition: 1, CommandsPerSecond: 100, Regions: rates{"eu": 10, "us": 90}},
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"us": 20}},          // partition 3 is busier by now
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"eu": 20}},          // already there
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"eu": 8, "us": 12}}, // used in both regions
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"apac": 20}},        // no open partition
			{Partition: 1, CommandsPerSecond: 0.1, Regions: rates{"us": 0.1}},        // hardly used
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"us": 20}, Pinned: true},
			{Partition: 1, CommandsPerSecond: 20, Regions: rates{"us": 20}, InCooldown: true},
		},
	}
	moves, err := nearby{}.Rebalance(context.Background(), b)
	want := []placement.Move{
		{Group: 0, Partition: 3, Reason: "90 % of its commands come from region us"},
		{Group: 1, Partition: 2, Reason: "100 % of its commands come from region us"},
	}
	if err != nil || !slices.Equal(moves, want) || !strings.HasSuffix(b.Status, "no open partition: 1.") {
		t.Errorf("got %+v, status %q, error %v", moves, b.Status, err)
	}
}
