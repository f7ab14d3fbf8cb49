package routing

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestPolicyChoosesPartitionThatWasJustAdded(t *testing.T) {
	for chosen, exists := range map[object.PartitionID]bool{2: true, 3: false} {
		snap := &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}}}
		ask := func(context.Context, PlacementRequest) (PlacementResult, error) {
			snap = &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}, {ID: 2}}}
			return PlacementResult{Partitions: []object.PartitionID{chosen}}, nil
		}
		_, err := ChoosePlaces(t.Context(), func() *catalog.Snapshot { return snap }, ask, PlacementRequest{Homes: []object.PartitionID{1}})
		if (err == nil) != exists {
			t.Errorf("partition %d: got %v", chosen, err)
		}
	}
}
