package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

func TestMemberIDs(t *testing.T) {
	for _, c := range []struct {
		text                string
		generation, replica uint64
		dirID               string
	}{{"n3", 1, 0, ""}, {"n3#12", 1, 12, ""}, {"n3@2.DIR", 2, 0, "DIR"}, {"n3@3.OTHER#7", 3, 7, "OTHER"}} {
		id := NewMemberID("n3", c.generation, c.dirID, c.replica)
		if string(id) != c.text || id.Node() != "n3" || id.Generation() != c.generation || id.ReplicaID() != c.replica {
			t.Errorf("%q: node %q, generation %d, replica %d", id, id.Node(), id.Generation(), id.ReplicaID())
		}
	}
}

func TestMessagesNameMembers(t *testing.T) {
	message := appendU64(startMessage(9, 8), 77)
	for _, c := range []struct {
		from, to MemberID
		want     error
	}{
		{"a", "b", nil},
		{"a", "b@2.F", nil},
		{"a", "b#4", nil},
		{"a@2.G", "b", nil},
		{"c", "b@2.F", errMalformedMessage}, // claims to be from c, but comes from node a
	} {
		h, rest, err := parseMessageHeader("a", "b", addMemberIDs(message, c.from, c.to))
		if !errors.Is(err, c.want) || err == nil && (h != messageHeader{9, c.from, c.to} || len(rest) != 8) {
			t.Errorf("%+v: %+v, %d bytes, %v", c, h, len(rest), err)
		}
	}
	for n := range 12 {
		if _, _, err := parseMessageHeader("a", "b", addMemberIDs(message, "a", "b@2.F")[:n]); err == nil {
			t.Errorf("%d bytes were accepted as a message", n)
		}
	}
}

func memberIDs(list string) (ids []MemberID) {
	for id := range strings.FieldsSeq(list) {
		ids = append(ids, MemberID(id))
	}
	return ids
}

func TestNextMembershipChange(t *testing.T) {
	for _, c := range []struct {
		members, wanted string // a + marks a voter, and a is the leader
		want            membershipStep
		of              string
	}{
		{"a+ b+ c+", "c b a", changeNone, ""},
		// A node has a new data directory.
		{"a+ b+ c+", "a b c@2.F", changeAdd, "c@2.F"},
		{"a+ b+ c+ c@2.F", "a b c@2.F", changeRemove, "c"},
		{"a+ b+ c@2.F", "a b c@2.F", changePromote, "c@2.F"},
		{"a+ b+ c@2.F c@3.G", "a b c@3.G", changeRemove, "c@2.F"},
		// A replica moves.
		{"a+ b+ c+", "a b d#1", changeAdd, "d#1"},
		{"a+ b+ c+ d#1", "a b d#1", changePromote, "d#1"},
		{"a+ b+ c+ d#1+", "a b d#1", changeRemove, "c"},
		{"a+ b+ c+ d#1", "a b c", changeRemove, "d#1"},
		{"a+ b+ c+ d#1+", "d#1 b c", changeHandOver, "d#1 b c"},
		{"a+ b+ c+ d#1+ e#2", "b d#1 e#2", changeRemove, "c"},
		{"a+ b+ d#1+ e#2", "b d#1 e#2", changePromote, "e#2"},
		{"a+ d#1", "d#1", changePromote, "d#1"},
		// The replication factor changes.
		{"a+", "a b#1 c#2", changeAdd, "b#1 c#2"},
		{"a+ b#1+ c#2", "a b#1 c#2", changePromote, "c#2"},
		{"a+ b+ c+ d+ e+", "b c d", changeRemove, "e"},
	} {
		var configuration raft.Configuration
		for _, m := range strings.Fields(c.members) {
			id, votes := strings.CutSuffix(m, "+")
			s := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id), Suffrage: raft.Nonvoter}
			if votes {
				s.Suffrage = raft.Voter
			}
			configuration.Servers = append(configuration.Servers, s)
		}
		if got, of := nextChange(configuration, memberIDs(c.wanted), "a"); got != c.want || !slices.Equal(of, memberIDs(c.of)) {
			t.Errorf("%s toward %s: %s %q, want %s %q", c.members, c.wanted, got, of, c.want, c.of)
		}
	}
}

func fixedTarget(wanted ...MemberID) Target {
	return Target{Voters: func(context.Context) ([]MemberID, error) { return wanted, nil }}
}

// converge retries until a leader reports that the Raft group consists of the replicas on the given nodes.
func (c *testCluster) converge(nodes ...object.NodeID) {
	c.t.Helper()
	var wanted []MemberID
	for _, id := range nodes {
		wanted = append(wanted, c.replicas[id].group.Member())
	}
	poll.Until(c.t, fmt.Sprint("members ", wanted), func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		leader := c.leader().group
		err := leader.Converge(ctx, fixedTarget(wanted...))
		if err != nil && !errors.As(err, new(*transport.NotLeader)) && !errors.As(err, new(*BlockedError)) {
			c.t.Logf("converge: %v", err)
		}
		if err == nil && (!leader.HasVoters(wanted) || len(leader.Members()) != len(wanted)) {
			c.t.Fatalf("members are %+v, want %v", leader.Members(), wanted)
		}
		return err == nil
	})
}

// join starts an empty replica on a new node.
func (c *testCluster) join(member MemberID) *replica {
	c.t.Helper()
	id := member.Node()
	c.replicas[id] = &replica{id: id, disk: storagetest.NewDisk(), member: member}
	c.t.Cleanup(func() { c.stop(id) })
	return c.start(id)
}

// A Raft group grows from one voter to five and shrinks to another single voter, while a client increments a counter.
func TestMembersGrowAndShrink(t *testing.T) { bubble.Test(t, testMembersGrowAndShrink) }

func testMembersGrowAndShrink(t *testing.T) {
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) {
		cfg.Timing.Heartbeat = 5 * testHeartbeat
		cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes = 1, 1
	})
	c.add("y 1")
	if err := c.leader().group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, m := range memberIDs("b#1 c#2 d#3 e#4") {
		c.join(m)
	}
	var acknowledged, unknown atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer stop()
	client.Go(func() {
		for backoff.Sleep(ctx, time.Millisecond) {
			for _, r := range c.replicas {
				if _, err := r.group.Propose(ctx, []byte("x 1")); err == nil {
					acknowledged.Add(1)
				} else if errors.Is(err, transport.ErrInterrupted) {
					unknown.Add(1)
				}
			}
		}
	})
	for _, nodes := range [][]object.NodeID{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}, {"c", "d", "e"}, {"e"}} {
		c.converge(nodes...)
		if before := acknowledged.Load(); c.get("x") < before {
			t.Fatalf("on %v, x is below %d", nodes, before)
		}
	}
	stop()
	client.Wait()
	if x, least := c.get("x"), acknowledged.Load(); least == 0 || x < least || x > least+unknown.Load() || c.get("y") != 1 {
		t.Errorf("x is %d after %d increments and %d unknown outcomes", x, least, unknown.Load())
	}
	if leader := c.leader(); leader.id != "e" {
		t.Errorf("%s leads", leader.id)
	}
}

// A sole voter elects itself without a timeout, but has the configured timeouts when it gains a voter.
func TestSoleVoterStartsImmediately(t *testing.T) { bubble.Test(t, testSoleVoterStartsImmediately) }

func testSoleVoterStartsImmediately(t *testing.T) {
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) { cfg.Timing.Heartbeat = time.Hour })
	c.add("x 1")
	c.crash("a")
	if got := c.start("a").group.raft.ReloadableConfig().HeartbeatTimeout; got != time.Hour {
		t.Errorf("the heartbeat timeout is %s", got)
	}
	if got := c.add("x 1"); got != 2 {
		t.Errorf("x is %d", got)
	}
}

// A member that does not run is not promoted, and the member that it is to replace is not removed.
func TestConvergeWaitsForNewMember(t *testing.T) { bubble.Test(t, testConvergeWaitsForNewMember) }

func testConvergeWaitsForNewMember(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.join("d#1") // an earlier replica must not answer for its successor
	leader := c.leader().group
	err := leader.Converge(t.Context(), fixedTarget("a", "b", "d#2"))
	if !errors.As(err, new(*BlockedError)) || err.Error() != "waiting for d to respond" {
		t.Errorf("got %v", err)
	}
	if voters := leader.voters(); !slices.Equal(voters, memberIDs("a b c")) || c.replicas["d"].group.AppliedIndex() != 0 {
		t.Errorf("voters are %v, and d has applied %d", voters, c.replicas["d"].group.AppliedIndex())
	}
	c.converge("a", "b", "c")
}

// A deposed leader's configuration may equal the target although the Raft group has gained a voter. If it reported
// success, that voter would be deleted.
func TestDeposedLeaderDoesNotConverge(t *testing.T) { bubble.Test(t, testDeposedLeaderDoesNotConverge) }

func testDeposedLeaderDoesNotConverge(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	old := c.leader()
	err := old.group.Converge(t.Context(), Target{Voters: func(context.Context) ([]MemberID, error) {
		c.net.split(old.id, true)
		return memberIDs("a b c"), nil
	}})
	if !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("got %v", err)
	}
}

// A step can reach Raft in a later term than the one that it was chosen in. It may then remove a wanted member, or give
// a vote to a deleted one.
func TestLateStepIsUndone(t *testing.T) { bubble.Test(t, testLateStepIsUndone) }

func testLateStepIsUndone(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	for i, step := range []membershipStep{changePromote, changeRemove} {
		leader := c.leader().group
		member := MemberID("d#1")
		if step == changeRemove {
			member = slices.DeleteFunc(leader.voters(), func(m MemberID) bool { return m == leader.member })[0]
		}
		if err := leader.changeOnce(leader.Role().Term, step, member); err != nil || leader.HasVoters(memberIDs("a b c")) {
			t.Fatalf("%s: %v, and the voters are %v", step, err, leader.voters())
		}
		if got := c.add("x 1"); got != int64(i+2) {
			t.Errorf("x is %d", got)
		}
		c.converge("a", "b", "c")
		c.equal()
	}
}

// Each member in turn loses its disk and is replaced by an empty member, and then another member crashes. No
// acknowledged write may be lost.
func TestMembersReplaced(t *testing.T) {
	for name, trailing := range map[string]uint64{"by the log": 10_000, "by the state": 1} {
		bubble.Run(t, name, func(t *testing.T) {
			c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
				cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes = trailing, int64(trailing)
			})
			want := int64(0)
			add := func() {
				t.Helper()
				for range 20 {
					want++
					if got := c.add("x 1"); got != want {
						t.Fatalf("x is %d, want %d", got, want)
					}
				}
			}
			add()
			for i, id := range c.peers {
				lost := c.replicas[id]
				old := lost.disk
				c.crash(id)
				add()
				if err := c.leader(id).group.Compact(t.Context()); err != nil {
					t.Fatal(err)
				}
				lost.disk, lost.member = storagetest.NewDisk(), NewMemberID(id, 2, "F", 0)
				c.start(id)
				c.converge(c.peers...)
				add()
				another := c.peers[(i+1)%3]
				if i == 0 {
					another = c.leader().id // the third node may not know yet that the new member is a voter
				}
				c.crash(another)
				add()
				c.start(another)
				c.equal()

				// Restart the node from its old disk. The other members must ignore it, and it must ignore them.
				c.crash(id)
				kept := lost.disk
				lost.disk, lost.member = old.Crash(), ""
				c.start(id)
				time.Sleep(3 * testHeartbeat) // let messages from before its removal drain
				behind := lost.group.AppliedIndex()
				add()
				time.Sleep(testHeartbeat)
				if s := lost.group.Status(); s.AppliedIndex != behind || s.Role.Leading {
					t.Errorf("a replaced member advanced from %d: %+v", behind, s)
				}
				c.stop(id)
				lost.disk, lost.member = kept, NewMemberID(id, 2, "F", 0)
				c.start(id)
				add()
				c.equal()
			}
			if got := c.get("x"); got != want {
				t.Errorf("x is %d, want %d", got, want)
			}
		})
	}
}

// A responsive member is not removed if the remaining responsive members would not form a majority.
func TestReplaceKeepsAMajority(t *testing.T) { bubble.Test(t, testReplaceKeepsAMajority) }

func testReplaceKeepsAMajority(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	var followers []object.NodeID
	for _, id := range c.peers {
		if id != leader.id {
			followers = append(followers, id)
		}
	}
	c.add("x 1")
	poll.Until(t, "a response", func() bool { return leader.group.isResponsive(MemberID(followers[0])) })
	c.stop(followers[0])
	poll.Until(t, "silence", func() bool { return !leader.group.isResponsive(MemberID(followers[0])) })
	target := fixedTarget(MemberID(leader.id), MemberID(followers[0]), NewMemberID(followers[1], 2, "F", 0))
	if err := leader.group.Converge(t.Context(), target); !errors.As(err, new(*BlockedError)) || !strings.Contains(err.Error(), "no majority") {
		t.Errorf("replace gave %v", err)
	}
	if got := c.add("x 1"); got != 2 {
		t.Errorf("x is %d", got)
	}
}

// A lease stays valid after the members that granted it have failed, so it does not prove that the Raft group can
// still commit a membership change.
func TestConfirmMajorityIgnoresTheLease(t *testing.T) {
	bubble.Test(t, testConfirmMajorityIgnoresTheLease)
}

func testConfirmMajorityIgnoresTheLease(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	leader := c.leader()
	if err := leader.group.ConfirmMajority(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.net.split(leader.id, true)
	if err := leader.group.ConfirmMajority(t.Context()); err == nil {
		t.Error("a leader without followers has confirmed a majority")
	}
}
