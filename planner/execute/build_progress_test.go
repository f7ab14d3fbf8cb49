package execute_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

type noSessions struct{ jobs.Sessions }

func (noSessions) Activity(context.Context) ([]pgcatalog.Activity, error) { return nil, nil }

// TestBuildReportsProgress checks that a unique index build reports its progress, and that ssmr.jobs lists the build until
// it finishes.
func TestBuildReportsProgress(t *testing.T) { bubble.Test(t, testBuildReportsProgress) }

func testBuildReportsProgress(t *testing.T) {
	f := newFixture(t)
	f.s.Jobs = jobs.New(jobs.Dependencies{Executor: f.x, Catalog: f.w, Sessions: noSessions{}})
	const query = "SELECT count(*), sum(partitions), count(partitions_done) FROM ssmr.jobs WHERE job = 'CREATE INDEX' AND name = 'made' AND table_name = 't'"
	var reported []*pgcatalog.BuildProgress
	var listed []string
	f.s.BuildProgress = func(b *pgcatalog.BuildProgress) {
		if reported = append(reported, b); len(reported) == 1 {
			listed = f.run(query)
		}
	}
	f.run("CREATE UNIQUE INDEX made ON t (a, id)")
	if len(reported) < 3 || reported[len(reported)-1] != nil {
		t.Fatalf("reported %v", reported)
	}
	if last := reported[len(reported)-2]; last.Rows != 200 || last.RowsDone != 200 || last.Command != "CREATE INDEX" || last.Table == 0 || last.Index == 0 {
		t.Errorf("in the end %+v", last)
	}
	if want := []string{"1,4,0"}; !slices.Equal(listed, want) {
		t.Errorf("jobs are %q, not %q", listed, want)
	}
	// The partitions build the local entries of a unique index in the background.
	poll.Equal(t, "the number of jobs", "0", func() (string, error) { return f.run("SELECT count(*) FROM ssmr.jobs")[0], nil })
}

// TestCancelBuildAfterConcurrentSchemaChange checks that canceling a build removes the new index or foreign key, even if the
// table was altered after the build started.
func TestCancelBuildAfterConcurrentSchemaChange(t *testing.T) {
	bubble.Test(t, testCancelBuildAfterConcurrentSchemaChange)
}

func testCancelBuildAfterConcurrentSchemaChange(t *testing.T) {
	for _, sql := range []string{
		"CREATE INDEX made ON t (a)",
		"CREATE UNIQUE INDEX made ON t (a, id)",
		"ALTER TABLE t ADD UNIQUE (a, id)",
		"ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES t",
	} {
		f := newFixture(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var once sync.Once
		f.w.SetHook(func(string, object.PartitionID) error {
			if f.additions("t") > 0 {
				once.Do(func() {
					f.changeTable("t")
					cancel()
				})
			}
			return nil
		})
		if _, _, err := f.rows(ctx, sql); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", sql, err)
		}
		if err := f.w.Refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		if f.additions("t") > 0 {
			t.Errorf("%s: the index or constraint was not removed", sql)
		}
	}
}

// TestFailedBuildWithoutRollback checks that a build fails with 40003 if its index or foreign key could not be removed.
// Another node completes a build that has no session, so any other error would be wrong.
func TestFailedBuildWithoutRollback(t *testing.T) { bubble.Test(t, testFailedBuildWithoutRollback) }

func testFailedBuildWithoutRollback(t *testing.T) {
	for _, c := range []struct {
		sql       string
		completed bool // another session completes the build; otherwise the oracle becomes unreachable
	}{
		{"CREATE INDEX made ON t (a)", false},
		{"CREATE UNIQUE INDEX made ON t (a, id)", false},
		{"CREATE UNIQUE INDEX made ON t (a, id)", true},
		{"ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES t", false},
	} {
		f := newFixture(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var failed atomic.Bool
		f.w.SetHook(func(step string, _ object.PartitionID) error {
			if f.additions("t") > 0 && !failed.Swap(true) {
				if c.completed {
					f.completeIndex("t")
				}
				cancel()
			}
			if step == "refresh" && failed.Load() && !c.completed {
				return pgerror.Unavailable("the oracle")
			}
			return nil
		})
		_, _, err := f.rows(ctx, c.sql)
		if e := pgerror.As(err); f.additions("t") != 1 || e == nil || e.Code != pgerror.StatementCompletionUnknown {
			t.Errorf("%+v: left %d additions and returned %v; want 1 and SQLSTATE 40003", c, f.additions("t"), err)
		}
	}
}

// completeIndex marks the first index of a table as built.
func (f *fixture) completeIndex(name string) {
	next := *f.w.Catalog().Relation("public", name)
	next.Indexes = slices.Clone(next.Indexes)
	next.Indexes[0].Building = false
	change := catalog.TableChange{Base: catalog.TableRef{ID: next.ID, Version: next.Version, Name: name}, Table: &next}
	if _, err := f.w.AlterTable(f.t.Context(), change); err != nil {
		f.t.Error(err)
	}
}

// additions returns the total number of indexes and foreign keys on a table.
func (f *fixture) additions(name string) int {
	t := f.w.Catalog().Relation("public", name)
	return len(t.Indexes) + len(t.ForeignKeys)
}

// TestNewColumnNeedsNoBuild checks that a new column and its constraint are added in one step if no existing row
// can violate the constraint. With two steps, a cancellation between them would leave the column without its
// constraint.
func TestNewColumnNeedsNoBuild(t *testing.T) { bubble.Test(t, testNewColumnNeedsNoBuild) }

func testNewColumnNeedsNoBuild(t *testing.T) {
	f := newFixture(t)
	f.s.BuildProgress = func(*pgcatalog.BuildProgress) { t.Error("a build was started") }
	f.run("ALTER TABLE t ADD code int UNIQUE, ADD parent int REFERENCES t")
	if left := f.w.Catalog().Relation("public", "t").BuildsInProgress(); len(left) > 0 || f.additions("t") != 2 {
		t.Errorf("%v are unfinished, of %d", left, f.additions("t"))
	}
}
