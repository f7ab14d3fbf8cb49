package planner

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestLongKeys checks that every kind of write rejects keys longer than 16 kB, and that looking up such a key is
// not an error.
func TestLongKeys(t *testing.T) {
	run, _ := smallSession(t)
	const long = "repeat('x', 17000)"
	for _, step := range []struct {
		sql      string
		rejected bool
	}{
		{"CREATE TABLE t (k text PRIMARY KEY, u text UNIQUE, v text)", false},
		{"INSERT INTO t VALUES (repeat('x', 16000), repeat('x', 16000), " + long + ")", false},
		{"INSERT INTO t VALUES (" + long + ")", true},
		{"INSERT INTO t VALUES ('a', " + long + ")", true},
		{"UPDATE t SET k = v", true},
		{"UPDATE t SET u = v", true},
		{"CREATE UNIQUE INDEX ON t (v)", true},
		{"CREATE INDEX ON t (v)", false},
		{"DELETE FROM t WHERE k = " + long + " OR u = " + long, false},
	} {
		if err := run(step.sql); (err != nil) != step.rejected || err != nil && sqlState(err) != pgerror.ProgramLimitExceeded {
			t.Errorf("%s: %v", step.sql, err)
		}
	}
}

// TestConstraintMemoryAccounting checks that the memory limit covers index entries that are larger than their rows, and
// the wide rows that constraint checks read.
func TestConstraintMemoryAccounting(t *testing.T) {
	run := sessionAfter(t,
		"CREATE TABLE t (id int PRIMARY KEY)", "CREATE UNIQUE INDEX ON t ((repeat('x', 15000) || id::text))",
		"CREATE TABLE wide (id int PRIMARY KEY, "+numbered(1000, "c# int", ",")+", u int UNIQUE)",
		numbered(20, "INSERT INTO wide (id) SELECT 10 * # + g FROM generate_series(1, 10) g", "; COMMIT; "))
	const insert = "INSERT INTO t SELECT generate_series(1, 5000)"
	for _, sql := range []string{insert, insert + " ON CONFLICT DO NOTHING"} {
		var err error
		if bytes := allocated(func() { err = run(sql) }); sqlState(err) != pgerror.OutOfMemory || bytes > 64<<20 {
			t.Errorf("%s: %v, after %d bytes", sql, err, bytes)
		}
	}
	if err := run("UPDATE wide SET u = id"); sqlState(err) != pgerror.OutOfMemory {
		t.Errorf("the wide table: %v", err)
	}
}

// checking wraps the partitions and counts the objects that Snapshot.Evaluate requests ask them to validate.
type checking struct {
	txn.Partitions
	objects *atomic.Int64
}

func (p checking) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (routing.Snapshot, error) {
	s, err := p.Partitions.Snapshot(ctx, parts, tables...)
	return checkingSnapshot{s, p.objects}, err
}

type checkingSnapshot struct {
	routing.Snapshot
	objects *atomic.Int64
}

func (s checkingSnapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if e.View.Checks != nil {
		s.objects.Add(int64(len(e.View.Checks.Effects)))
	}
	return s.Snapshot.Evaluate(ctx, p, e)
}

// A statement that sends several requests to one partition validates the transaction's read set only once.
func TestReadSetIsValidatedOncePerStatement(t *testing.T) {
	const rows = 5000
	w, compared := memcluster.New(t, 1), new(atomic.Int64)
	deps := w.Dependencies()
	deps.Partitions = checking{w, compared}
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		t.Fatal(err)
	}
	b, err := New(Config{}, Dependencies{Executor: x, Catalog: w, Policies: w})
	if err != nil {
		t.Fatal(err)
	}
	c, other := connect(t, b, nil), connect(t, b, nil)
	defer c.s.Close()
	defer other.s.Close()
	run := func(c *client, sql string) {
		t.Helper()
		if err := c.query(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	many := "id = ANY ('{" + numbered(rows, "@", ",") + "}')"
	read, write := "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM t WHERE id = 0; SELECT n FROM t WHERE "+many, "UPDATE t SET n = 1 WHERE "+many
	run(c, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES "+numbered(rows+1, "(#, 0)", ","))
	run(c, read)
	compared.Store(0)
	if run(c, write); compared.Load() < rows || compared.Load() > rows+1 {
		t.Errorf("%d objects were validated", compared.Load())
	}
	for _, changed := range []string{"0", "1"} { // a row outside the key list, and one in the first request
		run(c, "ROLLBACK; "+read)
		run(other, "UPDATE t SET n = n + 7 WHERE id = "+changed)
		err := c.query(t.Context(), write)
		if err == nil {
			err = c.query(t.Context(), "SELECT n FROM t WHERE id = 2")
		}
		if err == nil || sqlState(err) != "40001" {
			t.Errorf("row %s has changed: %v", changed, err)
		}
	}
}
