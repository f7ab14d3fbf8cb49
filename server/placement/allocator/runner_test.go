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

// runnerFixture runs a Runner on node a, which leads the only Raft group. That is on the first three nodes. Node c is silent.
type runnerFixture struct {
	*Runner
	stop func()
	log  bytes.Buffer

	mu           sync.Mutex
	snap         *catalog.Snapshot
	term         uint64 // 0 if a does not lead the oracle
	cutOff       bool   // a neither leads nor follows
	failedOnB    []object.RaftGroupID
	beforeUpdate func()
}

func startRunner(nodes string) *runnerFixture {
	c := newTestCluster(nodes, strings.Join(strings.Fields(nodes)[:3], " "))
	f := &runnerFixture{snap: &catalog.Snapshot{Cluster: *c.Cluster, Partitions: c.Partitions}, term: 1}
	f.Runner = NewRunner(Config{
		Catalog: f, Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
		Usage:    func(context.Context) (none catalog.Weights, err error) { return none, nil },
		DiskFull: func(object.NodeID) bool { return false },
		LeadsOracle: func() (uint64, bool) {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.term, f.term != 0
		},
		FollowsOracle: func() (follows bool) {
			f.locked(func() { follows = !f.cutOff })
			return follows
		},
		Probe: func(ctx context.Context, node object.NodeID) (r Report, err error) {
			switch node {
			case "a":
				r.Leads = []Leader{{Node: "a", Term: 2}}
			case "b": // a deposed leader
				f.locked(func() { r = Report{[]Leader{{Node: "b", Term: 1, Progress: "outdated"}}, f.failedOnB} })
			case "c":
				<-ctx.Done()
				err = errors.New("no response")
			}
			return r, err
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

// Leadership of the oracle may follow the clients every half minute.
func TestLeaderChangesDoNotPostponeRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b c d")
		defer f.stop()
		for minute := range uint64(7) {
			if f.repairing() != (minute > 5) {
				t.Fatalf("after %d minutes, repairing is %t", minute, f.repairing())
			}
			f.locked(func() { f.term = 0 })
			time.Sleep(30 * time.Second)
			f.locked(func() { f.term = minute + 2 })
			time.Sleep(30 * time.Second)
		}
	})
}

func TestFailedReplicaIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b d e")
		defer f.stop()
		for _, failed := range [][]object.RaftGroupID{{0}, nil, {0}} { // a restart repairs the replica for a while
			f.locked(func() { f.failedOnB = failed })
			if time.Sleep(4 * time.Minute); f.repairing() {
				t.Fatal("the replica was given up early")
			}
		}
		if time.Sleep(2 * time.Minute); f.Catalog().Cluster.RaftGroups[0].Replica("b").State != catalog.ReplicaRemoving {
			t.Error("the replica is not replaced")
		}
	})
}

// A node that was cut off has not observed the other nodes.
func TestIsolationRestartsTheDeadNodeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startRunner("a b c d")
		defer f.stop()
		time.Sleep(4 * time.Minute)
		f.locked(func() { f.term, f.cutOff = 0, true })
		time.Sleep(time.Minute)
		f.locked(func() { f.term = 2 })
		if _, ok := f.Steps(); ok {
			t.Error("the steps of an earlier term are still shown")
		}
		time.Sleep(4 * time.Minute)
		if f.repairing() {
			t.Fatal("the silence before the isolation was counted")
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
