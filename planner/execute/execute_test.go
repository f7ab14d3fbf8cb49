package execute_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// fixture is an executor that runs on an in-memory cluster.
type fixture struct {
	t *testing.T
	w *memcluster.Cluster
	x *execute.Executor
	s stmt.Settings
}

func newFixture(t *testing.T, edit ...func(*execute.Config, *execute.Dependencies)) *fixture {
	w := memcluster.NewDistributed(t, 4)
	cfg := execute.Config{}
	deps := w.Dependencies()
	for _, f := range edit {
		f(&cfg, &deps)
	}
	x, err := execute.New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	f := &fixture{t: t, w: w, x: x, s: stmt.Settings{Session: &sqlfn.Session{}}}
	f.run("CREATE TABLE t (id int PRIMARY KEY, a int)")
	f.run("CREATE TABLE d (id int PRIMARY KEY, a int) WITH (placement = 'chosen')")
	f.run("INSERT INTO t SELECT g, g % 10 FROM generate_series(1, 200) AS g")
	return f
}

// start plans and starts a statement.
func (f *fixture) start(ctx context.Context, sql string) (*execute.Execution, error) {
	f.t.Helper()
	return f.startIn(ctx, sql, nil)
}

// startIn plans and starts a statement in tx, or in autocommit mode if tx is nil.
func (f *fixture) startIn(ctx context.Context, sql string, tx *txn.Transaction) (*execute.Execution, error) {
	f.t.Helper()
	return f.x.Start(ctx, f.bind(sql), nil, &f.s, tx)
}

func (f *fixture) bind(sql string) *plan.Plan {
	f.t.Helper()
	tree, err := dialect.Parse(context.Background(), sql)
	if err != nil {
		f.t.Fatal(err)
	}
	p, err := define.Statement(context.Background(), tree, bind.Config{Environment: resolve.Environment{Catalog: f.w.UnfencedCatalog()}, PlacementPolicies: f.w, DefaultPlacement: f.w.DefaultPlacement})
	if err != nil {
		f.t.Fatal(err)
	}
	return p
}

// rows runs a statement to completion and returns its rows as text, and its command tag.
func (f *fixture) rows(ctx context.Context, sql string) (out []string, tag string, err error) {
	f.t.Helper()
	e, err := f.start(ctx, sql)
	if err != nil {
		return nil, "", err
	}
	defer e.Close()
	for {
		row, ok, err := e.Next(ctx)
		if err != nil {
			return out, "", err
		}
		if !ok {
			return out, e.Tag(int64(len(out))), nil
		}
		cells := make([]string, len(row))
		for i, v := range row {
			cells[i] = fmt.Sprint(v.Int())
		}
		out = append(out, strings.Join(cells, ","))
	}
}

func (f *fixture) run(sql string) []string {
	f.t.Helper()
	out, _, err := f.rows(context.Background(), sql)
	if err != nil {
		f.t.Fatalf("%s: %v", sql, err)
	}
	return out
}

func code(err error) string {
	if e := pgerror.As(err); e != nil {
		return e.Code
	}
	return ""
}

// count installs a hook that counts the cluster's calls of the named steps.
func (f *fixture) count(steps ...string) *atomic.Int64 {
	n := new(atomic.Int64)
	f.w.SetHook(func(step string, _ object.PartitionID) error {
		if slices.Contains(steps, step) {
			n.Add(1)
		}
		return nil
	})
	return n
}

func TestMergeByKeyOrder(t *testing.T) { bubble.Test(t, testMergeByKeyOrder) }

func testMergeByKeyOrder(t *testing.T) {
	f := newFixture(t)
	f.w.ChunkBytes = 8
	for _, order := range []string{"", " DESC"} {
		out := f.run("SELECT id FROM t ORDER BY id" + order)
		var want []string
		for i := 1; i <= 200; i++ {
			want = append(want, fmt.Sprint(i))
		}
		if order != "" {
			slices.Reverse(want)
		}
		if !slices.Equal(out, want) {
			t.Errorf("order%s: %v", order, out)
		}
	}
}

func TestTopNIsSorted(t *testing.T) { bubble.Test(t, testTopNIsSorted) }

func testTopNIsSorted(t *testing.T) {
	f := newFixture(t)
	if got, want := f.run("SELECT a, id FROM t ORDER BY a DESC, id LIMIT 3 OFFSET 1"), []string{"9,19", "9,29", "9,39"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLimitStopsEarly(t *testing.T) { bubble.Test(t, testLimitStopsEarly) }

func testLimitStopsEarly(t *testing.T) {
	f := newFixture(t)
	f.w.ChunkBytes = 1
	next := f.count("next")
	if got := f.run("SELECT id FROM t LIMIT 2"); len(got) != 2 {
		t.Errorf("got %v", got)
	}
	// The limit is pushed down, so each partition sends about one chunk after its first.
	if next.Load() > 8 {
		t.Errorf("%d chunks were requested", next.Load())
	}
	if n := f.w.Cursors(); n != 0 {
		t.Errorf("%d cursors are open", n)
	}
}

// TestScanBackpressure checks that a scan prefetches at most one chunk per partition for a slow client, and that a query can be
// closed before its last row.
func TestScanBackpressure(t *testing.T) { bubble.Test(t, testScanBackpressure) }

func testScanBackpressure(t *testing.T) {
	f := newFixture(t)
	f.w.ChunkBytes = 1
	calls := f.count("read", "next")
	e, err := f.start(context.Background(), "SELECT id, a FROM t")
	if err != nil {
		t.Fatal(err)
	}
	if _, ok, err := e.Next(context.Background()); !ok {
		t.Fatal(err)
	}
	e.Close() // waits for in-flight reads
	if calls.Load() > 4+1 {
		t.Errorf("%d chunks were requested for one row", calls.Load())
	}
	if n := f.w.Cursors(); n != 0 {
		t.Errorf("%d cursors are open", n)
	}
	e.Close()
}

func TestWorkMem(t *testing.T) { bubble.Test(t, testWorkMem) }

func testWorkMem(t *testing.T) {
	f := newFixture(t)
	f.s.WorkMem = 2000
	for sql, want := range map[string]string{
		"SELECT a, id FROM t ORDER BY a, id":         pgerror.OutOfMemory,
		"SELECT a, id FROM t ORDER BY a, id LIMIT 5": "",
		"SELECT DISTINCT id FROM t":                  pgerror.OutOfMemory,
		"SELECT DISTINCT a FROM t":                   "",
		"SELECT id, count(*) FROM t GROUP BY id":     pgerror.OutOfMemory,
		"SELECT count(DISTINCT id) FROM t":           pgerror.OutOfMemory,
		"SELECT sum(a) FROM t":                       "",
		"SELECT id FROM t":                           "",
	} {
		_, _, err := f.rows(context.Background(), sql)
		if code(err) != want {
			t.Errorf("%s: %v, want %q", sql, err, want)
		}
		if e := pgerror.As(err); e != nil && !strings.Contains(e.Detail, "work_mem") {
			t.Errorf("%s: the error does not name the setting: %+v", sql, e)
		}
		if n := f.w.Cursors(); n != 0 {
			t.Errorf("%s: %d cursors are open", sql, n)
		}
	}
}

// TestStatementsUseTransactionMemoryLimit checks that inserted rows and RETURNING results are bounded by the
// transaction memory limit, regardless of work_mem.
func TestStatementsUseTransactionMemoryLimit(t *testing.T) {
	bubble.Test(t, testStatementsUseTransactionMemoryLimit)
}

func testStatementsUseTransactionMemoryLimit(t *testing.T) {
	f := newFixture(t, func(cfg *execute.Config, _ *execute.Dependencies) { cfg.TransactionBytes = 80 << 10 })
	f.s.WorkMem = 1000
	f.run("CREATE TABLE s (id int PRIMARY KEY, a text)")
	f.run("INSERT INTO s SELECT g, 'x' FROM generate_series(1, 200) AS g RETURNING id")
	for _, sql := range []string{
		"INSERT INTO d SELECT id, a FROM t", // the values kept for the placement policy take extra memory
		"INSERT INTO s SELECT g, 'x' FROM generate_series(201, 500) AS g",
		"INSERT INTO s SELECT g, repeat('x', 1000) FROM generate_series(201, 300) AS g",
		"UPDATE s SET a = 'y' RETURNING repeat(a, 1000)",
	} {
		tx := f.x.Begin(txn.Options{})
		_, err := f.startIn(context.Background(), sql, tx)
		tx.Rollback()
		if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded || !strings.Contains(e.Hint, "limits.transaction") {
			t.Errorf("%s: %v does not name the relevant setting", sql, err)
		}
	}
	if n := len(f.w.IDs(f.w.Catalog().Relation("public", "d").ID)) + len(f.w.IDs(f.w.Catalog().Relation("public", "s").ID)); n != 200 {
		t.Errorf("got %d objects, want 200: rejected statements left objects behind", n)
	}
}

func TestLostCursor(t *testing.T) { bubble.Test(t, testLostCursor) }

func testLostCursor(t *testing.T) {
	f := newFixture(t)
	f.w.ChunkBytes = 1
	lost := pgerror.New(pgerror.SerializationFailure, "the read was interrupted")
	f.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "next" {
			return lost
		}
		return nil
	})
	_, _, err := f.rows(context.Background(), "SELECT DISTINCT a FROM t ORDER BY a")
	if !errors.Is(err, routing.ErrRestart) {
		t.Errorf("before the first row: %v, want ErrRestart", err)
	}
	_, _, err = f.rows(context.Background(), "SELECT id FROM t")
	if errors.Is(err, routing.ErrRestart) || code(err) != pgerror.SerializationFailure {
		t.Errorf("after rows: %v, want 40001", err)
	}
}

// TestScanReturnsNoRowsUntilAllPartitionsRespond makes one partition fail after the others have responded. The scan must not have returned a
// row yet, so that the statement can be restarted.
func TestScanReturnsNoRowsUntilAllPartitionsRespond(t *testing.T) {
	bubble.Test(t, testScanReturnsNoRowsUntilAllPartitionsRespond)
}

func testScanReturnsNoRowsUntilAllPartitionsRespond(t *testing.T) {
	for _, sql := range []string{"SELECT a FROM t", "SELECT id FROM t ORDER BY id"} {
		f := newFixture(t)
		var answers atomic.Int64
		others := make(chan struct{})
		f.w.SetHook(func(step string, p object.PartitionID) error {
			switch {
			case step == "answered" && answers.Add(1) == 3:
				close(others)
			case step == "read" && p == 3:
				<-others
				return pgerror.New(pgerror.SerializationFailure, "the snapshot is gone")
			}
			return nil
		})
		f.w.ChunkBytes = 1
		out, _, err := f.rows(context.Background(), sql)
		if !errors.Is(err, routing.ErrRestart) || len(out) > 0 {
			t.Errorf("%s: %d rows, and %v, want ErrRestart", sql, len(out), err)
		}
		if n := f.w.Cursors(); n != 0 {
			t.Errorf("%s: %d cursors are open", sql, n)
		}
		f.w.SetHook(nil)
		if n := len(f.run(sql)); n != 200 {
			t.Errorf("%s: %d rows", sql, n)
		}
	}
}

// TestDescriptorMissing reads from and writes to a partition that lacks the table's descriptor. The executor must
// install the descriptor and must not reuse a snapshot taken before that. If the install request gets no response,
// the statement fails with ErrRestart.
func TestDescriptorMissing(t *testing.T) { bubble.Test(t, testDescriptorMissing) }

func testDescriptorMissing(t *testing.T) {
	const part = 2
	f := newFixture(t)
	table := f.w.Catalog().Relation("public", "t")
	for _, sql := range []string{
		"SELECT a FROM t", "SELECT a FROM t WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10)",
		"UPDATE t SET a = a", "UPDATE t SET a = a WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10)",
	} {
		f.w.ForgetDescriptor(part, table.ID)
		f.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "install" {
				return pgerror.New(pgerror.StatementCompletionUnknown, "no answer")
			}
			return nil
		})
		if _, _, err := f.rows(context.Background(), sql); !errors.Is(err, routing.ErrRestart) || code(err) != pgerror.SerializationFailure {
			t.Errorf("%s: %v, want ErrRestart", sql, err)
		}
		installs := f.count("install")
		_, _, err := f.rows(context.Background(), sql)
		if errors.Is(err, routing.ErrRestart) { // retry with a new snapshot
			_, _, err = f.rows(context.Background(), sql)
		}
		if err != nil || installs.Load() != 1 {
			t.Errorf("%s: %v, after the descriptor was sent %d times", sql, err, installs.Load())
		}
		f.w.SetHook(nil)
	}
}

func TestCancelDuringScan(t *testing.T) { bubble.Test(t, testCancelDuringScan) }

func testCancelDuringScan(t *testing.T) {
	f := newFixture(t)
	f.w.ChunkBytes = 1
	e, err := f.start(context.Background(), "SELECT id FROM t")
	if err != nil {
		t.Fatal(err)
	}
	if _, ok, err := e.Next(context.Background()); !ok {
		t.Fatal(err)
	}
	cause := pgerror.New(pgerror.QueryCanceled, "cancelled")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	for err = nil; err == nil; {
		_, _, err = e.Next(ctx) // buffered rows may still be returned
	}
	if !errors.Is(err, cause) {
		t.Errorf("error is %v", err)
	}
	e.Close()
	if n := f.w.Cursors(); n != 0 {
		t.Errorf("%d cursors are open", n)
	}
}

func TestPolicyResultIsValidated(t *testing.T) { bubble.Test(t, testPolicyResultIsValidated) }

func testPolicyResultIsValidated(t *testing.T) {
	for name, choose := range map[string]func(routing.PlacementRequest) ([]object.PartitionID, error){
		"error":   func(routing.PlacementRequest) ([]object.PartitionID, error) { return nil, errors.New("crashed") },
		"too few": func(routing.PlacementRequest) ([]object.PartitionID, error) { return []object.PartitionID{1}, nil },
		"unknown partition": func(r routing.PlacementRequest) ([]object.PartitionID, error) {
			return make([]object.PartitionID, len(r.Rows)), nil
		},
	} {
		f := newFixture(t)
		calls := 0
		f.w.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) { calls++; return choose(r) }
		f.run("INSERT INTO d VALUES (1, 1), (2, 2), (3, 3)")
		if calls != 1 {
			t.Errorf("%s: the policy was called %d times for one statement", name, calls)
		}
		table := f.w.Catalog().Relation("public", "d")
		for _, id := range f.w.IDs(table.ID) {
			if at := f.w.Where(id); len(at) != 1 || at[0] != f.w.Catalog().Home(table, id).Partition {
				t.Errorf("%s: the object is in %v, not in its home partition", name, at)
			}
		}
	}
}

// alwaysWrongPartition rejects every request with WrongPartition while its on field is set.
type alwaysWrongPartition struct {
	memcluster.Indirect
	on bool
}

func wrongPartitionRejection(id object.ID) *command.Rejection {
	return &command.Rejection{Reason: command.WrongPartition, Objects: []command.Redirect{{ID: id}}}
}

func (s *alwaysWrongPartition) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	if s.on {
		return &command.ReadChunk{Rejection: wrongPartitionRejection(r.Targets[0].ID)}, nil
	}
	return s.Partitions.Read(ctx, p, r)
}

func (s *alwaysWrongPartition) Write(ctx context.Context, p object.PartitionID, w *command.Write) (*command.Result, error) {
	if s.on {
		return &command.Result{Rejection: wrongPartitionRejection(w.Targets[0].ID)}, nil
	}
	return s.Partitions.Write(ctx, p, w)
}

func TestRedirectRoundsAreBounded(t *testing.T) { bubble.Test(t, testRedirectRoundsAreBounded) }

func testRedirectRoundsAreBounded(t *testing.T) {
	s := &alwaysWrongPartition{}
	f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) { s.Partitions, d.Partitions = d.Partitions, s })
	s.on = true
	for _, sql := range []string{"SELECT a FROM t WHERE id = 1", "UPDATE t SET a = 1 WHERE id = 1", "INSERT INTO t VALUES (999, 1)", "INSERT INTO d VALUES (1, 1)"} {
		_, _, err := f.rows(context.Background(), sql)
		if code(err) != pgerror.SerializationFailure {
			t.Errorf("%s: %v, want 40001", sql, err)
		}
	}
}

// TestDuplicateKeysWithinInsert checks that duplicate keys within one INSERT are detected, whether or not the rows arrive in key
// order.
func TestDuplicateKeysWithinInsert(t *testing.T) { bubble.Test(t, testDuplicateKeysWithinInsert) }

func testDuplicateKeysWithinInsert(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE s (id int PRIMARY KEY)")
	for _, ids := range []string{"1,1", "1,2,3,1", "1,2,3,3", "3,1,1", "1,4,2,5,2", "1,4,2,5,5", "1,4,2,5,4"} {
		rows := "SELECT unnest(ARRAY[" + ids + "])"
		if _, _, err := f.rows(context.Background(), "INSERT INTO s "+rows); code(err) != pgerror.UniqueViolation {
			t.Errorf("%s: %v, want 23505", ids, err)
		}
		f.run("INSERT INTO s " + rows + " ON CONFLICT DO NOTHING")
		f.run("DELETE FROM s")
	}
	f.run("INSERT INTO s SELECT unnest(ARRAY[1,4,2,5,3,6])")
	if n := len(f.w.IDs(f.w.Catalog().Relation("public", "s").ID)); n != 6 {
		t.Errorf("%d rows, want 6", n)
	}
}

// watched records the MaxStaleness of each read request.
type watched struct {
	txn.Partitions
	staleness []int64
}

func (w *watched) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	w.staleness = append(w.staleness, r.MaxStaleness)
	return w.Partitions.Read(ctx, p, r)
}

func TestStaleReads(t *testing.T) { bubble.Test(t, testStaleReads) }

func testStaleReads(t *testing.T) {
	var w *watched
	f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) {
		w = &watched{Partitions: memcluster.Indirect{Partitions: d.Partitions}}
		d.Partitions = w
	})
	f.run("SELECT a FROM t WHERE id = 1")
	f.s.MaxStaleness = 3 * time.Second
	f.run("SELECT a FROM t WHERE id = 1")
	if !slices.Equal(w.staleness, []int64{0, 3000}) {
		t.Errorf("asked with %v", w.staleness)
	}
}

// batches records the size of each move request. It calls cancel, if set, after the second request.
type batches struct {
	move.Mover
	sizes  []int
	cancel func()
}

func (b *batches) Move(ctx context.Context, r catalog.MoveRequest) ([]catalog.MoveResult, error) {
	out, err := b.Mover.Move(ctx, r)
	if b.sizes = append(b.sizes, len(r.IDs)); len(b.sizes) == 2 && b.cancel != nil {
		b.cancel()
	}
	return out, err
}

func TestMoveInBatches(t *testing.T) { bubble.Test(t, testMoveInBatches) }

func testMoveInBatches(t *testing.T) {
	var b *batches
	f := newFixture(t, func(_ *execute.Config, d *execute.Dependencies) { b = &batches{Mover: d.Mover}; d.Mover = b })
	f.s.MoveRate = 20
	ctx, cancel := context.WithCancelCause(context.Background())
	b.cancel = func() { cancel(pgerror.New(pgerror.QueryCanceled, "cancelled")) }
	_, _, err := f.rows(ctx, "MOVE t WHERE a < 9 AND _partition <> 1 TO PARTITION 1")
	if code(err) != pgerror.QueryCanceled || !strings.Contains(pgerror.As(err).Detail, "40 objects were moved") {
		t.Errorf("error is %+v", err)
	}
	if !slices.Equal(b.sizes, []int{20, 20}) {
		t.Errorf("batches of %v", b.sizes)
	}
	if got := f.run("SELECT count(*), sum(id) FROM t"); got[0] != "200,20100" {
		t.Errorf("after the move: %v", got)
	}
}

// TestManyKeys looks up more keys than fit in one read request.
func TestManyKeys(t *testing.T) { bubble.Test(t, testManyKeys) }

func testManyKeys(t *testing.T) {
	f := newFixture(t)
	f.run("INSERT INTO d SELECT g, 1 FROM generate_series(1, 40000) AS g")
	keys := make([]string, 40000)
	for i := range keys {
		keys[i] = fmt.Sprint(i + 1)
	}
	reads := f.count("read")
	if got := f.run("SELECT count(*), sum(a) FROM d WHERE id = ANY('{" + strings.Join(keys, ",") + "}')"); got[0] != "40000,40000" {
		t.Errorf("got %v", got)
	}
	if reads.Load() != 8 {
		t.Errorf("%d reads", reads.Load())
	}
}

func TestInsertSelect(t *testing.T) { bubble.Test(t, testInsertSelect) }

func testInsertSelect(t *testing.T) {
	f := newFixture(t)
	f.run("INSERT INTO d SELECT id, a + 1 FROM t WHERE id <= 5")
	if got := f.run("SELECT id, a FROM d ORDER BY id"); !slices.Equal(got, []string{"1,2", "2,3", "3,4", "4,5", "5,6"}) {
		t.Errorf("got %v", got)
	}
}

func TestSeries(t *testing.T) { bubble.Test(t, testSeries) }

func testSeries(t *testing.T) {
	f := newFixture(t)
	for sql, want := range map[string]string{
		"SELECT * FROM generate_series(1, 3)":                                     "1 2 3",
		"SELECT * FROM generate_series(3, 1, -1)":                                 "3 2 1",
		"SELECT * FROM generate_series(5, 1)":                                     "",
		"SELECT * FROM generate_series(1, NULL::int)":                             "",
		"SELECT * FROM generate_series(9223372036854775806, 9223372036854775807)": "9223372036854775806 9223372036854775807",
		"SELECT * FROM unnest(ARRAY[4, 5])":                                       "4 5",
	} {
		if got := strings.Join(f.run(sql), " "); got != want {
			t.Errorf("%s: %q, want %q", sql, got, want)
		}
	}
	if _, _, err := f.rows(context.Background(), "SELECT * FROM generate_series(1, 2, 0)"); code(err) != pgerror.InvalidParameterValue {
		t.Errorf("step 0: %v", err)
	}
	out, _, err := f.rows(context.Background(), "SELECT * FROM generate_series(timestamp '2026-01-30', timestamp '2026-03-30', interval '1 month')")
	if err != nil || len(out) != 3 {
		t.Errorf("timestamps: %v %v", out, err)
	}
}

// Concurrent callers of NextValue never get the same value.
func TestNextValues(t *testing.T) { bubble.Test(t, testNextValues) }

func testNextValues(t *testing.T) {
	f := newFixture(t)
	name := catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: "s", Sequence: catalog.NewSequence(datum.Int8)}
	if err := f.w.ChangeDefinitions(context.Background(), catalog.DefinitionChange{Set: []catalog.Definition{name}}); err != nil {
		t.Fatal(err)
	}
	sequence := f.w.Catalog().Definitions.Get(f.w.Catalog().DefinitionOIDs.Get(name.FullName()))
	values := make(chan int64, 1000)
	for range 10 {
		go func() {
			for range 100 {
				v, err := f.x.NextValue(context.Background(), nil, &stmt.Settings{}, sequence)
				if err != nil {
					v = -1
				}
				values <- v
			}
		}()
	}
	seen := make(map[int64]bool)
	for range 1000 {
		v := <-values
		if v <= 0 || seen[v] {
			t.Fatalf("value %d was returned twice, or the call failed", v)
		}
		seen[v] = true
	}
}

func TestMicros(t *testing.T) {
	if got := datum.Micros(time.Date(2000, 1, 1, 0, 0, 1, 0, time.UTC)); got != 1e6 {
		t.Errorf("got %d", got)
	}
}
