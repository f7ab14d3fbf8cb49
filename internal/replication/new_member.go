package replication

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// A new member never receives the log entries that precede its own addition. They may contain data that the Raft group
// no longer has, such as the rows of a partition that was split off, and that must not reach the member's node. The
// leader rejects such a message and truncates its log, so that Raft's next attempt is a current snapshot.

var errPrecedesMember = errors.New("the log or the snapshot is older than the new member")

// checkFirstEntries rejects a request that would send the start of the log to a non-voter.
func (t *raftTransport) checkFirstEntries(to raft.ServerID, req *raft.AppendEntriesRequest) error {
	r := t.raft.Load()
	if req.PrevLogEntry != 0 || len(req.Entries) == 0 || r == nil {
		return nil
	}
	if slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == to && s.Suffrage == raft.Voter }) {
		return nil
	}
	return errors.Join(errPrecedesMember, t.discardLog(t.ctx, 1))
}

// checkSnapshotAge rejects a snapshot that was taken before its recipient became a member.
func (t *raftTransport) checkSnapshotAge(to raft.ServerID, req *raft.InstallSnapshotRequest) error {
	if slices.ContainsFunc(raft.DecodeConfiguration(req.Configuration).Servers, func(s raft.Server) bool { return s.ID == to }) {
		return nil
	}
	return errors.Join(errPrecedesMember, t.discardLog(t.ctx, 1))
}
