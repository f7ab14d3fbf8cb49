package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// loseAcknowledgedWrite commits "lost 1" on nodes a and b. It then restarts b from an older copy of its disk,
// together with c, which never received the write. Node a is left stopped.
func loseAcknowledgedWrite(t *testing.T, config func(object.NodeID, *Config), stop func(*testCluster)) *testCluster {
	c := newStableLeaderCluster(t, config)
	c.add("x 1")
	c.equal()
	c.stop("c")
	old := c.replicas["b"].disk.Copy()
	c.add("lost 1")
	stop(c)
	c.stop("b")
	c.replicas["b"].disk = old
	c.start("b")
	c.start("c")
	if got := c.get("lost"); got != 0 {
		t.Fatalf("the write is not lost: %d", got)
	}
	return c
}

// wantConflict starts node a, and expects it to stop without changing its data.
func wantConflict(t *testing.T, c *testCluster) {
	t.Helper()
	a := c.start("a")
	_, lastBefore, _ := a.group.logs.extent()
	poll.Until(t, "conflict", func() bool { return a.group.Err() != nil })
	if !errors.As(a.group.Err(), new(*ConflictError)) {
		t.Fatalf("the replica stopped with %v", a.group.Err())
	}
	if _, last, _ := a.group.logs.extent(); last != lastBefore {
		t.Errorf("the log ended at %d and now ends at %d", lastBefore, last)
	}
	if got, err := a.machine.read("later"); got != 0 || err != nil {
		t.Errorf("the replica applied the conflicting history: %d, %v", got, err)
	}
	if members := c.leader("a").group.Members(); members[0].Conflict == nil || members[1].Conflict != nil {
		t.Errorf("the leader reports %+v", members)
	}
	c.add("x 1") // the majority continues
}

func TestLogConflictStopsReplicaWithCommittedWrite(t *testing.T) {
	bubble.Test(t, testLogConflictStopsReplicaWithCommittedWrite)
}

func testLogConflictStopsReplicaWithCommittedWrite(t *testing.T) {
	c := loseAcknowledgedWrite(t, nil, func(c *testCluster) { c.stop("a") })
	c.add("later 1")
	wantConflict(t, c)
	if got, err := c.replicas["a"].machine.read("lost"); got != 1 || err != nil {
		t.Errorf("the replica has lost the write: %d, %v", got, err)
	}
}

// The leader has truncated the conflicting entries from its log, so it would send a snapshot instead.
func TestConflictAfterLogTruncation(t *testing.T) { bubble.Test(t, testConflictAfterLogTruncation) }

func testConflictAfterLogTruncation(t *testing.T) {
	c := loseAcknowledgedWrite(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingEntries = 10<<10, 1
	}, func(c *testCluster) { c.stop("a") })
	for range 30 {
		c.add("later " + strings.Repeat("p", 1000))
	}
	leader := c.leader()
	if err := leader.group.Compact(t.Context()); err != nil || leader.group.Status().FirstIndex < 20 {
		t.Fatalf("the log is not truncated: %v", err)
	}
	wantConflict(t, c)
}

// After a kill, the state lacks the write, and only the attempts file shows that it was committed.
func TestConflictAfterKill(t *testing.T) { bubble.Test(t, testConflictAfterKill) }

func testConflictAfterKill(t *testing.T) {
	attempts, err := OpenApplyAttempts(t.TempDir() + "/attempts")
	if err != nil {
		t.Fatal(err)
	}
	c := loseAcknowledgedWrite(t, func(id object.NodeID, cfg *Config) {
		if id == "a" {
			cfg.Attempts = attempts
		}
	}, func(c *testCluster) { c.crash("a") })
	c.add("later 1")
	wantConflict(t, c)
}

// A follower that is merely lagging must not be reported as conflicting. Its newest committed entry may be in the
// leader's log, in the leader's term history, or in a term history that the leader received with a snapshot.
func TestLaggingReplicaReportsNoConflict(t *testing.T) {
	bubble.Test(t, testLaggingReplicaReportsNoConflict)
}

func testLaggingReplicaReportsNoConflict(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingEntries = 10<<10, 1
	})
	for round := range 3 {
		c.add("x 1")
		c.equal()
		behind := c.follower()
		c.stop(behind.id)
		for i := range 30 {
			c.add(fmt.Sprintf("y%d %s", i, strings.Repeat("p", 1000)))
			if i == 10 {
				_ = c.leader().group.TransferLeadership(t.Context(), "")
			}
		}
		if err := c.leader().group.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		behind = c.start(behind.id)
		c.equal()
		if err := c.leader().group.TransferLeadership(t.Context(), behind.id); err != nil {
			t.Logf("round %d: %v", round, err)
		}
	}
}

// Two leaders of the same term can be elected if a voter forgets its vote.
func TestConflictWithinSameTerm(t *testing.T) { bubble.Test(t, testConflictWithinSameTerm) }

func testConflictWithinSameTerm(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.add("x 1")
	g := c.leader().group
	own, err := g.newestCommitted()
	if err != nil || own.appended == 0 {
		t.Fatalf("%+v, %v", own, err)
	}
	for id, want := range map[entryID]bool{
		own: true, {}: true, {own.index, own.term, 0}: true,
		{own.index, own.term, own.appended + 1}: false, {own.index, own.term + 1, 0}: false, {own.index + 1, own.term, 0}: false,
	} {
		if got, err := g.contains(id); got != want || err != nil {
			t.Errorf("contains(%+v) = %t, %v", id, got, err)
		}
	}
}

func TestUnadmittedNodeDoesNotParticipate(t *testing.T) {
	bubble.Test(t, testUnadmittedNodeDoesNotParticipate)
}

func testUnadmittedNodeDoesNotParticipate(t *testing.T) {
	rejected := errors.New("not admitted")
	c := newTestCluster(t, 3, func(id object.NodeID, cfg *Config) {
		if id == "c" {
			cfg.Admit = func(object.NodeID) error { return rejected }
		}
	})
	c.add("x 1")
	outsider := c.replicas["c"].group
	if status := outsider.Status(); status.LastIndex > 1 || status.Role.Leader != "" {
		t.Errorf("the node has received entries: %+v", status)
	}
	if _, err := outsider.transport.call(raft.ServerID("a"), methodCommitted, testHeartbeat, startMessage(7, 0)); !errors.Is(err, rejected) {
		t.Errorf("an outgoing message gave %v", err)
	}
}

// The log store is restored from an old copy while the state store is current.
func TestStateAheadOfLogIsReportedAsDamage(t *testing.T) {
	bubble.Test(t, testStateAheadOfLogIsReportedAsDamage)
}

func testStateAheadOfLogIsReportedAsDamage(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.add("x 1")
	r := c.replicas["a"]
	old := r.disk.Copy()
	c.add("x 1")
	c.stop("a")
	if err := startOn(t, c, r.disk, old); err == nil || !strings.Contains(err.Error(), "but its log ends at") {
		t.Errorf("got %v", err)
	}
}

func startOn(t *testing.T, c *testCluster, stateDisk, logDisk *storagetest.Disk) error {
	t.Helper()
	state, log := openStores(t, stateDisk, logDisk)
	h, err := NewHost(Config{Network: c.net.node("a"), State: state, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	_, err = start(h, RaftGroupConfig{ID: 7, Peers: c.peers}, new(counters), nil)
	if err := errors.Join(h.Close(), state.Close(), log.Close()); err != nil {
		t.Error(err)
	}
	return err
}

// A leader that has been deposed lacks the entries that its successor has committed. That is not a conflict.
func TestDeposedLeaderReportsNoConflict(t *testing.T) {
	bubble.Test(t, testDeposedLeaderReportsNoConflict)
}

func testDeposedLeaderReportsNoConflict(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	old := c.leader()
	c.net.block(func(from, to object.NodeID, method uint16) bool {
		return (from == old.id || to == old.id) && method != methodCommitted && method != methodConflict
	})
	next := c.leader(old.id)
	c.add("x 1")
	if err := old.group.checkHistory(MemberID(next.id), 0xffff); !errors.As(err, new(*ConflictError)) { // a term with no cached result
		t.Fatalf("the check gave %v", err)
	}
	for _, member := range old.group.Members() {
		if member.Conflict != nil {
			t.Errorf("the deposed leader reports that %v", member.Conflict)
		}
	}
	if err := next.group.Err(); err != nil {
		t.Errorf("the new leader has stopped: %v", err)
	}
}

// An old copy of a sole voter elects itself in a term that the Raft group has reached at a later index.
func TestHistoryContainsOnlyEntriesWithinTheirTerm(t *testing.T) {
	history := appendU64(nil, 10, 2, 20, 3, 20, 3, 30, 5)
	for id, want := range map[entryID]bool{
		{index: 1, term: 2}: true, {index: 11, term: 3}: true, {index: 20, term: 3}: true, {index: 30, term: 5}: true,
		{index: 10, term: 3}: false, {index: 21, term: 3}: false, {index: 25, term: 4}: false, {index: 1, term: 1}: false,
	} {
		if got := historyContains(history, false, id); got != want {
			t.Errorf("%+v: got %t", id, got)
		}
	}
	if !historyContains(history, true, entryID{index: 1, term: 1}) {
		t.Error("an entry that is older than a truncated history is missing")
	}
}
