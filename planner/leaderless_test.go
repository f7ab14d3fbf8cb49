package planner

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// leaderless simulates partitions that have lost their quorum. Lock waits for a leader and then fails.
type leaderless struct{ *memcluster.Cluster }

func (leaderless) Lock(ctx context.Context, _ object.PartitionID, _ *command.LockRequest) (*command.LockResponse, error) {
	select {
	case <-time.After(10 * time.Second):
		return nil, pgerror.New(pgerror.CannotConnectNow, "no leader")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestSchemaChangeWithoutMajority checks that DDL eventually fails if there is no leader, even though each of its
// lock attempts times out sooner than the wait for a leader does.
func TestSchemaChangeWithoutMajority(t *testing.T) {
	for _, sql := range []string{"ALTER TABLE t ADD n int", "BEGIN; TRUNCATE t"} {
		bubble.Test(t, func(t *testing.T) {
			w := memcluster.New(t, 2)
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
