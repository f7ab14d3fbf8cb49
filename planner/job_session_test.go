package planner

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// If a node fails while it builds a unique index or a foreign key, another node resumes the build. It drops the
// index or constraint if the rows violate it.
func TestOrphanedBuildsAreResumed(t *testing.T) { bubble.Test(t, testOrphanedBuildsAreResumed) }

func testOrphanedBuildsAreResumed(t *testing.T) {
	w, ctx := memcluster.NewDistributed(t, 2), context.Background()
	b := newBackend(t, w, Config{})
	c := connect(t, b, nil)
	exec := func(sql string) {
		t.Helper()
		if err := c.query(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	table := func() *catalog.Table { return w.Catalog().Relation("public", "t") }
	exec("CREATE TABLE t (id int PRIMARY KEY, a int, b int, c int REFERENCES t)")
	exec("INSERT INTO t VALUES (1, 1, 1, 1), (2, 2, 1, 1)")
	next := *table()
	for i, name := range []string{"good", "wrong"} {
		next.Indexes = append(next.Indexes, catalog.Index{Name: name, Method: "btree", Unique: true, Building: true, Reads: []int{i + 1},
			Keys: []catalog.IndexKey{{Column: i + 1, Type: next.Columns[i+1].Type}}})
	}
	key := next.ForeignKeys[0]
	key.Building = true
	next.ForeignKeys = []catalog.ForeignKey{key}
	if _, err := w.AlterTable(ctx, catalog.TableChange{Base: catalog.TableRef{ID: next.ID, Version: next.Version, Name: "t"}, Table: &next}); err != nil {
		t.Fatal(err)
	}
	stopping, stop := context.WithCancel(ctx) // the first node that resumes the builds stops, and must leave them to the next
	defer stop()
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "snapshot" {
			stop()
		}
		return nil
	})
	b.jobs.Run(stopping, func() bool { return true })
	defer runJobs(b)()
	time.Sleep(9 * time.Second)
	if n := len(table().BuildsInProgress()); n != 3 {
		t.Fatalf("%d builds are unfinished; none should be resumed while its session may just have started", n)
	}
	time.Sleep(5 * time.Second)
	if x := table().Indexes; len(table().BuildsInProgress()) != 0 || len(x) != 1 || x[0].Name != "good" || len(table().ForeignKeys) != 1 {
		t.Errorf("indexes are %+v, foreign keys %+v", x, table().ForeignKeys)
	}
	if err := c.query(ctx, "INSERT INTO t VALUES (3, 2)"); sqlState(err) != "23505" {
		t.Errorf("a duplicate: %v", err)
	}
}

// If a table was replaced by an empty one in the meantime, its builds resume on the replacement.
func TestOrphanedBuildsResumeAfterTruncate(t *testing.T) {
	bubble.Test(t, testOrphanedBuildsResumeAfterTruncate)
}

func testOrphanedBuildsResumeAfterTruncate(t *testing.T) {
	j, ctx := newJobs(t, "READ COMMITTED"), context.Background()
	c := j.connect()
	c.do(t, "ALTER TABLE job ADD FOREIGN KEY (queue) REFERENCES queue NOT VALID, ADD FOREIGN KEY (n) REFERENCES queue NOT VALID")
	table := func() *catalog.Table { return j.world.Catalog().Relation("public", "job") }
	next := *table()
	next.ForeignKeys = slices.Clone(next.ForeignKeys)
	for i := range next.ForeignKeys {
		next.ForeignKeys[i].Building, next.ForeignKeys[i].NotValid = true, false
	}
	if _, err := j.world.AlterTable(ctx, catalog.TableChange{Base: catalog.TableRef{ID: next.ID, Version: next.Version, Name: "job"}, Table: &next}); err != nil {
		t.Fatal(err)
	}
	var emptied atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "snapshot" && emptied.CompareAndSwap(false, true) {
			c.do(t, "TRUNCATE job")
		}
		return nil
	})
	defer runJobs(j.backend)()
	time.Sleep(24 * time.Second)
	if keys := table().ForeignKeys; !emptied.Load() || len(keys) != 2 || len(table().BuildsInProgress()) != 0 {
		t.Errorf("truncated: %v, foreign keys: %+v", emptied.Load(), keys)
	}
}

// A panic in a resumed build fails the build, and does not crash the node.
func TestPanicInResumedBuild(t *testing.T) { bubble.Test(t, testPanicInResumedBuild) }

func testPanicInResumedBuild(t *testing.T) {
	j, ctx := newJobs(t, "READ COMMITTED"), context.Background()
	j.connect().do(t, "ALTER TABLE job ADD FOREIGN KEY (queue) REFERENCES queue NOT VALID")
	table := j.world.Catalog().Relation("public", "job")
	var panicked atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		// The first panic fails the build. The second occurs during the rollback, on the caller's goroutine.
		if step == "snapshot" || step == "refresh" && panicked.Load() {
			panicked.Store(true)
			panic("a bug")
		}
		return nil
	})
	build := func(ctx context.Context, s jobs.Session) error {
		return s.Execute(ctx, &plan.Plan{Tag: "ALTER TABLE", Tables: []*catalog.Table{table}, Root: &plan.AlterTable{
			Spec: catalog.TableChange{Base: catalog.TableRef{ID: table.ID, Version: table.Version}}, NoOp: true, Validate: []object.OID{table.ForeignKeys[0].OID},
		}})
	}
	if err := j.backend.jobs.Sessions.RunInternal(ctx, 0, "", build); sqlState(err) != "XX000" {
		t.Errorf("the error is %v", err)
	}
}

// The NOT NULL of a new primary key is not visible until the key is built. A node that resumed the build could not
// roll it back, and another session could rely on it.
func TestAddedKeyLeavesNothingToResume(t *testing.T) {
	bubble.Test(t, testAddedKeyLeavesNothingToResume)
}

func testAddedKeyLeavesNothingToResume(t *testing.T) {
	w, ctx := memcluster.NewDistributed(t, 2), context.Background()
	c := connect(t, newBackend(t, w, Config{}), nil)
	if err := c.query(ctx, "CREATE TABLE t (a int); INSERT INTO t VALUES (1), (1)"); err != nil {
		t.Fatal(err)
	}
	var seen atomic.Bool
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "snapshot" && w.Catalog().Relation("public", "t").Columns[0].NotNull {
			seen.Store(true)
		}
		return nil
	})
	if err := c.query(ctx, "ALTER TABLE t ADD PRIMARY KEY (a) DEFERRABLE"); sqlState(err) != "23505" || seen.Load() {
		t.Errorf("the error is %v, NOT NULL was seen: %v", err, seen.Load())
	}
}

// A resumed build calls the index's functions as the table's owner, although its session belongs to a superuser.
func TestResumedBuildRunsAsOwner(t *testing.T) { bubble.Test(t, testResumedBuildRunsAsOwner) }

func testResumedBuildRunsAsOwner(t *testing.T) {
	w, ctx := memcluster.NewDistributed(t, 2), t.Context()
	s := openRunAsSession(t, w)
	s.must("GRANT CREATE ON SCHEMA public TO ada", "COMMIT", "SET ROLE ada",
		`CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN ASSERT current_user = 'ada'; RETURN (SELECT $1); END$$`,
		"CREATE TABLE t (id int PRIMARY KEY, n int)", "CREATE UNIQUE INDEX ON t (f(n))", "INSERT INTO t VALUES (1, 1), (2, 2)")
	next := *w.Catalog().Relation("public", "t")
	x := next.Indexes[0]
	next.Indexes = append(slices.Clip(next.Indexes),
		catalog.Index{Name: "orphan", Method: "btree", Unique: true, Building: true, Reads: x.Reads, Keys: x.Keys})
	if _, err := w.AlterTable(ctx, catalog.TableChange{Base: catalog.TableRef{ID: next.ID, Version: next.Version, Name: "t"}, Table: &next}); err != nil {
		t.Fatal(err)
	}
	defer runJobs(s.backend)()
	time.Sleep(14 * time.Second)
	if x := w.Catalog().Relation("public", "t").Indexes; len(x) != 2 || x[1].Building {
		t.Errorf("indexes are %+v", x)
	}
}

// runJobs runs the registry of a backend until stop is called.
func runJobs(b *Backend) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { b.jobs.Run(ctx, func() bool { return true }) })
	return func() { cancel(); running.Wait() }
}
