package replication

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
)

func TestMemberIDs(t *testing.T) {
	founder := MemberID("n3")
	second := founder.Successor("FOLDER")
	third := second.Successor("OTHER")
	for _, c := range []struct {
		id         MemberID
		text       string
		generation uint64
		dirID      string
	}{{"", "", 0, ""}, {founder, "n3", 1, ""}, {second, "n3@2.FOLDER", 2, "FOLDER"}, {third, "n3@3.OTHER", 3, "OTHER"}} {
		if string(c.id) != c.text || c.id.Generation() != c.generation || c.id.DataDirID() != c.dirID || c.text != "" && c.id.Node() != "n3" {
			t.Errorf("%q: node %q, generation %d, directory %q", c.id, c.id.Node(), c.id.Generation(), c.id.DataDirID())
		}
	}
}

func TestMessagesNameMembers(t *testing.T) {
	message := appendU64(startMessage(9, 8), 77)
	second := MemberID("b").Successor("F")
	for _, c := range []struct {
		from, to, self MemberID
		want           error
	}{
		{"a", "b", "b", nil},
		{"a", second, second, nil},
		{MemberID("a").Successor("G"), "b", "b", nil},
		{"a", "b", second, errOtherMember},
		{"a", second, "b", errOtherMember},
		{"c", second, second, errMalformedMessage}, // claims to be from c, but comes from node a
	} {
		group, from, rest, err := parseMessageHeader("a", c.self, addMemberIDs(message, c.from, c.to))
		if !errors.Is(err, c.want) || err == nil && (group != 9 || from != c.from || len(rest) != 8) {
			t.Errorf("%+v: group %d, from %q, %d bytes, %v", c, group, from, len(rest), err)
		}
	}
	for n := range 12 {
		if _, _, _, err := parseMessageHeader("a", second, addMemberIDs(message, "a", second)[:n]); err == nil {
			t.Errorf("%d bytes were accepted as a message", n)
		}
	}
}

func TestNextMembershipChange(t *testing.T) {
	second := MemberID("c").Successor("F")
	for _, c := range []struct {
		members string // a + marks a voter
		next    MemberID
		want    membershipStep
		of      MemberID
	}{
		{"a+ b+ c+", second, changeAdd, second},
		{"a+ b+ c+ c@2.F", second, changeRemove, "c"},
		{"a+ b+ c@2.F", second, changePromote, second},
		{"a+ b+ c@2.F+", second, changeNone, ""},
		{"a+ b+", second, changeNone, ""},
		{"a+ b+ c@2.F c@3.G", second, changeNone, ""},
		{"a+ b+ c@2.F c@3.G", "c@3.G", changeRemove, second},
		{"a+ b+ c@3.G", second, changeNone, ""},
		{"a+ b+ c@2.F+", "c", changeNone, ""},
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
		if got, of := nextChange(configuration, c.next); got != c.want || of != c.of {
			t.Errorf("%s, next %s: %s %q, want %s %q", c.members, c.next, got, of, c.want, c.of)
		}
	}
}

// replace asks the leader to replace a node's current member with next, and retries until that is done.
func (c *testCluster) replace(next MemberID) {
	c.t.Helper()
	c.wait("member "+string(next), func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		done, err := c.leader(next.Node()).group.ReplaceMember(ctx, next)
		if err != nil && !errors.As(err, new(*cluster.NotLeader)) && !errors.Is(err, ErrNoMajority) {
			c.t.Logf("replace: %v", err)
		}
		return done && err == nil
	})
}

// Each member in turn loses its disk and is replaced by an empty member, and then another member crashes. No
// acknowledged write may be lost.
func TestMembersReplaced(t *testing.T) {
	for name, trailing := range map[string]uint64{"by the log": 10_000, "by the state": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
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
				lost.disk, lost.member = storagetest.NewDisk(), MemberID(id).Successor("F")
				c.start(id)
				c.replace(lost.member)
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
				lost.disk, lost.member = kept, MemberID(id).Successor("F")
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
func TestReplaceKeepsAMajority(t *testing.T) {
	t.Parallel()
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	var followers []object.NodeID
	for _, id := range c.peers {
		if id != leader.id {
			followers = append(followers, id)
		}
	}
	c.add("x 1")
	c.wait("a response", func() bool { return leader.group.isResponsive(MemberID(followers[0])) })
	c.stop(followers[0])
	c.wait("silence", func() bool { return !leader.group.isResponsive(MemberID(followers[0])) })
	if _, err := leader.group.ReplaceMember(t.Context(), MemberID(followers[1]).Successor("F")); !errors.Is(err, ErrNoMajority) {
		t.Errorf("replace gave %v", err)
	}
	if got := c.add("x 1"); got != 2 {
		t.Errorf("x is %d", got)
	}
}

// A lease stays valid after the members that granted it have failed, so it does not prove that the Raft group can
// still commit a membership change.
func TestConfirmMajorityIgnoresTheLease(t *testing.T) {
	t.Parallel()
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
