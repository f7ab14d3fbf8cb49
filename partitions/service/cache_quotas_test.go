package service

import (
	"maps"
	"slices"
	"testing"
)

func TestCacheQuotasFollowDemand(t *testing.T) {
	for _, c := range []struct{ demands, want []int }{
		{[]int{1, 1000, 1, 1}, []int{1, 97, 1, 1}},
		{[]int{200, 1000, 10, 10}, []int{40, 40, 10, 10}},
		{[]int{50, 10, 10, 10}, []int{55, 15, 15, 15}},
		{nil, nil},
	} {
		if got := fairQuotas(100, maps.Collect(slices.All(c.demands))); !maps.Equal(got, maps.Collect(slices.All(c.want))) {
			t.Errorf("the demands %v get %v, want %v", c.demands, got, c.want)
		}
	}
}

func TestCacheDemandIsSteady(t *testing.T) {
	demand := 0
	for _, step := range []struct{ size, want int }{{0, 1}, {8, 8}, {9, 16}, {7, 16}, {9, 16}, {3, 4}} {
		if demand = steadyDemand(demand, step.size*minCacheDemand); demand != step.want*minCacheDemand {
			t.Errorf("a size of %d units has a demand of %d, want %d", step.size, demand/minCacheDemand, step.want)
		}
	}
}
