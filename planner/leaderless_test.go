package planner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/executetest"
)

// leaderless are partitions that have lost their majority: a call for locks fails when it has waited for a leader.
type leaderless struct{ *executetest.FakeCluster }

func (leaderless) Lock(ctx context.Context, _ object.PartitionID, _ *command.LockRequest) (*command.LockResponse, error) {
	select {
	case <-time.After(10 * time.Second):
		return nil, pgerror.New(pgerror.CannotConnectNow, "no leader")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestSchemaChangeWithoutMajority holds that a schema change fails where no leader answers, although its turns are shorter than
// the wait for one.
func TestSchemaChangeWithoutMajority(t *testing.T) {
	for _, sql := range []string{"ALTER TABLE t ADD n int", "BEGIN; TRUNCATE t"} {
		synctest.Test(t, func(t *testing.T) {
			w := executetest.New(2)
			deps := w.Dependencies()
			deps.Partitions = leaderless{w}
			x, err := execute.New(execute.Config{}, deps)
			if err != nil {
				t.Fatal(err)
			}
			defer x.Close()
			b, err := New(Config{}, Dependencies{Executor: x, Catalog: w, Policies: w})
			if err != nil {
				t.Fatal(err)
			}
			c := connect(t, b, nil)
			defer c.s.Close()
			if err := c.query(t.Context(), "CREATE TABLE t (id int PRIMARY KEY)"); err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithTimeout(t.Context(), time.Hour)
			defer stop()
			if failed := pgerror.As(c.query(ctx, sql)); failed == nil || failed.Code != pgerror.CannotConnectNow {
				t.Errorf("%s: %v", sql, failed)
			}
		})
	}
}
