package planner

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// canned returns a fixed result for every read and write, so that benchmarks measure only the session and the
// executor.
type canned struct {
	memcluster.Indirect
	chunk  command.ReadChunk
	result command.Result
}

func (c *canned) Read(context.Context, object.PartitionID, *command.Read) (*command.ReadChunk, error) {
	return &c.chunk, nil
}

func (c *canned) Write(context.Context, object.PartitionID, *command.Write) (*command.Result, error) {
	return &c.result, nil
}

func (c *canned) LeadsLocally(object.PartitionID) bool { return false }

func (c *canned) RoundTrip() time.Duration { return 0 }

type discard struct{}

func (discard) Columns([]session.Column) error { return nil }
func (discard) Row([]datum.Datum) error        { return nil }

// preparedSession opens a session with a prepared statement over canned partitions.
func preparedSession(b testing.TB, sql string) (session.Session, []datum.Datum) {
	return preparedWithSampler(b, sql, nil)
}

func preparedWithSampler(b testing.TB, sql string, sampler *workload.Sampler) (session.Session, []datum.Datum) {
	w := memcluster.New(b, 4)
	c := connect(b, newBackend(b, w, Config{}), nil)
	if err := c.query(context.Background(), "CREATE TABLE t (id int PRIMARY KEY, n int)"); err != nil {
		b.Fatal(err)
	}
	deps := w.Dependencies()
	deps.Sampler = sampler
	deps.Partitions = &canned{
		chunk:  command.ReadChunk{Rows: [][]byte{datum.AppendTuple(nil, []datum.Datum{datum.NewInt(7)})}},
		result: command.Result{Affected: 1},
	}
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		b.Fatal(err)
	}
	backend, err := New(Config{}, Dependencies{Executor: x, Catalog: w, Policies: w})
	if err != nil {
		b.Fatal(err)
	}
	s, err := backend.Open(context.Background(), session.Startup{User: "postgres", Database: "postgres"})
	if err != nil {
		b.Fatal(err)
	}
	if err := s.Parse(context.Background(), "s", sql, nil); err != nil {
		b.Fatal(err)
	}
	return s, []datum.Datum{datum.NewInt(1)}
}

func runPrepared(b testing.TB, s session.Session, params []datum.Datum) {
	ctx := context.Background()
	if err := s.Bind(ctx, "", "s", params, nil); err != nil {
		b.Fatal(err)
	}
	if _, err := s.Execute(ctx, "", 0, true, discard{}); err != nil {
		b.Fatal(err)
	}
	if err := s.Sync(ctx, false); err != nil {
		b.Fatal(err)
	}
}

func BenchmarkPointRead(b *testing.B) {
	s, params := preparedSession(b, "SELECT n FROM t WHERE id = $1")
	b.ReportAllocs()
	for b.Loop() {
		runPrepared(b, s, params)
	}
}

func BenchmarkPointUpdate(b *testing.B) {
	s, params := preparedSession(b, "UPDATE t SET n = n + 1 WHERE id = $1")
	b.ReportAllocs()
	for b.Loop() {
		runPrepared(b, s, params)
	}
}

// TestHotPathAllocations limits the number of allocations in a point read and a point update.
func TestHotPathAllocations(t *testing.T) {
	for sql, maximum := range map[string]float64{
		"SELECT n FROM t WHERE id = $1":        12,
		"UPDATE t SET n = n + 1 WHERE id = $1": 12,
	} {
		s, params := preparedSession(t, sql)
		if got := testing.AllocsPerRun(100, func() { runPrepared(t, s, params) }); got > maximum {
			t.Errorf("%s allocates %v times, want at most %v", sql, got, maximum)
		}
	}
}
