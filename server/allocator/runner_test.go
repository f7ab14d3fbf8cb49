package allocator

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// runnerFixture runs a Runner on node a, which leads the only Raft group. Node c is silent.
type runnerFixture struct {
	*Runner
	stop func()
	log  bytes.Buffer

	mu           sync.Mutex
	snap         *catalog.Snapshot
	term         uint64 // 0 if a does not lead the oracle
	beforeUpdate func()
}

func startRunner(nodes string) *runnerFixture {
	c := newTestCluster(nodes, "a b c")
	f := &runnerFixture{snap: &catalog.Snapshot{Cluster: *c.Cluster, Partitions: c.Partitions}, term: 1}
	f.Runner = NewRunner(Config{
		Catalog: f, Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
		LeadsOracle: func() (uint64, bool) {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.term, f.term != 0
		},
		Probe: func(ctx context.Context, node object.NodeID) ([]Leader, error) {
			switch node {
			case "a":
				return []Leader{{Node: "a", Term: 2}}, nil
			case "b": // a deposed leader
				return []Leader{{Node: "b", Term: 1, Progress: "outdated"}}, nil
			case "c":
				<-ctx.Done()
				return nil, errors.New("no response")
			}
			return nil, nil
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f.Run(ctx) })
	f.stop = func() { cancel(); running.Wait() }
	return f
}

func (f *runnerFixture) Catalog() *catalog.Snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.snap
}

func (f *runnerFixture) UpdateCluster(_ context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	f.mu.Lock()
	if f.beforeUpdate != nil {
		f.beforeUpdate()
	}
	f.mu.Unlock()
	snap := *f.Catalog()
	next := snap.Cluster.Clone()
	if err := edit(&snap, next); err != nil {
		return err
	}
	snap.Cluster = *next
	f.locked(func() { f.snap = &snap })
	return nil
}

func (f *runnerFixture) locked(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *runnerFixture) repairing() bool { return f.Catalog().Cluster.RaftGroups[0].Busy() }

func TestNewLeaderRestartsTheDeadNodeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b c d")
		defer f.stop()
		time.Sleep(4 * time.Minute)
		f.locked(func() { f.term++ })
		if _, ok := f.Steps(); ok {
			t.Error("the steps of an earlier term are still shown")
		}
		time.Sleep(4 * time.Minute)
		if f.repairing() {
			t.Fatal("the silence of an earlier term was counted")
		}
		time.Sleep(70 * time.Second)
		steps, _ := f.Steps()
		if !f.repairing() || len(steps) != 1 || steps[0].State != Running || steps[0].Detail != "" || f.Started()[MoveReplica] != 1 {
			t.Errorf("the steps are %+v", steps)
		}
	})
}

func TestDeposedLeaderStartsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b c d")
		defer f.stop()
		f.locked(func() { f.beforeUpdate = func() { f.term = 0 } })
		time.Sleep(time.Hour)
		if _, ok := f.Steps(); ok || f.repairing() {
			t.Error("the allocator still runs")
		}
	})
}

func TestBlockedStepIsLoggedOnceAndKeepsItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b c")
		time.Sleep(time.Hour)
		f.stop()
		if steps, _ := f.Steps(); len(steps) != 1 || steps[0].State != Blocked || time.Since(steps[0].Since).Round(time.Minute) != 55*time.Minute {
			t.Errorf("the steps are %+v", steps)
		}
		if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "add a node") {
			t.Errorf("logged: %s", log)
		}
	})
}

func TestLiveness(t *testing.T) {
	var tracker livenessTracker
	at := func(second int64) time.Time { return time.Unix(1000+second, 0) }
	for _, round := range []struct {
		second    int64
		responded bool
		want      Liveness
	}{
		{0, false, Liveness{false, at(0)}},
		{1, true, Liveness{true, at(1)}},
		{5, false, Liveness{true, at(1)}}, // a short silence does not count
		{6, true, Liveness{true, at(1)}},
		{11, false, Liveness{false, at(6)}},
		{20, false, Liveness{false, at(6)}},
		{400, false, Liveness{false, at(400)}}, // the observer was suspended
	} {
		if got := tracker.observe(at(round.second), map[object.NodeID]bool{"a": round.responded})["a"]; got != round.want {
			t.Errorf("second %d: got %+v, want %+v", round.second, got, round.want)
		}
	}
}
