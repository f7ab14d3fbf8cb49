package planner

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// While CREATE UNIQUE INDEX runs, a second run of the build fails and begins to remove the index. A third run revives it, and stops
// before it has excluded the writers that create no entries. The first run must exclude them itself.
func TestBuildOfRevivedIndex(t *testing.T) { bubble.Test(t, testBuildOfRevivedIndex) }

func testBuildOfRevivedIndex(t *testing.T) {
	w, ctx := memcluster.NewDistributed(t, 2), t.Context()
	b := newBackend(t, w, Config{})
	builder, writer := connect(t, b, nil), connect(t, b, nil)
	if err := builder.query(ctx, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)"); err != nil {
		t.Fatal(err)
	}
	table := func() *catalog.Table {
		return w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: "t"})
	}
	step := func(edit func(*catalog.Index)) {
		base := table()
		next := *base
		next.Indexes = slices.Clone(base.Indexes)
		edit(&next.Indexes[slices.IndexFunc(next.Indexes, func(x catalog.Index) bool { return x.Global() })])
		ref := catalog.TableRef{ID: base.ID, Version: base.Version, Name: base.Name}
		if _, err := w.AlterTable(ctx, catalog.TableChange{Base: ref, Table: &next, Keeps: catalog.WriteAccess, OldestWriter: base.Version}); err != nil {
			t.Error(err)
		}
	}
	retire := func(x *catalog.Index) {
		x.Phase = catalog.DeleteOnly
		x.EntriesRevision++
		x.CompatibleRevision = x.EntriesRevision
	}
	revive := func(x *catalog.Index) { x.Phase = "" }
	var raced atomic.Bool
	committed := make(chan error, 1)
	w.SetHook(func(at string, _ object.PartitionID) error {
		if at != "read" || table().BuildsInProgress() == nil || raced.Swap(true) {
			return nil
		}
		step(retire)
		step(revive)
		step(retire) // partitions now reject the first run's entries, so it restarts at once
		if err := writer.query(ctx, "BEGIN; INSERT INTO t VALUES (2, 2)"); err != nil {
			t.Error(err)
		}
		step(revive)
		time.AfterFunc(time.Second, func() { committed <- writer.query(ctx, "COMMIT") })
		return nil
	})
	if err := builder.query(ctx, "CREATE UNIQUE INDEX ON t (v)"); err != nil || !raced.Load() {
		t.Fatalf("the build returned %v, and raced is %t", err, raced.Load())
	}
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
	if err := builder.query(ctx, "INSERT INTO t VALUES (3, 2)"); sqlState(err) != "23505" {
		t.Errorf("a duplicate of the old writer's row returned %v, want 23505", err)
	}
}
