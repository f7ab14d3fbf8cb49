package replication

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestNotices(t *testing.T) {
	clock := newManualClock()
	n := newCommitNotices(clock, 100*time.Millisecond)
	reported := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 9, PrevLogTerm: 1, LeaderCommitIndex: 8}
	if n.isRedundant("b", reported) {
		t.Error("a commit index that was never sent counts as known")
	}
	n.recordAck("b", reported, clock.Now())
	if !n.isRedundant("b", reported) || n.isRedundant("c", reported) {
		t.Error("want b to know the commit index, and c not to")
	}
	for what, change := range map[string]func(*raft.AppendEntriesRequest){
		"commit index":        func(r *raft.AppendEntriesRequest) { r.LeaderCommitIndex = 9 },
		"term":                func(r *raft.AppendEntriesRequest) { r.Term = 3 },
		"log position":        func(r *raft.AppendEntriesRequest) { r.PrevLogEntry = 10 },
		"previous term":       func(r *raft.AppendEntriesRequest) { r.PrevLogTerm = 2 },
		"entries":             func(r *raft.AppendEntriesRequest) { r.Entries = []*raft.Log{{}} },
		"that is a heartbeat": func(r *raft.AppendEntriesRequest) { *r = raft.AppendEntriesRequest{Term: 2} },
	} {
		other := *reported
		change(&other)
		if n.isRedundant("b", &other) {
			t.Errorf("a message with a different %s counts as known", what)
		}
		if len(other.Entries) > 0 || isHeartbeat(&other) {
			if n.recordAck("b", &other, clock.Now()); n.isRedundant("b", &other) || !n.isRedundant("b", reported) {
				t.Errorf("a message with %s counts as a notice", what)
			}
		}
	}
	clock.advance(100 * time.Millisecond)
	if n.isRedundant("b", reported) {
		t.Error("the notice was not repeated")
	}
}
