package planner

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// splitCluster has two partitions, of which the second was split from the first. While stale is set, the node's catalog
// has only the first.
type splitCluster struct {
	*memcluster.Cluster
	stale atomic.Bool
}

func (c *splitCluster) Catalog() *catalog.Snapshot {
	snap := *c.Cluster.Catalog()
	if c.stale.Load() {
		snap.Partitions, snap.Slots = snap.Partitions[:1], slices.Repeat(snap.Slots[:1], len(snap.Slots))
	}
	return &snap
}

func (c *splitCluster) RefreshPlaces(ctx context.Context) error {
	c.stale.Store(false)
	return c.Cluster.RefreshPlaces(ctx)
}

var layoutOld = &command.Rejection{Reason: command.LayoutOld, Layout: 2}

func (c *splitCluster) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	if r.Layout == 1 {
		return &command.ReadChunk{Rejection: layoutOld}, nil
	}
	return c.Cluster.Read(ctx, p, r)
}

func (c *splitCluster) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	if writes := t.Parts[0].Part.Writes; len(writes) > 0 && writes[0].Layout == 1 {
		return []*command.Vote{{Rejection: layoutOld}}, nil
	}
	return c.Cluster.Transact(ctx, t)
}

func (c *splitCluster) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (routing.Snapshot, error) {
	s, err := c.Cluster.Snapshot(ctx, parts, tables...)
	return splitSnapshot{s}, err
}

type splitSnapshot struct{ routing.Snapshot }

func (splitSnapshot) Layout() object.PartitionID { return 2 }

func (s splitSnapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if e.Write.Layout == 1 {
		return &command.EvaluateResult{Rejection: layoutOld}, nil
	}
	return s.Snapshot.Evaluate(ctx, p, e)
}

// Every kind of statement finds the rows in a partition that the node does not know yet.
func TestStatementsWithOldLayout(t *testing.T) { bubble.Test(t, testStatementsWithOldLayout) }

func testStatementsWithOldLayout(t *testing.T) {
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	// has fails unless a query returns the number n.
	has := func(n, query string) string { return "SELECT 1 / ((" + query + ") = " + n + ")::int" }
	for _, test := range []struct{ sql, check, state string }{
		{sql: "SELECT 1 / (count(*) = 100)::int FROM t"},
		{sql: has("100", "SELECT count(*) FROM t a JOIN t b ON a.id = b.n")},
		{sql: "BEGIN ISOLATION LEVEL SERIALIZABLE; " + has("100", "SELECT count(*) FROM t") + "; COMMIT"},
		{sql: "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; " + has("100", "SELECT count(*) FROM t") + "; COMMIT"},
		{sql: "UPDATE t SET n = 0", check: has("0", "SELECT sum(n) FROM t")},
		{sql: "BEGIN; DELETE FROM t; COMMIT", check: has("0", "SELECT count(*) FROM t")},
		{sql: "MOVE t WHERE true TO PARTITION 1", check: has("1", "SELECT max(_partition) FROM t")},
		{sql: "MOVE chosen WHERE id = 1 TO POLICY", check: has("2", "SELECT _partition FROM chosen")},
		{sql: "CREATE UNIQUE INDEX ON t (n)", check: has("0", "SELECT count(*) FROM ssmr.check_table('t')")},
		{sql: "INSERT INTO t SELECT generate_series(1, 100)", state: "23505"},
		{sql: "INSERT INTO loaded SELECT i, repeat('x', 1000) FROM generate_series(1, 3000) i", check: has("3000", "SELECT count(*) FROM loaded")},
	} {
		w := &splitCluster{Cluster: memcluster.NewDistributed(t, 2)}
		w.Choose = func(routing.PlacementRequest) ([]object.PartitionID, error) { return []object.PartitionID{1}, nil }
		deps := w.Dependencies()
		deps.Catalog, deps.Partitions = w, w
		x, err := execute.New(execute.Config{TransactionBytes: 2 << 20}, deps)
		if err != nil {
			t.Fatal(err)
		}
		b, err := New(Config{Disk: disk, DefaultPlacement: w.DefaultPlacement}, Dependencies{Executor: x, Catalog: w.Cluster, Policies: w})
		if err != nil {
			t.Fatal(err)
		}
		c := connect(t, b, nil)
		if err := c.query(t.Context(), "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE loaded (id int PRIMARY KEY, s text); "+
			"CREATE TABLE chosen (id int PRIMARY KEY) WITH (placement = 'chosen'); COMMIT; "+
			"INSERT INTO t SELECT i, i FROM generate_series(1, 100) i; INSERT INTO chosen VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		w.Choose = func(routing.PlacementRequest) ([]object.PartitionID, error) { // the partition appears during the statement
			w.stale.Store(false)
			return []object.PartitionID{2}, nil
		}
		w.stale.Store(true)
		err = c.query(t.Context(), test.sql)
		if w.stale.Store(false); err == nil && test.check != "" {
			err = c.query(t.Context(), test.check)
		}
		if (err == nil) != (test.state == "") || err != nil && sqlState(err) != test.state {
			t.Errorf("%s: %v", test.sql, err)
		}
		c.s.Close()
	}
}
