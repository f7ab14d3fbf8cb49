package registry

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/builtin"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
)

// fakeCatalog is a catalog that tests can modify directly.
type fakeCatalog struct {
	mu      sync.Mutex // guards the fields below
	snap    catalog.Snapshot
	changed chan struct{}
}

func (c *fakeCatalog) Catalog() *catalog.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	snap := c.snap
	return &snap
}

func (c *fakeCatalog) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *fakeCatalog) Refresh(context.Context) error { return nil }

// change publishes a new snapshot, modified by f. It clones the partitions, because other goroutines may
// still be reading the previous snapshot.
func (c *fakeCatalog) change(f func(next *catalog.Snapshot)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.snap.Version++
	c.snap.Partitions = slices.Clone(c.snap.Partitions)
	f(&c.snap)
	close(c.changed)
	c.changed = make(chan struct{})
}

// policies replaces the catalog's placement policies with list. Policies without a version get the new catalog
// version.
func (c *fakeCatalog) policies(list ...catalog.PlacementPolicy) {
	c.change(func(next *catalog.Snapshot) {
		for i := range list {
			if list[i].Version == 0 {
				list[i].Version = next.Version
			}
		}
		next.Policies = list
	})
}

// fixture is a Registry together with its fake dependencies.
type fixture struct {
	*Registry
	t       testing.TB
	catalog *fakeCatalog
	dir     string
	load    []placement.Partition
	where   map[object.ID]object.PartitionID
}

// program installs a test plugin with the given version and returns its file name.
func (f *fixture) program(version string) string {
	f.t.Helper()
	return filepath.Base(hosttest.InstallPlugin(f.t, f.dir, version))
}

func newFixture(t testing.TB, change func(*Config)) *fixture {
	t.Helper()
	f := &fixture{t: t, dir: t.TempDir(), catalog: &fakeCatalog{changed: make(chan struct{})}}
	f.catalog.snap = catalog.Snapshot{
		Version: 1, Partitions: []catalog.Partition{{ID: 1}, {ID: 2}, {ID: 3}},
	}
	sockets := filepath.Join(t.TempDir(), "s")
	cfg := Config{Dir: f.dir, CallTimeout: 30 * time.Second, StartTimeout: time.Minute, Backoff: 10 * time.Millisecond}
	if change != nil {
		change(&cfg)
	}
	programs, err := host.New(host.Config{
		Dir: f.dir, SocketDir: sockets, CallTimeout: cfg.CallTimeout, StartTimeout: cfg.StartTimeout, HealthTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Registry = New(cfg, Dependencies{
		BuiltIn: append(builtin.Policies(), &policy{name: "local", version: "1"}), Host: programs, Catalog: f.catalog,
		PartitionStats: func() []placement.Partition { return f.load },
		LocateGroups: func(_ context.Context, groups []object.ID) ([]object.PartitionID, error) {
			parts := make([]object.PartitionID, len(groups))
			for i, id := range groups {
				parts[i] = f.where[id]
			}
			return parts, nil
		},
	})
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(sockets); !os.IsNotExist(err) {
			t.Errorf("the socket directory was left behind: %v", err)
		}
	})
	return f
}

// table returns a table that is placed by the named placement policy.
func table(policy string, change func(*catalog.Table)) *catalog.Table {
	t := &catalog.Table{
		ID: 7, Version: 1, Name: "t", PrimaryKey: []int{0},
		Columns:   []catalog.Column{{Name: "id", Type: datum.Int4}, {Name: "country", Type: datum.Text}},
		Placement: catalog.Placement{Policy: policy, IsPlugin: policy == "remote"},
	}
	if change != nil {
		change(t)
	}
	return t
}

// request returns a placement request with one row for each home partition.
func request(t *catalog.Table, hint string, homes ...object.PartitionID) routing.PlacementRequest {
	r := routing.PlacementRequest{Table: t, Hint: hint, Homes: homes}
	for i := range homes {
		r.Rows = append(r.Rows, []datum.Datum{datum.NewInt(int64(i)), datum.NewText("de")})
	}
	return r
}

// status returns a placement policy's row of ssmr.policies, or the zero value if there is no such policy.
func (f *fixture) status(name string) status.PlacementPolicy {
	for _, s := range f.Statuses() {
		if s.Name == name {
			return s
		}
	}
	return status.PlacementPolicy{}
}
