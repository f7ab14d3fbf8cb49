package execute_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// TestBuildReportsProgress checks that a unique index build reports its progress, and that ssmr.jobs lists the build until
// it finishes.
func TestBuildReportsProgress(t *testing.T) {
	f := newFixture(t)
	const jobs = "SELECT count(*), sum(partitions), count(partitions_done) FROM ssmr.jobs WHERE job = 'CREATE INDEX' AND name = 'made' AND table_name = 't'"
	var reported []*pgcatalog.BuildProgress
	var listed []string
	f.s.BuildProgress = func(b *pgcatalog.BuildProgress) {
		if reported = append(reported, b); len(reported) == 1 {
			listed = f.run(jobs)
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
	if left := f.run("SELECT count(*) FROM ssmr.jobs"); left[0] != "0" {
		t.Errorf("%s are left", left)
	}
}

// TestCancelBuildAfterConcurrentSchemaChange checks that canceling a build removes the new index or foreign key, even if the
// table was altered after the build started.
func TestCancelBuildAfterConcurrentSchemaChange(t *testing.T) {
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

// additions returns the total number of indexes and foreign keys on a table.
func (f *fixture) additions(name string) int {
	t := f.w.Catalog().Relation("public", name)
	return len(t.Indexes) + len(t.ForeignKeys)
}

// TestNewColumnNeedsNoBuild checks that a new column and its constraint are added in one step if no existing row
// can violate the constraint. With two steps, a cancellation between them would leave the column without its
// constraint.
func TestNewColumnNeedsNoBuild(t *testing.T) {
	f := newFixture(t)
	f.s.BuildProgress = func(*pgcatalog.BuildProgress) { t.Error("a build was started") }
	f.run("ALTER TABLE t ADD code int UNIQUE, ADD parent int REFERENCES t")
	if left := f.w.Catalog().Relation("public", "t").BuildsInProgress(); len(left) > 0 || f.additions("t") != 2 {
		t.Errorf("%v are unfinished, of %d", left, f.additions("t"))
	}
}
