package autobackup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// world is a cluster whose nodes have an hourly schedule. The time of a synctest bubble starts at a full hour.
type world struct {
	t         *testing.T
	url       backup.URL
	retention time.Duration
	began     time.Time

	mu       sync.Mutex
	id       string
	empty    bool
	status   state.BackupStatus
	duration time.Duration // of a backup
	failure  error
	cut      map[object.NodeID]bool // nodes that cannot reach the oracle
	cutAfter bool                   // the next node that completes a backup is cut off
	sessions sync.Map               // node -> application_name
	running  int
	starts   []time.Duration // since began, in whole minutes
}

func newWorld(t *testing.T) *world {
	url, err := backup.ParseURL("file://" + t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &world{t: t, url: url, id: "c1", began: time.Now(), duration: 5 * time.Minute, cut: map[object.NodeID]bool{}}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// start starts the schedulers of the named nodes, and returns a function that shuts them down.
func (w *world) start(names ...object.NodeID) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	for _, name := range names {
		hourly := func(t time.Time) time.Time { return t.Truncate(time.Hour).Add(time.Hour) }
		cfg := Config{Node: name, URL: w.url, Next: hourly, Retention: w.retention, Logger: slog.New(slog.DiscardHandler)}
		n := node{world: w, name: name}
		runner := &jobs.Runner{Kinds: []jobs.Kind{Schedule(cfg, n, n)}, Sessions: n, Logger: cfg.Logger}
		running.Go(func() { runner.Run(ctx, nil) })
	}
	stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(stop)
	return stop
}

func (w *world) sleepUntil(minute time.Duration) {
	time.Sleep(time.Until(w.began.Add(minute * time.Minute)))
	synctest.Wait()
}

// want checks the minutes at which backups were started, and the number of backups in the destination.
func (w *world) want(stored int, starts ...time.Duration) {
	w.t.Helper()
	dest, _ := backup.Open(w.url)
	list, err := dest.List(w.t.Context())
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || len(list) != stored || !slices.Equal(w.starts, starts) {
		w.t.Errorf("backups started at %d and %d are stored (%v); want %d and %d", w.starts, len(list), err, starts, stored)
	}
}

// node implements Cluster, Oracle and the sessions of jobs.
type node struct {
	jobs.Session
	*world
	name object.NodeID
}

func (n node) ID() string    { return n.id }
func (n node) IsEmpty() bool { return n.empty }

func (n node) RunInternal(ctx context.Context, _ object.OID, application string, work func(context.Context, jobs.Session) error) error {
	n.sessions.Store(n.name, application)
	defer n.sessions.Delete(n.name)
	return work(ctx, n)
}

func (n node) Activity(context.Context) (list []pgcatalog.Activity, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other, application := range n.sessions.Range {
		if !n.cut[other.(object.NodeID)] && !n.cut[n.name] {
			list = append(list, pgcatalog.Activity{User: catalog.Bootstrap().Name, Application: application.(string)})
		}
	}
	return list, nil
}

// Query takes a backup.
func (n node) Query(ctx context.Context, _ string) (err error) {
	n.locked(func() {
		n.starts, err = append(n.starts, time.Since(n.began)/time.Minute), n.failure
		if n.running++; n.running > 1 {
			n.t.Error("two backups run at once")
		}
	})
	defer n.locked(func() { n.running-- })
	if err != nil {
		return err
	}
	dest, _ := backup.Open(n.url)
	w, err := dest.Create(ctx, backup.Source{Cluster: n.id}, time.Now)
	if err != nil {
		return err
	}
	defer w.Abort(ctx)
	backoff.Sleep(ctx, n.duration)
	_, err = w.Commit(ctx, nil)
	n.locked(func() { n.cut[n.name], n.cutAfter = n.cut[n.name] || n.cutAfter, false })
	return err
}

func (n node) BackupStatus() state.BackupStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

func (n node) SwapBackupStatus(_ context.Context, next state.BackupStatus) (state.BackupStatus, error) {
	time.Sleep(time.Millisecond) // lets other nodes read the same version
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[n.name] {
		return state.BackupStatus{}, errors.New("unreachable")
	}
	if next.Version == n.status.Version+1 {
		n.status = next
	}
	return n.status, nil
}

func TestOneNodeRunsEachBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.retention = 90 * time.Minute
		w.start("a", "b", "c")
		w.sleepUntil(250)
		w.want(2, 60, 120, 180, 240)
	})
}

func TestRestartNeitherRepeatsNorSkips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		stop := w.start("a", "b")
		w.sleepUntil(62)
		stop() // during the backup
		stop = w.start("a", "b")
		w.sleepUntil(70)
		stop()
		w.url, _ = backup.ParseURL("file://" + t.TempDir()) // as if each node had its own directory
		stop = w.start("c")
		w.sleepUntil(100)
		stop()
		w.sleepUntil(270)
		w.start("a", "b")
		w.sleepUntil(290)
		w.want(1, 60, 62, 270)
	})
}

func TestTakeoverAfterTheRunnerIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start("a", "b", "c")
		w.sleepUntil(62)
		time.Sleep(25 * time.Second)
		w.locked(func() { w.cut[w.status.Runner] = true })
		w.sleepUntil(100)
		w.want(1, 60, 63)
	})
}

func TestUnrecordedBackupIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.cutAfter = true
		w.start("a", "b")
		w.sleepUntil(100)
		w.want(1, 60)
		if status := (node{world: w}).BackupStatus(); status.LastSuccess == 0 || status.Runner != "" {
			t.Errorf("status: %+v", status)
		}
	})
}

func TestFailuresAreRetriedAndRemoveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.retention = time.Minute
		w.start("a", "b")
		w.sleepUntil(100)
		w.locked(func() { w.failure = errors.New("disk full") })
		w.sleepUntil(130)
		w.want(1, 60, 120, 121, 123, 127)
		w.locked(func() { w.failure = nil })
		w.sleepUntil(170)
		w.want(1, 60, 120, 121, 123, 127, 135)
	})
}

// TestEmptyClusterAndUnusualBackups covers the backups of another cluster that the search for the latest backup of a
// whole cluster does not return.
func TestEmptyClusterAndUnusualBackups(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, dir := newWorld(t), t.TempDir()
			w.url, _ = backup.ParseURL("file://" + dir)
			dest, _ := backup.Open(w.url)
			other, err := dest.Create(t.Context(), backup.Source{Cluster: "other", Database: "shop"}, time.Now)
			if err == nil {
				_, err = other.Commit(t.Context(), nil)
			}
			if err == nil && damaged {
				err = os.Truncate(filepath.Join(dir, other.ID(), "manifest.json"), 10)
			}
			if err != nil {
				t.Fatal(err)
			}
			w.empty = true
			w.start("a")
			w.sleepUntil(70)
			if list, err := dest.List(t.Context()); err != nil || len(list) != 1 {
				t.Errorf("damaged=%t: the destination has the backups %v: %v", damaged, list, err)
			}
		})
	}
}

func TestEmptyClusterDoesNotSupersedeAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.retention = time.Minute
		stop := w.start("a")
		w.sleepUntil(70)
		stop()
		w.id, w.empty, w.status = "c2", true, state.BackupStatus{}
		stop = w.start("a")
		w.sleepUntil(130)
		stop()
		w.want(1, 60)
		w.empty = false
		w.start("a")
		w.sleepUntil(190)
		w.want(2, 60, 180)
	})
}
