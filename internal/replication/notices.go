package replication

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNotices suppresses redundant commit index messages. Raft resends the commit index to every follower of
// every Raft group each Timing.Commit, even if there are no writes. A message that the follower has recently
// acknowledged is not sent again. Heartbeats are not affected.
type notices struct {
	clock Clock
	every time.Duration // an unchanged message is still sent at least this often

	mu   sync.Mutex // guards lastAcked
	told map[MemberID]notice
}

type notice struct {
	term, previous, previousTerm, commit uint64
	sent                                 time.Time
}

func newNotices(clock Clock, every time.Duration) *notices {
	return &notices{clock: clock, every: every, told: make(map[MemberID]notice)}
}

func noticeOf(req *raft.AppendEntriesRequest, sent time.Time) notice {
	return notice{req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex, sent}
}

// isRedundant reports whether the follower recently acknowledged an identical message. Answering in the follower's
// place then only repeats information that was true at that time.
func (n *notices) known(to MemberID, req *raft.AppendEntriesRequest) bool {
	if len(req.Entries) > 0 || isHeartbeat(req) {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	last := n.told[to]
	return last == noticeOf(req, last.sent) && n.clock.Now().Sub(last.sent) < n.every
}

// recordAck records that a follower acknowledged a commit index message.
func (n *notices) acknowledged(to MemberID, req *raft.AppendEntriesRequest, sent time.Time) {
	if len(req.Entries) > 0 || isHeartbeat(req) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.told[to] = noticeOf(req, sent)
}
