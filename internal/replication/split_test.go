package replication

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// In these tests, state machine 20 leaves Raft group 7 for Raft group 8, and state machine 7 stays.
const (
	leavingMachine object.StateMachineID = 20
	childGroup     object.RaftGroupID    = 8
)

var testSplit = Split{Child: childGroup, Machines: []object.StateMachineID{leavingMachine}}

func (r *replica) split(t *testing.T) error {
	return r.group.Split(t.Context(), r.group.Role().Term, testSplit)
}

func (c *testCluster) mustSplit(t *testing.T) {
	t.Helper()
	poll.Until(t, "split", func() bool { return c.leader().split(t) == nil })
}

// startChild waits until a node knows of the split, and starts its replica of the child.
func (c *testCluster) startChild(r *replica) *Machine {
	c.t.Helper()
	poll.Until(c.t, "split on "+string(r.id), func() bool { return r.group.HasSplit(childGroup) })
	return c.startChildNow(r)
}

func (c *testCluster) startChildNow(r *replica) *Machine {
	c.t.Helper()
	g, err := r.host.Start(RaftGroupConfig{ID: childGroup, Member: r.member, Machine: func(object.StateMachineID) (StateMachine, error) {
		return new(counters), nil
	}})
	if err != nil {
		c.t.Fatal(err)
	}
	m, err := g.Machine(leavingMachine)
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

// startChildren starts the child on all running nodes.
func (c *testCluster) startChildren() (children []*Machine) {
	for _, id := range c.peers {
		if r := c.replicas[id]; r.host != nil {
			children = append(children, c.startChild(r))
		}
	}
	return children
}

// addToChild executes a command in the child, and checks the result and that all given replicas reach it.
func (c *testCluster) addToChild(children []*Machine, command string, want int64) {
	c.t.Helper()
	poll.Until(c.t, "write in the child", func() bool {
		for _, m := range children {
			result, err := m.Propose(c.t.Context(), []byte(command))
			if errors.As(err, new(*transport.NotLeader)) {
				continue
			}
			if err == nil && result != want { // after any other error, the check below decides
				c.t.Fatalf("%q returned %v, want %d", command, result, want)
			}
			return true
		}
		return false
	})
	for _, m := range children {
		poll.Until(c.t, fmt.Sprintf("value %d in the child on %s", want, m.host.self), func() bool {
			value, err := m.sm.(*counters).read("x")
			return err == nil && value == want
		})
	}
}

// hasLeavingData reports whether the parent's space on a node still has keys of the state machine that has left it.
func (r *replica) hasLeavingData(t *testing.T) (found bool) {
	snap, err := r.group.RaftGroup.space.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	if err := snap.ForEach(func(key, _ []byte) error { found = found || key[0] == byte(leavingMachine); return nil }); err != nil {
		t.Fatal(err)
	}
	return found
}

func TestSplit(t *testing.T) { bubble.Test(t, testSplitRaftGroup) }

func testSplitRaftGroup(t *testing.T) {
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) { cfg.Timing.Heartbeat = time.Hour }) // no election by timeout
	leader := c.replicas["a"]
	elect(t, leader.group.RaftGroup)
	c.add("x 1")
	c.addTo(leavingMachine, "x 5")
	old, _ := leader.machineOf(t, leavingMachine)
	before := leader.group.Status()
	c.net.breakStreams(0, 0, 0)
	c.mustSplit(t)
	children := c.startChildren()
	c.addToChild(children, "x 1", 6)
	if s := children[0].Status(); !s.Role.Leading || s.Role.Term <= before.Role.Term || s.FirstIndex <= before.LastIndex {
		t.Errorf("the child does not continue the parent's log under its leader: %+v after %+v", s, before)
	}
	if c.net.breaksLeft() != 3 {
		t.Error("a replica has asked for a state transfer")
	}

	// These proposals follow the split in the parent's log.
	_, proposeErr := old.Propose(t.Context(), []byte("x 100"))
	_, checksumErr := old.TakeChecksum(t.Context())
	_, openErr := leader.group.Machine(leavingMachine)
	both, err := leader.group.EnqueueSingleEntry(CurrentTerm, []AddressedCommand{{7, []byte("x 100")}, {leavingMachine, []byte("x 100")}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, bothErr := both.Result(t.Context())
	nothing := func() error { return nil }
	for i, err := range []error{proposeErr, checksumErr, openErr, bothErr, old.Read(t.Context(), nothing), old.ReadStale(time.Hour, nothing)} {
		if !errors.Is(err, ErrMoved) {
			t.Errorf("use %d of the state machine in the parent returned %v", i, err)
		}
	}
	if got := c.add("x 1"); got != 2 || old.IsLeader() {
		t.Errorf("the parent's counter is %d", got)
	}
	c.mustSplit(t) // a repetition has no effect
	c.addToChild(children, "x 1", 7)
	if err := leader.group.Split(t.Context(), before.Role.Term, Split{Child: 9, Machines: testSplit.Machines}); err == nil {
		t.Error("a state machine has left the Raft group twice")
	}
	c.equal()
}

// A split entry that reaches the log in a later term has no effect, because that term's leader has not prepared for it.
func TestSplitOfEarlierTermIsIgnored(t *testing.T) { bubble.Test(t, testSplitOfEarlierTermIsIgnored) }

func testSplitOfEarlierTermIsIgnored(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.addTo(leavingMachine, "x 5")
	g := c.leader().group
	text, _ := json.Marshal(splitEntry{Split: testSplit, Term: g.Role().Term - 1})
	if _, err := g.propose(t.Context(), AddressedCommand{Command: text}, entrySplit); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("the entry returned %v", err)
	}
	if got := c.addTo(leavingMachine, "x 1"); got != 6 {
		t.Errorf("the counter is %d", got)
	}
}

// The followers apply the split and commit a write in the child, while the parent's leader has not applied it. That
// leader must not vouch for the old value in any way.
func TestParentLeaderServesNoStaleReadDuringSplit(t *testing.T) {
	bubble.Test(t, testParentLeaderServesNoStaleReadDuringSplit)
}

func testParentLeaderServesNoStaleReadDuringSplit(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.addTo(leavingMachine, "x 5")
	leader := c.leader()
	old, _ := leader.machineOf(t, leavingMachine)
	nothing := func() error { return nil }
	earlier, err := old.Hold(t.Context(), testHoldLimit, nothing)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	func() {
		leader.group.applier.mu.Lock()
		defer leader.group.applier.mu.Unlock()
		last := leader.lastIndex()
		go func() { done <- leader.split(t) }()
		poll.Until(t, "the split entry", func() bool { return leader.lastIndex() > last })
		if err := leader.group.logs.waitDurable(leader.lastIndex()); err != nil { // normally the applier's job
			t.Fatal(err)
		}
		var children []*Machine
		for _, r := range c.replicas {
			if r != leader {
				children = append(children, c.startChild(r))
			}
		}
		elect(t, children[0].RaftGroup)
		c.addToChild(children, "x 1", 6)

		_, holdErr := old.Hold(t.Context(), testHoldLimit, nothing)
		for i, err := range []error{old.Read(t.Context(), nothing), old.ReadStale(time.Millisecond, nothing), holdErr} {
			if err == nil {
				t.Errorf("read %d succeeded", i)
			}
		}
		if index, _ := leader.group.leaderReadIndex(true); index != 0 || earlier.Release(t.Context()) {
			t.Errorf("a follower read at index %d, or an earlier hold, is valid", index)
		}
		if err := leader.group.Read(t.Context(), nothing); err != nil {
			t.Errorf("a state machine that stays cannot be read: %v", err)
		}
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// All nodes lose power right after the split, some of them between the writes to the two stores.
func TestSplitSurvivesCrash(t *testing.T) { bubble.Test(t, testSplitSurvivesCrash) }

func testSplitSurvivesCrash(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.addTo(leavingMachine, "x 5")

	c.addTo(leavingMachine, "x 1")
	interrupted := c.follower()
	interrupted.host.stored.mu.Lock() // createChild blocks here before it has written anything
	c.mustSplit(t)
	interrupted.host.stored.log = openClosedStore(t)
	interrupted.host.stored.mu.Unlock()
	<-interrupted.group.Done()
	if space, _ := interrupted.state.Space(childGroup); mustMeta(t, space, keyOrigin) == nil {
		t.Fatal("the split was not interrupted between the stores")
	}
	for _, id := range c.peers {
		c.crash(id)
	}
	c.net.breakStreams(0, 0, 0)
	for _, id := range c.peers {
		c.start(id)
	}
	if interrupted.host.StoredMembers()[childGroup] != MemberID(interrupted.id) {
		t.Errorf("the node has the replicas %v", interrupted.host.StoredMembers())
	}
	c.addToChild(c.startChildren(), "x 1", 7)
	if c.net.breaksLeft() != 3 {
		t.Error("a replica has asked for a state transfer")
	}

	for _, id := range c.peers { // the child's log must not be created again
		c.crash(id)
		c.start(id)
	}
	c.addToChild(c.startChildren(), "x 1", 8)
}

func openClosedStore(t *testing.T) *storage.Store {
	store, err := storage.Open("closed", storage.Options{FS: storage.NewMemFS()})
	if err != nil || store.Close() != nil {
		t.Fatal(err)
	}
	return store
}

func mustMeta(t *testing.T, space *storage.Space, key []byte) []byte {
	value, _, err := space.Meta(key)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// A replica that receives the parent's state from after the split discards its outdated copy of the state machine, and
// joins the child empty.
func TestReplicaSkipsSplitBySnapshot(t *testing.T) { bubble.Test(t, testReplicaSkipsSplitBySnapshot) }

func testReplicaSkipsSplitBySnapshot(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) { cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 1<<10, 2 })
	c.addTo(leavingMachine, "x 5")
	behind := c.follower()
	poll.Until(t, "the first write", func() bool { return behind.group.AppliedIndex() >= c.leader().group.AppliedIndex() })
	c.stop(behind.id)
	for range 2 * entriesPerMessage { // the leader keeps resending one message, which must not reach the split
		c.add("x 1")
	}
	c.addTo(leavingMachine, "x 1")
	c.mustSplit(t)
	children := c.startChildren()
	for range 10 {
		c.add("x " + strings.Repeat("p", 1000))
	}
	if err := c.leader().group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}

	var connected atomic.Bool
	c.net.block(func(_, to object.NodeID, _ uint16) bool { return to == behind.id && !connected.Load() })
	c.start(behind.id)
	old, _ := behind.machineOf(t, leavingMachine)
	connected.Store(true)
	poll.Until(t, "the state transfer", func() bool { return behind.group.HasSplit(childGroup) })
	if _, created := behind.host.StoredMembers()[childGroup]; created || behind.hasLeavingData(t) || old.CheckOwned() == nil {
		t.Errorf("the outdated copy is still in use: child created %v, parent %+v", created, behind.group.Status())
	}
	c.addToChild(append(children, c.startChild(behind)), "x 1", 7)
	c.equal()
}

// A node has started an empty replica of the child, and voted in it, before its replica of the parent applies the
// split. The split must not reset that replica.
func TestSplitKeepsExistingChild(t *testing.T) { bubble.Test(t, testSplitKeepsExistingChild) }

func testSplitKeepsExistingChild(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.addTo(leavingMachine, "x 5")
	late := c.follower()
	var children []*Machine
	func() {
		late.group.applier.mu.Lock()
		defer late.group.applier.mu.Unlock()
		c.mustSplit(t)
		for _, r := range c.replicas {
			if r != late {
				children = append(children, c.startChild(r))
			}
		}
		children = append(children, c.startChildNow(late))
		c.addToChild(children, "x 1", 6)
	}()
	poll.Until(t, "the split", func() bool { return late.group.HasSplit(childGroup) })
	if late.hasLeavingData(t) {
		t.Error("the parent has kept its copy")
	}
	c.addToChild(children, "x 1", 7)
}

// A replica that applies a split from before it was a member is no member of the child.
func TestSplitWithoutThisMemberCreatesNoChild(t *testing.T) {
	bubble.Test(t, testSplitWithoutThisMemberCreatesNoChild)
}

func testSplitWithoutThisMemberCreatesNoChild(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.addTo(leavingMachine, "x 5")
	r := c.leader()
	text, _ := json.Marshal(splitEntry{Split: testSplit, Term: r.group.Role().Term, Servers: []storedServer{{ID: "a#1"}}})
	if _, err := r.group.propose(t.Context(), AddressedCommand{Command: text}, entrySplit); err != nil {
		t.Fatal(err)
	}
	if _, created := r.host.StoredMembers()[childGroup]; created || r.hasLeavingData(t) {
		t.Error("the replica has kept the state machine")
	}
}

func TestChildOutlivesParent(t *testing.T) { bubble.Test(t, testChildOutlivesParent) }

func testChildOutlivesParent(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.addTo(leavingMachine, "x 5")
	c.mustSplit(t)
	children, r := c.startChildren(), c.leader()
	if err := r.host.Delete(r.group.RaftGroup); err != nil {
		t.Fatal(err)
	}
	c.addToChild(children, "x 1", 6)
}
