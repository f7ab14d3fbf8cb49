package replication

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

func TestPacingDelaysFollowersOutsideQuorum(t *testing.T) {
	three := []MemberID{"a", "b", "c"}
	five := []MemberID{"a", "b", "c", "d", "e"}
	ms := time.Millisecond
	for _, test := range []struct {
		name   string
		voters []MemberID
		took   map[MemberID]time.Duration
		failed []MemberID
		lost   []MemberID
		stuck  []MemberID
		spared string
	}{
		{name: "three", voters: three, spared: "c"},
		{name: "two", voters: three[:2], spared: ""},
		{name: "five", voters: five, spared: "de"},
		{name: "the faster followers form the quorum", voters: three, took: map[MemberID]time.Duration{"b": 100 * ms, "c": 10 * ms}, spared: "b"},
		{name: "about the same speed", voters: three, took: map[MemberID]time.Duration{"b": 3 * ms, "c": 1 * ms}, spared: "c"},
		{name: "one does not answer", voters: three, failed: []MemberID{"b"}, spared: ""},
		{name: "one was never reached", voters: three, lost: []MemberID{"b"}, spared: ""},
		{name: "one hangs", voters: three, stuck: []MemberID{"b"}, spared: ""},
		{name: "one of five hangs", voters: five, stuck: []MemberID{"b"}, spared: "e"},
		{name: "the delayed follower hangs", voters: three, stuck: []MemberID{"c"}, spared: "c"},
	} {
		clock := newManualClock()
		p := newFollowerPacer(clock, 0)
		for node, took := range test.took {
			p.peer(node).latency = took
		}
		for _, node := range test.stuck {
			p.begin(node, clock.Now())
		}
		for _, node := range test.failed {
			p.begin(node, clock.Now())
			p.end(node, clock.Now(), errors.New("unreachable"))
		}
		for _, node := range test.lost {
			p.recordFailure(node)
		}
		clock.advance(paceStuckTimeout + ms)
		spared := ""
		for _, to := range test.voters[1:] {
			if p.allowedDelay(to, "a", test.voters) > 0 {
				spared += string(to)
			}
		}
		if spared != test.spared {
			t.Errorf("%s: delayed followers are %q, want %q", test.name, spared, test.spared)
		}
	}
}

// Different Raft groups of one leader delay entries for different followers, which spreads the load.
func TestPacingRotatesFollowers(t *testing.T) {
	voters := []MemberID{"a", "b", "c"}
	spared := make(map[MemberID]int)
	for group := range object.RaftGroupID(6) {
		p := newFollowerPacer(newManualClock(), group)
		for _, to := range voters[1:] {
			if p.allowedDelay(to, "a", voters) > 0 {
				spared[to]++
			}
		}
	}
	if spared["b"]+spared["c"] != 6 || spared["b"] == 0 || spared["c"] == 0 {
		t.Errorf("spared: %v", spared)
	}
}

func TestPacingDelay(t *testing.T) {
	voters := []MemberID{"a", "b", "c"}
	p := newFollowerPacer(systemClock{}, 0)
	asked := 0
	if p.delay(t.Context(), "b", "a", voters, func() bool { asked++; return true }) || asked > 0 {
		t.Error("a follower that the quorum needs was delayed")
	}
	if !p.delay(t.Context(), "c", "a", voters, func() bool { asked++; return true }) || asked != 2 {
		t.Errorf("checked %d times whether the other followers form a quorum, want 2", asked)
	}
	asked = 0
	if !p.delay(t.Context(), "c", "a", voters, func() bool { asked++; return false }) || asked != 1 {
		t.Errorf("checked %d times whether the other followers form a quorum, want 1", asked)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if !p.delay(ctx, "c", "a", voters, func() bool { t.Error("the delay continued after cancellation"); return true }) {
		t.Error("did not start waiting")
	}
}

// Only some of the messages to a follower include the commit index.
func TestPacingOmitsCommitIndex(t *testing.T) {
	clock := newManualClock()
	p := newFollowerPacer(clock, 0)
	reported := ""
	for range 10 {
		for _, to := range []MemberID{"b", "c"} {
			if p.shouldSendCommit(to) {
				reported += string(to)
			}
		}
		clock.advance(minPaceDelay / 4)
	}
	if reported != "bcbcbc" {
		t.Errorf("the commit index was sent to %q", reported)
	}
}
