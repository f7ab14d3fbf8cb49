// Command scatter is the placement plugin of the combination test. It answers at random, so two nodes that place the
// same row usually disagree, and it sometimes crashes.
package main

import (
	"context"
	"math/rand/v2"
	"os"

	"github.com/ssmr/ssmr/plugins/placement"
)

type scatter struct{}

func (scatter) Name() string    { return "scatter" }
func (scatter) Version() string { return "1" }

func (scatter) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	if rand.IntN(500) == 0 {
		os.Exit(1)
	}
	out := make([]placement.Placement, len(b.Objects))
	for i := range out {
		out[i].Partition = b.Partitions[rand.IntN(len(b.Partitions))].ID
	}
	return out, nil
}

func main() { placement.Serve(scatter{}) }
