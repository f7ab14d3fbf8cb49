package replication

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// checkErased fails unless a node has no trace of a replica but its tombstone.
func checkErased(t *testing.T, r *replica, member MemberID) {
	t.Helper()
	for _, store := range []*storage.Store{r.state, r.log} {
		if groups, err := store.RaftGroups(); err != nil || len(groups) > 0 {
			t.Errorf("a store has keys of Raft groups %v: %v", groups, err)
		}
	}
	if stored := r.host.StoredMembers(); len(stored) > 0 || r.host.RaftGroup(7) != nil || r.host.Machine(7) != nil {
		t.Errorf("the host still has the replica: %v", stored)
	}
	for _, m := range []MemberID{member, MemberID(r.id)} {
		if _, err := start(r.host, RaftGroupConfig{ID: 7, Member: m}, new(counters), nil); !errors.Is(err, ErrDeleted) {
			t.Errorf("starting %q gave %v", m, err)
		}
	}
}

// A node deletes a replica and gets a new one of the same Raft group, twice.
func TestDeleteAndAddAgain(t *testing.T) { bubble.Test(t, testDeleteAndAddAgain) }

func testDeleteAndAddAgain(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	r := c.replicas["c"]
	for i, next := range memberIDs("c#1 c#2") {
		c.add("x 1")
		if _, err := start(r.host, RaftGroupConfig{ID: 7, Member: next}, new(counters), nil); err == nil {
			t.Fatalf("%q started beside its predecessor", next)
		}
		c.converge("a", "b")
		if err := r.host.Delete(r.group.RaftGroup); err != nil {
			t.Fatal(err)
		}
		checkErased(t, r, r.group.Member())
		var err error
		r.member, r.machine = next, new(counters)
		if r.group, err = start(r.host, RaftGroupConfig{ID: 7, Member: next}, r.machine, nil); err != nil {
			t.Fatal(err)
		}
		if last := r.group.Status().LastIndex; last != 0 {
			t.Errorf("the new replica has a log up to %d", last)
		}
		c.converge("a", "b", "c")
		c.equal()
		if got, err := r.machine.read("x"); got != int64(i+1) || err != nil {
			t.Errorf("x is %d, %v", got, err)
		}
	}
	c.crash("c")
	if stored := c.start("c").host.StoredMembers(); len(stored) != 1 || stored[7] != "c#2" {
		t.Errorf("stored members: %v", stored)
	}
	c.equal()
}

// A founder crashes just after it has stored the tombstone. It must neither keep the data nor found the Raft group again.
func TestDeletionFinishesAfterCrash(t *testing.T) { bubble.Test(t, testDeletionFinishesAfterCrash) }

func testDeletionFinishesAfterCrash(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.add("x 1")
	r := c.replicas["a"]
	if err := errors.Join(r.group.Compact(t.Context()), r.host.stored.put(storedReplica{Group: 7, Member: "a", Deleted: true, HasData: true})); err != nil {
		t.Fatal(err)
	}
	c.crash("a")
	r.state, r.log = openStores(t, r.disk, r.disk)
	var err error
	if r.host, err = NewHost(Config{Network: c.net.node("a"), State: r.state, Log: r.log}); err != nil {
		t.Fatal(err)
	}
	checkErased(t, r, "a")
	g, err := start(r.host, RaftGroupConfig{ID: 7, Member: "a#1", Peers: c.peers}, new(counters), nil)
	if err != nil || len(g.Members()) > 0 {
		t.Errorf("the Raft group was founded again: %v", err)
	}
}
