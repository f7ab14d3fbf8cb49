package planner

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// busyPartitions rejects evaluations or commits until the given times.
type busyPartitions struct {
	txn.Partitions
	evaluatesFrom, commitsFrom time.Time
}

func (b *busyPartitions) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if time.Now().Before(b.evaluatesFrom) {
		return &command.EvaluateResult{Rejection: &command.Rejection{Reason: command.Busy}}, nil
	}
	return b.Partitions.Evaluate(ctx, p, e)
}

func (b *busyPartitions) Transact(ctx context.Context, t *command.Transaction) (votes []*command.Vote, _ error) {
	if !time.Now().Before(b.commitsFrom) {
		return b.Partitions.Transact(ctx, t)
	}
	for range t.Parts {
		votes = append(votes, &command.Vote{Rejection: &command.Rejection{Reason: command.Busy}})
	}
	return votes, nil
}

// Rejections are retried inside restarts and replays. All layers together stop after one budget.
func TestNestedRetriesShareOneBudget(t *testing.T) { atEachLevel(t, testNestedRetriesShareOneBudget) }

func testNestedRetriesShareOneBudget(t *testing.T, cfg Config) {
	w := memcluster.NewDistributed(t, 2)
	deps := w.Dependencies()
	busy := &busyPartitions{Partitions: memcluster.Indirect{Partitions: deps.Partitions}}
	deps.Partitions = busy
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	cfg.DefaultPlacement = w.DefaultPlacement
	b, err := New(cfg, Dependencies{Executor: x, Catalog: w, Policies: w})
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, b, nil)
	c.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 0)")
	const update = "UPDATE t SET n = n + 1 WHERE id = 1"
	for _, test := range []struct {
		sql   string
		until *time.Time
	}{
		{update, &busy.evaluatesFrom},
		{update, &busy.commitsFrom},
		{update + ";" + update, &busy.evaluatesFrom},
		{"DO $$BEGIN " + update + "; END$$", &busy.evaluatesFrom},
	} {
		began := time.Now()
		*test.until = began.Add(2*retry.Limit - 5*time.Second)
		err := c.query(t.Context(), test.sql)
		if took := time.Since(began); !pgerror.HasCode(err, pgerror.SerializationFailure) || took < retry.Limit || took > retry.Limit+2*time.Second {
			t.Errorf("%s: got %v after %v, want 40001 after %v", test.sql, err, took, retry.Limit)
		}
		c.do(t, test.sql) // a new budget outlasts the rest of the outage
	}
	c.do(t, "DO $$BEGIN ASSERT (SELECT n FROM t) = 5; END$$")
}
