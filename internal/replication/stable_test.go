package replication

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// vote stores a vote as Raft does.
func (f *logFixture) vote(term uint64, candidate string) error {
	if err := f.log.SetUint64(keyVoteTerm, term); err != nil {
		return err
	}
	return f.log.Set(keyVoteCandidate, []byte(candidate))
}

func TestCrashLeavesNoHalfOfAVote(t *testing.T) {
	f := newLogFixture(t, Limits{})
	if err := errors.Join(f.vote(2, "a"), f.log.SetUint64(keyVoteTerm, 5)); err != nil {
		t.Fatal(err)
	}
	f.disk = f.disk.Crash()
	f.store.Close()
	f.open(Limits{})
	term, termErr := f.log.GetUint64(keyVoteTerm)
	candidate, candidateErr := f.log.Get(keyVoteCandidate)
	if err := errors.Join(termErr, candidateErr); err != nil || term != 2 || string(candidate) != "a" {
		t.Errorf("the vote is for %q in term %d (%v), want the one for a in term 2", candidate, term, err)
	}
}

func TestTermsAndVotesNeverGoBack(t *testing.T) {
	f := newLogFixture(t, Limits{})
	if err := errors.Join(f.log.SetUint64(keyCurrentTerm, 256), f.log.SetUint64(keyCurrentTerm, 256), f.vote(256, "a"), f.vote(256, "a")); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{
		"an earlier term":           f.log.SetUint64(keyCurrentTerm, 255),
		"a vote in an earlier term": f.vote(255, "a"),
		"a second vote":             f.vote(256, "b"),
	} {
		if !errors.Is(err, errInvariant) {
			t.Errorf("%s: got %v, want a violation", what, err)
		}
	}
}

// A heartbeat has found the replica following its leader. It reaches Raft while Raft stores the term of an election.
func TestLateHeartbeatDoesNotUndoAnElection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var slow atomic.Pointer[object.NodeID]
		var heartbeats atomic.Int32
		c := newTestCluster(t, 3, func(id object.NodeID, cfg *Config) {
			cfg.ReplicaFailed = func(err error) { t.Errorf("node %s has stopped: %v", id, err) }
			cfg.Pause = func(point string) {
				switch node := slow.Load(); {
				case node == nil || *node != id:
				case point == "before Heartbeat" && heartbeats.Add(1) == 1:
					time.Sleep(20 * testHeartbeat)
				case point == "after Set":
					time.Sleep(20 * testHeartbeat)
				}
			}
		})
		c.add("x 1")
		leader, follower := c.leader(), c.follower()
		slow.Store(&follower.id)
		poll.Until(t, "a delayed heartbeat", func() bool { return heartbeats.Load() > 0 })
		c.stop(leader.id)
		// The third replica keeps its term, and grants pre-votes.
		c.net.block(func(from, _ object.NodeID, _ uint16) bool { return from != follower.id })
		time.Sleep(50 * testHeartbeat)
		slow.Store(nil)
		c.net.block(nil)
		if !t.Failed() {
			c.add("x 1")
		}
	})
}
