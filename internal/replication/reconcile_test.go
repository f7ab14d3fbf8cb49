package replication

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func openStores(t testing.TB, stateDisk, logDisk *storagetest.Disk) (state, log *storage.Store) {
	t.Helper()
	state, stateErr := storage.Open("state", storage.Options{FS: stateDisk.FS()})
	log, logErr := storage.Open("log", storage.Options{FS: logDisk.FS(), ForLog: true})
	if err := errors.Join(stateErr, logErr); err != nil {
		t.Fatal(err)
	}
	return state, log
}

// TestReconcile combines copies of a single node's log store and state store that were taken at different times.
func TestReconcile(t *testing.T) { bubble.Test(t, testReconcile) }

func testReconcile(t *testing.T) {
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) { cfg.Limits.TrailingEntries = 30 })
	r := c.replicas["a"]
	disks := map[int]*storagetest.Disk{0: storagetest.NewDisk()} // keyed by the value of x
	for x := 1; x <= 100; x++ {
		c.add("x 1")
		if x == 10 || x == 20 || x == 90 || x == 100 {
			if err := r.group.Compact(t.Context()); err != nil {
				t.Fatal(err)
			}
			disks[x] = r.disk.Copy()
		}
	}
	c.stop("a")
	for name, test := range map[string]struct {
		state, log int
		gaps       bool
		want       int64
		wantGaps   bool
		wantErr    string
	}{
		"nothing is lost":                     {state: 100, log: 100, want: 100},
		"log has lost its end":                {state: 100, log: 90, want: 100},
		"log is lost":                         {state: 100, log: 0, want: 100},
		"log reaches back to the state":       {state: 90, log: 100, want: 100},
		"log does not reach back":             {state: 10, log: 100, want: 10},
		"complete log rebuilds lost state":    {state: 0, log: 20, want: 20},
		"complete log rebuilds damaged state": {state: 10, log: 20, gaps: true, want: 20},
		"damaged state stays":                 {state: 100, log: 100, gaps: true, want: 100, wantGaps: true},
		"nothing is left":                     {state: 0, log: 100, wantErr: "the state is lost"},
	} {
		t.Log(name)
		r.disk, r.logDisk = disks[test.state].Copy(), disks[test.log].Copy()
		state, log := openStores(t, r.disk, r.logDisk)
		groups, err := Reconcile(ReconcileConfig{State: state, Log: log, StateHasGaps: test.gaps, SoleMember: func(object.RaftGroupID) MemberID { return r.group.Member() }})
		if err := errors.Join(state.Close(), log.Close()); err != nil {
			t.Fatal(err)
		}
		if test.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), test.wantErr) {
				t.Errorf("got %v, want %q", err, test.wantErr)
			}
			continue
		}
		if err != nil || len(groups) != 1 || groups[0].StateHasGaps != test.wantGaps {
			t.Fatalf("%+v, %v", groups, err)
		}
		for restarts := range int64(2) {
			c.start("a")
			if got := c.add("x 1") - 1 - restarts; got != test.want {
				t.Errorf("x is %d, want %d", got, test.want)
			}
			c.stop("a")
		}
	}
}

// Two of three replicas have a damaged state store that cannot be rebuilt from their truncated logs. The third
// replica has all the data.
func TestReconcileEmptiesAReplicaThatHasPeers(t *testing.T) {
	bubble.Test(t, testReconcileEmptiesAReplicaThatHasPeers)
}

func testReconcileEmptiesAReplicaThatHasPeers(t *testing.T) {
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) { cfg.Limits.TrailingEntries = 1 })
	for range 20 {
		c.add("x 1")
	}
	c.equal()
	for _, id := range c.peers {
		if err := c.replicas[id].group.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range c.peers {
		c.stop(id)
	}
	for _, id := range []object.NodeID{"b", "c"} {
		state, log := openStores(t, c.replicas[id].disk, c.replicas[id].disk)
		groups, err := Reconcile(ReconcileConfig{State: state, Log: log, StateHasGaps: true})
		if err := errors.Join(err, state.Close(), log.Close()); err != nil || len(groups) != 1 || groups[0].LastIndex != 0 {
			t.Fatalf("%+v, %v", groups, err)
		}
		if members := c.start(id).group.Members(); len(members) != 0 {
			t.Errorf("the empty replica bootstrapped a Raft group of %+v", members)
		}
	}
	c.start("a")
	if got := c.add("x 1"); got != 21 {
		t.Errorf("x is %d, want 21", got)
	}
	c.equal()
}

// A cluster has shrunk to a node that was not a founder, which then loses its log store.
func TestReconcileLaterMember(t *testing.T) { bubble.Test(t, testReconcileLaterMember) }

func testReconcileLaterMember(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	r := c.join("b#1")
	c.converge("b")
	c.add("x 1")
	c.stop("a")
	c.stop("b")
	r.logDisk = storagetest.NewDisk()
	state, log := openStores(t, r.disk, r.logDisk)
	_, err := Reconcile(ReconcileConfig{State: state, Log: log, SoleMember: func(object.RaftGroupID) MemberID { return "b#1" }})
	if err := errors.Join(err, state.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
	c.start("b")
	if got := c.add("x 1"); got != 2 {
		t.Errorf("x is %d", got)
	}
}

// A copy of the log has entries that a later leader has replaced, and the state has applied the replacements.
func TestReconcileDiscardsSupersededEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStableLeaderCluster(t, nil)
		c.add("x 1")
		deposed := c.leader()
		if err := deposed.group.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.net.split(deposed.id, true)
		for range 20 {
			_ = deposed.group.raft.Barrier(0)
		}
		time.Sleep(time.Millisecond)
		oldLog, oldLast := deposed.disk.Copy(), deposed.lastIndex()
		c.leader(deposed.id)
		c.net.split(deposed.id, false)
		poll.Until(t, "the end of the old term", func() bool { return !deposed.group.IsLeader() })
		c.add("x 1")
		c.equal()
		c.stop(deposed.id)
		applied := deposed.group.AppliedIndex()
		if applied >= oldLast {
			t.Fatalf("the state is at %d, which is not within the old log up to %d", applied, oldLast)
		}

		deposed.logDisk = oldLog
		state, log := openStores(t, deposed.disk, oldLog)
		groups, err := Reconcile(ReconcileConfig{State: state, Log: log})
		if err := errors.Join(err, state.Close(), log.Close()); err != nil || len(groups) != 1 || groups[0].LastIndex != applied || groups[0].LogKept {
			t.Fatalf("got %+v, %v; want no log after the applied index %d", groups, err, applied)
		}
		c.start(deposed.id)
		c.add("x 1")
		c.equal()
	})
}
