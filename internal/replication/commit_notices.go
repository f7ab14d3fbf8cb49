package replication

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNotices suppresses redundant commit index messages. Raft resends the commit index to every follower of
// every Raft group each Timing.Commit, even if there are no writes. A message that the follower has recently
// acknowledged is not sent again. Heartbeats are not affected.
type commitNotices struct {
	clock       Clock
	maxInterval time.Duration // an unchanged message is still sent at least this often

	mu        sync.Mutex // guards lastAcked
	lastAcked map[MemberID]commitNotice
}

type commitNotice struct {
	term, previous, previousTerm, commit uint64
	sent                                 time.Time
}

func newCommitNotices(clock Clock, every time.Duration) *commitNotices {
	return &commitNotices{clock: clock, maxInterval: every, lastAcked: make(map[MemberID]commitNotice)}
}

func noticeOf(req *raft.AppendEntriesRequest, sent time.Time) commitNotice {
	return commitNotice{req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex, sent}
}

// isRedundant reports whether the follower recently acknowledged an identical message. If so, the transport can
// safely report success without sending req, because that only repeats the follower's earlier answer.
func (n *commitNotices) isRedundant(to MemberID, req *raft.AppendEntriesRequest) bool {
	if len(req.Entries) > 0 || isHeartbeat(req) {
		return false
	}
	sent := n.lastSent(to, req)
	return !sent.IsZero() && n.clock.Now().Sub(sent) < n.maxInterval
}

// lastSent returns the send time of the last notice that the follower has acknowledged, or zero if it differs from req.
func (n *commitNotices) lastSent(to MemberID, req *raft.AppendEntriesRequest) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	if last := n.lastAcked[to]; last == noticeOf(req, last.sent) {
		return last.sent
	}
	return time.Time{}
}

// recordAck records that a follower acknowledged a commit index message.
func (n *commitNotices) recordAck(to MemberID, req *raft.AppendEntriesRequest, sent time.Time) {
	if len(req.Entries) > 0 || isHeartbeat(req) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastAcked[to] = noticeOf(req, sent)
}
