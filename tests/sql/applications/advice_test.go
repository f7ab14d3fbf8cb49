//go:build integration

package applications

import (
	"math"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestPlacementAdvice checks that applications still work after the advice for their workload has been applied, and
// that the advice predicts their share of single-partition transactions.
func TestPlacementAdvice(t *testing.T) {
	for _, app := range applications {
		if app.rounds == 0 {
			continue
		}
		t.Run(app.name, func(t *testing.T) {
			cluster, db := app.prepare(t, 1, harness.Hash, "--raft-groups", "4")
			db.repeat = func(work func(round int)) {
				conn := harness.Connect(t, cluster.Nodes[0]) // not earlier, because the application may create the database
				round := 0
				measure := func() float64 {
					share, err := placement.SinglePartitionShare(t.Context(), conn, func() error {
						for range app.rounds {
							round++
							work(round)
						}
						return nil
					})
					if err != nil {
						t.Fatal(err)
					}
					return share
				}
				harness.MustExec(t, conn, "SELECT pg_stat_statements_reset()")
				before := measure()
				advice, err := placement.ShowAdvice(t.Context(), conn)
				if err != nil || strings.Contains(advice.Text, "Too few samples") {
					t.Fatalf("%s%v", advice.Text, err)
				}
				after := before // without statements, a second measurement would differ only by chance
				if len(advice.Statements) > 0 {
					if err := advice.Apply(t.Context(), conn); err != nil {
						t.Fatalf("%s%v", advice.Text, err)
					}
					after = measure()
				}
				t.Logf("%sthe server counted %.1f %% before and %.1f %% after", advice.Text, before, after)
				if math.Abs(advice.Predicted-after) > 5 {
					t.Errorf("the predicted share is %.1f %%", advice.Predicted)
				}
			}
			app.use(t, db)
		})
	}
}
