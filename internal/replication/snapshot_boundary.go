package replication

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"
)

// hashicorp/raft departs from the Raft paper (figure 13) in three ways at the boundary between a follower's snapshot
// and its log. This file corrects them.
//
//   - It looks for a message's previous entry in the log, even if the snapshot covers that entry. It therefore rejects
//     the first message after a snapshot if the leader sends that message twice. See trimToSnapshot.
//   - It deletes the whole log when it installs a snapshot, including acknowledged entries that follow the snapshot.
//     See hasSnapshotEntry and checkReceived.
//   - It still remembers the last index of the deleted log, and rejects all entries up to that index. See raftLog.
//
// The leader responds to these rejections with the same snapshot, so the follower would never catch up.

// trimToSnapshot returns req without the part that a snapshot at the given index covers. That part needs no
// comparison: it is committed, and checkHistory has verified that the leader has this replica's committed entries.
func trimToSnapshot(req *raft.AppendEntriesRequest, snapshot uint64) *raft.AppendEntriesRequest {
	if snapshot == 0 || req.PrevLogEntry > snapshot {
		return req
	}
	n := uint64(len(req.Entries))
	trimmed := *req
	trimmed.PrevLogEntry, trimmed.PrevLogTerm = 0, 0 // Raft then skips its check of the previous entry
	trimmed.Entries = req.Entries[min(snapshot-req.PrevLogEntry, n):]
	// This replica's entries after the end of the message may differ from the leader's.
	trimmed.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+n)
	return &trimmed
}

// appendEntries passes a message other than a heartbeat to Raft.
func (t *raftTransport) appendEntries(ctx context.Context, req *raft.AppendEntriesRequest) (any, error) {
	return t.handle(ctx, trimToSnapshot(req, t.snapshots.index()), nil)
}

// hasSnapshotEntry reports whether this replica durably has the last entry of a leader's snapshot. If so, it commits
// that entry, and the snapshot must not be installed.
func (t *raftTransport) hasSnapshotEntry(ctx context.Context, req *raft.InstallSnapshotRequest) (bool, error) {
	answer, err := t.appendEntries(ctx, &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term,
		PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm, LeaderCommitIndex: req.LastLogIndex,
	})
	if err != nil {
		return false, err
	}
	resp, ok := answer.(*raft.AppendEntriesResponse)
	if !ok {
		return false, fmt.Errorf("unexpected AppendEntries response type %T", answer)
	}
	if !resp.Success {
		return false, nil
	}
	return true, t.log.waitDurable(req.LastLogIndex)
}

// checkReceived fails if this replica has got the last entry of a received snapshot since hasSnapshotEntry. A snapshot can wait
// for Raft while its connection breaks, and while the leader sends it again and continues with entries. checkReceived runs on
// Raft's main goroutine, so no entry arrives between it and the installation.
func (s *snapshotStore) checkReceived(meta raft.SnapshotMeta) error {
	// The log is read first, because a compaction records its snapshot before it deletes entries.
	own, found, err := s.log.entryID(meta.Index)
	if err == nil && (found && own.term == meta.Term || meta.Index <= s.index()) {
		err = fmt.Errorf("this replica already has entry %d, at which the snapshot ends", meta.Index)
	}
	return err
}

// raftLog is the log as Raft sees it. If a snapshot has replaced a longer, conflicting log, Raft expects the entries
// between the snapshot and the end of that log to exist. raftLog reports them as entries of term 0. They conflict with
// the entries of every leader, so Raft overwrites them and corrects its last index.
type raftLog struct {
	*logStore
	admit func([]*raft.Log) error // may reject entries before they are stored
}

// StoreLogs appends entries.
func (s raftLog) StoreLogs(logs []*raft.Log) error {
	defer s.pause.around("StoreLogs")()
	if err := s.admit(logs); err != nil {
		return err
	}
	return s.logStore.StoreLogs(logs)
}

// GetLog reads an entry. If the replica's stop has timed out and has closed the log, it ends the calling goroutine of Raft, which
// would panic if it could not read a committed entry.
func (s raftLog) GetLog(index uint64, l *raft.Log) error {
	defer s.pause.around("GetLog")()
	err := s.logStore.GetLog(index, l)
	if errors.Is(err, ErrStopped) && s.ready.Load() {
		runtime.Goexit()
	}
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if index <= s.replaced.after || index > s.replaced.last {
		return err
	}
	*l = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// replacedEntries is the range (after, last] of entries that a received snapshot has deleted and does not cover.
type replacedEntries struct{ after, last uint64 }
