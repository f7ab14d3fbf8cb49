package upgrade

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

var (
	oldBinary = format.Range{Min: 7, Max: 7}
	newBinary = format.Range{Min: 7, Max: 8}
)

// fakeCluster is the record, the transport and the data directories of a cluster of version 7.
type fakeCluster struct {
	mu      sync.Mutex
	record  catalog.Cluster
	running map[object.NodeID]*Service
	dirs    map[string]int // the version of each data directory
	// beforeRequire and beforeUpdate are called once, before the first request of step 2 and before step 3.
	beforeRequire, beforeUpdate func()
	requireOnce                 sync.Once
}

func newFakeCluster(binaries ...format.Range) *fakeCluster {
	c := &fakeCluster{record: catalog.Cluster{Version: 7}, running: map[object.NodeID]*Service{}, dirs: map[string]int{}}
	for i, binary := range binaries {
		name := string(rune('a' + i))
		c.start(object.NodeID(name), name, binary)
	}
	return c
}

// start runs a binary on a data directory, and makes that directory a member.
func (c *fakeCluster) start(name object.NodeID, dir string, binary format.Range) *Service {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.record.Node(name) == nil {
		c.record.Nodes = append(c.record.Nodes, catalog.Node{Name: name, State: catalog.NodeActive, MinVersion: binary.Min, MaxVersion: binary.Max})
	}
	c.record.Node(name).DataDirID, c.dirs[dir] = dir, max(c.dirs[dir], binary.Min)
	c.running[name] = New(Config{
		Node: name, DataDirID: dir, Supported: binary, Record: c, Transport: c, Logger: slog.New(slog.DiscardHandler),
		RequireVersion: func(version int) error {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.dirs[dir] = max(c.dirs[dir], version)
			return nil
		},
	})
	return c.running[name]
}

func (c *fakeCluster) Catalog() *catalog.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &catalog.Snapshot{Cluster: *c.record.Clone()}
}

func (c *fakeCluster) Changed() <-chan struct{} { return nil }

func (c *fakeCluster) RefreshPlaces(context.Context) error { return nil }

func (c *fakeCluster) UpdateCluster(_ context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	if hook := c.beforeUpdate; hook != nil {
		c.beforeUpdate = nil
		hook()
	}
	next := &c.Catalog().Cluster
	if err := edit(c.Catalog(), next); err != nil {
		return err
	}
	c.record = *next
	return nil
}

func (c *fakeCluster) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (c *fakeCluster) Call(ctx context.Context, to object.NodeID, _ uint16, req []byte) ([]byte, error) {
	if c.beforeRequire != nil && strings.Contains(string(req), "require") {
		c.requireOnce.Do(c.beforeRequire)
	}
	c.mu.Lock()
	s := c.running[to]
	c.mu.Unlock()
	if s != nil {
		return s.handle(ctx, "", req)
	}
	return nil, errors.New("unreachable")
}

func TestFinalize(t *testing.T) {
	const blocked, interrupted = pgerror.ObjectNotInPrerequisiteState, pgerror.StatementCompletionUnknown
	for name, test := range map[string]struct {
		prepare func(c *fakeCluster) // changes the nodes a, b and c, which run the new binary
		code    string
		detail  string
	}{
		"all nodes are upgraded": {prepare: func(*fakeCluster) {}},
		"a node is down":         {func(c *fakeCluster) { delete(c.running, "c") }, blocked, `Node "c" does not respond`},
		"a removed node is down": {prepare: func(c *fakeCluster) {
			delete(c.running, "c")
			c.record.Node("c").State = catalog.NodeRemoved
		}},
		"a node is rolled back and has not reported it": {func(c *fakeCluster) { c.start("b", "b", oldBinary) }, blocked, `Node "b" runs an ssmr-server that supports only format version 7`},
		"the coordinator is old":                        {func(c *fakeCluster) { c.start("a", "a", oldBinary) }, blocked, `Node "a" runs`},
		"a node is rolled back after the check": {func(c *fakeCluster) {
			c.beforeRequire = func() { c.start("b", "b", oldBinary) }
		}, interrupted, `Node "b" runs`},
		"a new binary joins meanwhile":           {prepare: func(c *fakeCluster) { c.beforeUpdate = func() { c.start("d", "d", newBinary) } }},
		"an old binary joins meanwhile":          {func(c *fakeCluster) { c.beforeUpdate = func() { c.start("d", "d", oldBinary) } }, interrupted, `Node "d" runs`},
		"a new binary replaces a node meanwhile": {prepare: func(c *fakeCluster) { c.beforeUpdate = func() { c.start("c", "c2", newBinary) } }},
		"an old binary replaces a node meanwhile": {func(c *fakeCluster) {
			c.beforeUpdate = func() { c.start("c", "c2", oldBinary) }
		}, interrupted, `Node "c" runs`},
	} {
		t.Run(name, func(t *testing.T) {
			c := newFakeCluster(newBinary, newBinary, newBinary)
			test.prepare(c)
			from, to, err := c.running["a"].Finalize(t.Context())
			if test.code != "" {
				if e := pgerror.As(err); e == nil || e.Code != test.code || !strings.Contains(e.Detail, test.detail) || c.record.Version != 7 {
					t.Fatalf("got %#v and version %d, want %s with %q and version 7", err, c.record.Version, test.code, test.detail)
				}
				for dir, version := range c.dirs {
					if test.code == blocked && version != 7 {
						t.Errorf("directory %s can no longer be rolled back", dir)
					}
				}
				return
			}
			if err != nil || from != 7 || to != 8 || c.record.Version != 8 {
				t.Fatalf("got %d, %d, %v; the cluster has version %d", from, to, err, c.record.Version)
			}
			for _, name := range c.record.Members() {
				if dir := c.record.Node(name).DataDirID; c.dirs[dir] != 8 {
					t.Errorf("an old binary can still open directory %s", dir)
				}
			}
			if from, to, err := c.running["b"].Finalize(t.Context()); err != nil || from != 8 || to != 8 {
				t.Errorf("the second time: got %d, %d, %v", from, to, err)
			}
		})
	}
}

func TestAdopt(t *testing.T) {
	c := newFakeCluster()
	if err := c.start("a", "a", newBinary).Adopt(); err != nil || c.dirs["a"] != 7 {
		t.Errorf("before finalization: got %v and the directory version %d", err, c.dirs["a"])
	}
	c.record.Version = 8
	if err := c.start("b", "b", newBinary).Adopt(); err != nil || c.dirs["b"] != 8 {
		t.Errorf("a new node: got %v and the directory version %d", err, c.dirs["b"])
	}
	if err := c.start("c", "c", oldBinary).Follow(t.Context()); err == nil {
		t.Error("an old binary runs in a cluster with a later version")
	}
}

// A cancellation must not suggest that the nodes can still be rolled back.
func TestCanceledFinalizationHasUnknownOutcome(t *testing.T) {
	c := newFakeCluster(newBinary, newBinary, newBinary)
	ctx, cancel := context.WithCancel(t.Context())
	c.beforeRequire = func() { cancel(); delete(c.running, "c") }
	if _, _, err := c.running["a"].Finalize(ctx); pgerror.From(err).Code != pgerror.StatementCompletionUnknown {
		t.Errorf("got %v", err)
	}
}

// A cluster whose version is too old to be served is raised as soon as all of its nodes run, and no further than necessary.
func TestRaiseTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		binary := format.Range{Min: 7, Max: 9}
		c := newFakeCluster(binary, binary, binary)
		a, raised := c.running["a"], make(chan error, 1)
		delete(c.running, "c")
		go func() { raised <- a.RaiseTo(t.Context(), 8) }()
		time.Sleep(time.Minute + time.Millisecond)
		if len(raised) > 0 || c.Catalog().Cluster.Version != 7 || c.dirs["a"] != 7 {
			t.Fatal("the version was raised while a node was down")
		}
		c.start("c", "c", binary)
		if err := <-raised; err != nil || c.record.Version != 8 || c.dirs["c"] != 8 {
			t.Errorf("got %v, and the versions %d of the cluster and %d of a directory; want 8", err, c.record.Version, c.dirs["c"])
		}
	})
}
